// Which requests of which clients have failed.
import { html } from './preact.js';
import { useDaemon, usePolled } from './api.js';
import { Badge, Heading, Listing, Table, listed } from './parts.js';
import { ago, count, time } from './text.js';

/** Lets a long name wrap at its underscores. */
const wrapped = (name) => name.split(/(?<=_)/).map((part) => html`${part}<wbr />`);

const ERROR = { title: 'Error', wide: true, cell: (e) => html`${wrapped(e.error)}${e.broker_fault && html` <${Badge} kind="bad">broker error<//>`}<br /><small>${e.text}</small>` };
const COUNT = { title: 'Count', number: true, cell: (e) => count(e.count) };
const when = (ms) => html`<span title=${time(ms)}>${ago(ms)}</span>`;

const RECENT = [
  ERROR,
  { title: 'Request and client', wide: true, cell: (e) => html`${e.request}<br /><small>${e.client_id ?? 'no client id'}</small>` },
  { title: 'User', cell: (e) => e.user ?? html`<span class="dim">anonymous</span>` },
  { title: 'Address', less: 1, cell: (e) => e.host },
  { ...COUNT, cell: (e) => `${count(e.count)} ×` },
  { title: 'First', less: 1, cell: (e) => when(e.first_ms) },
  { title: 'Last', cell: (e) => when(e.last_ms) },
];

export function Errors({ values }) {
  const { alone, node_id } = useDaemon();
  const polled = usePolled(listed('errors', values));
  const totals = [...(polled.data?.totals ?? [])].sort((a, b) => b.count - a.count);
  return html`
    <${Heading} path=${[['Overview', '#/']]}>Failed requests<//>
    <p class="intro">The latest error responses of ${alone === false ? `broker ${node_id}` : 'this broker'}, by client. Some are part of normal work, such as MEMBER_ID_REQUIRED when a consumer joins its group.</p>
    <div class="stacked"><${Listing} from=${polled} field="errors" noun="error" caption="Failed requests" columns=${RECENT} id=${(e) => JSON.stringify([e.request, e.error, e.user, e.client_id, e.host])} values=${values}
      empty="This broker has returned no errors since it started." /></div>
    ${totals.length > 0 && !values.find && html`<h2>Totals since the start</h2>
      <${Table} caption="Totals since the start" columns=${[{ title: 'Error', wide: true, cell: (e) => wrapped(e.error) }, { title: 'Request', wide: true, cell: (e) => e.request }, COUNT]} rows=${totals} id=${(e) => `${e.request} ${e.error}`} />`}
  `;
}
