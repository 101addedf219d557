// The text of a schema, and the difference between two.
import { html } from './preact.js';
import { colourLines } from './schema_colours.js';
import { indentJson, plural } from './text.js';

/** @typedef {{name: string, subject: string, version: number}} Reference */
/** @typedef {{schema: string, schemaType?: string, references?: Reference[]}} Schema */
/** @typedef {Schema & {subject: string, version: number, id: number}} Version */

const CELLS_MAX = 16e6;
const ONE_LINE_MAX = 100;

/** @type {Record<string, string>} */
export const TYPES = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' };

/** Indents JSON, and leaves a short field in one line.
 * @param {Schema} of
 * @returns {string} */
export function schemaText({ schema }) {
  const join = (/** @type {string} */ block) => {
    const line = block.replace(/,\n */g, ', ').replace(/\n */g, '');
    return line.length <= ONE_LINE_MAX ? line : null;
  };
  const lines = indentJson(schema)?.split('\n');
  if (!lines) return schema.trimEnd();
  const result = [];
  for (let i = 0; i < lines.length; i++) {
    const depth = lines[i].search(/\S/);
    const ahead = depth >= 4 && /[[{]$/.test(lines[i]) ? lines.slice(i, i + ONE_LINE_MAX) : [];
    const end = ahead.findIndex((line, at) => at > 0 && line.search(/\S/) === depth);
    const joined = end > 0 && join(ahead.slice(0, end + 1).join('\n'));
    result.push(joined || lines[i]);
    if (joined) i += end;
  }
  return result.join('\n');
}

/** @param {Schema} of */
export const referenceLines = ({ references = [] }) => references.map(({ name, subject, version }) => `${name}=${subject}@${version}`);

/** Parses SUBJECT or SUBJECT@VERSION.
 * @param {string} text */
export function splitVersion(text) {
  const [, subject = text, version] = /^(.+)@(\d+|latest)$/s.exec(text) ?? [];
  return { subject, version: version && version !== 'latest' ? Number(version) : undefined };
}

/** Returns whether line i of `a` should be removed, rather than line j of `b` added.  Very long texts get a rough answer.
 * @param {string[]} a
 * @param {string[]} b
 * @returns {(i: number, j: number) => boolean} */
function planRemovals(a, b) {
  if (a.length * b.length > CELLS_MAX) return (i, j) => a.length - i >= b.length - j;
  const common = Array.from({ length: a.length + 1 }, () => new Uint16Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) common[i][j] = a[i] === b[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1]);
  }
  return (i, j) => j === b.length || (i < a.length && common[i + 1][j] >= common[i][j + 1]);
}

/** A line that only gains a comma has not changed.
 * @param {string[]} before
 * @param {string[]} after
 * @param {unknown[]} coloured the lines of `after`, as they are shown if they have not changed */
function compareLines(before, after, coloured) {
  const [a, b] = [before, after].map((lines) => lines.map((line) => line.replace(/,$/, '')));
  const removes = planRemovals(a, b);
  const lines = [];
  for (let i = 0, j = 0; i < a.length || j < b.length; ) {
    if (a[i] === b[j]) {
      lines.push({ Tag: 'span', text: ['  ', coloured[j++]] });
      i++;
    } else {
      lines.push(removes(i, j) ? { Tag: 'del', text: `- ${before[i++]}` } : { Tag: 'ins', text: `+ ${after[j++]}` });
    }
  }
  return lines;
}

/** @param {Schema} schema */
const referencesOf = (schema) => referenceLines(schema).map((line) => `reference ${line}`);

/** @param {Schema} schema */
const linesOf = (schema) => [...referencesOf(schema), ...schemaText(schema).split(/\r?\n/)];

/** @param {{before: Version, after: Schema}} props */
export function Difference({ before, after }) {
  const lines = compareLines(linesOf(before), linesOf(after), [...referencesOf(after), ...colourLines(schemaText(after), after.schemaType)]);
  const [added, removed] = ['ins', 'del'].map((tag) => lines.filter(({ Tag }) => Tag === tag).length);
  return html`<div>
    <p class="outcome">Compared with version ${before.version}: ${plural(added, 'line')} added, ${removed} removed</p>
    <pre class="payload difference" tabindex="0" role="region" aria-label="Difference">${lines.map(({ Tag, text }) => html`<${Tag}>${text}<//>`)}</pre>
  </div>`;
}
