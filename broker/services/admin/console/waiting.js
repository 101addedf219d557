// The records of a delay topic: their state, cancellation and rescheduling.
import { html, useState } from './preact.js';
import { api, get, query, send, useDaemon, usePolled, useTopic } from './api.js';
import { Badge, Confirm, Empty, Field, FormDialog, Loaded, Pages, Table, TopicHead, go, link, useDialog, useForm, useRead } from './parts.js';
import { fromInput, timeIn, toInput, useZone } from './record_time.js';
import { ANY, PartPreview } from './record_view.js';
import { NONE, hexWords, plural } from './text.js';

/** @typedef {Api['ScheduledRecord']} Scheduled */
/** @typedef {{id?: string, partition?: string, offset?: string, from?: string}} Search */
/** @typedef {{topic: string, record: Scheduled, change: (more: object) => Promise<void>, onClose: () => void}} DialogProps */

/** @param {Scheduled} record */
const place = (record) => `${record.partition}/${record.offset}`;

/** @param {Scheduled} record */
const keyOf = ({ key }) => (key == null ? NONE : (key.text ?? hexWords(atob((key.base64 ?? '').slice(0, 32)))));

/** @param {{topic: string, record: Scheduled}} props */
function Value({ topic, record }) {
  const isShown = useDaemon().shows_records && record.state === 'waiting';
  const path = api`topics/${topic}/records/${record.partition}/${record.stored_offset}` + query(ANY);
  const { data } = useRead(isShown && path, async () => isShown && get(path));
  return data ? html`<${PartPreview} part=${data.value} />` : NONE;
}

/** @param {string} topic
 * @param {string} zone
 * @param {false | ((subject: {action: string, record: Scheduled}) => void)} open  false if the user may change nothing
 * @returns {{title: string, cell: (record: Scheduled) => unknown, [option: string]: unknown}[]} */
const columns = (topic, zone, open) => [
  { title: 'Record', cell: (record) => html`<a href=${link(['topics', topic, 'records', record.partition, record.stored_offset])}>${place(record)}</a>` },
  { title: 'Id', wide: true, less: 2, cell: (record) => record.id ?? NONE },
  { title: 'Key', wide: true, less: 1, cell: keyOf },
  { title: 'Value', wide: true, cell: (record) => html`<${Value} topic=${topic} record=${record} />` },
  { title: 'State', cell: ({ state }) => html`<${Badge} kind=${state === 'cancelled' ? 'warn' : ''}>${state}<//>` },
  { title: `Due or delivered (${zone})`, cell: (record) => timeIn(record.due_ms ?? record.delivered_ms, zone) },
  {
    title: 'Actions',
    buttons: true,
    cell: (record) => open && record.state === 'waiting' && html`
      <button type="button" onClick=${() => open({ action: 'reschedule', record })}>Reschedule…</button>
      <button type="button" onClick=${() => open({ action: 'cancel', record })}>Cancel…</button>`,
  },
];

/** @param {DialogProps} props */
const Cancel = ({ topic, record, change, onClose }) => html`<${Confirm} title="Cancel a record" button="Do not deliver it" dismiss="Keep it" act=${() => change({})} onClose=${onClose}>
  <p>The record <b>${record.id ?? place(record)}</b> will never be delivered.</p>
  <p><${Value} topic=${topic} record=${record} /></p>
<//>`;

/** @param {DialogProps} props */
function Reschedule({ topic, record, change, onClose }) {
  const [zone] = useZone();
  const [form, bind] = useForm({ due: toInput(record.due_ms, zone) });
  return html`<${FormDialog} title="Reschedule a record" button="Reschedule" act=${() => change({ due_ms: fromInput(form.due, zone) })} onClose=${onClose}>
    <p>The record <b>${record.id ?? place(record)}</b> will be delivered at the new time, or at once if that has passed.</p>
    <p><${Value} topic=${topic} record=${record} /></p>
    <${Field} label=${`Due (${zone})`}><input type="datetime-local" step="1" max="9999-12-31T23:59:59" required ...${bind('due')} /><//>
  <//>`;
}

