// Resets a group's offsets: a preview first, then the change.
import { html, useState } from './preact.js';
import { groupPath, send, usePolled } from './api.js';
import { Field, Heading, Loaded, Refused, Table, link, useAction } from './parts.js';
import { ZoneChoice, fromInput, useZone } from './record_time.js';
import { count, plural } from './text.js';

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
  { title: 'Current', number: true, cell: (p) => (p.old == null ? html`<span class="dim">no commit</span>` : count(p.old)) },
  { title: 'New', number: true, cell: (p) => count(p.new) },
  { title: 'Difference', number: true, less: 2, cell: (p) => (p.old == null || p.new == null ? '–' : p.new > p.old ? `+${count(p.new - p.old)}` : count(p.new - p.old)) },
];

/** Returns the selected topic and partitions; null means all. */
function readTopics(topic, partitions) {
  if (!topic) return null;
  const numbers = partitions.split(/[\s,]+/).filter(Boolean).map(Number);
  return { [topic]: numbers.length ? numbers : null };
}

const summary = ({ again, skipped }, verb) =>
  [again > 0 && `${plural(again, 'record')} will be read again`, skipped > 0 && `${plural(skipped, 'record')} ${verb} skipped`].filter(Boolean).join(', ') || 'No record is repeated or skipped';

const Offsets = ({ of: { partitions }, old }) => html`
  <${Table} caption="New offsets" columns=${COLUMNS.map((column) => (column.title === 'Current' ? { ...column, title: old } : column))} rows=${partitions.slice(0, ROWS_MAX)} id=${(p) => `${p.topic}/${p.partition}`} />
  ${partitions.length > ROWS_MAX && html`<p class="dim">Showing the first ${count(ROWS_MAX)} of ${count(partitions.length)}.</p>`}`;

export function Reset({ names: [group] }) {
  const path = groupPath(group, '/offsets');
  const offsets = usePolled(path, false);
  const [zone, chooseZone] = useZone();
  const [form, setForm] = useState({ to: 'earliest', value: '', topic: '', partitions: '' });
  const { to, value } = form;
  const body = { to, value: to === 'time' ? value && fromInput(value, zone) : to === 'offset' || to === 'shift' ? Number(value) : null, topics: readTopics(form.topic, form.partitions) };
  const subject = JSON.stringify([group, body]);
  const [last, setLast] = useState({});
  const { plan, done, isReplaced } = last.subject === subject ? last : {}; // a response may arrive after the form has changed
  const set = (name) => (event) => {
    const typed = event.target.value;
    setLast({});
    setForm((old) => ({ ...old, [name]: typed, ...(name === 'to' ? { value: '' } : {}) }));
  };
  const preview = async (replaces) => setLast({ subject, plan: await send('POST', path, { ...body, execute: false }), isReplaced: replaces });
  const action = useAction(async (digest) => {
    try {
      if (digest) setLast({ subject, done: await send('POST', path, { ...body, execute: true, digest }) });
      else await preview(false);
    } catch (problem) {
      setLast({ subject });
      if (problem.field !== 'digest') throw problem;
      await preview(true);
    }
  });
  const submit = (event) => {
    event.preventDefault();
    action.run();
  };
  const changes = plan?.again > 0 || plan?.partitions.some((p) => p.old !== p.new);
  return html`
    <${Heading} path=${[['Groups', '#/groups'], [group, link(['groups', group])]]} title=${`Reset ${group}`}>Reset offsets<//>
    <${Loaded} from=${offsets}>${({ partitions }) => html`<form class="column" onSubmit=${submit}>
      <div class="tools">
        <${Field} label="Reset to"><select value=${form.to} onChange=${set('to')}>${Object.entries(WAYS).map(([way, text]) => html`<option value=${way}>${text}</option>`)}</select><//>
        ${form.to === 'time' && html`<${Field} label=${`Time (${zone})`}><input type="datetime-local" step="1" max="9999-01-01T00:00" required value=${form.value} onInput=${set('value')} /><//>
          <${Field} label="Time zone"><${ZoneChoice} zone=${zone} choose=${chooseZone} /><//>`}
        ${form.to === 'offset' && html`<${Field} label="Offset"><input type="number" min="0" required value=${form.value} onInput=${set('value')} /><//>`}
        ${form.to === 'shift' && html`<${Field} label="Records (+1 skips one, -1 repeats one)"><input type="number" required value=${form.value} onInput=${set('value')} /><//>`}
      </div>
      <div class="tools">
        <${Field} label="Topic"><select value=${form.topic} onChange=${set('topic')}><option value="">All</option>${[...new Set(partitions.map((p) => p.topic))].map((name) => html`<option>${name}</option>`)}</select><//>
        ${form.topic && html`<${Field} label="Partitions"><input pattern="[0-9, ]*" placeholder="All, or such as 0,1" value=${form.partitions} onInput=${set('partitions')} /><//>`}
      </div>
      <div class="tools"><button class=${plan ? '' : 'main'} disabled=${action.busy}>Preview</button></div>
    </form>`}<//>
    <${Refused} problem=${last.subject === subject && action.problem} />
    <div role="status">
      ${isReplaced && html`<p class="note">Nothing was reset, because the group's offsets or its topics have changed since the preview. This is the new plan.</p>`}
      ${plan && html`<h2>${summary(plan, 'will be')}</h2>`}
      ${done && html`<p class="note"><span>Done: ${plural(done.partitions.length, 'partition')} reset. ${summary(done, done.skipped === 1 ? 'was' : 'were')}. <a href=${link(['groups', group])}>Back to the group</a></span></p>`}
    </div>
    ${done && html`<${Offsets} of=${done} old="Before" />`}
    ${plan && html`
      <${Offsets} of=${plan} old="Current" />
      ${to === 'shift' && !form.topic && offsets.data.partitions.some((p) => p.committed == null) && html`<p class="dim">A shift leaves out the partitions without a committed offset.</p>`}
      <div class="pages"><button type="button" class="danger" disabled=${!changes || action.busy} onClick=${() => action.run(plan.digest)}>Reset ${plural(plan.partitions.length, 'partition')}</button></div>
    `}
  `;
}
