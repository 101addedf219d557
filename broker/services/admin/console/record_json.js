// Coloured, foldable JSON.  Numbers stay text, because JavaScript would round them.
import { html, useState } from './preact.js';
import { plural } from './text.js';

const DEPTH_MAX = 110; // deeper JSON is shown as plain text
const OPEN_DEPTH = 4;
const OPEN_ITEMS = 50;
const LINE_CHARACTERS = 400;
const TOKEN = /[ \t\r\n]*("[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)/y;
const CLOSE = { '{': '}', '[': ']' };

/** Returns a tree of {name?, kind, text} and {name?, open, items}, or null if the text is not JSON.
 * If the text `isCut`, the tree ends with a node of the kind "rest". */
export function parseJson(text, isCut = false) {
  let at = 0;
  let ended = false;
  const next = () => {
    TOKEN.lastIndex = at;
    const word = TOKEN.exec(text)?.[1];
    if (word) at = TOKEN.lastIndex;
    return word;
  };
  const rest = (word) => {
    if (word || !isCut) throw new SyntaxError();
    ended = true;
    return { kind: 'rest', text: `${text.slice(at).trimStart()}…` };
  };
  const member = (word, depth) => {
    if (word?.[0] !== '"') return rest(word);
    const name = JSON.parse(word);
    const colon = next();
    return { ...(colon === ':' ? value(next(), depth) : rest(colon)), name };
  };
  const value = (word, depth) => {
    if (!word || ',:}]'.includes(word) || depth > DEPTH_MAX) return rest(word);
    if (word[0] === '"') return { kind: 'string', text: JSON.stringify(JSON.parse(word)) }; // shows \u00e9 as é
    if (!CLOSE[word]) return { kind: /^[-\d]/.test(word) ? 'number' : 'word', text: word };
    const items = [];
    for (let after = next(); after !== CLOSE[word]; after = next()) {
      if (items.length && after !== ',') items.push(rest(after));
      else items.push((word === '{' ? member : value)(items.length ? next() : after, depth + 1));
      if (ended) return { open: word, items, isCut: true };
    }
    return { open: word, items };
  };
  try {
    const tree = value(next(), 0);
    return ended || !text.slice(at).trim() ? tree : null;
  } catch {
    return null;
  }
}

const span = (kind, text) => html`<span class=${`json-${kind}`}>${text}</span>`;
const label = ({ name }) => name != null && [span('name', JSON.stringify(name)), ': '];

/** The beginning of a tree in one line.  A lone string has no quotes, as befits a table's cell. */
export function JsonLine({ tree }) {
  const out = [];
  let left = LINE_CHARACTERS;
  const add = (text, kind) => {
    if (left > 0) out.push(kind ? span(kind, text.slice(0, left)) : text);
    left -= text.length;
  };
  const walk = (node) => {
    if (node.name != null) {
      add(JSON.stringify(node.name), 'name');
      add(': ');
    }
    if (!node.open) return add(node.text, node.kind);
    add(node.open);
    for (let i = 0; i < node.items.length && left >= 0; i++) {
      if (i) add(', ');
      walk(node.items[i]);
    }
    if (!node.isCut) add(CLOSE[node.open]);
  };
  if (tree.kind === 'string' && tree.text !== '""') add(JSON.parse(tree.text), 'string');
  else walk(tree);
  return html`<span class="value">${out}${left < 0 && '…'}</span>`;
}

function Branch({ node, depth, all }) {
  const [isOpen, setOpen] = useState(depth === 0 || (all ?? (depth < OPEN_DEPTH && node.items.length <= OPEN_ITEMS)));
  const indent = '  '.repeat(depth);
  const lines = () => node.items.map((item, i) => [i ? ',\n' : '\n', indent, '  ', html`<${JsonTree} tree=${item} depth=${depth + 1} all=${all} />`]);
  return [
    html`<button type="button" class="fold" aria-expanded=${isOpen} aria-label=${node.name ?? (node.open === '{' ? 'Object' : 'Array')} onClick=${() => setOpen(!isOpen)}>${label(node)}${node.open}</button>`,
    isOpen ? [lines(), !node.isCut && `\n${indent}`] : span('rest', ` ${plural(node.items.length, node.open === '{' ? 'field' : 'item')} `),
    !node.isCut && CLOSE[node.open],
  ];
}

/** Indented JSON for a <pre>.  `all`: whether to start with everything open, or folded; by default only large parts are folded. */
export function JsonTree({ tree, depth = 0, all }) {
  if (tree.items?.length) return html`<${Branch} node=${tree} depth=${depth} all=${all} />`;
  return [label(tree), tree.open ? tree.open + CLOSE[tree.open] : span(tree.kind, tree.text)];
}

const RESERVED = /^(key|value|header|partition|offset|timestamp)$/;

/** Returns the names of a tree's fields, as the parameters `where` and `fields` take them.  `part` is "key" or "value". */
export function fieldsOf(tree, part) {
  const step = (name) => (/^[\p{L}_][\p{L}\d_-]*$/u.test(name) ? `.${name}` : /['\\]/.test(name) ? null : `['${name}']`);
  const walk = (node, path) => {
    if (node.open === '[' && node.items[0]?.open === '{') return walk(node.items[0], `${path}[*]`);
    if (node.open !== '{') return [path];
    return node.items.flatMap((item) => (item.name != null && step(item.name) ? walk(item, path + step(item.name)) : []));
  };
  const short = (path) => (path.startsWith('value.') && !RESERVED.test(path.split(/[.[]/)[1]) ? path.slice('value.'.length) : path);
  return tree?.open ? walk(tree, part).map(short) : [];
}

/** Splits the parameter `fields` as the broker does. */
export const splitFields = (text) => text?.match(/(?:\['[^']*'|\["[^"]*"|[^, ])+/g) ?? [];
