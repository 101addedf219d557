// A topic's partitions and settings.
import { html, useRef, useState } from './preact.js';
import { api, mayCluster, query, seesCluster, send, useDaemon, usePolled, useTopic, useTopicRights } from './api.js';
import { Badge, Confirm, Field, FormDialog, Loaded, Pages, Table, TopicHead, go, link } from './parts.js';
import { Replicas } from './replicas.js';
import { Settings } from './settings.js';
import { ago, bytes, count, plural, span, usesStore } from './text.js';

function oldest(p) {
  if (p.local_start > p.start) return 'in the bucket';
  return p.oldest_ms == null ? '–' : ago(p.oldest_ms);
}

const columns = (alone, tiered) => [
  { title: 'Partition', cell: (p) => html`${p.partition}${!p.online && html` <${Badge} kind="bad">offline<//>`}` },
  !alone && { title: 'Leader', number: true, less: 2, cell: (p) => p.leader ?? '–' },
  !alone && { title: 'Replicas', cell: (p) => html`<${Replicas} of=${p} />` },
  { title: 'Start offset', number: true, less: !alone && 2, cell: (p) => count(p.start) },
  tiered && { title: 'On disk from', number: true, less: 1, cell: (p) => count(p.local_start) },
  { title: 'End offset', number: true, cell: (p) => count(p.end) },
  { title: tiered ? 'On disk' : 'Size', number: true, cell: (p) => bytes(p.bytes) },
  tiered && { title: 'In the bucket', number: true, less: 2, cell: (p) => bytes(p.remote_bytes) },
  tiered && { title: 'To upload', number: true, less: 1, cell: (p) => bytes(p.backlog_bytes) },
  { title: 'Oldest record', less: 1, cell: oldest },
  { title: 'Newest record', less: 2, cell: (p) => (p.newest_ms == null ? '–' : ago(p.newest_ms)) },
  { title: 'Open transaction', less: 1, cell: (p) => (p.open_transaction_ms == null ? '–' : html`<a href=${link(['transactions'])}>for ${span(p.open_transaction_ms)}</a>`) },
  { title: 'Directory', less: 1, wide: true, cell: (p) => p.dir ?? '–' },
].filter(Boolean);

function Add({ topic, partitions, onDone, onClose }) {
  const [wanted, setWanted] = useState(String(partitions + 1));
  const [force, setForce] = useState(false);
  const act = async () => {
    await send('POST', api`topics/${topic}/partitions`, { count: Number(wanted), force });
    onDone();
  };
  return html`<${FormDialog} title="Add partitions" button="Add" act=${act} onClose=${onClose}>
    <p class="note">A key may map to a different partition afterwards, so old and new records with that key are not ordered. Partitions cannot be removed. If filtered topics copy this topic, add partitions to them first, because they cannot grow afterwards.</p>
    <${Field} label="New partition count"><input type="number" required min=${partitions + 1} value=${wanted} onInput=${(e) => setWanted(e.target.value)} /><//>
    <label class="check"><input type="checkbox" checked=${force} onChange=${() => setForce(!force)} /> Force, even if deleted keys can return or records can be reordered or repeated</label>
  <//>`;
}

function DeleteRecords({ topic, id, partitions, onDone, onClose }) {
  const [topic_id] = useState(id); // the offsets mean nothing in a later topic of the same name
  const [chosen, setChosen] = useState('');
  const partition = partitions.find((p) => String(p.partition) === chosen) ?? partitions[0];
  const [before, setBefore] = useState('');
  const act = async () => {
    await send('DELETE', api`topics/${topic}/records`, { before: { [partition.partition]: Number(before) }, topic_id }, 'repeatable');
    onDone();
  };
  const most = before === '' ? 0 : Math.max(0, Math.min(Number(before), partition.end) - partition.start);
  return html`<${Confirm} title="Delete records" button="Delete" word=${topic} act=${act} onClose=${onClose}>
    <${Field} label="Partition"><select value=${partition.partition} onChange=${(e) => setChosen(e.target.value)}>${partitions.map((p) => html`<option>${p.partition}</option>`)}</select><//>
    <${Field} label="Before offset" hint=${`from ${partition.start} to ${partition.end}`}><input type="number" required min=${partition.start} max=${partition.end} value=${before} onInput=${(e) => setBefore(e.target.value)} /><//>
    <p>${most > 0 ? `This permanently deletes up to ${plural(most, 'record')}.` : 'No records are selected.'}</p>
  <//>`;
}

function Move({ topic, partitions, dirs, onDone, onClose }) {
  const [partition, setPartition] = useState(partitions[0]);
  const others = dirs.filter((dir) => dir.online && dir.path !== partition.dir);
  const [chosen, setChosen] = useState('');
  const to = others.find((dir) => dir.path === chosen) || others[0];
  const act = async () => {
    await send('POST', api`topics/${topic}/partitions/${partition.partition}`, { dir: to.path });
    onDone();
  };
  const fits = to && partition.bytes < to.free_bytes;
  return html`<${FormDialog} title="Move a partition" button="Move" disabled=${!fits} act=${act} onClose=${onClose}>
    <${Field} label="Partition"><select value=${partition.partition} onChange=${(e) => setPartition(partitions.find((p) => String(p.partition) === e.target.value))}>${partitions.map((p) => html`<option>${p.partition}</option>`)}</select><//>
    <${Field} label="To directory" hint=${to && `${bytes(to.free_bytes)} free`}><select value=${to?.path} onChange=${(e) => setChosen(e.target.value)}>${others.map((dir) => html`<option>${dir.path}</option>`)}</select><//>
    <p>${fits ? `This copies ${bytes(partition.bytes)}. The partition stays online.` : 'The directory does not have enough free space.'}</p>
  <//>`;
}

export function Partitions({ names: [topic], values }) {
  const daemon = useDaemon();
  const { can_write, alone = true } = daemon;
  const { about, may } = useTopic(topic, false);
  const [dialog, setDialog] = useState(null);
  const polled = usePolled(`${api`topics/${topic}/partitions`}${query({ after: values.after, limit: 100 })}`);
  const { dirs } = usePolled(seesCluster(daemon) ? 'dirs' : null, false).data || {};
  const close = () => setDialog(null);
  const done = () => {
    close();
    polled.load();
  };
  const { partitions, total } = polled.data || {};
  const ours = partitions?.filter((p) => p.dir);
  const actions = can_write && partitions?.length > 0 && html`
    ${may('ALTER') && html`<button type="button" onClick=${() => setDialog('add')}>Add partitions…</button>`}
    ${mayCluster(daemon, 'ALTER') && dirs?.length > 1 && ours.length > 0 && html`<button type="button" onClick=${() => setDialog('move')}>Move…</button>`}
    ${may('DELETE') && html`<button type="button" onClick=${() => setDialog('delete')}>Delete records…</button>`}
  `;
  return html`
    <${TopicHead} topic=${topic} tab="Partitions" actions=${actions} />
    <${Loaded} from=${polled}>${({ next }) => html`
      <${Table} caption="Partitions" columns=${columns(alone, partitions.some(usesStore))} rows=${partitions} id=${(p) => p.partition} />
      <${Pages} what=${plural(total, 'partition')} next=${next} after=${values.after} to=${(changes) => link(['topics', topic, 'partitions'], { ...values, ...changes })} />
      ${partitions.some((p) => p.online && p.last_stable == null) && html`<p class="intro">Broker ${daemon.node_id} knows the oldest record, an open transaction and the directory only where it has a replica.</p>`}
    `}<//>
    ${dialog === 'add' && html`<${Add} topic=${topic} partitions=${total} onDone=${done} onClose=${close} />`}
    ${dialog === 'move' && html`<${Move} topic=${topic} partitions=${ours} dirs=${dirs} onDone=${done} onClose=${close} />`}
    ${dialog === 'delete' && html`<${DeleteRecords} topic=${topic} id=${about?.id} partitions=${partitions} onDone=${done} onClose=${close} />`}
  `;
}

/** Shows the present plan, whose digest binds the deletion.  It never deletes a later topic of the same name. */
function DeleteTopic({ topic, onClose }) {
  const plan = usePolled(api`topics/${topic}/deletion`);
  const { about } = useTopic(topic, true);
  const id = useRef(null);
  id.current ??= plan.data?.topic_id;
  const remove = async () => {
    if (!plan.data) throw plan.problem ?? new Error('The broker has not counted the records yet.');
    if (plan.data.topic_id !== id.current) throw new Error('Nothing was deleted, because the topic was deleted and created again. To delete the new one, open this dialog again.');
    await send('DELETE', api`topics/${topic}` + query({ digest: plan.data.digest }));
    go('#/topics');
  };
  return html`<${Confirm} title="Delete topic" button="Delete" word=${topic} act=${remove} onClose=${onClose}>
    <${Loaded} from=${plan}>${({ records, warnings }) => html`<div style="display: grid; gap: 8px">
      <p>This permanently deletes the topic with ${records == null ? 'an unknown number of records' : `${records > 0 ? 'about ' : ''}${plural(records, 'record')}`}${about && `, ${bytes(about.bytes)} in ${plural(about.partitions, 'partition')}`}${about?.remote_bytes > 0 && `, and its ${bytes(about.remote_bytes)} in the bucket`}.</p>
      ${warnings.map((text) => html`<p class="note">${text[0].toUpperCase()}${text.slice(1)}.</p>`)}
    </div>`}<//>
    ${topic === '_schemas' && html`<p class="note bad">This topic holds every schema of the schema registry. Without it, records that were written with a schema cannot be decoded.</p>`}
  <//>`;
}

export function TopicSettings({ names: [topic], values }) {
  const may = useTopicRights(topic);
  const [deletes, setDeletes] = useState(false);
  return html`
    <${TopicHead} topic=${topic} tab="Settings" actions=${may('DELETE') && html`<button type="button" class="danger" onClick=${() => setDeletes(true)}>Delete topic…</button>`} />
    <${Settings} path=${api`topics/${topic}/settings`} values=${values} permitted=${may('ALTER_CONFIGS')} />
    ${deletes && html`<${DeleteTopic} topic=${topic} onClose=${() => setDeletes(false)} />`}
  `;
}
