// A topic's records: the newest first, or the results of a search.
import { html, useCallback, useEffect, useLayoutEffect, useRef, useState } from './preact.js';
import { api, query, readLines, useDaemon, usePolled } from './api.js';
import { Empty, Field, Preview, Refused, Table, TopicHead, TransactionState, go, link } from './parts.js';
import { ago, bytes, count, plural, time, zoneName } from './text.js';

const ROWS_MAX = 500;
const SHOW_MS = 100; // rows that arrive within this time are rendered together
const NOTHING = { rows: [], found: 0, unsearched: 0, runs: false, progress: null, end: null, problem: null };

const place = (record) => `${record.partition}/${record.offset}`;

// The rows and the scroll position of a finished search, kept while the user views one of its records: {hash, state, top}
let left = null;
addEventListener('hashchange', () => {
  if (left && location.hash !== left.hash && !/^#\/topics\/[^/]+\/records\//.test(location.hash)) left = null;
});

/** Streams the results of a search, keeping at most ROWS_MAX rows. */
function useSearch(topic, initial) {
  const [state, setState] = useState(initial ?? NOTHING);
  const control = useRef(null);
  const stop = useCallback(() => control.current?.abort(), []);
  useEffect(() => stop, []);
  const run = useCallback(async (params, resumes) => {
    stop();
    const mine = (control.current = new AbortController());
    let fresh = { rows: [], found: 0 };
    let last = null;
    let timer = 0;
    const show = (more) => {
      clearTimeout(timer);
      timer = 0;
      if (control.current !== mine) return;
      const { rows, found, unsearched = 0, ...rest } = fresh;
      fresh = { rows: [], found: 0 };
      setState((old) => ({
        ...old,
        ...rest,
        ...more,
        found: old.found + found,
        unsearched: old.unsearched + unsearched,
        rows: params.follow ? [...rows.reverse(), ...old.rows].slice(0, ROWS_MAX) : [...old.rows, ...rows].slice(-ROWS_MAX),
      }));
    };
    setState((old) => (resumes ? { ...old, runs: true, end: null, problem: null } : { ...NOTHING, runs: true }));
    try {
      await readLines(`${api`topics/${topic}/records`}${query(params)}`, mine.signal, ({ record, progress, end }) => {
        if (record) {
          fresh.rows.push(record);
          fresh.found++;
          if (fresh.rows.length > ROWS_MAX) fresh.rows.shift();
        }
        if (progress) fresh.progress = progress;
        if (end) {
          fresh.end = last = end;
          fresh.unsearched = end.records_not_searched;
        }
        timer ||= setTimeout(show, SHOW_MS);
      });
      show({ runs: false });
      // following resumes for as long as the page is open
      if (params.follow && last?.resume && !mine.signal.aborted) run({ ...params, from: last.resume, limit: ROWS_MAX }, true);
    } catch (problem) {
      if (problem.name === 'AbortError') show({ runs: false, end: { reason: 'stopped', resume: null } });
      else show({ runs: false, problem });
    }
  }, [topic]);
  return { ...state, run, stop };
}

const ENDS = {
  hits: 'paused at the result limit',
  bytes: 'paused at the read limit',
  time: 'paused after a minute',
  limit: 'there may be more',
  stopped: 'stopped before the end',
  deleted: 'the topic was deleted',
  denied: 'your login or permission was withdrawn',
  'out of memory': 'the broker ran out of memory',
};

function outcome({ runs, found, end, progress }, follows) {
  const read_bytes = (end ?? progress)?.read_bytes;
  const read = read_bytes ? `, ${bytes(read_bytes)} read` : '';
  const share = progress?.share != null && !follows ? ` (${Math.round(progress.share * 100)} %)` : '';
  if (runs) return follows ? `${plural(found, 'record')}, waiting for more` : `${count(found)} found, searching${read}${share}`;
  if (!end) return '';
  if (found === 0 && end.reason === 'end') return ''; // the notes below say why
  return `${plural(found, 'record')}${ENDS[end.reason] ? `; ${ENDS[end.reason]}${end.reason === 'limit' ? '' : read + share}` : ''}`;
}

const localTime = (ms) => time(ms).slice(0, 19).replace(' ', 'T');

/** Converts URL parameters to the form's initial values. */
function readForm(values) {
  const from = values.from ?? 'newest';
  const at = /^t\d+$/.test(from) ? localTime(Number(from.slice(1))) : '';
  return {
    ...values,
    start: at ? 'time' : /^\d+$/.test(from) ? 'offset' : from,
    at,
    offset: /^\d+$/.test(from) ? from : '',
  };
}

function writeForm({ start, at, offset, ...values }) {
  const from = start === 'time' ? (at ? `t${new Date(at).getTime()}` : 'newest') : start === 'offset' ? offset || 'oldest' : start;
  return { ...values, from: from === 'newest' ? null : from };
}

const FILTERS = ['partition', 'key', 'value', 'header', 'match', 'path', 'equals'];
const RARE = ['partition', 'header', 'match', 'path', 'equals', 'isolation'];

function Search({ topic, values, runs, stop, again }) {
  const [form, setForm] = useState(readForm(values));
  const shown = JSON.stringify(values);
  useLayoutEffect(() => setForm(readForm(values)), [shown]); // a normal effect would run a frame later, and erase text typed in between
  const set = (name) => (event) => {
    const { value } = event.target; // read the value now, because the state update runs after the event
    setForm((old) => ({ ...old, [name]: value }));
  };
  const submit = (event) => {
    event.preventDefault();
    const to = link(['topics', topic], writeForm(form));
    if (to === location.hash) again();
    else go(to);
  };
  const text = (name, label, hint) => html`<${Field} label=${label}><input value=${form[name] ?? ''} placeholder=${hint} autocomplete="off" spellcheck="false" data-find=${name === 'value' ? '' : undefined} onInput=${set(name)} /><//>`;
  return html`<form class="search" onSubmit=${submit}>
    <div class="tools">
      <${Field} label="Start from">
        <select value=${form.start} onChange=${set('start')}>
          <option value="newest">Newest first</option>
          <option value="oldest">Oldest first</option>
          <option value="time">Timestamp</option>
          <option value="offset">Offset</option>
          ${!['newest', 'oldest', 'time', 'offset'].includes(form.start) && html`<option value=${form.start}>Where the search paused</option>`}
        </select>
      <//>
      ${form.start === 'time' && html`<${Field} label=${`Time (${zoneName})`}><input type="datetime-local" step="1" required value=${form.at} onInput=${set('at')} /><//>`}
      ${form.start === 'offset' && html`<${Field} label="Offset"><input inputmode="numeric" pattern="[0-9]+" required value=${form.offset} onInput=${set('offset')} /><//>`}
      ${text('value', 'Value contains')}
      ${text('key', 'Key contains')}
      <button class="main">Search</button>
      ${runs && html`<button type="button" onClick=${stop}>Stop</button>`}
      ${!runs && !values.follow && html`<a class="button" href=${link(['topics', topic], { ...values, from: null, follow: 1 })}>Follow</a>`}
    </div>
    <details class="more" open=${RARE.some((name) => values[name])}>
      <summary>More filters</summary>
      <div class="tools">
        ${text('partition', 'Partitions', '0,1')}
        ${text('header', 'Header', 'name or name:value')}
        ${text('path', 'JSON path', '$.items[*].sku')}
        ${text('equals', 'Equals')}
        <${Field} label="Match as">
          <select value=${form.match ?? 'text'} onChange=${set('match')}><option value="text">Plain text</option><option value="regex">Regular expression</option></select>
        <//>
        <${Field} label="Transactions">
          <select value=${form.isolation ?? ''} onChange=${set('isolation')}><option value="">Committed only</option><option value="read_uncommitted">Also open and aborted</option></select>
        <//>
      </div>
      <small>Searches are case-sensitive. To ignore case, begin a regular expression with (?i).</small>
    </details>
  </form>`;
}

const columns = (topic, leave) => [
  { title: 'Offset', cell: (r) => html`<a href=${link(['topics', topic, 'records', String(r.partition), String(r.offset)])} onClick=${leave}>${r.offset}</a><${TransactionState} of=${r} />` },
  { title: 'Partition', number: true, less: 2, cell: (r) => r.partition },
  { title: `Time (${zoneName})`, less: 1, cell: (r) => html`<span class="time" title=${ago(r.time_ms)}>${time(r.time_ms)}</span>` },
  { title: 'Key', wide: true, cell: (r) => html`<${Preview} part=${r.key} />` },
  { title: 'Value', wide: true, most: true, cell: (r) => html`<${Preview} part=${r.value} />` },
  { title: 'Size', number: true, less: 2, cell: (r) => bytes(r.bytes) },
];

function Nothing({ topic, filtered }) {
  const { data } = usePolled(api`topics/${topic}`, false);
  if (filtered) return html`<${Empty}>No record matches.<//>`;
  if (!data) return null;
  return html`<${Empty} command=${`echo hello | penstock produce -t ${topic}`}>
    ${data?.written_ms ? `No committed records from here on; the last one was written ${ago(data.written_ms)}, at ${time(data.written_ms)}.` : 'This topic has no records yet.'}
  <//>`;
}

export function Records({ names: [topic], values }) {
  const { shows_records } = useDaemon();
  const restored = useRef(left?.hash === location.hash ? left : null);
  const search = useSearch(topic, restored.current?.state);
  const params = { from: 'newest', limit: 50, max_bytes: 1024, ...values };
  const start = () => search.run(params);
  const hidden = shows_records === false;
  useEffect(() => {
    if (restored.current) scrollTo(0, restored.current.top);
    else if (!hidden) start();
    restored.current = left = null;
  }, [JSON.stringify(params), hidden]);
  const { rows, found, unsearched, runs, end, problem, progress } = search;
  const leave = () => (left = runs ? null : { hash: location.hash, state: { ...NOTHING, rows, found, unsearched, end }, top: scrollY });
  const isComplete = end?.reason === 'end' && !end.resume && !end.partitions_left_out && !end.held_back_by_transactions && !unsearched;
  const filtered = FILTERS.some((name) => values[name]);
  if (hidden) return html`<${TopicHead} topic=${topic} tab="Records" /><${Empty}>This console does not show records (penstock.http.records).<//>`;
  return html`
    <${TopicHead} topic=${topic} tab="Records" />
    <${Search} topic=${topic} values=${values} runs=${runs} stop=${search.stop} again=${start} />
    <${Refused} problem=${problem} again=${start} />
    <p class="outcome dim" role="status">${outcome({ ...search, progress }, params.follow)}</p>
    ${end?.partitions_left_out > 0 && html`<p class="note">The search skipped all or part of ${plural(end.partitions_left_out, 'partition')}: offline, damaged or on other brokers.</p>`}
    ${unsearched > 0 && html`<p class="note">The filter could not be applied to ${plural(unsearched, 'record')}: not JSON, too large, or too costly for the pattern.</p>`}
    ${end?.held_back_by_transactions > 0 && html`<p class="note">An open transaction holds back up to ${plural(end.held_back_by_transactions, 'record')}. <a href=${link(['topics', topic], { ...values, isolation: 'read_uncommitted' })}>Show uncommitted records</a></p>`}
    ${rows.length > 0 && html`<${Table} caption="Records" columns=${columns(topic, leave)} rows=${rows} id=${place} />`}
    ${!runs && !problem && !rows.length && isComplete && html`<${Nothing} topic=${topic} filtered=${filtered} />`}
    ${!runs && end?.resume && html`<div class="pages"><button type="button" onClick=${() => search.run({ ...params, from: end.resume }, true)}>Load more</button>
      ${search.found > rows.length && html`<span>Showing the last ${count(ROWS_MAX)} records loaded.</span>`}</div>`}
  `;
}
