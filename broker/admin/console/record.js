// One record, shown as JSON, text or bytes.
import { html, useState } from './preact.js';
import { api, query, readLines, usePolled, useTopicRights } from './api.js';
import { Badge, Copy, Heading, Loaded, Preview, Refused, Table, TransactionState, go, link, useAction } from './parts.js';
import { ago, bytes, count, hexDump, indentJson, readFramed, time, toBase64, zone } from './text.js';

// a record that is opened by its offset is shown even if its transaction is open or aborted
const ANY = { isolation: 'read_uncommitted' };

/** Returns the available views of a key or value, the best one first. */
function views(part) {
  const all = [];
  const text = readFramed(part)?.text ?? part.text;
  const json = text != null && /^\s*[{[]/.test(text) ? indentJson(text, part.cut) : null;
  if (json != null) all.push(['JSON', () => json]);
  if (part.text != null) all.push(['Text', () => part.text]);
  all.push(['Bytes', () => hexDump(part.base64 ?? toBase64(part.text))]);
  return all;
}

function Part({ title, part, path }) {
  const [chosen, choose] = useState(null);
  const heading = html`<h2>${title}</h2>`;
  if (part == null || part.bytes === 0) return html`<div class="part">${heading}<${Preview} part=${part} /></div>`;
  const ways = views(part);
  const [name, show] = ways.find(([way]) => way === chosen) || ways[0];
  const text = show();
  return html`<section aria-label=${title}>
    <div class="part">
      ${heading}
      <span class="dim">${bytes(part.bytes)}</span>
      <select aria-label=${`Show the ${title.toLowerCase()} as`} value=${name} onChange=${(e) => choose(e.target.value)}>${ways.map(([way]) => html`<option>${way}</option>`)}</select>
      <${Copy} text=${name === 'Bytes' ? text : (part.text ?? text)} />
      <a class="button" href=${`api/v1/${path}${query(ANY)}`} download>Download</a>
    </div>
    ${part.cut && html`<p class="note">The ${title.toLowerCase()} is truncated. Download it to get all ${bytes(part.bytes)}.</p>`}
    <pre class=${`payload ${name === 'Bytes' ? 'bytes' : ''}`} tabindex="0" role="region" aria-label=${`${title} as ${name}`}>${text}</pre>
  </section>`;
}

const Fact = ({ name, children }) => html`<div><dt>${name}</dt><dd>${children}</dd></div>`;

export function OneRecord({ names: [topic, partition, offset] }) {
  const path = api`topics/${topic}/records/${partition}/${offset}`;
  const polled = usePolled(path + query(ANY), false);
  const may = useTopicRights(topic);
  const { previous, next, value } = polled.data || {};
  const framed = value && readFramed(value);
  // compaction and transactions leave gaps, so the neighbour is searched for
  const step = useAction(async (from) => {
    let found = null;
    await readLines(`${api`topics/${topic}/records`}${query({ from, limit: 1, max_bytes: 0, ...ANY })}`, undefined, ({ record }) => (found ??= record));
    if (!found) throw new Error('There are no more records in this direction.');
    go(link(['topics', topic, 'records', partition, String(found.offset)]));
  });
  const actions = html`
    ${previous != null && html`<button type="button" disabled=${step.busy} onClick=${() => step.run(`newest:${partition}=${offset}`)}>Previous</button>`}
    ${next != null && html`<button type="button" disabled=${step.busy} onClick=${() => step.run(`at:${partition}=${next}`)}>Next</button>`}
    ${may('WRITE') && polled.data && html`<a class="button" href=${link(['topics', topic, 'produce'], { copy: `${partition}/${offset}` })}>Resend…</a>`}
  `;
  return html`
    <${Heading} path=${[['Topics', '#/topics'], [topic, link(['topics', topic])]]} title=${`${topic} ${partition}/${offset}`} actions=${actions}>Partition ${partition}, offset ${offset}<//>
    <${Refused} problem=${step.problem} />
    <${Loaded} from=${polled}>${(r) => html`
      <dl class="facts">
        <${Fact} name=${r.time_type === 'append' ? 'Log append time' : 'Create time'}>${time(r.time_ms)} ${r.time_ms != null && zone(r.time_ms)} <span class="dim">${ago(r.time_ms)}</span><//>
        <${Fact} name="Size">${bytes(r.bytes)}<//>
        <${Fact} name="Compression">${r.codec}<//>
        ${framed && html`<${Fact} name="Schema ID">${framed.schema}${framed.text == null && ' (possibly)'}<//>`}
        ${r.producer_id != null && r.producer_id >= 0 && html`<${Fact} name="Producer ID">${r.producer_id}${r.transactional && html` <${Badge}>transactional<//>`}<${TransactionState} of=${r} /><//>`}
      </dl>
      <${Part} title="Key" part=${r.key} path=${`${path}/key`} />
      <${Part} title="Value" part=${r.value} path=${`${path}/value`} />
      <div class="part"><h2>Headers</h2>${r.headers.length === 0 ? html`<span class="dim">none</span>` : html`<span class="dim">${count(r.headers.length)}</span>`}</div>
      ${r.headers.length > 0 && html`<${Table} caption="Headers" rows=${r.headers.map((header, i) => ({ ...header, i }))} id=${(h) => h.i}
        columns=${[
          { title: 'Name', cell: (h) => h.name },
          { title: 'Value', wide: true, cell: (h) => html`<${Preview} part=${h.value} />` },
          { title: 'Size', number: true, less: 2, cell: (h) => h.value && bytes(h.value.bytes) },
          { title: 'Download', cell: (h) => h.value && html`<a href=${`api/v1/${path}/headers/${h.i}${query(ANY)}`} download aria-label=${`Download ${h.name}`}>Download</a>` },
        ]} />`}
    `}<//>
  `;
}
