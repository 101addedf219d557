// Components that the screens share.
import { html, useEffect, useLayoutEffect, useRef, useState } from './preact.js';
import { changesSent, isRegistryTopic, query, reloadPage, saveFile, useDaemon, useTopic, usesOwnRegistry, withBroker } from './api.js';
import { NONE, ago, bytes, count, hexWords, plural, rate, readFramed, retention, span, time } from './text.js';

/** Builds a URL such as "#/topics/a%2Fb?find=x". */
export const link = (path, values = {}) => `#/${path.map(encodeURIComponent).join('/')}${query(values)}`;

/** Navigates to another view. */
export function go(to) {
  location.hash = to;
}

/** Returns the current URL's path (not decoded) and parameters, which may be newer than the rendered view. */
export function here() {
  const [path, values = ''] = location.hash.replace(/^#?\/?/, '').split(/\?(.*)/s);
  return { path, values: Object.fromEntries(new URLSearchParams(values)) };
}

/** Changes this view's filter or sort order and shows its first page.  Replaces the history entry. */
export function refine(changes) {
  const { path, values } = here();
  location.replace(`#/${path}${query({ ...values, ...changes, after: null })}`);
}

/** The page's heading, and the window's title. */
export function Heading({ path = [], children, title, actions }) {
  useEffect(() => {
    document.title = `${title ?? children} – Penstock`;
  }, [title, children]);
  return html`<div class="heading">
    ${path.length > 0 && html`<nav class="crumbs" aria-label="Breadcrumb">${path.map(([text, to]) => html`<a href=${to}>${text}</a><span aria-hidden="true">/</span>`)}</nav>`}
    <h1 tabindex="-1">${children}</h1>
    ${actions && html`<div class="actions">${actions}</div>`}
  </div>`;
}

export const Tabs = ({ tabs, current }) => html`<nav class="tabs" aria-label="Tabs">
  ${tabs.map(([name, to]) => html`<a href=${to} aria-current=${name === current ? 'page' : undefined}>${name}</a>`)}
</nav>`;

export const Badge = ({ kind = '', children }) => html`<span class=${`badge ${kind}`}>${children}</span>`;

/** Marks a topic or a group that belongs to a queue. */
export function QueueBadge({ of: { queue, name, group } }) {
  const part = group != null ? 'workers' : name === queue ? 'jobs' : name === `${queue}.dead` ? 'dead letters' : 'delayed jobs';
  return queue && html` <${Badge}>queue: ${part}<//>`;
}

export const QueueFact = ({ of: { queue } }) => queue && html`<div><dt>Part of the queue</dt><dd><a href=${link(['queues', queue])}>${queue}</a></dd></div>`;

/** In a cluster, says that its children describe only the broker that serves this page. */
export function OneBroker({ children }) {
  const { alone, node_id } = useDaemon();
  return alone === false && html`<p class="intro">${children} are those of broker ${node_id}. Each broker's console shows its own.</p>`;
}

/** One figure in a <dl class="numbers">. */
export const Tile = ({ name, to, hint, children }) => html`<div>
  <dt>${to ? html`<a href=${to}>${name}</a>` : name}</dt>
  <dd>${children}${hint && html`<small>${hint}</small>`}</dd>
</div>`;

/** Shows the error of a failed request. */
export const Refused = ({ problem, again }) =>
  problem &&
  html`<div class="note bad" role="alert">
    <p>${problem.message}${problem.code && html` <span class="dim">${problem.code}</span>`}</p>
    ${again && html`<button type="button" onClick=${again}>Try again</button>`}
  </div>`;

/** Renders the data from usePolled.  After a failed request, the old data stays below the error. */
export function Loaded({ from, children }) {
  if (!from.data && !from.problem) return html`<p class="dim loading" role="status">Loading…</p>`;
  return html`
    <${Refused} problem=${from.problem} again=${from.load} />
    ${from.data && html`<div aria-busy=${from.isBehind || undefined}>${children(from.data)}</div>`}
  `;
}

export function Empty({ children, command }) {
  const daemon = useDaemon();
  return html`<div class="empty">
    <p>${children}</p>
    ${[command].flat().map((line) => line && html`<pre><code>${withBroker(line, daemon)}</code></pre>`)}
  </div>`;
}

/** A table.  Columns: {title, cell(row), name?: the sort key, number?, less?: hidden on narrow screens (1 first, then 2),
 * wide?: wraps long strings, most?: takes the remaining width, buttons?: holds the row's actions}. */
export function Table({ caption, columns, rows, id, sort, onSort }) {
  const classes = (column) => [column.number && 'number', column.less && `less${column.less}`, column.wide && 'wide', column.most && 'most', column.buttons && 'commands'].filter(Boolean).join(' ');
  const head = (column) => {
    const is = column.name != null && sort === column.name;
    const order = is ? (column.name[0] === '-' ? 'descending' : 'ascending') : undefined;
    if (column.buttons) return html`<th scope="col"><span class="unseen">${column.title}</span></th>`;
    return html`<th scope="col" class=${classes(column)} aria-sort=${order}>
      ${column.name != null && onSort ? html`<button type="button" onClick=${() => onSort(column.name)}>${column.title}</button>` : column.title}
    </th>`;
  };
  return html`<div class="table" tabindex="0" role="region" aria-label=${caption}>
    <table>
      <caption class="unseen">${caption}</caption>
      <thead><tr>${columns.map(head)}</tr></thead>
      <tbody>
        ${rows.map((row) => html`<tr key=${id(row)}>
          ${columns.map((column, i) => (i ? html`<td class=${classes(column)}>${column.cell(row)}</td>` : html`<th scope="row" class=${classes(column)}>${column.cell(row)}</th>`))}
        </tr>`)}
      </tbody>
    </table>
  </div>`;
}

/** Shows a total such as "1,234 topics", and links to the first and the next page. */
export const Pages = ({ what, next, after, to }) => html`<div class="pages">
  <span role="status">${what}</span>
  ${after && html`<a href=${to({ after: null })}>First page</a>`}
  ${next && html`<a href=${to({ after: next })} rel="next">Next page</a>`}
</div>`;

/** A searchable, paged list.  `from` polls a response with `total`, `next`, and the rows in the field `field`. */
export function Listing({ from, field, noun, search = `Search ${noun}s`, caption, columns, id, values, empty, command }) {
  const to = (changes) => `#/${here().path}${query({ ...values, ...changes })}`;
  const isNarrowed = values.find || values.after;
  return html`
    <div class="tools"><${Find} label=${search} value=${values.find} /></div>
    <${Loaded} from=${from}>${({ [field]: rows, total, next }) =>
      rows.length > 0
        ? html`<${Table} caption=${caption} columns=${columns.filter(Boolean)} rows=${rows} id=${id} />
            <${Pages} what=${plural(total, noun)} next=${next} after=${values.after} to=${to} />`
        : html`<${Empty} command=${!isNarrowed && command}>${isNarrowed ? `No ${noun} matches.` : empty}<//>`}<//>
  `;
}

/** The path of a Listing's request. */
export const listed = (path, { find, after }) => `${path}${query({ find, after, limit: 100 })}`;

/** A search field that updates the URL's `find` parameter while the user types. */
export function Find({ label, value }) {
  const [text, setText] = useState(value ?? '');
  const searched = useRef(null);
  const timer = useRef(0);
  useLayoutEffect(() => {
    // a search that the typing caused must not overwrite the field, whose text may be newer
    if ((value ?? '') !== searched.current) {
      clearTimeout(timer.current);
      setText(value ?? '');
    }
    searched.current = null;
  }, [value]);
  const type = (event) => {
    const typed = event.target.value;
    const { path } = here();
    setText(typed);
    clearTimeout(timer.current);
    timer.current = setTimeout(() => here().path === path && refine({ find: (searched.current = typed.trim()) }), 200);
  };
  return html`<input type="search" data-find aria-label=${label} placeholder=${label} value=${text} onInput=${type} />`;
}

export const Field = ({ label, hint, children }) => html`<label class="field"><span>${label}</span>${children}${hint && html`<small>${hint}</small>`}</label>`;

/** A modal dialog.  Opening it reloads the page's data.  When it closes, the focus returns to where it was.
 *
 * Browsers fire `close` a frame late, when the next dialog may already be open.  So Escape is handled through `cancel`,
 * which fires at once, and `close` is ignored after this dialog has left the page. */
export function Dialog({ title, onClose, children }) {
  const element = useRef(null);
  useLayoutEffect(() => {
    const dialog = element.current;
    dialog.showModal();
    reloadPage();
    dialog.querySelector('form :is(input, select, textarea, button)')?.focus();
    return () => dialog.close();
  }, []);
  return html`<dialog ref=${element} aria-label=${title} onCancel=${onClose} onClose=${(event) => event.target.isConnected && onClose()}>
    <header><h2>${title}</h2><button type="button" class="plain" aria-label="Close" onClick=${onClose}>✕</button></header>
    ${children}
  </dialog>`;
}

const REPEAT_MS = 500; // a click or an Enter this soon after another is a repeat, and no decision

/** Drops the second click of a double click, and a second or held Enter, whatever they would hit by then. */
export function dropRepeats() {
  let enteredAt = -Infinity;
  const drop = (event) => {
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener('click', (event) => event.detail > 1 && event.target.closest('button, a') && drop(event), true);
  addEventListener('keydown', (event) => {
    const isEnter = event.key === 'Enter' && !event.target.matches('textarea');
    if (isEnter && (event.repeat || event.timeStamp - enteredAt < REPEAT_MS)) drop(event);
    else enteredAt = isEnter ? event.timeStamp : -Infinity;
  }, true);
  for (const name of ['input', 'pointerdown']) addEventListener(name, () => (enteredAt = -Infinity), true);
}

/** Runs an action, and keeps its error.  If the action has sent a change, the page's data is reloaded.
 *
 * `runs` is true during the action.  `busy` stays true for a moment longer, because the button may now mean something else.
 * While it is true, run() does nothing. */
export function useAction(action) {
  const [state, setState] = useState({ busy: false, runs: false, problem: null });
  const busy = useRef(false);
  const run = async (...values) => {
    if (busy.current) return;
    const before = { changes: changesSent(), hash: location.hash };
    let problem = null;
    busy.current = true;
    setState({ busy: true, runs: true, problem });
    try {
      await action(...values);
    } catch (error) {
      problem = error;
    }
    const reloaded = changesSent() !== before.changes && location.hash === before.hash && reloadPage();
    setState({ busy: true, runs: false, problem });
    if (!problem) await reloaded;
    setTimeout(() => {
      busy.current = false;
      setState({ busy: false, runs: false, problem });
    }, REPEAT_MS);
  };
  return { ...state, run };
}

/** Calls read() for each new `subject`, a text.  Returns {data, problem, load} for Loaded, and never another subject's data. */
export function useRead(subject, read) {
  const [state, setState] = useState({});
  const [attempt, setAttempt] = useState(0);
  useEffect(() => {
    let isWanted = true;
    read().then((data) => ({ data }), (problem) => ({ problem })).then((result) => isWanted && setState({ subject, ...result }));
    return () => (isWanted = false);
  }, [subject, attempt]);
  return { ...(state.subject === subject && state), load: () => setAttempt(attempt + 1) };
}

/** Returns [values, bind, change]: bind('name') gives an input its value and handler, and change({name}) sets values.
 * When `subject` changes, as the URL's values do after Back, the form starts again from `initial`. */
export function useForm(initial, subject = '') {
  const [form, setForm] = useState({ subject, values: initial });
  if (form.subject !== subject) Object.assign(form, { subject, values: initial }); // at once, so that no render has the old values
  const change = (changes) => setForm((old) => ({ ...old, values: { ...old.values, ...changes } }));
  const bind = (name) => ({ value: form.values[name], autocomplete: 'off', spellcheck: false, onInput: (event) => change({ [name]: event.target.value }) });
  return [form.values, bind, change];
}

/** The options of a select, from {value: text}. */
export const options = (texts) => Object.entries(texts).map(([value, text]) => html`<option value=${value}>${text}</option>`);

/** A dialog whose form runs `act`, and shows its error. */
export function FormDialog({ title, button, disabled, act, onClose, children }) {
  const action = useAction(act);
  const submit = (event) => {
    event.preventDefault();
    action.run();
  };
  return html`<${Dialog} title=${title} onClose=${onClose}>
    <form onSubmit=${submit}>
      ${children}
      <${Refused} problem=${action.problem} />
      <div class="buttons"><button type="button" onClick=${onClose}>Cancel</button><button class="main" disabled=${action.busy || disabled}>${button}</button></div>
    </form>
  <//>`;
}

/** Returns [subject, open, props] for the dialogs of a page.  Their onDone closes them and reloads `polled`. */
export function useDialog(polled) {
  const [subject, open] = useState(null);
  const onClose = () => open(null);
  const onDone = () => {
    onClose();
    polled.load();
  };
  return [subject, open, { onClose, onDone }];
}

/** Confirms an action that cannot be undone.  If `word` is given, the user must type it. */
export function Confirm({ title, word, button, dismiss = 'Cancel', act, onClose, children }) {
  const [typed, setTyped] = useState('');
  const action = useAction(act);
  const submit = (event) => {
    event.preventDefault();
    if (!word || typed === word) action.run();
  };
  return html`<${Dialog} title=${title} onClose=${onClose}>
    <form onSubmit=${submit}>
      ${children}
      ${word && html`<${Field} label=${html`Type <b>${word}</b> to confirm`}><input value=${typed} autocomplete="off" spellcheck="false" onInput=${(e) => setTyped(e.target.value)} /><//>`}
      <${Refused} problem=${action.problem} />
      <div class="buttons">
        <button type="button" onClick=${onClose}>${dismiss}</button>
        <button class="danger" disabled=${action.busy || (word && typed !== word)}>${button}</button>
      </div>
    </form>
  <//>`;
}

/** Downloads a file from the JSON API.  A link cannot send the session's header, so in a session the page fetches the file itself. */
export function Download({ path, children, ...attributes }) {
  const { has_session } = useDaemon();
  const saving = useAction(() => saveFile(path));
  const click = (event) => {
    if (!has_session) return;
    event.preventDefault();
    saving.run();
  };
  return html`<a href=${`api/v1/${path}`} download onClick=${click} ...${attributes}>${saving.runs ? 'Downloading…' : children}</a>
    ${saving.problem && html`<${Refused} problem=${saving.problem} />`}`;
}

/** Browsers offer no clipboard API over plain HTTP.  The field goes beside the button, because all outside a modal dialog is inert. */
function copyBySelection(button, text) {
  const area = Object.assign(document.createElement('textarea'), { value: text, className: 'unseen' });
  button.after(area);
  area.select();
  const isCopied = document.activeElement === area && document.execCommand('copy');
  area.remove();
  button.focus();
  return isCopied;
}

export function Copy({ text, children = 'Copy' }) {
  const [outcome, setOutcome] = useState(null);
  const copy = async ({ currentTarget }) => {
    const isCopied = (await navigator.clipboard?.writeText(text).then(() => true, () => false)) || copyBySelection(currentTarget, text);
    setOutcome({ text, label: isCopied ? 'Copied' : 'Not copied' });
  };
  return html`<button type="button" onClick=${copy} onBlur=${() => setOutcome(null)}>${outcome?.text === text ? outcome.label : children}</button>`;
}

// The distances between the ticks of an axis. A chart leaves out those that its labels cannot tell apart, such as half a byte.
const AXIS_STEPS = Array.from({ length: 25 }, (_, i) => [1, 2, 5].map((digit) => Number(`${digit}e${i - 6}`))).flat();
const COLOURS = ['--line-1', '--line-2', '--line-3'];

/** Returns the indexes of values between two gaps, which need a point because no line reaches them. */
function findLone({ data }, series) {
  const values = data[series];
  const lone = values.flatMap((value, i) => (value != null && values[i - 1] == null && values[i + 1] == null ? [i] : []));
  return lone.length ? lone : null;
}

const tickText = (seconds, apart) => (apart >= 86400 ? time(seconds * 1000).slice(5, 10) : time(seconds * 1000).slice(11, apart < 60 ? 19 : 16));

/** A time series chart.  `lines` is [{name, values}], where null is a gap; `say` formats a value. */
export function Chart({ title, from, step, lines, say }) {
  const element = useRef(null);
  const plot = useRef(null);
  const latest = useRef(null);
  const [pointed, setPointed] = useState(null);
  const times = lines[0].values.map((_, i) => (from + i * step) / 1000);
  const data = [times, ...lines.map((line) => line.values)];
  const names = lines.map((line) => line.name).join();
  useEffect(() => {
    let gone = false;
    const dark = matchMedia('(prefers-color-scheme: dark)');
    const watch = new ResizeObserver(() => plot.current?.setSize(size()));
    const size = () => ({ width: element.current.clientWidth, height: 150 });
    const draw = async () => {
      const { default: uPlot } = await import('./uplot.js');
      if (gone) return;
      const style = getComputedStyle(element.current);
      const steps = AXIS_STEPS.filter((one) => say(one) !== say(one * 2) && say(one) !== say(0));
      const axis = { stroke: style.color, grid: { stroke: style.getPropertyValue('--grid'), width: 1 }, ticks: { show: false }, font: '11px system-ui' };
      plot.current?.destroy();
      plot.current = new uPlot(
        {
          ...size(),
          legend: { show: false },
          cursor: { y: false, drag: { setScale: false } },
          hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx)] },
          scales: { x: { range: (_, min, max) => (latest.current[0].length > 1 ? [min, max] : [min - 60, min]) }, y: { range: (_, __, max) => [0, max > 0 ? Math.max(max * 1.1, steps[0]) : 1] } },
          axes: [{ ...axis, size: 24, space: 64, values: (_, ticks) => ticks.map((t) => tickText(t, ticks[1] - ticks[0])) }, { ...axis, size: 70, incrs: steps, values: (_, ticks) => ticks.map((tick) => say(tick)) }],
          series: [{}, ...lines.map((line, i) => ({ label: line.name, stroke: style.getPropertyValue(COLOURS[i]), width: 1.5, fill: style.getPropertyValue(COLOURS[i]).replace(/^rgb\((.*)\)$/, 'rgba($1, .08)'), points: { show: false, size: 5, filter: findLone } }))],
        },
        latest.current,
        element.current,
      );
    };
    draw();
    watch.observe(element.current);
    dark.addEventListener('change', draw);
    return () => {
      gone = true;
      watch.disconnect();
      dark.removeEventListener('change', draw);
      plot.current?.destroy();
      plot.current = null;
    };
  }, [names]);
  latest.current = data;
  useEffect(() => plot.current?.setData(data), [from, ...lines.map((line) => line.values)]);
  const last = (values) => values.findLast((value) => value != null);
  const most = (values) => values.reduce((a, b) => (b != null && (a == null || b > a) ? b : a), null);
  const moment = (i) => time(times[i] * 1000).slice(step > 60e3 ? 0 : 11, 19);
  const isPointing = pointed != null && pointed < times.length;
  const every = Math.ceil(times.length / 60);
  return html`<figure class="chart">
    <figcaption>
      <b>${title}</b>
      ${lines.map((line, i) => html` <span class=${`key key${i + 1}`}>${line.name} ${say(isPointing ? line.values[pointed] : last(line.values))}, max ${say(most(line.values))}</span>`)}
      ${isPointing && html`<span class="moment">${moment(pointed)}</span>`}
    </figcaption>
    <div ref=${element} aria-hidden="true"></div>
    <details><summary>Show as table</summary>
      <${Table} caption=${title} id=${(t) => t} rows=${times.map((_, i) => i).filter((i) => i % every === 0).reverse()}
        columns=${[{ title: 'Time', cell: moment }, ...lines.map((line) => ({ title: line.name, number: true, cell: (i) => say(line.values[i]) }))]} />
    </details>
  </figure>`;
}

