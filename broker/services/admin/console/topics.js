// The list of topics, and the dialog that creates one.
import { html, useState } from './preact.js';
import { isRegistryTopic, query, send, useDaemon, usePolled } from './api.js';
import { Badge, Empty, Field, Find, FormDialog, Heading, Loaded, Pages, QueueBadge, RecordCount, Table, go, link, options, refine, topicRate, useForm } from './parts.js';
import { NONE, ago, bytes, count, plural, retention, usesStore } from './text.js';

const columns = (daemon, at, tiered) => [
  { title: 'Topic', name: 'name', wide: true, cell: (t) => html`<a href=${link(['topics', t.name])}>${t.name}</a><${QueueBadge} of=${t} />${t.mirrored && html` <${Badge}>read-only copy<//>`}${t.internal && html` <${Badge}>internal<//>`}${isRegistryTopic(daemon, t.name) && html` <${Badge}>schema registry<//>`}` },
  { title: 'Partitions', number: true, less: 1, cell: (t) => count(t.partitions) },
  { title: tiered ? 'On disk' : 'Size', name: '-bytes', number: true, cell: (t) => bytes(t.bytes) },
  tiered && { title: 'In the bucket', number: true, less: 2, cell: (t) => bytes(t.remote_bytes) },
  { title: 'Records', name: '-records', number: true, less: 2, cell: (t) => html`<${RecordCount} of=${t} />` },
  { title: 'Rate', name: '-rate', number: true, less: 1, cell: (t) => topicRate(t, at) },
  { title: 'Retention', less: 1, cell: retention },
  { title: 'Last write', less: 2, cell: (t) => (t.written_ms == null ? NONE : ago(t.written_ms)) },
].filter(Boolean);

const POLICIES = { '': "The broker's default", delete: 'Delete old records', compact: 'Compact: keep the newest record of each key', 'compact,delete': 'Compact, and delete old records' };
const AGES = { 3600000: 'hours', 86400000: 'days' };
const SIZES = { 1000000: 'MB', 1000000000: 'GB' };

const numberOrNull = (text) => (text === '' ? null : Number(text));

export function Create({ onClose }) {
  const { alone } = useDaemon();
  const [form, bind] = useForm({ name: '', partitions: '', replicas: '', insync: '', policy: '', age: '', ageUnit: '86400000', size: '', sizeUnit: '1000000000' });
  const deletes = form.policy !== 'compact';
  const act = async () => {
    const scaled = (amount, unit) => (deletes && amount !== '' ? String(amount < 0 ? -1 : Math.round(amount * unit)) : '');
    const settings = { 'cleanup.policy': form.policy, 'retention.ms': scaled(form.age, form.ageUnit), 'retention.bytes': scaled(form.size, form.sizeUnit), 'min.insync.replicas': form.insync };
    await send('POST', 'topics', {
      name: form.name,
      partitions: numberOrNull(form.partitions),
      replication_factor: numberOrNull(form.replicas),
      settings: Object.fromEntries(Object.entries(settings).filter(([, value]) => value !== '')),
    });
    go(link(['topics', form.name]));
  };
  return html`<${FormDialog} title="Create a topic" button="Create" act=${act} onClose=${onClose}>
    <${Field} label="Name"><input required maxlength="249" ...${bind('name')} /><//>
    <div class="pair">
      <${Field} label="Partitions"><input type="number" min="1" placeholder="default" ...${bind('partitions')} /><//>
      ${alone === false && html`
        <${Field} label="Replication factor"><input type="number" min="1" placeholder="default" ...${bind('replicas')} /><//>
        <${Field} label="Min. in-sync replicas"><input type="number" min="1" max=${form.replicas || undefined} placeholder="default" ...${bind('insync')} /><//>`}
    </div>
    <${Field} label="Cleanup policy"><select ...${bind('policy')}>${options(POLICIES)}</select><//>
    ${deletes && html`
      <div class="pair">
        <${Field} label="Retention time"><input type="number" min="-1" step="any" placeholder="default" ...${bind('age')} /><//>
        <select aria-label="Unit of the time" ...${bind('ageUnit')}>${options(AGES)}</select>
      </div>
      <div class="pair">
        <${Field} label="Size limit per partition"><input type="number" min="-1" step="any" placeholder="default" ...${bind('size')} /><//>
        <select aria-label="Unit of the size" ...${bind('sizeUnit')}>${options(SIZES)}</select>
      </div>
      <small>The broker deletes old records at whichever limit it reaches first. Enter -1 for no limit.</small>`}
  <//>`;
}

function hiddenText({ hidden_internal: internal, hidden_of_queues: ofQueues }) {
  const parts = [internal > 0 && plural(internal, 'internal topic'), ofQueues > 0 && `${plural(ofQueues, 'topic')} of queues`].filter(Boolean);
  return parts.length > 0 ? `; ${parts.join(' and ')} hidden` : '';
}

/** Counts as the overview and the status do: with all topics of queues, and without internal topics unless they are shown. */
function totalText({ total, hidden_internal: internal, hidden_of_queues: ofQueues = 0 }) {
  const folded = ofQueues > 0 ? `, including ${plural(ofQueues, 'hidden topic')} of queues` : '';
  return `${plural(total + ofQueues, 'topic')}${folded}${hiddenText({ hidden_internal: internal, hidden_of_queues: 0 })}`;
}

const isNarrowed = ({ find, after }) => find || after;

export function Topics({ values }) {
  const daemon = useDaemon();
  const { can_write, can_create_topics, alone } = daemon;
  const [creates, setCreates] = useState(false);
  const { find, internal, queues, after, sort = 'name' } = values;
  const polled = usePolled(`topics${query({ find, internal, fold_queues: !queues && !find, after, sort, limit: 100 })}`);
  const to = (changes) => link(['topics'], { ...values, ...changes });
  return html`
    <${Heading} actions=${can_write && can_create_topics && html`<button type="button" class="main" onClick=${() => setCreates(true)}>Create topic</button>`}>Topics<//>
    ${alone === false && html`<p class="outcome dim">Sizes count one replica of each partition.${sort === '-rate' && ' The order by rate counts only the replicas on this broker.'}</p>`}
    <div class="tools">
      <${Find} label="Search topics" value=${find} />
      <label class="check"><input type="checkbox" checked=${!!internal} onChange=${(e) => refine({ internal: e.target.checked })} /> Show internal topics</label>
      ${!find && (queues || polled.data?.hidden_of_queues > 0) && html`<label class="check"><input type="checkbox" checked=${!!queues} onChange=${(e) => refine({ queues: e.target.checked })} /> Show all topics of queues</label>`}
    </div>
    <${Loaded} from=${polled}>${({ topics, next }) =>
      topics.length > 0
        ? html`<${Table} caption="Topics" columns=${columns(daemon, polled.at, topics.some(usesStore))} rows=${topics} id=${(t) => t.name} sort=${sort} onSort=${(name) => refine({ sort: name })} />
            <${Pages} what=${totalText(polled.data)} next=${next} after=${after} to=${to} />`
        : html`<${Empty} command=${!isNarrowed(values) && 'penstock topics create orders'}>${isNarrowed(values) ? 'No topic matches' : 'There are no topics to show'}${hiddenText(polled.data)}.<//>`}<//>
    ${creates && html`<${Create} onClose=${() => setCreates(false)} />`}
  `;
}
