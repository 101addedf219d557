// Syntax colours for schemas.  Every character of the text stays, as text.
import { html } from './preact.js';

const COLOURED_MAX = 200_000; // characters; a longer schema would make the page slow

// The name of each group is a class of style.css, without its prefix.
const JSON_TOKEN = /(?<name>"[^"\\\n]*(?:\\.[^"\\\n]*)*"(?=\s*:))|(?<string>"[^"\\\n]*(?:\\.[^"\\\n]*)*"?)|(?<number>-?\d[\d.eE+-]*)|(?<word>\b(?:true|false|null)\b)/g;
const PROTOBUF_WORDS = 'import|weak|public|package|option|message|enum|service|rpc|returns|stream|oneof|map|extend|extensions|reserved|to|max|group|optional|required|repeated|' +
  'double|float|[su]?int(?:32|64)|s?fixed(?:32|64)|bool|string|bytes|true|false';
const PROTOBUF_TOKEN = new RegExp([
  /(?<rest>\/\/.*|\/\*[^]*?(?:\*\/|$))/.source,
  /(?<string>"[^"\\\n]*(?:\\.[^"\\\n]*)*"?|'[^'\\\n]*(?:\\.[^'\\\n]*)*'?)/.source,
  /(?<name>\b(?!(?:syntax|edition)\s*=\s*["'])[A-Za-z_]\w*(?=\s*=))/.source, // a field may be named like a keyword
  `(?<word>(?<![\\w.])(?:syntax|edition|${PROTOBUF_WORDS})(?![\\w.]))`,
  /(?<number>-?\b\d[\w.]*)/.source,
].join('|'), 'g');

/** Returns the pieces of each line, for a <pre>.
 * @param {string} text
 * @param {string} [schemaType] as the registry names it
 * @returns {unknown[][]} */
export function colourLines(text, schemaType) {
  /** @type {unknown[][]} */
  const lines = [[]];
  const add = (/** @type {string} */ piece, kind = '') => piece.split('\n').forEach((part, i) => {
    if (i > 0) lines.push([]);
    if (part) lines[lines.length - 1].push(kind ? html`<span class=${`json-${kind}`}>${part}</span>` : part);
  });
  const plain = text.replaceAll('\r\n', '\n');
  let at = 0;
  for (const match of plain.length > COLOURED_MAX ? [] : plain.matchAll(schemaType === 'PROTOBUF' ? PROTOBUF_TOKEN : JSON_TOKEN)) {
    add(plain.slice(at, match.index));
    add(match[0], Object.entries(match.groups ?? {}).find(([, found]) => found)?.[0]);
    at = match.index + match[0].length;
  }
  add(plain.slice(at));
  return lines;
}