/** Compaction and transactions leave gaps between offsets, so the count is an upper bound. */
export function RecordCount({ of: { records_at_most: most, offline_partitions: offline } }) {
  if (offline > 0) return html`<${Badge} kind="bad">${plural(offline, 'partition')} offline<//>`;
  return most ? html`<span title="At most: compaction and transactions leave gaps">≈ ${count(most)}</span>` : count(most);
}

const SAMPLES_MAX = 1000;
const samples = new Map(); // by topic id: {at, total, perSecond}

/** A topic's rate.  If the broker lacks some of its partitions, the rate comes from two responses; `at` is when this one arrived. */
export function topicRate({ id, records_per_s, end_offsets_total: total }, at) {
  if (records_per_s != null || total == null) return rate(records_per_s);
  const old = samples.get(id);
  const ms = at - old?.at;
  if (samples.size > SAMPLES_MAX) samples.clear();
  if (!old || ms > 60e3) samples.set(id, { at, total });
  else if (ms > 2000) samples.set(id, { at, total, perSecond: (Math.max(0, total - old.total) * 1000) / ms });
  return rate(samples.get(id)?.perSecond);
}

/** The progress of a topic whose records the broker delivers later, or copies from another topic. */
function Relaying({ of: { delivery, copy, partitions } }) {
  const { alone, node_id } = useDaemon();
  const due = delivery?.next_due_ms - Date.now();
  return html`
    ${[delivery?.problem, copy?.problem].map((text) => text && html`<p class="note bad">${text}</p>`)}
    ${delivery?.warning && html`<p class="note">${delivery.warning}</p>`}
    <dl class="facts key-figures">
      ${delivery && html`
        <div><dt>Waiting</dt><dd>${count(delivery.waiting)}</dd></div>
        <div><dt>Next due</dt><dd>${delivery.next_due_ms == null ? NONE : due > 0 ? `in ${span(due)}` : ago(delivery.next_due_ms)}</dd></div>
        <div><dt>Lateness</dt><dd>${span(delivery.lateness_ms)}</dd></div>
        <div><dt>Delivered</dt><dd>${count(delivery.delivered)}${alone === false && delivery.partitions < partitions && html` <span class="dim">in ${count(delivery.partitions)} of ${plural(partitions, 'partition')}</span>`}</dd></div>`}
      ${copy && html`
        <div><dt>Behind the source</dt><dd>${count(copy.lag)}</dd></div>
        <div><dt>Copied</dt><dd>${count(copy.copied)}</dd></div>`}
      ${alone === false && copy && html`<div><dt>Copies counted on</dt><dd class="dim">${plural(copy.partitions, 'partition')} that broker ${node_id} leads</dd></div>`}
    </dl>`;
}

