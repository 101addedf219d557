// One group: its members, assignments and lag.
import { html, useState } from './preact.js';
import { groupPath, send, useDaemon, usePolled } from './api.js';
import { Chart, Confirm, Empty, Heading, Loaded, QueueFact, Table, go, link } from './parts.js';
import { GroupState, isOfRedrives, late, totalLag, totalLate } from './groups.js';
import { ShareDelivery } from './share.js';
import { HeldBack } from './transactions.js';
import { count, plural, shellWord } from './text.js';

const ROWS_MAX = 500;

const columns = (isShare, hasLag) => [
  { title: 'Topic', wide: true, cell: (p) => html`<a href=${link(['topics', p.topic])}>${p.topic}</a>` },
  { title: 'Partition', number: true, cell: (p) => p.partition },
  { title: isShare ? 'Start offset' : 'Committed', number: true, less: 2, cell: (p) => (p.committed == null ? html`<span class="dim">${isShare ? 'not started' : 'no commit'}</span>` : count(p.committed)) },
  { title: 'End offset', number: true, less: 2, cell: (p) => count(p.end) },
  hasLag && { title: 'Lag', number: true, cell: (p) => count(p.lag) },
  hasLag && { title: 'Time lag', number: true, less: 1, cell: (p) => late(p.lag_s) },
  hasLag && !isShare && { title: 'Member', less: 1, wide: true, cell: (p) => p.member ?? html`<span class="dim">unassigned</span>` },
  hasLag && !isShare && { title: 'Host', less: 1, cell: (p) => p.host },
].filter(Boolean);

const MEMBERS = [
  { title: 'Member', wide: true, cell: (m) => m.id },
  { title: 'Client', less: 2, cell: (m) => m.client_id },
  { title: 'Host', cell: (m) => m.host },
  { title: 'Partitions', number: true, cell: (m) => count(m.partitions) },
];

const TASKS = [
  { title: 'Task', cell: (t) => t.task },
  { title: 'Role', cell: (t) => t.role },
  { title: 'Lag', number: true, cell: (t) => count(t.lag) },
  { title: 'Member', wide: true, cell: (t) => t.member },
  { title: 'Process', less: 1, wide: true, cell: (t) => t.process },
];

const Shortened = ({ rows }) => rows.length > ROWS_MAX && html`<p class="dim">Showing the first ${count(ROWS_MAX)} of ${count(rows.length)}.</p>`;

const Tasks = ({ tasks }) => html`<h2>Tasks</h2>
  <${Table} caption="Tasks" columns=${TASKS} rows=${tasks.slice(0, ROWS_MAX)} id=${(t) => `${t.task}/${t.member}`} />
  <${Shortened} rows=${tasks} />`;

function LagChart({ group }) {
  const name = `lag:${group}`;
  const { data } = usePolled(`series?names=${encodeURIComponent(name)}&minutes=60`);
  const values = data?.series[name];
  return values?.some((value) => value != null)
    ? html`<div class="charts"><${Chart} title="Lag" from=${data.from_ms} step=${data.step_s * 1000} lines=${[{ name: 'records', values }]} say=${(n) => count(n == null ? null : Math.round(n))} /></div>`
    : null;
}

const RedriveProgress = ({ queue }) => html`<p class="intro">This group has no application. It records which dead letters were sent back or discarded, so that they do not run again.
  ${queue && html` The <a href=${link(['queues', queue])}>queue's page</a> shows those that wait, and deleting the queue deletes the group.`}</p>`;

function DeleteOffsets({ group, isShare, topics, onDone, onClose }) {
  const [chosen, setTopic] = useState(topics[0]);
  const topic = topics.includes(chosen) ? chosen : '';
  const act = async () => {
    await send('DELETE', groupPath(group, '/offsets'), { topic });
    onDone();
  };
  return html`<${Confirm} title="Delete offsets" button="Delete" act=${act} onClose=${onClose}>
    <p>This deletes the group's committed offsets for one topic. Its consumers then start where ${isShare && 'share.'}auto.offset.reset says.</p>
    <label class="field"><span>Topic</span><select required value=${topic} onChange=${(e) => setTopic(e.target.value)}>${topics.map((name) => html`<option>${name}</option>`)}</select></label>
  <//>`;
}

