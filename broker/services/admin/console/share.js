// What a share group's members hold, what waits for a retry, and its dead letters.
import { html } from './preact.js';
import { groupPath, useDaemon, usePolled } from './api.js';
import { Loaded, Tile, link } from './parts.js';
import { count, span } from './text.js';

const BLOCKED_MS = 10_000; // a shorter wait is part of normal work
const NOTES_MAX = 5;

const DeadLetters = ({ group, topic }) =>
  topic == null ? 'none: such records are dropped' : html`<a href=${link(['topics', topic], { header: `__dlq.errors.group:${group}` })}>${topic}</a>
    ${' '}(<a href=${link(['topics', topic, 'dead-letters'], { share_group: group })}>not sent back</a>)`;

const Rules = ({ group, rules }) => html`<dl class="facts">
  <div><dt>Dead letter topic</dt><dd><${DeadLetters} group=${group} topic=${rules.dead_letter_topic} /></dd></div>
  <div><dt>Deliveries per record</dt><dd>at most ${rules.delivery_limit}</dd></div>
  <div><dt>Lock</dt><dd>${span(rules.lock_ms)}</dd></div>
  <div><dt>Retry back-off</dt><dd>${rules.backoff_ms?.split(',').map((ms) => span(Number(ms))).join(', ') ?? 'none'}</dd></div>
  ${rules.filter && html`<div><dt>Filter</dt><dd><code>${rules.filter}</code></dd></div>`}
  ${rules.order === 'key' && html`<div><dt>Order</dt><dd>by key</dd></div>`}
</dl>`;

export function ShareDelivery({ group }) {
  const { alone, node_id } = useDaemon();
  const polled = usePolled(groupPath(group, '/delivery'));
  return html`<h2>Delivery</h2><${Loaded} from=${polled}>${({ rules, partitions }) => {
    const sum = (name) => count(alone === false && !partitions.length ? null : partitions.reduce((total, partition) => total + partition[name], 0));
    return html`
      ${partitions.filter((p) => p.dead_letter_error).slice(0, NOTES_MAX).map((p) => html`<p class="note bad">
        The dead letters of ${p.topic} ${p.partition} cannot be written (${p.dead_letter_error}). They wait until the dead letter topic exists, has errors.deadletterqueue.group.enable=true and accepts writes from the user who named it.</p>`)}
      ${partitions.filter((p) => p.blocked_ms >= BLOCKED_MS).slice(0, NOTES_MAX).map((p) => html`<p class="note"><span>
        The <a href=${link(['topics', p.topic, 'records', p.partition, p.start_offset])}>record at offset ${p.start_offset}</a> of ${p.topic} ${p.partition} has held back newer records for ${span(p.blocked_ms)}.</span></p>`)}
      <dl class="numbers">
        <${Tile} name="Held by members">${sum('acquired')}<//>
        <${Tile} name="Waiting for a retry">${sum('in_backoff')}<//>
        <${Tile} name="Dead letters to be written">${sum('dead_letters_waiting')}<//>
      </dl>
      ${alone === false && html`<p class="intro">These three figures count only the partitions that broker ${node_id} leads.</p>`}
      ${rules && html`<${Rules} group=${group} rules=${rules} />`}`;
  }}<//>`;
}
