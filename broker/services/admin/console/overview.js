// Health, traffic and charts.
import { html, useContext, useState } from './preact.js';
import { Daemon, seesCluster, usePolled, withBroker } from './api.js';
import { Badge, Chart, Copy, Heading, Loaded, OneBroker, Tile, link } from './parts.js';
import { ago, byteRate, bytes, count, describeOpenListeners, percent, plural, rate, seconds, span, timeUntilFull, zoneName } from './text.js';

const WORDS = { ok: 'OK', warn: 'Warning', bad: 'Problem' };
const WORST = ['bad', 'warn', 'ok'];

export const Nowhere = () => html`<${Heading}>Page not found<//><p>The console has no such page. <a href="#/">Overview</a></p>`;

function FirstSteps({ commands }) {
  const { data } = useContext(Daemon);
  const [Create, setCreate] = useState(null);
  const open = () => import('./topics.js').then((topics) => setCreate(() => topics.Create));
  return html`<section class="empty">
    <h2>Getting started</h2>
    ${data.can_write && html`<p><button type="button" class="main" onClick=${open}>Create topic</button></p>`}
    ${Create && html`<${Create} onClose=${() => setCreate(null)} />`}
    ${commands.map((command) => withBroker(command, data)).map((command) => html`<div class="command"><pre><code>${command}</code></pre><${Copy} text=${command} /></div>`)}
  </section>`;
}

function LoginNotice({ now }) {
  const open = describeOpenListeners(now);
  return open && html`<li><${Badge} kind=${open.isRemote ? 'warn' : ''}>${open.isRemote ? 'Warning' : 'Note'}<//> <a href="#/security">${open.fact}</a>. ${open.reach}.</li>`;
}

const addressOf = ({ host, port }) => (host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`);

const Addresses = ({ addresses }) => html`<dl class="facts">${addresses.map((one) => html`<div>
  <dt>${addresses.length > 1 ? `Clients of ${one.listener} connect to` : 'Clients connect to'}</dt>
  <dd class="wide"><code>${addressOf(one)}</code> with ${one.protocol}</dd>
</div>`)}</dl>`;

function LastBackup({ backup, now_ms }) {
  if (!backup) return html`<${Tile} name="Last backup" hint="penstock.tier.backup is off">none<//>`;
  const hint = backup.time_ms != null && `${bytes(backup.bytes)}${backup.is_current ? ', up to date' : ''}`;
  return html`<${Tile} name="Last backup" to="#/disk" hint=${hint}>${backup.time_ms == null ? 'none since the start' : ago(backup.time_ms, now_ms)}<//>`;
}

function DeadLetters({ queues }) {
  const { data } = usePolled(queues > 0 ? 'queues?limit=1000' : null);
  if (!queues) return html`<${Tile} name="Dead letters" hint="you have no queues">0<//>`;
  const counts = data?.queues.map((queue) => queue.status.dead);
  const isPartial = data?.next != null || counts?.includes(null);
  const affected = counts?.filter((dead) => dead > 0).length;
  if (isPartial && !affected) return html`<${Tile} name="Dead letters" to="#/queues">unknown<//>`;
  return html`<${Tile} name="Dead letters" to="#/queues" hint=${affected > 0 && `in ${plural(affected, 'queue')}`}>${isPartial && '≥ '}${count(counts?.reduce((sum, dead) => sum + dead, 0))}<//>`;
}

function forecastHint(now) {
  const left = timeUntilFull(now);
  return left && `full in about ${left}${now.disk.filled_by === 'other_files' ? ', mostly from other files' : ''}`;
}

const known = (values) => values?.some((value) => value != null);

