// What a share group's members hold, what waits for a retry, and its dead letters.
import { html, useEffect, useState } from './preact.js';
import { api, get, groupPath, query, useDaemon, usePolled } from './api.js';
import { Loaded, Tile, link } from './parts.js';
import { count, span } from './text.js';

const BLOCKED_MS = 10_000; // a shorter wait is part of normal work
const NOTES_MAX = 5;

const DeadLetters = ({ group, topic }) =>
  topic == null ? 'none: such records are dropped' : html`<a href=${link(['topics', topic], { header: `__dlq.errors.group:${group}` })}>${topic}</a>
    ${' '}(<a href=${link(['topics', topic, 'dead-letters'], { share_group: group })}>not sent back</a>)`;

const Rules = ({ group, rules }) => html`<dl class="facts">
  <div><dt>Dead letter topic</dt><dd><${DeadLetters} group=${group} topic=${rules.dead_letter_topic} /></dd></div>
  <div><dt>Deliveries per record</dt><dd>${rules.delivery_limit == null ? 'no limit' : `at most ${rules.delivery_limit}`}</dd></div>
  <div><dt>Lock</dt><dd>${span(rules.lock_ms)}</dd></div>
  <div><dt>Retry back-off</dt><dd>${rules.backoff_ms?.split(',').map((ms) => span(Number(ms))).join(', ') ?? 'none'}</dd></div>
  ${rules.filter && html`<div><dt>Filter</dt><dd><code>${rules.filter}</code></dd></div>`}
  ${rules.order === 'key' && html`<div><dt>Order</dt><dd>by key</dd></div>`}
</dl>`;

/** A queue knows its count.  Other groups may share their dead letter topic, so theirs comes from the first page of each list. */
async function countDeadLetters(group, deadTopic, topics, signal) {
  const queue = deadTopic === `${group}.dead` && (await get(api`queues/${group}`, signal).catch(() => null));
  if (queue) return count(queue.status.dead);
  const lists = [];
  for (const topic of topics) lists.push(await get(api`topics/${deadTopic}/dead-letters` + query({ topic, share_group: group }), signal));
  if (lists.length === 0) return count(null);
  return `${lists.some((list) => list.more) ? '> ' : ''}${count(lists.reduce((total, list) => total + list.dead_letters.length, 0))}`;
}

function DeadLetterCount({ group, deadTopic, topics }) {
  const [text, setText] = useState(count(null));
  const written = usePolled(api`topics/${deadTopic}`).data?.end_offsets_total;
  useEffect(() => {
    const control = new AbortController();
    if (written != null) countDeadLetters(group, deadTopic, topics, control.signal).then(setText, () => control.signal.aborted || setText(count(null)));
    return () => control.abort();
  }, [deadTopic, topics.join(), written]);
  return html`<${Tile} name="Dead letters" to=${link(['topics', deadTopic, 'dead-letters'], { share_group: group })}>${text}<//>`;
}

export function ShareDelivery({ group, topics }) {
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
        ${rules?.dead_letter_topic && html`<${DeadLetterCount} group=${group} deadTopic=${rules.dead_letter_topic} topics=${topics} />`}
      </dl>
      ${alone === false && html`<p class="intro">The first three figures count only the partitions that broker ${node_id} leads.</p>`}
      ${rules && html`<${Rules} group=${group} rules=${rules} />`}`;
  }}<//>`;
}
