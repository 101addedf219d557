// The list of queues, and one queue with its status, rules and dead letters.
import { html } from './preact.js';
import { api, send, useDaemon, usePolled, useTopicRights } from './api.js';
import { Badge, Confirm, Heading, Listing, Loaded, Refused, Tile, go, link, listed, useAction, useDialog } from './parts.js';
import { Unsent } from './dead_letters.js';
import { Purge, SendJob } from './queue_actions.js';
import { FindJob, NoWorker, WaitingJobs } from './queue_jobs.js';
import { QueueForm, Rules } from './queue_rules.js';
import { count, plural, span } from './text.js';
import { HeldBack } from './transactions.js';

/** @param {number | null} jobs */
const known = (jobs) => (jobs == null ? 'unknown' : count(jobs));

/** @param {Api['QueueStatus']} status */
function oldest({ oldest_age_ms: ms }) {
  if (ms == null) return 'unknown';
  if (ms === 0) return 'none';
  return ms < 1000 ? '< 1 second' : span(ms - (ms % (ms < 60_000 ? 1000 : 60_000)));
}

/** @type {{title: string, hint: string, less?: number, of: (status: Api['QueueStatus']) => string}[]} */
const FIGURES = [
  { title: 'Ready', hint: 'waiting for a worker', of: (status) => known(status.ready) },
  { title: 'Running', hint: 'taken by a worker', less: 2, of: (status) => known(status.running) },
  { title: 'Delayed', hint: 'due or retried later', less: 2, of: (status) => known(status.delayed) },
  { title: 'Dead', hint: 'not sent back', of: (status) => known(status.dead) },
  { title: 'Held', hint: 'behind an open transaction', less: 2, of: (status) => known(status.held) },
  { title: 'Oldest job', hint: 'since it was first ready', less: 1, of: oldest },
];

const COLUMNS = [
  { title: 'Queue', wide: true, cell: (/** @type {Api['Queue']} */ { name, complete, blocked, paused }) => html`<a href=${link(['queues', name])}>${name}</a>${
    (!complete || blocked) && html` <${Badge} kind="warn">${blocked ? 'blocked' : 'incomplete'}<//>`}${paused && html` <${Badge} kind="warn">paused<//>`}` },
  ...FIGURES.map(({ title, less, of }) => ({ title, less, number: true, cell: (/** @type {Api['Queue']} */ queue) => of(queue.status) })),
];

/** @param {{values: {find: string, after: string}}} props */
export function Queues({ values }) {
  const { can_write, can_create_topics } = useDaemon();
  const polled = usePolled(listed('queues', values));
  const [creates, open, { onClose }] = useDialog(polled);
  return html`
    <${Heading} actions=${can_write && can_create_topics && html`<button type="button" class="main" onClick=${() => open(true)}>Create queue</button>`}>Queues<//>
    <${Listing} from=${polled} field="queues" noun="queue" caption="Queues" columns=${COLUMNS} id=${(/** @type {Api['Queue']} */ queue) => queue.name} values=${values}
      empty="There are no queues to show." command="penstock queues create mail" />
    ${creates && html`<${QueueForm} onClose=${onClose} onDone=${(/** @type {string} */ name) => go(link(['queues', name]))} />`}
  `;
}

/** @param {Api['Queue'] & {mayRead: boolean, values: object}} props */
function QueueBody({ name, complete, blocked, paused, subscription_problem, status, rules, mayRead, values }) {
  const mayDead = useTopicRights(`${name}.dead`);
  const { shows_records } = useDaemon();
  return html`
    ${!complete && html`<p class="note">A part of this queue is missing. Save its rules to complete it, or delete it.</p>`}
    ${blocked && html`<p class="note">Delayed jobs or dead letters wait, because the queue's creator has lost a permission. Save its rules to take it over.</p>`}
    ${subscription_problem && html`<p class="note">This queue gets no jobs from ${rules.from}: ${subscription_problem}.</p>`}
    ${paused && html`<p class="note">This queue is paused. It takes new jobs, but its workers get none.</p>`}
    <${HeldBack} by=${status.held_by}>It holds ${plural(status.held ?? 0, 'job')}.<//>
    ${complete && html`<${NoWorker} name=${name} running=${status.running} />`}
    <dl class="numbers">${FIGURES.map(({ title, hint, of }) => html`<${Tile} name=${title} hint=${hint}>${of(status)}<//>`)}</dl>
    ${complete && Object.values(status).includes(null) && html`<p class="note">A figure is unknown while a broker is starting or down, or if you may not describe all parts of the queue.</p>`}
    <p class="intro">See also the <a href=${link(['topics', `${name}.later`, 'waiting'])}>jobs that were sent with a delay</a>, the queue's <a href=${link(['groups', name])}>workers</a>, and${' '}
      <a href=${link(['topics', name])}>its topic</a>, which holds ready, running and finished jobs alike.</p>
    ${complete && shows_records && mayRead && mayDead('READ') && html`<${FindJob} name=${name} values=${values} />`}
    ${complete && shows_records && mayRead && html`<${WaitingJobs} name=${name} ready=${status.ready} />`}
    <h2>Rules</h2>
    <${Rules} rules=${rules} />
    ${complete && shows_records && mayDead('READ') && html`<h2>Dead letters</h2>
      <${Unsent} name=${`${name}.dead`} choice=${{ topic: name }} isQueue total=${status.dead} />`}
  `;
}

/** @param {{names: string[], values: object}} props */
export function Queue({ names: [name], values }) {
  const may = useTopicRights(name);
  const polled = usePolled(api`queues/${name}`);
  const [dialog, open, closing] = useDialog(polled);
  const remove = async () => {
    await send('DELETE', api`queues/${name}`);
    go('#/queues');
  };
  const pause = useAction(() => send('POST', api`queues/${name}/${polled.data.paused ? 'resume' : 'pause'}`, {}, 'repeatable'));
  const actions = polled.data && html`
    ${polled.data.complete && html`
      ${may('WRITE') && html`<button type="button" onClick=${() => open('send')}>Send a job…</button>`}
      ${may('ALTER_CONFIGS') && html`<button type="button" disabled=${pause.busy} onClick=${() => pause.run()}>${polled.data.paused ? 'Resume queue' : 'Pause queue'}</button>`}
      ${may('DELETE') && html`<button type="button" onClick=${() => open('purge')}>Purge…</button>`}
    `}
    ${may('ALTER_CONFIGS') && html`<button type="button" onClick=${() => open('rules')}>Edit rules…</button>`}
    ${may('DELETE') && html`<button type="button" class="danger" onClick=${() => open('delete')}>Delete queue…</button>`}`;
  return html`
    <${Heading} path=${[['Queues', '#/queues']]} actions=${actions}>${name}<//>
    <${Refused} problem=${pause.problem} />
    <${Loaded} from=${polled}>${(/** @type {Api['Queue']} */ queue) => html`<${QueueBody} ...${queue} mayRead=${may('READ')} values=${values} />`}<//>
    ${dialog === 'send' && html`<${SendJob} queue=${name} ...${closing} />`}
    ${dialog === 'purge' && html`<${Purge} queue=${name} ...${closing} />`}
    ${dialog === 'rules' && html`<${QueueForm} queue=${polled.data} ...${closing} />`}
    ${dialog === 'delete' && html`<${Confirm} title="Delete queue" button="Delete" word=${name} act=${remove} onClose=${closing.onClose}>
      <p>This permanently deletes the queue with all its jobs and dead letters.</p>
    <//>`}
  `;
}