export function Group({ names: [group] }) {
  const { can_write } = useDaemon();
  const [dialog, setDialog] = useState(null);
  const about = usePolled(groupPath(group));
  const offsets = usePolled(groupPath(group, '/offsets'));
  const topics = [...new Set(offsets.data?.partitions.filter((p) => p.committed != null).map((p) => p.topic))];
  const isShare = about.data?.protocol === 'share';
  const hasLag = !isOfRedrives(group);
  const needsReset = !isShare && hasLag; // these continue by themselves, and would repeat finished records
  const close = () => setDialog(null);
  const remove = async () => {
    await send('DELETE', groupPath(group));
    go('#/groups');
  };
  const actions = can_write && about.data && !about.data.queue && html`
    ${needsReset && about.data.can_reset && html`<a class="button" href=${link(['groups', group, 'skip'])}>Skip a record…</a>`}
    ${topics.length > 0 && about.data.can_reset && html`
      <a class="button" href=${link(['groups', group, 'reset'])}>Reset offsets…</a>
      ${about.data.can_delete && html`<button type="button" onClick=${() => setDialog('offsets')}>Delete offsets…</button>`}
    `}
    ${about.data.can_delete && html`<button type="button" class="danger" onClick=${() => setDialog('delete')}>Delete group…</button>`}
  `;
  return html`
    <${Heading} path=${[['Groups', '#/groups']]} actions=${actions}>${group}<//>
    <${Loaded} from=${about}>${(g) => html`<dl class="facts">
      <div><dt>State</dt><dd><${GroupState} group=${g} members=${g.members.length} /></dd></div>
      ${hasLag && html`
        <div><dt>Lag</dt><dd>${totalLag(g)}</dd></div>
        <div><dt>Time lag</dt><dd>${totalLate(g)}</dd></div>`}
      <div><dt>Protocol</dt><dd>${g.protocol}, ${g.state}</dd></div>
      <${QueueFact} of=${g} />
    </dl>
    ${!hasLag && html`<${RedriveProgress} queue=${g.queue} />`}
    ${g.state === 'NotReady' && html`<p class="note">The group cannot work: topics are missing or have the wrong number of partitions. The application's log names them.</p>`}
    ${g.missed_records > 0 && html`<p class="note">Up to ${plural(g.missed_records, 'record')} were deleted before the group read them. Raise the retention to prevent that.${needsReset && html` To continue at the oldest records that are left, stop the members${' '}
      and run <code>penstock groups reset-offsets ${shellWord(group)} --all-topics --shift-by 0 --execute</code>`}</p>`}
    ${g.uncommitted_records > 0 && html`<p class="note">Partitions without a committed offset hold ${plural(g.uncommitted_records, 'record')}. The broker cannot tell how many of them the group has read. A consumer that starts there follows auto.offset.reset.</p>`}
    ${g.lag_complete === false && html`<p class="note">Some partitions cannot be read now. Their lag is not included.</p>`}`}<//>
    <${LagChart} group=${group} />
    <${HeldBack} by=${about.data?.held_by}>It holds ${plural(about.data?.held_records ?? 0, 'record')}${!isShare && html` for consumers with <code>read_committed</code>`}.<//>
    ${isShare && html`<${ShareDelivery} group=${group} topics=${topics} />`}
    ${about.data?.tasks?.length > 0 && html`<${Tasks} tasks=${about.data.tasks} />`}
    <h2>Partitions</h2>
    <${Loaded} from=${offsets}>${({ partitions }) =>
      partitions.length > 0
        ? html`<${Table} caption="Partitions" columns=${columns(isShare, hasLag)} rows=${partitions.slice(0, ROWS_MAX)} id=${(p) => `${p.topic}/${p.partition}`} />
            <${Shortened} rows=${partitions} />`
        : html`<${Empty}>The group has no committed offsets and no assigned partitions.<//>`}<//>
    ${about.data?.members?.length > 0 && html`<h2>Members</h2><${Table} caption="Members" columns=${MEMBERS} rows=${about.data.members.slice(0, ROWS_MAX)} id=${(m) => m.id} />`}
    ${dialog === 'offsets' && html`<${DeleteOffsets} group=${group} isShare=${isShare} topics=${topics} onClose=${close} onDone=${() => {
      close();
      offsets.load();
    }} />`}
    ${dialog === 'delete' && html`<${Confirm} title="Delete group" button="Delete" word=${group} act=${remove} onClose=${close}>
      <p>This permanently deletes the group and all its offsets.</p>
      ${!hasLag && html`<p>The next redrive then sends all stored dead letters back again.</p>`}
    <//>`}
  `;
}
