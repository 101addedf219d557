// The jobs of a queue that wait for a worker, and the notice that it has none.
import { html, useEffect, useState } from './preact.js';
import { api, get, groupPath, query, readLines, useDaemon, usePolled, withBroker } from './api.js';
import { Refused } from './parts.js';
import { RecordTable } from './record_table.js';
import { useZone } from './record_time.js';
import { ANY } from './record_view.js';
import { shellWord } from './text.js';

const JOBS_MAX = 10;

/** A worker over HTTP is no member while it runs a long job, so running jobs also prove that there is one.
 * @param {{name: string, running: number | null}} props */
export function NoWorker({ name, running }) {
  const { data } = usePolled(groupPath(name));
  const command = withBroker(`penstock queues receive ${shellWord(name)} -D '\\n' --exec ./job.sh`, useDaemon());
  return running === 0 && data?.members?.length === 0 && html`<p class="note"><span>This queue has no worker. Start one, for example with${' '}
    <code>${command}</code></span></p>`;
}

/** Reads the jobs that wait for a retry or for their key, and then those that no worker has seen.
 * @param {string} name
 * @param {Api['WaitingOffsets'][]} partitions
 * @param {AbortSignal} signal */
async function readWaiting(name, partitions, signal) {
  const path = api`topics/${name}/records`;
  const places = partitions.flatMap((p) => p.offsets.map((offset) => `${p.partition}/${offset}`)).slice(0, JOBS_MAX);
  const jobs = [];
  for (const place of places) {
    try {
      jobs.push(await get(`${path}/${place}${query(ANY)}`, signal));
    } catch (problem) {
      if (/** @type {{status?: number}} */ (problem).status !== 404) throw problem; // the offset may belong to a transaction's marker
    }
  }
  if (jobs.length < JOBS_MAX && partitions.length > 0) {
    const from = `at:${partitions.map((p) => `${p.partition}=${p.undelivered_from}`).join()}`;
    await readLines(path + query({ from, limit: JOBS_MAX - jobs.length }), signal, (/** @type {{record?: object}} */ { record }) => record && jobs.push(record));
  }
  return jobs;
}

/** @param {{name: string, ready: number | null}} props */
export function WaitingJobs({ name, ready }) {
  const { alone, node_id } = useDaemon();
  const delivery = usePolled(groupPath(name, '/delivery'));
  /** @type {Api['WaitingOffsets'][] | undefined} */
  const waiting = delivery.data?.waiting;
  const partitions = waiting?.filter((p) => p.undelivered_from != null);
  const [{ jobs, problem }, setFound] = useState({});
  const [opened, setOpened] = useState({});
  const [zone] = useZone();
  useEffect(() => void delivery.load(), [ready]);
  useEffect(() => {
    const control = new AbortController();
    if (partitions) readWaiting(name, partitions, control.signal).then((found) => setFound({ jobs: found }), (error) => control.signal.aborted || setFound({ problem: error }));
    return () => control.abort();
  }, [name, ready, JSON.stringify(partitions)]);
  return html`<h2>Waiting jobs</h2>
    <${Refused} problem=${delivery.problem ?? problem} />
    ${jobs?.length === 0 && html`<p class="dim">There is no job to show.</p>`}
    ${jobs?.length > 0 && html`<${RecordTable} topic=${name} rows=${jobs} opened=${opened} setOpened=${setOpened} values=${{}} zone=${zone} />`}
    ${jobs?.length === JOBS_MAX && html`<p class="dim">The list shows at most ${JOBS_MAX} jobs.</p>`}
    ${partitions?.length !== waiting?.length && html`<p class="note">The list lacks some partitions, because the broker cannot read their state now.</p>`}
    ${alone === false && html`<p class="intro">The list covers only the partitions that broker ${node_id} leads.</p>`}`;
}
