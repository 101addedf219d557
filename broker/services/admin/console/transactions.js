// The open transactions.
import { html } from './preact.js';
import { memberPath, send, useDaemon, usePolled } from './api.js';
import { Badge, Confirm, Heading, Listing, link, listed, useDialog } from './parts.js';
import { NONE, plural, span } from './text.js';

const STATES = { Ongoing: 'open', PrepareCommit: 'committing', PrepareAbort: 'aborting', PrepareEpochFence: 'aborting' };
const TOPICS_SHOWN = 5;

const Topics = ({ of }) => html`
  ${of.slice(0, TOPICS_SHOWN).map(({ topic, partitions }) => html`<div><a href=${link(['topics', topic], { isolation: 'read_uncommitted' })}>${topic}</a> <span class="dim">${plural(partitions.length, 'partition')}</span></div>`)}
  ${of.length > TOPICS_SHOWN && html`<span class="dim">and ${of.length - TOPICS_SHOWN} more</span>`}
`;

const columns = (open) => [
  { title: 'Transactional id', wide: true, cell: (t) => t.id },
  { title: 'State', less: 2, cell: (t) => html`<${Badge}>${STATES[t.state] ?? t.state}<//>` },
  { title: 'Open for', wide: true, cell: (t) => span(t.open_ms) },
  { title: 'Times out in', less: 1, cell: (t) => (t.state === 'Ongoing' ? span(Math.max(0, t.timeout_ms - t.open_ms)) : NONE) },
  { title: 'Topics', wide: true, less: 2, cell: (t) => html`<${Topics} of=${t.topics} />` },
  { title: 'Producer id', number: true, less: 1, cell: (t) => t.producer_id },
  { title: 'Epoch', number: true, less: 1, cell: (t) => t.producer_epoch },
  open && { title: 'Actions', buttons: true, cell: (t) => t.can_abort && t.state === 'Ongoing' && html`<button type="button" aria-label=${`Abort ${t.id}`} onClick=${() => open(t)}>Abort…</button>` },
];

export function Transactions({ values }) {
  const { can_write } = useDaemon();
  const polled = usePolled(listed('transactions', values));
  const [chosen, open, dialog] = useDialog(polled);
  const missing = polled.data?.brokers_left_out ?? [];
  const abort = async () => {
    await send('DELETE', memberPath('transactions', chosen.id, '', { started_ms: chosen.started_ms }));
    dialog.onDone();
  };
  return html`
    <${Heading}>Open transactions<//>
    <p class="intro">Consumers with <code>read_committed</code> stop at the first record of an open transaction, until it ends. The oldest are listed first.</p>
    ${polled.data?.complete === false && html`<p class="note">This list may be incomplete: ${missing.length > 0 ? `no list came from broker ${missing.join(', ')}` : 'some transactions have no coordinator now'}.</p>`}
    <${Listing} from=${polled} field="transactions" noun="transaction" caption="Open transactions" columns=${columns(can_write && open)} id=${(t) => t.id} values=${values}
      empty=${polled.data?.complete ? 'No transaction that you may see is open.' : 'The other coordinators have no open transaction that you may see.'} />
    ${chosen && html`<${Confirm} title="Abort transaction" button="Abort" word=${chosen.id} act=${abort} onClose=${dialog.onClose}>
      <p>Consumers with <code>read_committed</code> will skip the records of this transaction, and its offset commits are dropped. Its producer gets an error, as after a timeout.</p>
      <p>If the producer is still running, stop it first. Otherwise the abort can hit its next transaction instead of this one.</p>
    <//>`}
  `;
}
