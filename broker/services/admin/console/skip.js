// Skips the record at which a group is stuck: the record first, then the change.
import { html, useState } from './preact.js';
import { api, groupPath, query, send, usePolled } from './api.js';
import { Field, Heading, Loaded, Refused, link, useAction } from './parts.js';
import { useZone } from './record_time.js';
import { ANY, RecordFacts, RecordParts } from './record_view.js';
import { plural } from './text.js';

/** @param {Api['SkipPlan']} plan */
const placeOf = ({ topic, record }) => `${topic}:${record.partition}, offset ${record.offset}`;

/** @param {Api['SkipPlan']} plan */
const earlierOf = ({ first_offset: first, record }) => first < record.offset && `the uncommitted records from offset ${first} to ${record.offset - 1}`;

/**
 * The plan has the record's bytes, and the record's own route decodes them.
 * @param {{plan: Api['SkipPlan']}} props
 */
function Shown({ plan }) {
  const path = api`topics/${plan.topic}/records/${plan.record.partition}/${plan.record.offset}`;
  const record = usePolled(path + query(ANY), false).data ?? plan.record;
  const [zone] = useZone();
  return html`<${RecordFacts} record=${record} zone=${zone} /><${RecordParts} record=${record} path=${path} />`;
}

/** @param {{names: string[]}} props */
export function Skip({ names: [group] }) {
  const offsets = usePolled(groupPath(group, '/offsets'), false);
  const [form, setForm] = useState({ place: '', offset: '' });
  const [topic, partition] = form.place.split(':');
  const body = topic ? { topic, partition: Number(partition), offset: form.offset === '' ? null : Number(form.offset) } : {};
  const subject = JSON.stringify([group, body]);
  const [last, setLast] = useState({});
  /** @type {{plan?: Api['SkipPlan'], done?: Api['SkipPlan']}} */
  const { plan, done } = last.subject === subject ? last : {}; // a response may arrive after the form has changed
  const action = useAction(async (/** @type {string | undefined} */ digest) => {
    setLast({ subject });
    const response = await send('POST', groupPath(group, '/skip'), { ...body, execute: Boolean(digest), digest });
    setLast({ subject, [digest ? 'done' : 'plan']: response });
  });
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    action.run();
  };
  /** @type {(name: string) => (event: {target: HTMLInputElement}) => void} */
  const set = (name) => (event) => setForm({ ...form, offset: '', [name]: event.target.value });
  return html`
    <${Heading} path=${[['Groups', '#/groups'], [group, link(['groups', group])]]} title=${`Skip a record of ${group}`}>Skip a record<//>
    <${Loaded} from=${offsets}>${(/** @type {Api['GroupOffsets']} */ { partitions }) => html`<form class="column" onSubmit=${submit}>
      <div class="tools">
        <${Field} label="Partition"><select value=${form.place} onChange=${set('place')}>
          <option value="">The one with unread records</option>
          ${partitions.filter((p) => p.lag !== 0).map((p) => html`<option>${`${p.topic}:${p.partition}`}</option>`)}
        </select><//>
        ${topic && html`<${Field} label="Offset"><input type="number" min="0" value=${form.offset} onInput=${set('offset')} /><//>`}
      </div>
      <div class="tools"><button class=${plan ? '' : 'main'} disabled=${action.busy}>Show the record</button></div>
    </form>`}<//>
    <${Refused} problem=${last.subject === subject && action.problem} />
    <div role="status">
      ${plan && html`<h2>${placeOf(plan)}</h2>`}
      ${done && html`<p class="note"><span>Skipped ${placeOf(done)}${earlierOf(done) && `, and ${earlierOf(done)}`}. <a href=${link(['groups', group])}>Back to the group</a></span></p>`}
    </div>
    ${plan && html`
      <${Shown} key=${plan.digest} plan=${plan} />
    `}
    ${plan && form.offset === '' && html`<p class="note">This is only the group's first uncommitted record, and the poison record may be a later one. Choose its partition, and enter its offset from your application's log.</p>`}
    ${plan && form.offset !== '' && html`
      ${earlierOf(plan) && html`<p class="note">The group also passes ${earlierOf(plan)}. If your application has not handled them, it never will.</p>`}
      ${plan.members > 0 && html`<p class="intro">The skip removes ${plural(plan.members, 'member')}. A running member joins again, and repeats what it has not committed.</p>`}
      <div class="pages"><button type="button" class="danger" disabled=${action.busy} onClick=${() => action.run(plan.digest)}>${earlierOf(plan) ? 'Skip all these records' : 'Skip this record'}</button></div>
    `}
  `;
}
