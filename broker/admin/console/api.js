// Client for the JSON API: requests, streamed lines and polling.
import { createContext, useCallback, useContext, useEffect, useRef, useState } from './preact.js';

const POLL_MS = 5000;

/** What /overview says, as usePolled gives it: asked once, for all screens. */
export const Daemon = createContext(null);
export const useDaemon = () => useContext(Daemon).data || {};

/** What the daemon refused, in its own words. */
export class Problem extends Error {
  constructor(status, body) {
    super(body.detail || body.title || `HTTP status ${status}`);
    this.status = status;
    this.title = body.title;
    this.code = body.code;
    this.field = body.field;
  }
}

/** A path below /api/v1; the values are escaped: api`topics/${name}`. */
export const api = (texts, ...values) =>
  texts.reduce((path, text, i) => path + encodeURIComponent(values[i - 1]) + text);

/** The path of a group, or of `below` it.  Browsers resolve the segments "." and "..", also when they are escaped. */
export const groupPath = (group, below = '') => (/^\.\.?$/.test(group) ? `groups/-${below}?name=${group}` : api`groups/${group}` + below);

/** Whether the user has DESCRIBE on the cluster; true while that is not known. */
export const seesCluster = (daemon) => daemon.disk !== null;

/** "?a=1&b=2" of what is neither null nor empty. */
export function query(values) {
  const given = Object.entries(values).filter(([, value]) => value != null && value !== '' && value !== false);
  const text = new URLSearchParams(given.map(([name, value]) => [name, value === true ? '1' : String(value)])).toString();
  return text && `?${text}`;
}

async function ask(path, options) {
  let answer;
  try {
    answer = await fetch(`api/v1/${path}`, options);
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    throw new Problem(0, { title: 'No response', detail: 'The broker does not respond at this address.' });
  }
  if (answer.ok) return answer;
  throw new Problem(answer.status, await answer.json().catch(() => ({})));
}

export async function get(path, signal) {
  return (await ask(path, { signal })).json();
}

/** POST, PATCH or DELETE; what it answers, null when that is nothing. */
export async function send(method, path, body) {
  const options = { method };
  if (body !== undefined) {
    options.headers = { 'Content-Type': 'application/json' };
    options.body = JSON.stringify(body);
  }
  const text = await (await ask(path, options)).text();
  return text ? JSON.parse(text) : null;
}

/** Calls onLine with each object of an answer in lines, until its end or the signal's. */
export async function readLines(path, signal, onLine) {
  const reader = (await ask(path, { signal })).body.getReader();
  const decoder = new TextDecoder();
  let pieces = [];
  for (;;) {
    const { done, value } = await reader.read();
    const lines = (done ? decoder.decode() : decoder.decode(value, { stream: true })).split('\n');
    while (lines.length > 1) {
      const line = pieces.join('') + lines.shift();
      pieces = [];
      if (line) onLine(JSON.parse(line));
    }
    pieces.push(lines[0]);
    if (done) return;
  }
}

/** What a path answers, asked again while the page is looked at.
 *
 * Old data stays while new is on its way, and when it does not come: `problem` says why, `at` how old it is. */
export function usePolled(path, repeats = true) {
  const [state, setState] = useState({ data: null, problem: null, at: 0, path: null });
  const running = useRef(null);
  const refused = useRef(false);
  const load = useCallback(async () => {
    if (path == null || running.current) return;
    const control = new AbortController();
    running.current = control;
    try {
      const data = await get(path, control.signal);
      refused.current = false;
      if (!control.signal.aborted) setState({ data, problem: null, at: Date.now(), path });
    } catch (problem) {
      refused.current = problem.status === 401;
      if (!control.signal.aborted) setState((old) => ({ ...old, data: old.path === path ? old.data : null, problem, path }));
    } finally {
      if (running.current === control) running.current = null;
    }
  }, [path]);
  useEffect(() => {
    load();
    // polling stops after a failed login, because each failure would open the browser's password dialog again
    const again = () => document.hidden || paused || refused.current || load();
    const timer = repeats && setInterval(again, POLL_MS);
    document.addEventListener('visibilitychange', again);
    return () => {
      clearInterval(timer);
      document.removeEventListener('visibilitychange', again);
      running.current?.abort();
      running.current = null;
    };
  }, [load, repeats]);
  return { ...state, load };
}

/** may('WRITE'): whether to offer an operation on the topic.  The broker still checks every request. */
export function useTopicRights(topic) {
  const { can_write } = useDaemon();
  const { data } = usePolled(api`topics/${topic}`, false);
  return (operation) => (can_write !== false || operation.startsWith('DESCRIBE')) && (data?.operations?.includes(operation) ?? true);
}

let paused = new URLSearchParams(location.search).get('poll') === '0';

export function usePaused() {
  const [is, setIs] = useState(paused);
  return [is, () => setIs((paused = !paused))];
}
