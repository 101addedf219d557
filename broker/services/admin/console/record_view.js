// Keys, values and headers: as a line in a table, and in full.
import { html, useRef, useState } from './preact.js';
import { query, useDaemon, usesOwnRegistry } from './api.js';
import { Badge, Copy, Download, Preview, Table, TransactionState, isHidden, link } from './parts.js';
import { JsonLine, JsonTree, parseJson } from './record_json.js';
import { offsetName, timeIn } from './record_time.js';
import { NONE, ago, bytes, count, hexDump, toBase64 } from './text.js';

await new Promise((resolve) => {
  document.head.append(Object.assign(document.createElement('link'), { rel: 'stylesheet', href: 'console/records.css', onload: resolve, onerror: resolve }));
});

// a record that is opened by its offset is shown even if its transaction is open or aborted
export const ANY = { isolation: 'read_uncommitted' };

export const FORMATS = {
  auto: 'Automatic', raw: 'Not decoded', avro: 'Avro', protobuf: 'Protobuf', json: 'JSON', msgpack: 'MessagePack', int16: 'int16', int32: 'int32', int64: 'int64',
  uint32: 'uint32', uint64: 'uint64', float: 'float', double: 'double', uuid: 'UUID',
};

export const formatsOf = ({ key_format, value_format }) => ({ key_format, value_format });

/** As in Preact, whose vendored build leaves it out. */
export function useMemo(compute, inputs) {
  const last = useRef(null);
  if (!last.current?.inputs.every((input, i) => input === inputs[i])) last.current = { inputs, value: compute() };
  return last.current.value;
}