/** @param {{topic: string, search: Search, reload: () => void}} props */
function SearchForm({ topic, search, reload }) {
  const [form, bind] = useForm({ id: search.id ?? '', partition: search.partition ?? '', offset: search.offset ?? '' }, query(search));
  /** @param {Event} event */
  const submit = (event) => {
    const wanted = form.id ? { id: form.id } : form;
    event.preventDefault();
    if (query(wanted) === query(search)) reload();
    else go(link(['topics', topic, 'waiting'], wanted));
  };
  return html`<form class="search" onSubmit=${submit}>
    <div class="tools">
      <${Field} label="Id"><input ...${bind('id')} /><//>
      <${Field} label="Partition"><input type="number" min="0" placeholder="all" disabled=${form.id !== ''} required=${form.offset !== ''} ...${bind('partition')} /><//>
      <${Field} label="Offset"><input type="number" min="0" disabled=${form.id !== ''} ...${bind('offset')} /><//>
      <button class="main">Show</button>
    </div>
    <small>An id or an offset also finds a record that was delivered or cancelled.</small>
  </form>`;
}

/** @param {{topic: string, search: Search}} props */
function WaitingRecords({ topic, search }) {
  const { about, may } = useTopic(topic, false);
  const [zone] = useZone();
  const isLookup = Boolean(search.id || search.offset);
  const polled = usePolled(api`topics/${topic}/scheduled` + query(search), !isLookup);
  const [subject, open, { onClose, onDone }] = useDialog(polled);
  const [isUnconfirmed, setUnconfirmed] = useState(false);
  /** @param {object} more */
  const change = async (more) => {
    const { partition, offset } = subject.record;
    setUnconfirmed((await send('POST', api`topics/${topic}/scheduled/${subject.action}`, { partition, offset, ...more })).incomplete);
    onDone();
  };
  /** @param {{after: string | null}} page */
  const to = ({ after }) => link(['topics', topic, 'waiting'], { ...search, from: after });
  /** @param {{records: Scheduled[], next: string | null, incomplete: boolean}} page */
  const show = ({ records, next, incomplete }) => html`
    ${incomplete && html`<p class="note">The newest records and changes are not shown yet. They may be behind an open transaction.</p>`}
    ${records.length > 0 && html`<div class="stacked"><${Table} caption="Waiting records" columns=${columns(topic, zone, may('WRITE') && open)} rows=${records} id=${place} /></div>`}
    ${records.length > 0 || next || search.from
      ? html`<${Pages} what=${`${plural(records.length, 'record')} on this page`} next=${next} after=${search.from} to=${to} />`
      : !incomplete && html`<${Empty}>${isLookup ? 'This record is unknown. Retention may have removed it.' : 'No record is waiting.'}<//>`}
    ${about?.queue && html`<p class="intro">Jobs that wait for a retry also count as delayed. They are on the <a href=${link(['queues', about.queue])}>queue's page</a>.</p>`}`;
  return html`
    <${SearchForm} topic=${topic} search=${search} reload=${polled.load} />
    ${isUnconfirmed && html`<p class="note" role="status">The change is stored, but its result was not known yet. Look the record up to see its state.</p>`}
    <${Loaded} from=${polled}>${show}<//>
    ${subject && html`<${subject.action === 'cancel' ? Cancel : Reschedule} topic=${topic} record=${subject.record} change=${change} onClose=${onClose} />`}
  `;
}

/** @param {{names: string[], values: Search}} props */
export function Waiting({ names: [topic], values: { id, partition, offset, from } }) {
  const search = { id, partition, offset, from };
  return html`<${TopicHead} topic=${topic} tab="Waiting" /><${WaitingRecords} key=${query(search)} topic=${topic} search=${search} />`;
}
