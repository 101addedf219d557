// The dialogs that send a job to a queue, purge it, and deal with chosen dead letters.
import { html } from './preact.js';
import { api, send } from './api.js';
import { Confirm, Field, FormDialog, useForm } from './parts.js';
import { parseDuration } from './queue_rules.js';
import { plural } from './text.js';

/** @typedef {{queue: string, onDone: () => void, onClose: () => void}} QueueDialog */

/** @param {QueueDialog} props */
export function SendJob({ queue, onDone, onClose }) {
  const [form, bind] = useForm({ body: '', key: '', delay: '' });
  const act = async () => {
    const job = { body: form.body, key: form.key || null, delay_ms: form.delay.trim() ? parseDuration(form.delay) : 0 };
    const { failed } = await send('POST', api`queues/${queue}/jobs`, { jobs: [job] });
    if (failed.length > 0) throw new Error(failed[0].detail);
    onDone();
  };
  return html`<${FormDialog} title="Send a job" button="Send" act=${act} onClose=${onClose}>
    <${Field} label="Body"><textarea required rows="5" ...${bind('body')} /><//>
    <${Field} label="Key"><input placeholder="none" ...${bind('key')} /><//>
    <${Field} label="Delay" hint="Such as 30s or 2h"><input placeholder="none" ...${bind('delay')} /><//>
  <//>`;
}

/** @param {QueueDialog} props */
export const Purge = ({ queue, onDone, onClose }) => html`
  <${Confirm} title="Purge queue" button="Purge" word=${queue} act=${() => send('POST', api`queues/${queue}/purge`, {}).then(onDone)} onClose=${onClose}>
    <p>This permanently removes all jobs that are ready, delayed or waiting for a retry. Running jobs and dead letters stay.</p>
  <//>`;

/** Without `positions` it discards all dead letters.
 * @param {QueueDialog & {verb: 'redrive' | 'discard', positions?: string[]}} props */
export function SettleDeadLetters({ queue, verb, positions, onDone, onClose }) {
  const what = positions ? plural(positions.length, 'dead letter') : 'all dead letters';
  const act = async () => {
    let result;
    do result = await send('POST', api`queues/${queue}/${verb}`, positions ? { positions } : { all: true });
    while (result.more);
    onDone();
  };
  if (verb === 'redrive') return html`<${FormDialog} title="Redrive" button="Send back" act=${act} onClose=${onClose}><p>This sends ${what} back to <b>${queue}</b>.</p><//>`;
  return html`<${Confirm} title="Discard dead letters" button="Discard" word=${!positions && queue} act=${act} onClose=${onClose}>
    <p>This discards ${what}. Their jobs will never run.</p>
  <//>`;
}
