// The waiting jobs of a queue, the search for one job, and the notice that the queue has no worker.
import { html, useEffect } from './preact.js';
import { api, groupPath, query, useDaemon, usePolled, withBroker } from './api.js';
import { Badge, Field, Loaded, Table, link, refine, useForm } from './parts.js';
import { ANY, PartPreview, RecordParts } from './record_view.js';
import { NONE, count, shellWord, time } from './text.js';

const JOBS_MAX = 10;

/** A worker over HTTP is no member while it runs a long job, so running jobs also prove that there is one.
 * @param {{name: string, running: number | null}} props */
export function NoWorker({ name, running }) {
  const { data } = usePolled(groupPath(name));
  const command = withBroker(`penstock queues receive ${shellWord(name)} -D '\\n' --exec ./job.sh`, useDaemon());
  return running === 0 && data?.members?.length === 0 && html`<p class="note"><span>This queue has no worker. Start one, for example with${' '}
    <code>${command}</code></span></p>`;
}

/** @param {Api['ShownJob']} job */
const placeOf = (job) => `${job.partition}:${job.offset}`;
/** @param {Api['ShownJob']} job */
const recordPath = (job) => api`topics/${job.topic}/records/${job.partition}/${job.offset}`;
/** The job's record comes decoded through the registry.
 * @param {Api['ShownJob']} job */
const useRecord = (job) => usePolled(recordPath(job) + query(ANY), false);

/** @param {{job: Api['ShownJob']}} props */
function BodyPreview({ job }) {
  const { data } = useRecord(job);
  return data ? html`<${PartPreview} part=${data.value} />` : job.body?.slice(0, 200);
}

/** @param {{name: string, ready: number | null}} props */
export function WaitingJobs({ name, ready }) {
  const polled = usePolled(api`queues/${name}/jobs` + query({ limit: JOBS_MAX }));
  useEffect(() => void polled.load(), [ready]);
  /** @type {{title: string, cell: (job: Api['ShownJob']) => unknown, [option: string]: unknown}[]} */
  const columns = [
    { title: 'Offset', cell: (job) => html`<a href=${link(['queues', name], { offset: placeOf(job) })}>${placeOf(job)}</a>` },
    { title: 'Id', wide: true, less: 2, cell: (job) => job.id ?? NONE },
    { title: 'State', cell: (job) => job.state },
    { title: 'Attempts', number: true, less: 1, cell: (job) => count(job.attempts) },
    { title: 'Next attempt', less: 2, cell: (job) => (job.next_ms == null ? NONE : time(job.next_ms)) },
    { title: 'Body', wide: true, most: true, cell: (job) => html`<${BodyPreview} job=${job} />` },
  ];
  return html`<h2>Waiting jobs</h2>
    <${Loaded} from=${polled}>${(/** @type {Api['ShownJobs']} */ { jobs, more }) => html`
      ${jobs.length === 0 ? html`<p class="dim">There is no job to show.</p>` : html`<${Table} caption="Waiting jobs" columns=${columns} rows=${jobs} id=${placeOf} />`}
      ${more && html`<p class="dim">The list shows at most ${JOBS_MAX} jobs.</p>`}`}<//>`;
}

/** @param {{job: Api['ShownJob'], name: string}} props */
function FoundJob({ job, name }) {
  const record = useRecord(job);
  const [arrival, place] = { [name]: ['Queued', 'Offset'], [`${name}.dead`]: ['Given up', 'Position'] }[job.topic] ?? ['Sent'];
  const facts = [
    ['State', html`<${Badge} kind=${job.state === 'dead' ? 'warn' : ''}>${job.state.replaceAll('_', ' ')}<//>`],
    ['Attempts', job.attempts ?? 'unknown'],
    ['Reason', job.worker_reason],
    ['Failure', job.reason],
    [arrival, job.time_ms && time(job.time_ms)],
    [job.state === 'running' ? 'Lock ends' : 'Next attempt', job.next_ms && time(job.next_ms)],
    [place, place && placeOf(job)],
  ];
  return html`<article>
    <dl class="facts">${facts.map(([title, value]) => value != null && html`<div><dt>${title}</dt><dd>${value}</dd></div>`)}</dl>
    ${job.note && html`<p class="dim">${job.note}</p>`}
    <${Loaded} from=${record}>${(/** @type {Api['Record']} */ found) => html`<${RecordParts} record=${found} path=${recordPath(job)} inList />`}<//>
  </article>`;
}

/** @param {{name: string, values: {id?: string, offset?: string}}} props */
export function FindJob({ name, values: { id, offset } }) {
  const [form, bind] = useForm({ id: id ?? '' }, id);
  const polled = usePolled(id || offset ? api`queues/${name}/jobs` + query({ id, offset }) : null, false);
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    if (form.id === id) polled.load();
    else refine({ id: form.id, offset: null });
  };
  return html`<h2>Find a job</h2>
    <form class="search" onSubmit=${submit}><div class="tools">
      <${Field} label="Job id"><input required ...${bind('id')} /><//>
      <button>Find</button>
    </div></form>
    ${(id || offset) && html`<${Loaded} from=${polled}>${(/** @type {Api['ShownJobs']} */ { jobs, more }) => html`
      ${jobs.length === 0 && html`<p class="note" role="status">There is no such job. It was never sent, or has been deleted, as finished jobs are after a while, and delayed ones by a purge.</p>`}
      ${jobs.map((job) => html`<${FoundJob} key=${job.topic + placeOf(job)} job=${job} name=${name} />`)}
      ${more && html`<p class="dim">Older jobs with this id are left out.</p>`}`}<//>`}`;
}
