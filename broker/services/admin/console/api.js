// Client for the JSON API: requests, streamed lines and polling.
import { createContext, useCallback, useContext, useEffect, useRef, useState } from './preact.js';

const POLL_MS = 5000;

/** The usePolled state of /overview, which is polled once for all screens. */
export const Daemon = createContext(null);
export const useDaemon = () => useContext(Daemon).data || {};

/** A failed request, with the broker's error message. */
export class Problem extends Error {
  constructor(status, body, challenge) {
    super(body.detail || body.message || body.title || `HTTP status ${status}`);
    this.status = status;
    this.title = body.title;
    this.code = body.code;
    this.field = body.field;
    this.wantsPassword = /^Session /.test(challenge); // a proxy's 401 has another challenge, or none
  }
}

/** Builds a path below /api/v1 and escapes the values: api`topics/${name}`. */
export const api = (texts, ...values) =>
  texts.reduce((path, text, i) => path + encodeURIComponent(values[i - 1]) + text);

/** The path of a named member of `list`, or of `below` it.  Browsers resolve the segments "." and "..", also when they are escaped,
 * and proxies may decode or merge slashes. */
export function memberPath(list, name, below = '', values = {}) {
  return /^\.\.?$|\//.test(name) ? `${list}/-${below}${query({ ...values, name })}` : `${list}/${encodeURIComponent(name)}${below}${query(values)}`;
}

export const groupPath = (group, below) => memberPath('groups', group, below);

/** Whether the user has DESCRIBE on the cluster; true while that is not known. */
export const seesCluster = (daemon) => daemon.disk !== null;

/** Whether the schema IDs in records are those of the built-in registry. */
export const usesOwnRegistry = (daemon) => daemon.has_registry && !daemon.uses_other_registry;

/** Whether the built-in registry stores its schemas in this topic. */
export const isRegistryTopic = (daemon, topic) => topic === '_schemas' && daemon.has_registry;

export const registryUrl = () => new URL('registry', location.origin + location.pathname).href;

const isOffered = ({ can_write }, operation) => can_write !== false || operation.startsWith('DESCRIBE');

/** Whether to offer an operation on the cluster.  The broker still checks every request. */
export const mayCluster = (daemon, operation) => isOffered(daemon, operation) && (daemon.cluster_operations?.includes(operation) ?? true);

/** Builds "?a=1&b=2", omitting values that are null, empty or false. */
export function query(values) {
  const given = Object.entries(values).filter(([, value]) => value != null && value !== '' && value !== false);
  const text = new URLSearchParams(given.map(([name, value]) => [name, value === true ? '1' : String(value)])).toString();
  return text && `?${text}`;
}

/** Fires `refused` when a request gets status 401: the session may have ended. */
export const logins = new EventTarget();

async function request(path, options) {
  let response;
  try {
    // X-Requested-With proves that this page sent the request; Accept makes a login proxy answer 401 instead of redirecting
    response = await fetch(`api/v1/${path}`, { ...options, headers: { 'X-Requested-With': 'console', Accept: 'application/json, */*', ...options.headers } });
  } catch (error) {
    if (error.name === 'AbortError') throw error;
    throw new Problem(0, { title: 'No response', detail: 'The broker does not respond at this address.' });
  }
  if (response.ok) return response;
  if (response.status === 401 && path !== 'overview' && path !== 'session') logins.dispatchEvent(new Event('refused'));
  throw new Problem(response.status, await response.json().catch(() => ({})), response.headers.get('WWW-Authenticate'));
}

export async function get(path, signal) {
  return (await request(path, { signal })).json();
}

/** Sends a POST, PUT, PATCH or DELETE.  Returns the parsed response, or null if it has no body. */
export async function send(method, path, body) {
  const options = { method };
  if (body !== undefined) {
    options.headers = { 'Content-Type': 'application/json' };
    options.body = JSON.stringify(body);
  }
  const text = await (await request(path, options)).text();
  return text ? JSON.parse(text) : null;
}

/** Calls onLine with each object of a JSON Lines response, until the response ends or `signal` aborts it. */
export async function readLines(path, signal, onLine) {
  const reader = (await request(path, { signal })).body.getReader();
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

/** Fetches a path, and polls it while the page is visible.
 *
 * The old data stays during a request and after a failure: `problem` is the error, and `at` is when the data arrived. */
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
    // polling stops after a failed login, because a proxy may open the browser's password dialog each time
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

/** Returns {about, at, may}: the topic's description, when it arrived, and may('WRITE'), whether to offer an operation. */
export function useTopic(topic, repeats) {
  const daemon = useDaemon();
  const { data, at } = usePolled(api`topics/${topic}`, repeats);
  return { about: data, at, may: (operation) => isOffered(daemon, operation) && (data?.operations?.includes(operation) ?? !daemon.has_authorizer) };
}

export const useTopicRights = (topic) => useTopic(topic, false).may;

let paused = new URLSearchParams(location.search).get('poll') === '0';

export function usePaused() {
  const [is, setIs] = useState(paused);
  return [is, () => setIs((paused = !paused))];
}
