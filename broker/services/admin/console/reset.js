// Resets a group's offsets: a preview first, then the change.
import { html, useState } from './preact.js';
import { groupPath, send, usePolled } from './api.js';
import { Field, Heading, Loaded, Refused, Table, link, useAction } from './parts.js';
import { count, plural, zoneName } from './text.js';

const ROWS_MAX = 500;

const WAYS = {
  earliest: 'Earliest offset',
  latest: 'Latest offset',
  time: 'Timestamp',
  offset: 'Specific offset',
  shift: 'Shift by a number of records',
};

const COLUMNS = [
  { title: 'Topic', wide: true, cell: (p) => p.topic },
  { title: 'Partition', number: true, cell: (p) => p.partition },
  { title: 'Current', number: true, cell: (p) => count(p.old) },
  { title: 'New', number: true, cell: (p) => count(p.new) },
  { title: 'Difference', number: true, less: 2, cell: (p) => (p.old == null || p.new == null ? '–' : p.new > p.old ? `+${count(p.new - p.old)}` : count(p.new - p.old)) },
];

/** Returns the selected topic and partitions; null means all. */
function readTopics(topic, partitions) {
  if (!topic) return null;
  const numbers = partitions.split(/[\s,]+/).filter(Boolean).map(Number);
  return { [topic]: numbers.length ? numbers : null };
}

const summary = ({ again, skipped }) =>
  [again > 0 && `${plural(again, 'record')} will be read again`, skipped > 0 && `${plural(skipped, 'record')} will be skipped`].filter(Boolean).join(', ') || 'No offset changes';

export function Reset({ names: [group] }) {
  const offsets = usePolled(groupPath(group, '/offsets'), false);
  const [form, setForm] = useState({ to: 'earliest', value: '', topic: '', partitions: '' });
  const [plan, setPlan] = useState(null);
  const [done, setDone] = useState(null);
  const path = groupPath(group, '/offsets');
  const set = (name) => (event) => {
    const { value } = event.target;
    setPlan(null); // the plan was for other input
    setDone(null);
    setForm((old) => ({ ...old, [name]: value, ...(name === 'to' ? { value: '' } : {}) }));
  };
  const make = useAction(async () => {
    setPlan(null);
    setDone(null);
    const { to, value } = form;
    const body = {
      to,
      value: to === 'time' ? new Date(value).getTime() : to === 'offset' || to === 'shift' ? Number(value) : null,
      topics: readTopics(form.topic, form.partitions),
    };
    setPlan({ body, ...(await send('POST', path, { ...body, execute: false, digest: null })) });
  });
  const execute = useAction(async () => {
    const result = await send('POST', path, { ...plan.body, execute: true, digest: plan.digest });
    setPlan(null);
    setDone(result);
  });
  const submit = (event) => {
    event.preventDefault();
    make.run();
  };
  const changed = plan?.partitions.filter((p) => p.old !== p.new).length;
  return html`
    <${Heading} path=${[['Groups', '#/groups'], [group, link(['groups', group])]]} title=${`Reset ${group}`}>Reset offsets<//>
    <${Loaded} from=${offsets}>${({ partitions }) => html`<form class="column" onSubmit=${submit}>
      <div class="tools">
        <${Field} label="Reset to"><select value=${form.to} onChange=${set('to')}>${Object.entries(WAYS).map(([way, text]) => html`<option value=${way}>${text}</option>`)}</select><//>
        ${form.to === 'time' && html`<${Field} label=${`Time (${zoneName})`}><input type="datetime-local" step="1" required value=${form.value} onInput=${set('value')} /><//>`}
        ${form.to === 'offset' && html`<${Field} label="Offset"><input type="number" min="0" required value=${form.value} onInput=${set('value')} /><//>`}
        ${form.to === 'shift' && html`<${Field} label="Records" hint="+1 skips one, -1 repeats one"><input type="number" required value=${form.value} onInput=${set('value')} /><//>`}
      </div>
      <div class="tools">
        <${Field} label="Topic"><select value=${form.topic} onChange=${set('topic')}><option value="">All</option>${[...new Set(partitions.map((p) => p.topic))].map((name) => html`<option>${name}</option>`)}</select><//>
        ${form.topic && html`<${Field} label="Partitions" hint="Leave empty for all"><input pattern="[0-9, ]*" placeholder="0,1" value=${form.partitions} onInput=${set('partitions')} /><//>`}
      </div>
      <div class="buttons"><button class=${plan ? '' : 'main'} disabled=${make.busy}>Preview</button></div>
    </form>`}<//>
    <${Refused} problem=${make.problem || execute.problem} />
    <div role="status">
      ${plan && html`<h2>${summary(plan)}</h2>`}
      ${done && html`<p class="note">Done: ${plural(done.partitions.length, 'partition')} reset. <a href=${link(['groups', group])}>Back to the group</a></p>`}
    </div>
    ${plan && html`
      <${Table} caption="New offsets" columns=${COLUMNS} rows=${plan.partitions.slice(0, ROWS_MAX)} id=${(p) => `${p.topic}/${p.partition}`} />
      ${plan.partitions.length > ROWS_MAX && html`<p class="dim">Showing the first ${count(ROWS_MAX)} of ${count(plan.partitions.length)}.</p>`}
      <div class="pages"><button type="button" class="danger" disabled=${!changed || execute.busy} onClick=${() => execute.run()}>Reset ${plural(changed, 'partition')}</button></div>
    `}
  `;
}
