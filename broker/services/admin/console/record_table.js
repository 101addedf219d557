// A table of records whose rows open in place.
import { html } from './preact.js';
import { api, get, query } from './api.js';
import { Refused, TransactionState, link } from './parts.js';
import { JsonLine, parseJson, splitFields } from './record_json.js';
import { timeIn } from './record_time.js';
import { ANY, PartPreview, RecordFacts, RecordParts, formatOf, formatsOf, useMemo } from './record_view.js';
import { NONE, bytes } from './text.js';

const place = (record) => `${record.partition}/${record.offset}`;
const pathOf = (topic, record) => api`topics/${topic}/records/${record.partition}/${record.offset}`;

/** Merges records that came partition by partition into the order of their times.  Each partition keeps its own order. */
export function mergeByTime(records) {
  const latest = {};
  const keyed = records.map((record) => [(latest[record.partition] = Math.max(latest[record.partition] ?? 0, record.time_ms)), record]);
  return keyed.sort(([a], [b]) => a - b).map(([, record]) => record);
}

function FieldCell({ field }) {
  const tree = field && parseJson(field.json, field.cut);
  return tree ? html`<${JsonLine} tree=${tree} />` : html`<span class="dim">${field?.json ?? NONE}</span>`;
}

function Row({ topic, record, values, zone, fields, opened, toggle }) {
  const click = (event) => !event.target.closest('a, button') && getSelection().isCollapsed && toggle();
  const to = link(['topics', topic, 'records', String(record.partition), String(record.offset)], formatsOf(values));
  // while a topic is followed, the list is rendered ten times a second
  return useMemo(() => html`
    <tr class="record" onClick=${click}>
      <td><button type="button" class="opener" aria-expanded=${Boolean(opened)} aria-label=${`Record ${place(record)}`} onClick=${toggle}></button></td>
      <th scope="row" data-partition=${record.partition}><a href=${to}>${record.offset}</a><${TransactionState} of=${record} /></th>
      <td class="number less2">${record.partition}</td>
      <td class="less1">${timeIn(record.time_ms, zone)}</td>
      <td class="wide record-key"><${PartPreview} part=${record.key} /></td>
      ${fields.map((_, i) => html`<td class="wide"><${FieldCell} field=${record.fields?.[i]} /></td>`)}
      ${!fields.length && html`<td class="wide most"><${PartPreview} part=${record.value} /></td>`}
      <td class="less2 dim record-format">${formatOf(record.value)}</td>
      <td class="number less2">${bytes(record.bytes)}</td>
    </tr>
    ${opened && html`<tr class="details"><td colspan=${7 + (fields.length || 1)}><div>
      <${RecordFacts} record=${record} zone=${zone} inList />
      <${Refused} problem=${opened.problem} />
      <${RecordParts} record=${opened.record} path=${pathOf(topic, record)} inList />
    </div></td></tr>`}
  `, [record, opened, zone, values]);
}

/** `opened` has {record, problem?} for each row that is open, and `setOpened` takes a function that changes it. */
export function RecordTable({ topic, rows, opened, setOpened, values, zone }) {
  const fields = splitFields(values.fields);
  // a row has only the beginning of a long key or value
  const complete = async (record) => {
    const { key, value, headers } = record;
    if (![key, value, ...headers.map((header) => header.value)].some((part) => part?.cut || part?.decoded?.cut)) return;
    const whole = await get(pathOf(topic, record) + query({ ...ANY, ...formatsOf(values) })).then((found) => ({ record: found }), (problem) => ({ record, problem }));
    setOpened((old) => (old[place(record)] ? { ...old, [place(record)]: whole } : old));
  };
  const toggle = (record, isOpen) => {
    setOpened(({ [place(record)]: _, ...others }) => (isOpen ? others : { ...others, [place(record)]: { record } }));
    if (!isOpen) complete(record);
  };
  const head = (title, classes) => html`<th scope="col" class=${classes}>${title}</th>`;
  return html`<div class="table records" tabindex="0" role="region" aria-label="Records">
    <table>
      <caption class="unseen">Records</caption>
      <thead><tr>
        ${head(html`<span class="unseen">Details</span>`)}${head('Offset')}${head('Partition', 'number less2')}${head(`Time (${zone})`, 'less1')}${head('Key')}
        ${fields.length ? fields.map((field) => head(field)) : head('Value')}${head('Format', 'less2')}${head('Size', 'number less2')}
      </tr></thead>
      <tbody>
        ${rows.map((record) => html`<${Row} key=${place(record)} topic=${topic} record=${record} values=${values} zone=${zone} fields=${fields}
          opened=${opened[place(record)]} toggle=${() => toggle(record, opened[place(record)])} />`)}
      </tbody>
    </table>
  </div>`;
}