function Charts() {
  const [minutes, setMinutes] = useState(60);
  const polled = usePolled(`series?names=written_bytes,read_bytes,produce_p99,flush_p99,errors,broker_errors,busy&minutes=${minutes}`);
  return html`<div class="tools">
    <select aria-label="Time range" value=${minutes} onChange=${(e) => setMinutes(+e.target.value)}><option value="60">Last hour</option><option value="10">Last 10 minutes</option></select>
  </div>
  <${Loaded} from=${polled}>${({ from_ms, step_s, series }) => {
    const lines = (names) => names.map(([name, key]) => ({ name, values: series[key] })).filter((line) => known(line.values));
    const traffic = lines([['in', 'written_bytes'], ['out', 'read_bytes']]);
    const times = lines([['produce', 'produce_p99'], ['flush', 'flush_p99']]);
    const errors = lines([['all', 'errors'], ['broker errors', 'broker_errors']]);
    const busy = lines([['event loops', 'busy']]);
    const common = { from: from_ms, step: step_s * 1000 };
    if (!traffic.length && !times.length) return html`<p class="dim">There is no data for charts yet.</p>`;
    return html`<div class="charts">
      ${traffic.length > 0 && html`<${Chart} title="Throughput" ...${common} lines=${traffic} say=${byteRate} />`}
      ${times.length > 0 && html`<${Chart} title="p99 latency" ...${common} lines=${times} say=${seconds} />`}
      ${errors.length > 0 && html`<${Chart} title="Errors" ...${common} lines=${errors} say=${rate} />`}
      ${busy.length > 0 && html`<${Chart} title="Load of the event loops" ...${common} lines=${busy} say=${percent} />`}
    </div>`;
  }}<//>`;
}

export function Overview() {
  const daemon = useContext(Daemon);
  return html`
    <${Heading}>Overview<//>
    <${Loaded} from=${daemon}>${(now) => html`
      <ul class="health">
        ${[...now.health].sort((a, b) => WORST.indexOf(a.level) - WORST.indexOf(b.level)).map(
          ({ level, text, link: to, details }) => html`<li><${Badge} kind=${level}>${WORDS[level] || level}<//> ${to ? html`<a href=${to}>${text}</a>` : text}
            ${details?.map((one) => html`<div class="wide"><small>${!now.alone && `Broker ${one.broker}: `}${one.text}</small></div>`)}</li>`,
        )}
        <${LoginNotice} now=${now} />
        ${now.hint && html`<li><${Badge}>Hint<//> ${now.hint}</li>`}
      </ul>
      ${!seesCluster(now) && html`<p class="outcome dim">You see the topics and groups that you have permissions for. Health and traffic need DESCRIBE on the cluster.</p>`}
      ${now.first_steps?.length > 0 && now.can_create_topics !== false && html`<${FirstSteps} commands=${now.first_steps} />`}
      ${now.addresses?.length > 0 && html`<${Addresses} addresses=${now.addresses} />`}
      <dl class="numbers">
        ${seesCluster(now) && html`<${LastBackup} ...${now} />`}
        <${DeadLetters} queues=${now.queues} />
        ${seesCluster(now) && html`<${Tile} name="Missed records" to="#/groups" hint=${now.groups_with_missed_records > 0 && 'deleted before they were read'}>${
          now.groups_with_missed_records > 0 ? plural(now.groups_with_missed_records, 'group') : count(now.groups_with_missed_records)}<//>`}
      </dl>
      <dl class="numbers">
        ${seesCluster(now) && html`
          <${Tile} name="Bytes in" hint=${now.records_per_s != null && rate(now.records_per_s, ' records')}>${byteRate(now.written_bytes_per_s)}<//>
          <${Tile} name="Bytes out">${byteRate(now.read_bytes_per_s)}<//>
          <${Tile} name="Errors" to="#/errors" hint=${now.broker_errors_per_s > 0 && `${rate(now.broker_errors_per_s)} broker errors`}>${rate(now.errors_per_s)}<//>
          <${Tile} name="Disk free" to="#/disk" hint=${forecastHint(now)}>${bytes(now.disk?.free_bytes)}<//>`}
        <${Tile} name="Topics" to="#/topics" hint=${now.offline_partitions > 0 ? `${plural(now.offline_partitions, 'partition')} offline` : plural(now.partitions, 'partition')}>${count(now.topics)}<//>
        <${Tile} name="Groups" to=${link(['groups'], { sort: '-lag' })} hint=${now.groups_behind > 0 && `${now.groups_behind} behind`}>${count(now.groups)}<//>
        ${seesCluster(now) && html`<${Tile} name="Connections" to="#/connections">${count(now.connections)}<//>`}
        <${Tile} name="Log size" hint=${!now.alone && 'on this broker'}>${bytes(now.bytes)}<//>
      </dl>
      ${seesCluster(now) && html`<${OneBroker}>The backup, missed records, traffic, errors, disk, connections and charts<//><${Charts} />`}
      <p class="dim">Penstock ${now.version}, broker ${now.node_id} of cluster ${now.cluster_id}. Uptime ${span(now.now_ms - now.started_ms)}. Times are in ${zoneName}.</p>
    `}<//>
  `;
}
