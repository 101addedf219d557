// A topic's records: the newest first, or the results of a search.
import { html, useCallback, useEffect, useLayoutEffect, useRef, useState } from './preact.js';
import { api, changesSent, query, readLines, useDaemon, usePolled } from './api.js';
import { Empty, Refused, TopicHead, link } from './parts.js';
import { ColumnsDialog, ExportDialog, Search } from './record_search.js';
import { RecordTable } from './record_table.js';
import { ZoneChoice, timeIn, useZone } from './record_time.js';
import { useMemo } from './record_view.js';
import { ago, bytes, count, plural, time } from './text.js';

const ROWS_MAX = 500;
const SHOW_MS = 100; // rows that arrive within this time are rendered together
const RETRY_MS = 2000; // for following, after the broker has gone
const VISITS_MAX = 5;
const FILTERS = ['partition', 'key', 'value', 'header', 'match', 'path', 'equals', 'where', 'until'];
const NOTHING = { rows: [], opened: {}, found: 0, unsearched: 0, runs: false, progress: null, end: null, problem: null, at: 0, isKept: false };

/** Streams the results of a search, keeping at most ROWS_MAX rows. */
function useSearch(topic) {
  const [state, setState] = useState(NOTHING);
  const control = useRef(null);
  const stop = useCallback(() => control.current?.abort(), []);
  useEffect(() => stop, []);
  const run = useCallback(async (params, resumes, isRetry) => {
    stop();
    const mine = (control.current = new AbortController());
    let fresh = { rows: [], found: 0 };
    let last = null;
    let timer = 0;
    let hasBegun = false;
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
    const begin = () => setState((old) => (resumes ? { ...old, runs: true, end: null, problem: null } : { ...NOTHING, runs: true, at: Date.now() }));
    if (!isRetry) begin();
    try {
      await readLines(`${api`topics/${topic}/records`}${query(params)}`, mine.signal, ({ record, progress, end }) => {
        if (isRetry && !hasBegun) begin();
        hasBegun = true;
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
      if (params.follow && [0, 502, 503, 504].includes(problem.status)) {
        show({ runs: true, problem });
        await new Promise((resolve) => {
          setTimeout(resolve, RETRY_MS);
          mine.signal.onabort = resolve;
        });
        // a stream that broke off has left no position, so the list starts again with the last records
        if (!mine.signal.aborted) return hasBegun ? run({ ...params, from: 'newest' }, false, true) : run(params, resumes, true);
      }
      show(mine.signal.aborted ? { runs: false, problem: null, end: { reason: 'stopped', resume: null } } : { runs: false, problem });
    }
  }, [topic]);
  const restore = (kept) => {
    stop();
    control.current = null;
    setState(kept);
  };
  const setOpened = (change) => setState((old) => ({ ...old, opened: change(old.opened) }));
  return { state, run, stop, restore, setOpened };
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

function outcome({ runs, found, end, progress, problem }, follows) {
  const read_bytes = (end ?? progress)?.read_bytes;
  const read = read_bytes ? `, ${bytes(read_bytes)} read` : '';
  const share = progress?.share != null && !follows ? ` (${Math.round(progress.share * 100)} %)` : '';
  if (runs) return follows ? `${plural(found, 'record')}, ${problem ? 'reconnecting' : 'waiting for more'}` : `${count(found)} found, searching${read}${share}`;
  if (!end) return '';
  if (found === 0 && end.reason === 'end') return ''; // the notes below say why
  return `${plural(found, 'record')}${ENDS[end.reason] ? `; ${ENDS[end.reason]}${end.reason === 'limit' ? '' : read + share}` : ''}`;
}

// The last searches, as {id, subject, changes, state, top}.  The browser's history entry holds the id.
let visits = [];

/** Starts the search for each new `subject`.  After Back or Forward, it shows the rows and the scroll position of that visit,
 * unless the console has changed something since. */
function useVisit(subject, search, start, follows) {
  const visit = useRef(null);
  const returning = useRef(null);
  useLayoutEffect(() => {
    const old = visits.find((one) => one.id === history.state?.records && one.subject === subject && one.changes === changesSent());
    const mine = (visit.current = old ?? { id: Math.random(), subject, changes: changesSent(), top: 0 });
    const noteScroll = () => {
      if (history.state?.records === mine.id && !returning.current) mine.top = scrollY;
    };
    visits = [mine, ...visits.filter((one) => one !== mine)].slice(0, VISITS_MAX);
    history.replaceState({ records: mine.id }, '');
    returning.current = old?.state;
    if (old?.state) search.restore(old.state);
    else start();
    addEventListener('scroll', noteScroll);
    return () => removeEventListener('scroll', noteScroll);
  }, [subject]);
  useLayoutEffect(() => {
    const { state } = search;
    const stopped = state.runs && state.rows.length > 0 && !follows ? { ...state, runs: false, isKept: true, end: { reason: 'stopped' } } : null;
    if (!returning.current) visit.current.state = state.end && !follows ? { ...state, runs: false, isKept: true } : stopped;
  }, [search.state]);
  // not a layout effect, because app.js scrolls a new screen to its top after those
  useEffect(() => {
    if (returning.current !== search.state) return;
    scrollTo(0, visit.current.top);
    returning.current = null;
  });
}

const isInOrder = (rows, direction) => rows.every((row, i) => i === 0 || (row.time_ms - rows[i - 1].time_ms) * direction >= 0);

function Nothing({ topic, values }) {
  const { data } = usePolled(api`topics/${topic}`, false);
  if (FILTERS.some((name) => values[name])) return html`<${Empty}>No record matches.${/^[^:]*=[^:]*$/.test(values.header) && ` For a header's value, write ${values.header.replace('=', ':')}.`}<//>`;
  if (!data) return null;
  return html`<${Empty} command=${`echo hello | penstock produce -t ${topic}`}>
    ${data?.written_ms ? `No committed records from here on; the last one was written ${ago(data.written_ms)}, at ${time(data.written_ms)}.` : 'This topic has no records yet.'}
  <//>`;
}

function Results({ topic, values, user }) {
  const search = useSearch(topic);
  const [zone, choose] = useZone();
  const [Open, open] = useState(null);
  const params = { from: 'newest', limit: 50, max_bytes: 1024, ...values, export: null };
  const start = () => search.run(params);
  useVisit(JSON.stringify([user, topic, params]), search, start, params.follow);
  useEffect(() => {
    // a link to this very view, such as its tab, changes no URL
    const click = ({ target }) => target.closest('a')?.href === location.href && start();
    addEventListener('click', click);
    return () => removeEventListener('click', click);
  }, [topic, values]);
  const { rows, opened, found, unsearched, runs, end, problem, at, isKept } = search.state;
  const isMixed = !params.follow && !/^\d+$/.test(params.from) && !isInOrder(rows, params.from.startsWith('newest') ? -1 : 1);
  const isComplete = end?.reason === 'end' && !end.resume && !end.partitions_left_out && !end.held_back_by_transactions && !unsearched;
  return html`
    <${Search} topic=${topic} values=${values} zone=${zone} runs=${runs} stop=${search.stop} again=${start} />
    <${Refused} problem=${problem} again=${start} />
    ${isKept && html`<p class="note"><span>This list is from ${timeIn(at, zone).slice(0, 19)}, before you left it.</span><button type="button" onClick=${start}>Refresh</button></p>`}
    <div class="results">
      <p class="outcome dim" role="status">${outcome(search.state, params.follow)}</p>
      ${at > 0 && !params.follow && !isKept && html`<span class="dim">as of ${timeIn(at, zone).slice(11, 19)}</span>`}
      ${useMemo(() => html`<${ZoneChoice} zone=${zone} choose=${choose} />`, [zone])}
      <button type="button" onClick=${() => open(() => ColumnsDialog)}>Columns…</button>
      <button type="button" disabled=${Boolean(problem)} onClick=${() => open(() => ExportDialog)}>Export…</button>
    </div>
    ${end?.partitions_left_out > 0 && html`<p class="note">The search skipped all or part of ${plural(end.partitions_left_out, 'partition')}: offline, damaged, or in a failing object store.</p>`}
    ${!rows.length && end?.absent_field && html`<p class="note">The records that were just tested have no field <code>${end.absent_field}</code>. Check its spelling.</p>`}
    ${!rows.length && end?.unlike_field && html`<p class="note">The field <code>${end.unlike_field}</code> could not be compared in any record, because its values are of another kind.</p>`}
    ${unsearched > 0 && html`<p class="note">The filter could not be applied to ${plural(unsearched, 'record')}: not decoded, not JSON, too large, or too costly for the pattern.</p>`}
    ${end?.held_back_by_transactions > 0 && html`<p class="note">An open transaction holds back up to ${plural(end.held_back_by_transactions, 'record')}. <a href=${link(['topics', topic], { ...values, isolation: 'read_uncommitted' })}>Show uncommitted records</a></p>`}
    ${end?.is_in_order === false && html`<p class="note">The search paused before it had compared all partitions. Load more may bring ${params.from.startsWith('newest') ? 'newer' : 'older'} records than these.</p>`}
    ${isMixed && html`<p class="outcome dim">These records are not all in order of time. Each partition keeps the order of its offsets.</p>`}
    ${rows.length > 0 && html`<${RecordTable} topic=${topic} rows=${rows} opened=${opened} setOpened=${search.setOpened} values=${values} zone=${zone} />`}
    ${!runs && !problem && !rows.length && isComplete && html`<${Nothing} topic=${topic} values=${values} />`}
    ${!runs && end?.resume && html`<div class="pages"><button type="button" onClick=${() => search.run({ ...params, from: end.resume }, true)}>Load more</button>
      ${found > rows.length && html`<span>Showing the last ${count(ROWS_MAX)} records loaded.</span>`}</div>`}
    ${Open && html`<${Open} topic=${topic} values=${values} rows=${rows} onClose=${() => open(null)} />`}
  `;
}

export function Records({ names: [topic], values }) {
  const { shows_records, user } = useDaemon();
  return html`
    <${TopicHead} topic=${topic} tab="Records" />
    ${shows_records === false ? html`<${Empty}>This console does not show records (penstock.http.records).<//>` : html`<${Results} topic=${topic} values=${values} user=${user} />`}
  `;
}