/** Returns the JSON of a key or value, or null. */
export function treeOf(part) {
  if (part?.decoded) return parseJson(part.decoded.json, part.decoded.cut);
  return /^\s*[{[]/.test(part?.text ?? '') ? parseJson(part.text, part.cut) : null;
}

const formatName = ({ format, guessed }) => (FORMATS[format] ?? 'Internal record') + (guessed ? ', guessed' : '');

/** Names the format of a value, since Avro and plain JSON look alike once they are decoded. */
export function formatOf(part) {
  if (part?.decoded) return part.decoded.format === 'json' && part.schema ? 'JSON Schema' : formatName(part.decoded);
  if (!part?.bytes || isHidden(part)) return NONE;
  if (part.text == null) return 'Binary';
  return treeOf(part) ? 'Plain JSON' : 'Text';
}

/** The beginning of a key or value. */
export function PartPreview({ part }) {
  return useMemo(() => {
    const tree = treeOf(part);
    if (!tree) return html`<${Preview} part=${part} />${part?.problem && html`<small class="problem">Not decoded: ${part.problem}</small>`}`;
    return html`<span title=${part.decoded && formatName(part.decoded)} class=${part.decoded?.guessed && !tree.open && 'guessed'}><${JsonLine} tree=${tree} /></span>`;
  }, [part]);
}

function Part({ title, part, path, Title }) {
  const [chosen, choose] = useState(null);
  const [all, setAll] = useState(undefined);
  const tree = useMemo(() => treeOf(part), [part]);
  const linksSchema = usesOwnRegistry(useDaemon());
  const heading = html`<${Title}>${title}<//>`;
  if (part == null || isHidden(part) || (part.bytes === 0 && !tree && !part.problem)) return html`<div class="part">${heading}${part?.bytes > 0 && html`<span class="dim">${bytes(part.bytes)}</span>`}<${Preview} part=${part} /></div>`;
  const ways = [tree && 'JSON', part.text != null && 'Text', 'Bytes'].filter(Boolean);
  const way = ways.includes(chosen) ? chosen : ways[0];
  const { decoded } = part;
  const text = way === 'Bytes' ? hexDump(part.base64 ?? toBase64(part.text ?? '')) : ((way === 'JSON' ? decoded?.json : null) ?? part.text);
  const about = [formatOf(part), decoded?.type, decoded && part.schema && !linksSchema && `schema ${part.schema}`].filter(Boolean);
  return html`<div>
    <div class="part">
      ${heading}
      <span class="dim">${bytes(part.bytes)}</span>
      ${about.map((word) => html`<${Badge}>${word}<//>`)}
      ${part.schema && linksSchema && (decoded || part.problem) && html`<a class="badge" href=${link(['schemas', 'ids', part.schema])}>schema ${part.schema}</a>`}
      <span class="part-tools">
        ${way === 'JSON' && tree.items?.some((item) => item.items?.length) && html`<button type="button" onClick=${() => setAll(all === false)}>${all === false ? 'Unfold all' : 'Fold all'}</button>`}
        <select aria-label=${`Show the ${title.toLowerCase()} as`} value=${way} onChange=${(e) => choose(e.target.value)}>${ways.map((name) => html`<option>${name}</option>`)}</select>
        <${Copy} text=${text} />
        <${Download} class="button" path=${`${path}${query(ANY)}`}>Download<//>
      </span>
    </div>
    ${part.problem && html`<p class="note">Not decoded: ${part.problem}</p>`}
    ${(way === 'JSON' && decoded ? decoded : part).cut && html`<p class="note">The ${title.toLowerCase()} is truncated. Download it to get all ${bytes(part.bytes)}.</p>`}
    <pre class=${`payload ${way.toLowerCase()}`} tabindex="0" role=${Title === 'h2' ? 'region' : 'group'} aria-label=${`${title} as ${way}`}>${way === 'JSON' ? html`<${JsonTree} key=${String(all)} tree=${tree} all=${all} />` : text}</pre>
  </div>`;
}

/** A long value, such as a stack trace, opens in place. */
function HeaderValue({ part }) {
  const isLong = part?.text?.length > 120 || part?.text?.includes('\n');
  return html`<${PartPreview} part=${part} />
    ${isLong && html`<details class="long-header"><summary>Show all</summary><pre>${part.text}${part.cut && '…'}</pre></details>`}`;
}

const Fact = ({ name, children }) => html`<div><dt>${name}</dt><dd>${children}</dd></div>`;

export const RecordFacts = ({ record: r, zone, inList }) => html`<dl class="facts">
  ${inList && html`<${Fact} name="Partition">${r.partition}<//>`}
  <${Fact} name=${r.time_type === 'append' ? 'Log append time' : 'Create time'}>${timeIn(r.time_ms, zone)} ${r.time_ms != null && html`${offsetName(r.time_ms, zone)} <span class="dim">${ago(r.time_ms)}</span>`}<//>
  <${Fact} name="Size">${bytes(r.bytes)}<//>
  <${Fact} name="Compression">${r.codec}<//>
  ${r.producer_id >= 0 && html`<${Fact} name="Producer ID">${r.producer_id}${r.transactional && html` <${Badge}>transactional<//>`}<${TransactionState} of=${r} /><//>`}
</dl>`;

/** The key, the value and the headers.  `path` is the record's in the API; `inList` leaves out what is missing or short. */
export function RecordParts({ record, path, inList }) {
  const Title = inList ? 'b' : 'h2';
  const { key, value, headers } = record;
  const isPlainKey = !key || (key.bytes < 100 && !key.problem && !key.decoded && key.text != null && !treeOf(key));
  return html`
    ${!(inList && isPlainKey) && html`<${Part} title="Key" part=${key} path=${`${path}/key`} Title=${Title} />`}
    <${Part} title="Value" part=${value} path=${`${path}/value`} Title=${Title} />
    ${(!inList || headers.length > 0) && html`<div class="part"><${Title}>Headers<//><span class="dim">${headers.length ? count(headers.length) : 'none'}</span></div>`}
    ${headers.length > 0 && html`<${Table} caption=${inList ? `Headers of ${record.partition}/${record.offset}` : 'Headers'} rows=${headers.map((header, i) => ({ ...header, i }))} id=${(h) => h.i}
      columns=${[
        { title: 'Name', wide: true, cell: (h) => h.name },
        { title: 'Value', wide: true, most: true, cell: (h) => html`<${HeaderValue} part=${h.value} />` },
        { title: 'Size', number: true, less: 2, cell: (h) => h.value && bytes(h.value.bytes) },
        { title: 'Download', cell: (h) => h.value && !isHidden(h.value) && html`<${Download} path=${`${path}/headers/${h.i}${query(ANY)}`} aria-label=${`Download ${h.name}`}>Download<//>` },
      ]} />`}
  `;
}