/** The heading, key figures and tabs of a topic's pages. */
export function TopicHead({ topic, tab, actions }) {
  const { about, at, problem, may } = useTopic(topic, true);
  const facts = about ?? {};
  const hasDeadLetters = topic.startsWith('dlq.') || facts.links?.some(({ setting }) => setting === 'errors.deadletterqueue.topic.name');
  const tabs = [
    ['Records', link(['topics', topic])],
    hasDeadLetters && may('READ') && ['Dead letters', link(['topics', topic, 'dead-letters'])],
    facts.delivery && may('READ') && ['Waiting', link(['topics', topic, 'waiting'])],
    ['Activity', link(['topics', topic, 'activity'])],
    may('READ') && ['Find', link(['topics', topic, 'find'])],
    ['Partitions', link(['topics', topic, 'partitions'])],
    usesOwnRegistry(useDaemon()) && ['Schemas', link(['topics', topic, 'schemas'])],
    may('DESCRIBE_CONFIGS') && ['Settings', link(['topics', topic, 'settings'])],
    may('WRITE') && ['Produce', link(['topics', topic, 'produce'])],
  ];
  return html`
    <${Heading} path=${[['Topics', '#/topics']]} title=${tab === 'Records' ? topic : `${topic}: ${tab}`} actions=${actions}>${topic}<//>
    ${problem?.status === 404 && about && html`<p class="note bad">This topic has been deleted.</p>`}
    <dl class="facts key-figures">
      <div><dt>Size</dt><dd>${bytes(facts.bytes)}</dd></div>
      ${facts.remote_bytes > 0 && html`<div><dt>In the bucket</dt><dd>${bytes(facts.remote_bytes)}</dd></div>`}
      <div><dt>Records</dt><dd><${RecordCount} of=${facts} /></dd></div>
      <div><dt>Rate</dt><dd>${topicRate(facts, at)}</dd></div>
      <${QueueFact} of=${facts} />
      <div><dt>Retention</dt><dd>${retention(facts)}</dd></div>
      <div><dt>Partitions</dt><dd>${count(facts.partitions)}${facts.replication_factor > 1 && html` <span class="dim">× ${facts.replication_factor} replicas</span>`}</dd></div>
      <div><dt>Last write</dt><dd>${facts.written_ms == null ? NONE : ago(facts.written_ms)}</dd></div>
    </dl>
    ${isRegistryTopic(useDaemon(), topic) && html`<p class="note"><span>The schema registry keeps all its schemas in this topic. Change them under <a href="#/schemas">Schemas</a>.</span></p>`}
    ${facts.queue === topic && tab === 'Records' && html`<p class="intro">This topic keeps finished jobs too. The <a href=${link(['queues', topic])}>queue's page</a> shows how many jobs still wait.</p>`}
    ${(facts.delivery || facts.copy) && html`<${Relaying} of=${facts} />`}
    <${Tabs} current=${tab} tabs=${tabs.filter(Boolean)} />
  `;
}

/** Marks a record that read_committed consumers do not get. */
export const TransactionState = ({ of }) => of.transaction && html` <${Badge} kind="warn">${of.transaction}<//>`;

/** Whether penstock.http.records=false withholds the content of this key or value. */
export const isHidden = (part) => part != null && part.text == null && part.base64 == null;

/** Shows the beginning of a key or value, or a badge if it is null, empty or hidden. */
export function Preview({ part }) {
  if (part == null) return html`<${Badge}>null<//>`;
  if (part.bytes === 0) return html`<${Badge}>empty<//>`;
  if (isHidden(part)) return html`<${Badge}>hidden<//>`;
  const framed = readFramed(part);
  const text = framed?.text ?? part.text;
  const schema = framed && html`<${Badge}>${framed.text == null && 'possibly '}schema ${framed.schema}<//> `;
  if (text != null) return html`${schema}<span class="value">${text.slice(0, 400)}${(part.cut || text.length > 400) && '…'}</span>`;
  const start = atob(part.base64.slice(0, 64));
  return html`${schema}<${Badge}>binary<//> <span class="value">${hexWords(start)}${part.bytes > start.length && ' …'}</span>`;
}
