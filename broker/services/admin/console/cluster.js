// The cluster's brokers, and the partitions that are offline or under-replicated.
import { html } from './preact.js';
import { query, usePolled } from './api.js';
import { Badge, Empty, Find, Heading, Loaded, Pages, Table, link } from './parts.js';
import { lacking, why } from './replicas.js';
import { NONE, ago, bytes, count, plural } from './text.js';

const PROBLEMS = {
  no_leader: ['bad', 'no leader'],
  under_min_insync: ['bad', 'under min ISR'],
  under_replicated: ['warn', 'under-replicated'],
  reassigned: ['', 'reassigning'],
};
const STATES = { online: 'ok', active: 'ok', ready: 'ok', leaving: 'warn', silent: 'bad', fenced: 'bad', missing: 'bad' };
const WORDS = { fenced: 'down', silent: 'no reply' };
const State = ({ of }) => html`<${Badge} kind=${STATES[of]}>${WORDS[of] ?? of}<//>`;

/** How long ago the most outdated of the out-of-sync replicas was last caught up. */
function since(partition) {
  const times = lacking(partition).map((replica) => replica.caught_up_ms).filter((ms) => ms != null);
  return times.length ? ago(Math.min(...times)) : NONE;
}

const UNHEALTHY = [
  { title: 'Partition', wide: true, cell: (p) => html`<a href=${link(['topics', p.topic, 'partitions'], { after: p.partition > 0 && p.partition - 1 })}>${p.topic} ${p.partition}</a>` },
  { title: 'State', wide: true, cell: (p) => html`<${Badge} kind=${PROBLEMS[p.problem][0]}>${PROBLEMS[p.problem][1]}<//> ${lacking(p).map(why).join('; ')}` },
  { title: 'Last caught up', less: 2, cell: since },
  { title: 'Leader', number: true, less: 1, cell: (p) => p.leader ?? NONE },
  { title: 'ISR', less: 1, cell: (p) => p.isr.join(', ') || 'none' },
  { title: 'Replicas', less: 1, cell: (p) => p.replicas.map(({ broker }) => broker).join(', ') },
];

function Unhealthy({ values, node, isCurrent }) {
  const { find, after } = values;
  const polled = usePolled(`cluster/partitions${query({ find, after, limit: 100 })}`);
  const to = (changes) => link(['cluster'], { ...values, ...changes });
  return html`<${Loaded} from=${polled}>${({ partitions, total, next }) =>
    partitions.length || find || after
      ? html`
          <h2>Partitions that need attention</h2>
          <div class="tools"><${Find} label="Search topics" value=${find} /></div>
          ${partitions.length > 0 && html`<${Table} caption="Partitions that need attention" columns=${UNHEALTHY} rows=${partitions} id=${(p) => `${p.topic} ${p.partition}`} />`}
          <${Pages} what=${plural(total, 'partition')} next=${next} after=${after} to=${to} />
          <p class="dim">Follower lag is shown only for the partitions that broker ${node} leads.</p>`
      : html`<h2>Partitions</h2>${isCurrent
          ? html`<p><${Badge} kind="ok">OK<//> Every partition that you may see has a leader, and all its replicas are in sync.</p>`
          : html`<p><${Badge} kind="warn">Unknown<//> The partitions' last known state was good, but a broker or the controllers have not responded.</p>`}`}<//>`;
}

const brokers = (node) => [
  { title: 'Broker', cell: (b) => html`${b.id}${b.id === node && html` <span class="dim">this broker</span>`}` },
  { title: 'State', cell: (b) => html`<${State} of=${b.state} />` },
  { title: 'Address', less: 2, cell: (b) => b.address ?? NONE },
  { title: 'Rack', less: 1, cell: (b) => b.rack ?? NONE },
  { title: 'Leader of', number: true, cell: (b) => count(b.leads) },
  { title: 'Replicas', number: true, cell: (b) => count(b.replicas) },
  { title: 'Size', number: true, less: 1, cell: (b) => bytes(b.bytes) },
];

const CONTROLLERS = [
  { title: 'Controller', cell: (c) => c.id },
  { title: 'State', cell: (c) => html`<${State} of=${c.state} />` },
  { title: 'Lag', number: true, cell: (c) => count(c.behind) },
];

export function Cluster({ values }) {
  const polled = usePolled('cluster');
  const controllers = usePolled('cluster/controllers');
  return html`
    <${Heading}>Cluster<//>
    <${Loaded} from=${polled}>${(now) =>
      now.alone
        ? html`<${Empty} command="penstock cluster promote --dry-run -c FILE --nodes HOST,HOST,HOST">This broker runs standalone. To make it the first broker of a cluster, start with:<//>`
        : html`
            ${controllers.data?.answered === false && html`<p class="note bad">No controller responds, so this page may be out of date. Brokers keep serving clients, but metadata cannot change and no broker can fail over.</p>`}
            <h2>Brokers</h2>
            <${Table} caption="Brokers" columns=${brokers(now.node_id)} rows=${now.brokers} id=${(b) => b.id} />
            <h2>Controllers</h2>
            <${Loaded} from=${controllers}>${(quorum) => html`<${Table} caption="Controllers" columns=${CONTROLLERS} rows=${quorum.controllers} id=${(c) => c.id} />`}<//>
            <${Unhealthy} values=${values} node=${now.node_id} isCurrent=${controllers.data?.answered && !now.brokers.some(({ state }) => state === 'silent')} />`}<//>
  `;
}
