// The log directories and the object store.
import { html, useState } from './preact.js';
import { mayCluster, useDaemon, usePolled } from './api.js';
import { Losses } from './losses.js';
import { Badge, Heading, Loaded, OneBroker, Table, link } from './parts.js';
import { Change, DISK_LIMIT } from './settings.js';
import { NONE, ago, byteRate, bytes, plural, seconds, span, timeUntilFull } from './text.js';

const COLUMNS = [
  { title: 'Topic', wide: true, cell: (t) => html`<a href=${link(['topics', t.name])}>${t.name}</a>` },
  { title: 'Size', number: true, cell: (t) => bytes(t.bytes) },
];

const Directory = ({ dir, now }) => html`<section>
  <h2 class="wide">${dir.path} <${Badge} kind=${dir.online ? 'ok' : 'bad'}>${dir.online ? 'online' : 'failed'}<//>
    ${dir.limit_problem && html` <${Badge} kind="warn">above its limit<//>`}
    ${dir.cordoned && html` <${Badge} kind="warn">cordoned<//>`}</h2>
  ${!dir.online && html`<p class="note bad">${dir.reason}. Its partitions are offline until you repair the disk and restart the broker.</p>`}
  ${dir.cordoned && html`<p class="note">This directory gets no new partitions (<code>cordoned.log.dirs</code>). Existing partitions stay.</p>`}
  ${dir.limit_problem && html`<p class="note">${dir.limit_problem}. Raise the limit or shrink that topic, or the disk can fill.</p>`}
  <dl class="facts">
    <div><dt>Free</dt><dd>${bytes(dir.free_bytes)} of ${bytes(dir.total_bytes)}</dd></div>
    <div><dt>Log size</dt><dd>${bytes(dir.used_bytes)}${dir.limit_bytes != null && ` of a limit of ${bytes(dir.limit_bytes)}`}</dd></div>
    ${dir.limit_bytes == null && html`<div><dt>Disk limit</dt><dd>none</dd></div>`}
    ${dir.history_from_ms != null && html`<div><dt>Records reach back to</dt><dd>${span(Math.max(now - dir.history_from_ms, 0))} ago</dd></div>`}
    <div><dt>p99 flush latency</dt><dd>${seconds(dir.flush_p99_s)}</dd></div>
  </dl>
  ${dir.topics.length > 0 && html`<${Table} caption=${`Largest topics in ${dir.path}`} columns=${COLUMNS} rows=${dir.topics} id=${(t) => t.name} />`}
  ${dir.topic_count > dir.topics.length && html`<div class="pages"><span>The largest ${dir.topics.length} of ${plural(dir.topic_count, 'topic')}</span><a href="#/topics?sort=-bytes">All topics by size</a></div>`}
</section>`;

const CAUSES = {
  topics: "The broker's topics cause most of the growth. The largest are listed below. Shorten their retention, or add space.",
  other_files: "Most of the growth is not in the broker's topics. Look for other programs that write to the same disk.",
};

const growth = (perSecond) => `${perSecond < 0 ? '−' : ''}${byteRate(Math.abs(perSecond))}`;

function Growth({ left, disk: { filled_by, used_bytes_per_s: used, log_bytes_per_s: logged } }) {
  if (used == null) return html`<p class="intro">Five minutes after the broker's start, this page begins to show how fast the disk fills.</p>`;
  return html`<section>
    <h2>The last hour</h2>
    ${left && html`<p class="note">At the rate of the last hour, the disk will be full in about ${left}. ${CAUSES[filled_by]}</p>`}
    <dl class="facts">
      <div><dt>Growth of the topics</dt><dd>${growth(logged)}</dd></div>
      <div><dt>Growth of other files</dt><dd>${growth(used - logged)}</dd></div>
    </dl>
  </section>`;
}

function backupAge(ms) {
  if (ms == null) return 'not known yet';
  return ms > 0 ? `${span(ms)} old` : 'none';
}

const Store = ({ store, backup, now }) => html`<section>
  <h2 class="wide">Object store ${store.url} <${Badge} kind=${store.problems.length ? 'warn' : 'ok'}>${store.problems.length ? 'needs attention' : 'working'}<//></h2>
  ${store.problems.map(({ text, detail }) => html`<p class="note bad wide">${text}.<br />Details: ${detail}</p>`)}
  <dl class="facts">
    ${backup
      ? html`<div><dt>Last backup</dt><dd>${backup.time_ms == null ? NONE : ago(backup.time_ms, now)}</dd></div>
        <div><dt>Size of the backup</dt><dd>${bytes(backup.bytes)}</dd></div>`
      : html`<div><dt>In the bucket</dt><dd>${bytes(store.remote_bytes)}</dd></div>`}
    <div><dt>To upload</dt><dd>${bytes(store.backlog_bytes)}</dd></div>
    <div><dt>Longest wait</dt><dd>${store.backlog_ms > 0 ? span(store.backlog_ms) : NONE}</dd></div>
    <div><dt>Download cache</dt><dd>${bytes(store.cache_bytes)}</dd></div>
    ${store.backup && html`<div><dt>Oldest record not backed up</dt><dd>${backupAge(store.backup_age_ms)}</dd></div>`}
  </dl>
</section>`;

function Limit({ onClose }) {
  const polled = usePolled('settings');
  return html`<${Loaded} from=${polled}>${({ settings }) => html`<${Change} path="settings" title="Disk limit" setting=${settings.find(({ name }) => name === DISK_LIMIT)} onClose=${onClose} />`}<//>`;
}

export function Disk() {
  const polled = usePolled('dirs');
  const daemon = useDaemon();
  const { disk, health, backup, now_ms } = daemon;
  const [limits, setLimits] = useState(false);
  return html`
    <${Heading} actions=${mayCluster(daemon, 'ALTER_CONFIGS') && html`<button type="button" onClick=${() => setLimits(true)}>Set disk limit…</button>`}>Disk<//>
    ${limits && html`<${Limit} onClose=${() => setLimits(false)} />`}
    ${polled.data && html`<${Losses} />`}
    <${OneBroker}>These log directories<//>
    <${Loaded} from=${polled}>${({ dirs, store }) => html`
      ${disk && html`<${Growth} disk=${disk} left=${timeUntilFull({ health, disk })} />`}
      ${store && html`<${Store} store=${store} backup=${backup} now=${now_ms} />`}
      ${dirs.map((dir) => html`<${Directory} key=${dir.path} dir=${dir} now=${now_ms} />`)}
    `}<//>
  `;
}
