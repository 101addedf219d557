// The dialogs that send a job to a queue, purge it, and deal with chosen dead letters.
import { html, useState } from './preact.js';
import { api, send, withIdempotencyKey } from './api.js';
import { Confirm, Field, FormDialog, useForm } from './parts.js';
import { parseDuration } from './queue_rules.js';
import { fromInput, useZone } from './record_time.js';
import { count, plural } from './text.js';

/** @typedef {{queue: string, onDone: () => void, onClose: () => void}} QueueDialog */

/** @param {string} line */
function parseHeader(line) {
  const equals = line.indexOf('=');
  if (equals < 1) throw new Error(`"${line}" is not a header. Write one such as region=eu.`);
  return { name: line.slice(0, equals), value: line.slice(equals + 1) };
}

/** @param {QueueDialog} props */
export function SendJob({ queue, onDone, onClose }) {
  const [form, bind] = useForm({ body: '', key: '', delay: '', due: '', id: '', headers: '' });
  const [zone] = useZone();
  const act = async () => {
    if (form.due && form.delay.trim()) throw new Error('Give either a delay or a time.');
    const time = form.due ? { due_ms: fromInput(form.due, zone) } : { delay_ms: form.delay.trim() ? parseDuration(form.delay) : 0 };
    const headers = form.headers.split('\n').filter((/** @type {string} */ line) => line.trim()).map(parseHeader);
    const job = { body: form.body, key: form.key || null, id: form.id || null, headers, ...time };
    await withIdempotencyKey({ queue, job }, async (/** @type {string} */ idempotency_key) => {
      const { failed } = await send('POST', api`queues/${queue}/jobs`, { jobs: [{ ...job, idempotency_key }] }, 'repeatable');
      if (failed.length > 0) throw new Error(failed[0].detail);
    });
    onDone();
  };
  return html`<${FormDialog} title="Send a job" button="Send" act=${act} onClose=${onClose}>
    <${Field} label="Body"><textarea required rows="5" ...${bind('body')} /><//>
    <${Field} label="Key"><input placeholder="none" ...${bind('key')} /><//>
    <${Field} label="Headers" hint="One name=value on each line"><textarea rows="2" ...${bind('headers')} /><//>
    <${Field} label="Delay" hint="Such as 30s or 2h"><input placeholder="none" ...${bind('delay')} /><//>
    <${Field} label="Run at" hint=${zone}><input type="datetime-local" max="9999-12-31T23:59" ...${bind('due')} /><//>
    <${Field} label="Id" hint="Until the job is due, another with this id replaces it"><input placeholder="none" maxlength="255" ...${bind('id')} /><//>
  <//>`;
}

/** @param {QueueDialog} props */
export const Purge = ({ queue, onDone, onClose }) => html`
  <${Confirm} title="Purge queue" button="Purge" word=${queue} act=${() => send('POST', api`queues/${queue}/purge`, {}).then(onDone)} onClose=${onClose}>
    <p>This permanently removes all jobs that are ready, held, delayed or waiting for a retry. Running jobs and dead letters stay.</p>
  <//>`;

/** @typedef {{positions?: string[], where?: string, reason?: string, all?: boolean}} Letters */
/** @typedef {{verb: 'redrive' | 'discard', choice: Letters, plan: object, count: number, more: boolean}} Settling */

/** @type {(queue: string, verb: 'redrive' | 'discard', choice: Letters) => Promise<Settling>} */
export async function planSettling(queue, verb, choice) {
  const { sent, discarded, more, plan } = await send('POST', api`queues/${queue}/${verb}`, { ...choice, dry_run: true }, 'preview');
  return { verb, choice, plan, count: discarded ?? sent, more };
}

/** @type {(planned: number, done: number) => string} */
export const describeShortfall = (planned, done) => (done < planned ? ` The other ${count(planned - done)} had already been sent back, discarded or deleted.` : '');

/** @param {{queue: string, first: Settling, onDone: (outcome: string) => void, onClose: () => void}} props */
export function SettleDeadLetters({ queue, first, onDone, onClose }) {
  const [settling, setSettling] = useState(first);
  const { verb, choice, plan } = settling;
  const { positions } = choice;
  const what = plural(settling.count, 'dead letter');
  const settle = async () => {
    const totals = { sent: 0, discarded: 0 };
    for (let more = true; more; ) {
      const result = await send('POST', api`queues/${queue}/${verb}`, { ...choice, plan }, 'repeatable');
      totals.sent += result.sent ?? 0;
      totals.discarded += result.discarded ?? 0;
      more = result.more;
    }
    const outcomes = [verb === 'discard' && `${plural(totals.discarded, 'dead letter')} discarded.`, (verb === 'redrive' || totals.sent > 0) && `${plural(totals.sent, 'dead letter')} sent back.`];
    onDone(outcomes.filter(Boolean).join(' ') + describeShortfall(settling.count, totals.sent + totals.discarded));
  };
  const act = () => settle().catch(async (problem) => {
    if (problem.field === 'plan') setSettling(await planSettling(queue, verb, choice));
    throw problem;
  });
  if (verb === 'redrive') return html`<${FormDialog} title="Redrive" button="Send back" act=${act} onClose=${onClose}><p>This sends ${what} back to <b>${queue}</b>.</p><//>`;
  return html`<${Confirm} title="Discard dead letters" button="Discard" word=${!positions && queue} act=${act} onClose=${onClose}>
    <p>This discards <b>${what}</b>, whose ${settling.count === 1 ? 'job' : 'jobs'} will never run.${settling.more && ' More are left after that.'}${!positions && ' Any that arrive from now on stay.'}</p>
  <//>`;
}
