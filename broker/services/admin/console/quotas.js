// Client quotas.
import { html } from './preact.js';
import { mayCluster, send, useDaemon, usePolled } from './api.js';
import { Confirm, Field, FormDialog, Listing, listed, options, useDialog, useForm } from './parts.js';
import { SecurityHead } from './security.js';
import { byteRate, count } from './text.js';

const PARTS = { user: 'user', 'client-id': 'client id', ip: 'address' };
// `scale` converts the form's unit to the broker's
const QUOTAS = {
  producer_byte_rate: { name: 'Produce', unit: 'MB/s', scale: 1e6, say: byteRate },
  consumer_byte_rate: { name: 'Consume', unit: 'MB/s', scale: 1e6, say: byteRate },
  request_percentage: { name: 'Request time', unit: '% of one thread', say: (n) => `${count(n)} % of one thread` },
  controller_mutation_rate: { name: 'Partition changes', unit: 'per second', say: (n) => `${count(n)}/s` },
  connection_creation_rate: { name: 'New connections', unit: 'per second', say: (n) => `${count(n)}/s`, ofAddress: true },
};
// a part with "=" has a name; the others are defaults
const SCOPES = {
  'user=': 'One user',
  user: 'Each user (default)',
  'client-id=': 'One client id',
  'client-id': 'Each client id (default)',
  'user= client-id=': 'One client id of one user',
  'user= client-id': 'Each client id of one user',
  'ip=': 'One address',
  ip: 'Each address (default)',
};

const Entity = ({ of }) => Object.keys(PARTS).filter((part) => part in of).map((part, i) => html`${i > 0 && ', '}${of[part] == null ? `each ${PARTS[part]} (default)` : html`${PARTS[part]} <b>${of[part]}</b>`}`);

/** Changes the quotas of `row`, or sets those of a new entity. */
function Edit({ row, onDone, onClose }) {
  const before = Object.fromEntries(Object.entries(QUOTAS).map(([key, { scale = 1 }]) => [key, row?.values[key] == null ? '' : String(row.values[key] / scale)]));
  const [form, bind] = useForm({ scope: 'user=', user: '', 'client-id': '', ip: '', ...before });
  const entity = row?.entity ?? Object.fromEntries(form.scope.split(' ').map((part) => (part.endsWith('=') ? [part.slice(0, -1), form[part.slice(0, -1)]] : [part, null])));
  const keys = Object.keys(QUOTAS).filter((key) => 'ip' in entity === !!QUOTAS[key].ofAddress);
  const changed = keys.filter((key) => form[key] !== before[key]);
  const act = async () => {
    const amount = (key) => (QUOTAS[key].scale ? Math.round(form[key] * QUOTAS[key].scale) : Number(form[key]));
    const set = Object.fromEntries(changed.filter((key) => form[key] !== '').map((key) => [key, amount(key)]));
    await send('PATCH', 'quotas', { entity, set, reset: changed.filter((key) => form[key] === '') });
    onDone();
  };
  return html`<${FormDialog} title=${row ? 'Change quotas' : 'Set quotas'} button="Save" disabled=${!changed.length} act=${act} onClose=${onClose}>
    ${row
      ? html`<p>For <${Entity} of=${entity} /></p>`
      : html`<${Field} label="Applies to"><select ...${bind('scope')}>${options(SCOPES)}</select><//>
          ${Object.keys(entity).filter((part) => entity[part] != null).map((part) => html`<${Field} key=${part} label=${`${part === 'ip' ? 'IP address' : `Name of the ${PARTS[part]}`}`}><input required ...${bind(part)} /><//>`)}`}
    ${keys.map((key) => html`<${Field} key=${key} label=${`${QUOTAS[key].name} (${QUOTAS[key].unit})`}><input type="number" min="0" step="any" placeholder="not set" ...${bind(key)} /><//>`)}
  <//>`;
}

const columns = (open) => [
  { title: 'Applies to', wide: true, cell: (q) => html`<${Entity} of=${q.entity} />` },
  { title: 'Limits', wide: true, cell: (q) => Object.entries(QUOTAS).filter(([key]) => key in q.values).map(([key, { name, say }]) => html`<div title=${key}><span class="dim">${name}</span> ${say(q.values[key])}</div>`) },
  open && {
    title: 'Actions',
    buttons: true,
    cell: (row) => html`<button type="button" onClick=${() => open({ row })}>Change…</button><button type="button" onClick=${() => open({ row, deletes: true })}>Delete…</button>`,
  },
];

export function Quotas({ values }) {
  const mayAlter = mayCluster(useDaemon(), 'ALTER_CONFIGS');
  const polled = usePolled(listed('quotas', values));
  const [chosen, open, dialog] = useDialog(polled);
  const remove = async () => {
    await send('PATCH', 'quotas', { entity: chosen.row.entity, reset: Object.keys(chosen.row.values) });
    dialog.onDone();
  };
  return html`
    <${SecurityHead} tab="Quotas" actions=${mayAlter && html`<button type="button" class="main" onClick=${() => open({})}>Set quotas</button>`} />
    <p class="intro">Clients over a quota are throttled, not rejected. The most specific quota applies, and each broker counts by itself.</p>
    <div class="stacked"><${Listing} from=${polled} field="quotas" noun="quota" caption="Quotas" columns=${columns(mayAlter && open)} id=${(q) => JSON.stringify(q.entity)} values=${values} empty="There are no quotas." /></div>
    ${chosen && !chosen.deletes && html`<${Edit} row=${chosen.row} ...${dialog} />`}
    ${chosen?.deletes && html`<${Confirm} title="Delete quotas" button="Delete" act=${remove} onClose=${dialog.onClose}>
      <p>This deletes the quotas of <${Entity} of=${chosen.row.entity} />. Less specific quotas apply instead, if there are any.</p>
    <//>`}
  `;
}
