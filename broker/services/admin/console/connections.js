// The open client connections.
import { html } from './preact.js';
import { api, mayCluster, query, send, useDaemon, usePolled } from './api.js';
import { Confirm, Heading, Listing, OneBroker, listed, useDialog } from './parts.js';
import { bytes, count, roughSpan } from './text.js';

const IPV4_LENGTH = '255.255.255.255:65535'.length; // only a longer address may wrap

const columns = (close) => [
  { title: 'Address', cell: (c) => (c.address.length > IPV4_LENGTH ? html`<div class="wide">${c.address}</div>` : c.address) },
  { title: 'Client', wide: true, cell: (c) => html`${c.client_id ?? '–'}${c.user && html` <span class="dim">${c.user}</span>`}` },
  { title: 'Software', less: 2, wide: true, cell: (c) => [c.software, c.version].filter(Boolean).join(' ') || '–' },
  { title: 'Listener', less: 1, cell: (c) => c.listener },
  { title: 'Connected for', less: 2, cell: (c) => roughSpan(c.age_s * 1000) },
  { title: 'Idle', less: 1, cell: (c) => (c.idle_s < 1 ? 'active' : roughSpan(c.idle_s * 1000)) },
  { title: 'Requests', number: true, less: 1, cell: (c) => count(c.requests) },
  { title: 'Received', number: true, less: 1, cell: (c) => bytes(c.received_bytes) },
  { title: 'Sent', number: true, less: 1, cell: (c) => bytes(c.sent_bytes) },
  { title: 'Queued', number: true, less: 1, cell: (c) => bytes(c.waiting_bytes) },
  close && { title: 'Actions', buttons: true, cell: (c) => html`<button type="button" aria-label=${`Close the connection of ${c.address}`} onClick=${() => close(c)}>Close…</button>` },
];

export function Connections({ values }) {
  const mayClose = mayCluster(useDaemon(), 'ALTER');
  const polled = usePolled(listed('connections', values));
  const [closing, open, { onDone, onClose }] = useDialog(polled);
  const act = async () => {
    await send('DELETE', api`connections/${closing.id}` + query({ address: closing.address }), undefined, 'repeatable');
    onDone();
  };
  return html`
    <${Heading}>Connections<//>
    <${OneBroker}>These connections<//>
    <div class="dense"><${Listing} from=${polled} field="connections" noun="connection" search="Search clients" caption="Connections" columns=${columns(mayClose && open)} id=${(c) => c.id}
      values=${values} empty="No clients are connected." command="penstock cluster ping" /></div>
    ${closing && html`<${Confirm} title="Close connection" button="Close connection" act=${act} onClose=${onClose}>
      <p>This closes the connection of ${closing.client_id || 'a client'} from ${closing.address}. Most clients reconnect immediately.</p>
    <//>`}
  `;
}
