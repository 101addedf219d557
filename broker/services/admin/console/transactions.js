// The open transactions.
import { html } from './preact.js';
import { memberPath, send, useDaemon, usePolled, withBroker } from './api.js';
import { Badge, Confirm, Heading, Listing, link, listed, useDialog } from './parts.js';
import { NONE, plural, span } from './text.js';

const STATES = { Ongoing: 'open', PrepareCommit: 'committing', PrepareAbort: 'aborting', PrepareEpochFence: 'aborting' };
const TOPICS_SHOWN = 5;
const LONG_MS = 10_000; // a healthy producer commits sooner

const Topics = ({ of }) => html`
  ${of.slice(0, TOPICS_SHOWN).map(({ topic, partitions }) => html`<div><a href=${link(['topics', topic], { isolation: 'read_uncommitted' })}>${topic}</a> <span class="dim">${plural(partitions.length, 'partition')}</span></div>`)}
  ${of.length > TOPICS_SHOWN && html`<span class="dim">and ${of.length - TOPICS_SHOWN} more</span>`}
`;

const columns = (open) => [
  { title: 'Transactional id', wide: true, cell: (t) => t.id },
  { title: 'State', less: 2, cell: (t) => html`<${Badge}>${STATES[t.state] ?? t.state}<//>` },
  { title: 'Open for', wide: true, cell: (t) => span(t.open_ms) },
  { title: 'Times out in', less: 1, cell: (t) => (t.state === 'Ongoing' ? span(Math.max(0, t.timeout_ms - t.open_ms)) : NONE) },
  { title: 'Topics', wide: true, cell: (t) => html`<${Topics} of=${t.topics} />` },
  { title: 'Producer id', number: true, less: 1, cell: (t) => t.producer_id },
  { title: 'Epoch', number: true, less: 1, cell: (t) => t.producer_epoch },
  open && { title: 'Actions', buttons: true, cell: (t) => t.can_abort && t.state === 'Ongoing' && html`<button type="button" aria-label=${`Abort ${t.id}`} onClick=${() => open(t)}>Abort…</button>` },
];

/** For the page of a group or a queue: names the long transaction that holds its records back.
 * @param {{by?: Api['HeldBy'], children?: unknown}} props */
export function HeldBack({ by, children }) {
  const daemon = useDaemon();
  if (!by || by.open_ms < LONG_MS) return null;
  const id = by.transactional_id;
  const command = by.command?.replace('penstock transactions', (start) => withBroker(start, daemon));
  return html`<p class="note"><span>
    ${id == null ? `A transaction of producer ${by.producer_id}` : html`The transaction <a href=${link(['transactions'], { find: id })}>${id}</a>`} has been open in ${by.topic} for ${span(by.open_ms)}. ${children}
    ${command && html` ${id == null ? 'The broker cannot end it. As a super user, run' : 'If its producer is gone or stuck, run'} <code>${command}</code>`}
    ${id == null && !command && ' No coordinator lists it for you: its id needs DESCRIBE on that transactional id, and a coordinator that is up.'}</span></p>`;
}

export function Transactions({ values }) {
  const { can_write } = useDaemon();
  const polled = usePolled(listed('transactions', values));
  const [chosen, open, dialog] = useDialog(polled);
  const missing = polled.data?.brokers_left_out ?? [];
  const abort = async () => {
    await send('DELETE', memberPath('transactions', chosen.id, '', { started_ms: chosen.started_ms }), undefined, 'repeatable');
    dialog.onDone();
  };
  return html`
    <${Heading}>Open transactions<//>
    <p class="intro">Consumers with <code>read_committed</code> stop at the first record of an open transaction, until it ends. The oldest are listed first.</p>
    ${polled.data?.complete === false && html`<p class="note">This list may be incomplete: ${missing.length > 0 ? `no list came from broker ${missing.join(', ')}` : 'some transactions have no coordinator now'}.</p>`}
    <div class="stacked"><${Listing} from=${polled} field="transactions" noun="transaction" search="Search ids and topics" caption="Open transactions" columns=${columns(can_write && open)} id=${(t) => t.id} values=${values}
      empty=${polled.data?.complete ? 'No transaction that you may see is open.' : 'The other coordinators have no open transaction that you may see.'} /></div>
    ${chosen && html`<${Confirm} title="Abort transaction" button="Abort" word=${chosen.id} act=${abort} onClose=${dialog.onClose}>
      <p>Consumers with <code>read_committed</code> will skip the records of this transaction, and its offset commits are dropped. Its producer gets an error, as after a timeout.</p>
      ${chosen.topics.length > 0 && html`<p>It has written to <b>${chosen.topics.map(({ topic }) => topic).join(', ')}</b>.</p>`}
      <p>If this transaction ends in the meantime, nothing is aborted.</p>
    <//>`}
  `;
}
