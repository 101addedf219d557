// A queue's rules, and the dialog that creates a queue or changes them.
import { html, useState } from './preact.js';
import { api, get, query, send } from './api.js';
import { Field, FormDialog, useForm } from './parts.js';
import { NONE, count, shortenUnits, span } from './text.js';

/** @type {Record<string, number>} */
const UNITS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
const FOREVER = -1;
const KEEPING = ' must be at least 1m, or forever';

/** @param {string} text */
export function parseDuration(text) {
  const word = shortenUnits(text.toLowerCase());
  const [, amount, unit] = /^(\d+(?:\.\d+)?)(ms|[dhms])$/.exec(word) ?? [];
  if (word === 'forever') return FOREVER;
  if (!unit) throw new Error(`"${text.trim()}" is not a duration. Write one such as 500ms, 30s, 5m, 2h or 7d.`);
  return Math.round(Number(amount) * UNITS[unit]);
}

/** @param {number} ms */
function durationText(ms) {
  const unit = Object.keys(UNITS).find((name) => ms >= UNITS[name] && ms % UNITS[name] === 0) ?? 'ms';
  return ms === FOREVER ? 'forever' : `${ms / UNITS[unit]}${unit}`;
}

/** How a value is shown, written into its field, and read from there.
 * @typedef {{type?: string, show: (value: any) => string, write: (value: any) => string, parse: (text: string) => unknown}} Kind */
/** @type {Kind} */
const NUMBER = { type: 'number', show: count, write: String, parse: Number };
/** @type {Kind} */
const DURATION = { show: (ms) => (ms === FOREVER ? 'forever' : span(ms)), write: durationText, parse: parseDuration };
/** @type {Kind} */
const DURATIONS = { show: (list) => list.map(DURATION.show).join(', '), write: (list) => list.map(durationText).join(', '), parse: (text) => text.split(',').map(parseDuration) };

/** @type {(Kind & {name: keyof Api['QueueRules'], label: string, hint?: string, range?: string})[]} */
const RULES = [
  { name: 'max_attempts', label: 'Attempts', ...NUMBER },
  { name: 'backoff_ms', label: 'Wait before each retry', hint: 'Such as 1s, 30s, 5m. The last one repeats.', ...DURATIONS },
  { name: 'lock_ms', label: 'Lock', hint: 'How long a worker has for a job, unless it asks for more', ...DURATION },
  { name: 'retention_ms', label: 'Keep jobs', hint: 'Such as 14d, or forever. An older job becomes a dead letter.', range: KEEPING, ...DURATION },
  { name: 'dead_retention_ms', label: 'Keep dead letters', range: KEEPING, ...DURATION },
  { name: 'finished_retention_ms', label: 'Keep finished jobs', ...DURATION, show: (ms) => (ms === FOREVER ? 'like other jobs' : span(ms)) },
  { name: 'max_running', label: 'Running at most', hint: 'In each partition', ...NUMBER },
];

/** @type {{name: 'from' | 'where', label: string, hint: string}[]} */
const SUBSCRIPTION = [
  { name: 'from', label: 'Subscribe to topic', hint: 'Each of its records becomes a job, including those that it already has' },
  { name: 'where', label: 'Only records where', hint: "A condition on the headers and the key, such as header.region = 'eu'" },
];

/** @param {{rules: Api['QueueRules']}} props */
export const Rules = ({ rules }) => html`<dl class="facts">
  ${RULES.map(({ name, label, show }) => html`<div><dt>${label}</dt><dd>${rules[name] == null ? NONE : show(rules[name])}</dd></div>`)}
  <div><dt>Order</dt><dd>${rules.ordered == null ? NONE : rules.ordered ? 'by key' : 'any'}</dd></div>
  ${SUBSCRIPTION.map(({ name, label }) => rules[name] && html`<div><dt>${label}</dt><dd>${rules[name]}</dd></div>`)}
</dl>`;

/** @type {(before?: number, after?: number) => boolean} */
const isShorter = (before, after) => before != null && after != null && after !== FOREVER && (before === FOREVER || after < before);

/** @param {string} name */
const exists = (name) => get(api`queues/${name}`).then((queue) => queue.complete, (problem) => (problem.status === 404 ? false : Promise.reject(problem)));

/** Puts a refused rule in the words of the form.
 * @param {Error & {field?: string, status?: number}} problem */
function reword(problem) {
  const rule = problem.status === 400 && RULES.find(({ name }) => name === problem.field);
  if (rule) problem.message = problem.message.replace(/^.*?( must be .*)/, (_, range) => `"${rule.label}"${rule.range ?? range}.`);
  throw problem;
}

/** It sends only the rules that the user has changed, so that it undoes nobody else's change.
 * @param {{queue?: Api['Queue'], onDone: (name: string) => void, onClose: () => void}} props */
export function QueueForm({ queue, onDone, onClose }) {
  const rules = queue?.rules ?? {};
  const texts = Object.fromEntries(RULES.map(({ name, write }) => [name, rules[name] == null ? '' : write(rules[name])]));
  const [initial] = useState({ ...texts, name: queue?.name ?? '', ordered: rules.ordered ?? false, from: rules.from ?? '', where: rules.where ?? '' });
  const [form, bind, change] = useForm(initial);
  const [warned, setWarned] = useState(null);
  const act = async () => {
    const changed = RULES.filter(({ name }) => form[name].trim() !== '' && form[name] !== initial[name]);
    /** @type {Api['QueueRules']} */
    const body = Object.fromEntries(changed.map(({ name, parse }) => [name, parse(form[name])]));
    const name = form.name.trim();
    if (form.ordered !== initial.ordered) body.ordered = form.ordered;
    for (const { name: field } of SUBSCRIPTION) if (form[field].trim() !== initial[field]) body[field] = form[field].trim();
    if (queue?.subscription_problem) body.from ??= rules.from; // takes the subscription over
    if (/^\.{0,2}$/.test(name)) throw new Error(`"${name}" cannot be the name of a queue. Use letters, digits, dots, hyphens and underscores.`);
    if (!queue && (await exists(name))) throw new Error(`The queue ${name} exists already. Open it to edit its rules.`);
    if (warned !== form && (isShorter(rules.retention_ms, body.retention_ms) || isShorter(rules.dead_retention_ms, body.dead_retention_ms))) {
      setWarned(form);
      return;
    }
    await send('PUT', api`queues/${name}` + query({ must_exist: Boolean(queue) }), body, 'repeatable').catch(reword);
    onDone(name);
  };
  const save = warned === form ? 'Save anyway' : 'Save';
  return html`<${FormDialog} title=${queue ? 'Edit rules' : 'Create a queue'} button=${queue ? save : 'Create'} act=${act} onClose=${onClose}>
    ${!queue && html`<${Field} label="Name"><input required ...${bind('name')} /><//>`}
    ${RULES.map(({ name, label, hint, type }) => html`<${Field} label=${label} hint=${hint}><input type=${type} placeholder=${queue ? 'unchanged' : 'default'} ...${bind(name)} /><//>`)}
    ${SUBSCRIPTION.map(({ name, label, hint }) => html`<${Field} label=${label} hint=${hint}><input placeholder="none" ...${bind(name)} /><//>`)}
    <label class="check"><input type="checkbox" checked=${form.ordered} onChange=${() => change({ ordered: !form.ordered })} /> Run jobs with the same key in order</label>
    ${warned === form && html`<p class="note" role="alert">With a shorter time to keep them, the broker permanently deletes older dead letters, and turns older jobs into dead letters.</p>`}
  <//>`;
}
