// The list of topics, and the dialog that creates one.
import { html, useState } from './preact.js';
import { query, send, useDaemon, usePolled } from './api.js';
import { Badge, Dialog, Empty, Field, Find, Heading, Loaded, Pages, Refused, Table, go, link, refine, useAction } from './parts.js';
import { NONE, ago, bytes, count, plural, rate, span } from './text.js';

const retention = (topic) => {
  if (topic.cleanup == null) return NONE; // offline, on other brokers, or not permitted
  if (topic.cleanup === 'compact') return 'compacted';
  const limits = [topic.retention_ms >= 0 && span(topic.retention_ms), topic.retention_bytes >= 0 && bytes(topic.retention_bytes)].filter(Boolean);
  return limits.join(', ') || 'unlimited';
};

// compaction and transactions leave gaps between offsets
function records({ records_at_most: most, offline_partitions: offline }) {
  if (offline > 0) return html`<${Badge} kind="bad">${plural(offline, 'partition')} offline<//>`;
  return most === 0 ? '0' : html`<span title="At most: compaction and transactions leave gaps">≈ ${count(most)}</span>`;
}

const COLUMNS = [
  { title: 'Topic', name: 'name', wide: true, cell: (t) => html`<a href=${link(['topics', t.name])}>${t.name}</a>${t.internal && html` <${Badge}>internal<//>`}` },
  { title: 'Partitions', number: true, less: 1, cell: (t) => count(t.partitions) },
  { title: 'Size', name: '-bytes', number: true, cell: (t) => bytes(t.bytes) },
  { title: 'Records', name: '-records', number: true, less: 2, cell: records },
  { title: 'Rate', name: '-rate', number: true, less: 1, cell: (t) => rate(t.records_per_s) },
  { title: 'Retention', less: 1, cell: retention },
  { title: 'Last write', less: 2, cell: (t) => (t.written_ms == null ? NONE : ago(t.written_ms)) },
];

function Create({ onClose }) {
  const [name, setName] = useState('');
  const [partitions, setPartitions] = useState('');
  const [days, setDays] = useState('');
  const create = useAction(async () => {
    const settings = days === '' ? {} : { 'retention.ms': String(Math.round(days * 86400e3)) };
    await send('POST', 'topics', { name, partitions: partitions === '' ? null : Number(partitions), settings });
    go(link(['topics', name]));
  });
  const submit = (event) => {
    event.preventDefault();
    create.run();
  };
  return html`<${Dialog} title="Create a topic" onClose=${onClose}>
    <form onSubmit=${submit}>
      <${Field} label="Name"><input required maxlength="249" autocomplete="off" spellcheck="false" value=${name} onInput=${(e) => setName(e.target.value)} /><//>
      <${Field} label="Partitions" hint="Leave empty for the broker's default"><input type="number" min="1" value=${partitions} onInput=${(e) => setPartitions(e.target.value)} /><//>
      <${Field} label="Retention (days)" hint="Leave empty for the broker's default"><input type="number" min="0" step="any" value=${days} onInput=${(e) => setDays(e.target.value)} /><//>
      <${Refused} problem=${create.problem} />
      <div class="buttons"><button type="button" onClick=${onClose}>Cancel</button><button class="main" disabled=${create.busy}>Create</button></div>
    </form>
  <//>`;
}

const isNarrowed = ({ find, after }) => find || after;

export function Topics({ values }) {
  const { can_write, can_create_topics, alone } = useDaemon();
  const [creates, setCreates] = useState(false);
  const { find, internal, after, sort = 'name' } = values;
  const polled = usePolled(`topics${query({ find, internal, after, sort, limit: 100 })}`);
  const to = (changes) => link(['topics'], { ...values, ...changes });
  return html`
    <${Heading} actions=${can_write && can_create_topics && html`<button type="button" class="main" onClick=${() => setCreates(true)}>Create topic</button>`}>Topics<//>
    ${alone === false && html`<p class="outcome dim">Sizes, records and rates count only the replicas on this broker.</p>`}
    <div class="tools">
      <${Find} label="Search topics" value=${find} />
      <label class="check"><input type="checkbox" checked=${!!internal} onChange=${(e) => refine({ internal: e.target.checked })} /> Show internal topics</label>
    </div>
    <${Loaded} from=${polled}>${({ topics, total, hidden_internal: hidden, next }) =>
      topics.length > 0
        ? html`<${Table} caption="Topics" columns=${COLUMNS} rows=${topics} id=${(t) => t.name} sort=${sort} onSort=${(name) => refine({ sort: name })} />
            <${Pages} what=${`${plural(total, 'topic')}${hidden ? `, ${count(hidden)} internal hidden` : ''}`} next=${next} after=${after} to=${to} />`
        : html`<${Empty} command=${!isNarrowed(values) && 'penstock topics create orders'}>${isNarrowed(values) ? 'No topic matches' : 'There are no topics to show'}${hidden ? `; ${plural(hidden, 'internal topic')} hidden` : ''}.<//>`}<//>
    ${creates && html`<${Create} onClose=${() => setCreates(false)} />`}
  `;
}
