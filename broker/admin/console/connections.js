// The open client connections.
import { html, useState } from './preact.js';
import { api, query, send, useDaemon, usePolled } from './api.js';
import { Confirm, Empty, Find, Heading, Loaded, Pages, Table, link } from './parts.js';
import { bytes, count, plural, roughSpan } from './text.js';

const columns = (close) => [
  { title: 'Address', wide: true, cell: (c) => c.address },
  { title: 'Client', wide: true, cell: (c) => html`${c.client_id ?? '–'}${c.user && html` <span class="dim">${c.user}</span>`}` },
  { title: 'Software', less: 2, wide: true, cell: (c) => [c.software, c.version].filter(Boolean).join(' ') || '–' },
  { title: 'Listener', less: 1, cell: (c) => c.listener },
  { title: 'Connected for', less: 2, cell: (c) => roughSpan(c.age_s * 1000) },
  { title: 'Idle', less: 1, cell: (c) => (c.idle_s < 1 ? 'active' : roughSpan(c.idle_s * 1000)) },
  { title: 'Requests', number: true, less: 1, cell: (c) => count(c.requests) },
  { title: 'Received', number: true, less: 1, cell: (c) => bytes(c.received_bytes) },
  { title: 'Sent', number: true, less: 1, cell: (c) => bytes(c.sent_bytes) },
  { title: 'Queued', number: true, less: 1, cell: (c) => bytes(c.waiting_bytes) },
  close && { title: 'Close', cell: (c) => html`<button type="button" aria-label=${`Close the connection of ${c.address}`} onClick=${() => close(c)}>Close…</button>` },
].filter(Boolean);

export function Connections({ values }) {
  const { can_write } = useDaemon();
  const [closing, setClosing] = useState(null);
  const polled = usePolled(`connections${query({ find: values.find, after: values.after, limit: 100 })}`);
  const act = async () => {
    await send('DELETE', api`connections/${closing.id}`);
    setClosing(null);
    polled.load();
  };
  return html`
    <${Heading}>Connections<//>
    <div class="tools"><${Find} label="Search clients" value=${values.find} /></div>
    <${Loaded} from=${polled}>${({ connections, total, next }) =>
      connections.length > 0
        ? html`<div class="dense"><${Table} caption="Connections" columns=${columns(can_write && setClosing)} rows=${connections} id=${(c) => c.id} /></div>
            <${Pages} what=${plural(total, 'connection')} next=${next} after=${values.after} to=${(changes) => link(['connections'], { ...values, ...changes })} />`
        : html`<${Empty} command=${!values.find && 'penstock cluster ping'}>${values.find ? 'No connection matches.' : 'No clients are connected.'}<//>`}<//>
    ${closing && html`<${Confirm} title="Close connection" button="Close connection" act=${act} onClose=${() => setClosing(null)}>
      <p>This closes the connection of ${closing.client_id || 'a client'} from ${closing.address}. Most clients reconnect immediately.</p>
    <//>`}
  `;
}
