// Client for the JSON API: requests, streamed lines and polling.
import { createContext, useCallback, useContext, useEffect, useRef, useState } from './preact.js';

const POLL_MS = 5000;
const CURRENT_MS = 12_000; // data is old once two polls have brought nothing
const READ_TIMEOUT_MS = 30_000;
const CHANGE_TIMEOUT_MS = 70_000; // longer than the broker waits for the controllers, so that its own error arrives

/** The usePolled state of /overview, which is polled once for all screens. */
export const Daemon = createContext(null);
export const useDaemon = () => useContext(Daemon).data || {};

// for responses without a message, such as a proxy's
const STATUSES = {
  413: 'This is too large to be sent from the console. Use the penstock command.',
  502: 'The proxy does not reach the broker.',
  504: 'The proxy got no response from the broker.',
};

// Some messages also address the callers of the API or of the command, which means nothing in a form.
const FOR_OTHERS = [
  [/^invalid request body \(see \S+\): (?:(\w+): (?=\1 ))?/, ''],
  [/^(\w+)_ms must be/, (_, name) => `The ${name.replaceAll('_', ' ')} must be`],
  [/(, because of|, but not) acls\[\d+\]/, (_, words) => (words === ', but not' ? ', but not all' : '')],
  [' (--prefix, or prefix: true)', ''],
  [/ \(HTTP authenticates as listener \S+ does\), in cluster \S+$/, ''],
];
const forForm = (message) => message && FOR_OTHERS.reduce((text, [part, words]) => text.replace(part, words), message);

/** A failed request, with the broker's error message.  The status is 0 if no response came. */
export class Problem extends Error {
  constructor(status, body, challenge) {
    super(forForm(body.detail) || body.message || body.title || STATUSES[status] || `The request failed with HTTP status ${status}.`);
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

/** Adds this broker's address to a command of `penstock` that connects to it, unless that is the command's default. */
export function withBroker(command, { addresses }) {
  const { host, port } = addresses?.find(({ protocol }) => protocol === 'PLAINTEXT') ?? addresses?.[0] ?? {};
  const isDefault = port === 9092 && ['localhost', '127.0.0.1'].includes(host);
  if (!host || isDefault || !/(^|\| )penstock (?!certs|cluster promote)/.test(command)) return command;
  return `${command} -b ${host.includes(':') ? `'[${host}]:${port}'` : `${host}:${port}`}`;
}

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

/** The broker accepts a session's cookie only together with this secret.  The cookie also reaches the host's other ports, but localStorage does not. */
function sessionSecret() {
  const name = 'penstock.session';
  if (!localStorage.getItem(name)) localStorage.setItem(name, crypto.getRandomValues(new Uint32Array(4)).join('-'));
  return localStorage.getItem(name);
}

/** Returns what read(response, renew) returns.  It fails after `ms` without a response; renew() starts that time again. */
async function request(path, { signal, headers, ...options }, ms, read) {
  // the browser would resolve such a segment, and send the request to another path
  if (/(^|\/)\.\.?(\/|$)/.test(path.split('?')[0])) throw new Problem(400, { detail: 'A name must not be "." or "..".' });
  const control = new AbortController();
  let timer = 0;
  const renew = () => {
    clearTimeout(timer);
    timer = setTimeout(() => control.abort(), ms);
  };
  renew();
  try {
    // X-Requested-With proves that this page sent the request; Accept makes a login proxy answer 401 instead of redirecting
    const response = await fetch(`api/v1/${path}`, { ...options, signal: AbortSignal.any([control.signal, signal].filter(Boolean)), headers: { 'X-Requested-With': sessionSecret(), Accept: 'application/json, */*', ...headers } });
    if (response.ok) return await read(response, renew);
    if (response.status === 401 && path !== 'overview' && path !== 'session') logins.dispatchEvent(new Event('refused'));
    throw new Problem(response.status, await response.json().catch(() => ({})), response.headers.get('WWW-Authenticate'));
  } catch (error) {
    if (error instanceof Problem || signal?.aborted) throw error;
    throw new Problem(0, { title: 'No response', detail: control.signal.aborted ? `The broker has not responded for ${ms / 1000} seconds.` : 'The broker does not respond at this address.' });
  } finally {
    clearTimeout(timer);
  }
}

export const get = (path, signal) => request(path, { signal }, READ_TIMEOUT_MS, (response) => response.json());

/** Fetches a file, and lets the browser save it. */
export const saveFile = (path) =>
  request(path, {}, READ_TIMEOUT_MS, async (response, renew) => {
    const watched = response.body.pipeThrough(new TransformStream({ transform: (piece, out) => (renew(), out.enqueue(piece)) }));
    const href = URL.createObjectURL(await new Response(watched, { headers: { 'Content-Type': 'application/octet-stream' } }).blob());
    Object.assign(document.createElement('a'), { href, download: /filename="(.*)"/.exec(response.headers.get('Content-Disposition'))?.[1] ?? path.split('/').pop() }).click();
    setTimeout(() => URL.revokeObjectURL(href), READ_TIMEOUT_MS);
  });

let changes = 0;

/** How many changes this page has sent, whatever became of them. */
export const changesSent = () => changes;

/** Sends a POST, PUT, PATCH or DELETE.  Returns the parsed response, or null if it has no body.
 *
 * If the response is lost or the broker timed out, the error has `isUnknown` and says so.  `kind` is 'repeatable' if sending
 * the request again does no harm, and 'preview' if it changes nothing, which `execute: false` or `dry_run` in the body implies. */
export async function send(method, path, body, kind = body?.execute === false || body?.dry_run ? 'preview' : 'change') {
  const content = body !== undefined && { headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
  if (kind !== 'preview') changes++;
  try {
    return await request(path, { method, ...content }, CHANGE_TIMEOUT_MS, async (response) => JSON.parse((await response.text()) || 'null'));
  } catch (problem) {
    problem.isUnknown = kind !== 'preview' && ([0, 502, 504].includes(problem.status) || /TIMED_OUT|AFTER_APPEND|NETWORK/.test(problem.code));
    const advice = kind === 'repeatable' ? 'It is safe to try again now.' : 'Check that before you try again.';
    if (problem.isUnknown) problem.message += `\nThe outcome is unknown: the broker may have carried out the request. ${advice}`;
    throw problem;
  }
}

const keys = new Map(); // by the content whose sending has not yet succeeded

/** Calls act(key) with an idempotency key.  Equal `content` gets the same key until `act` has succeeded, also in a reopened dialog. */
export async function withIdempotencyKey(content, act) {
  const text = JSON.stringify(content);
  if (!keys.has(text)) keys.set(text, `console-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`); // randomUUID needs HTTPS
  const result = await act(keys.get(text));
  keys.delete(text);
  return result;
}

/** Calls onLine with each object of a JSON Lines response, until the response ends or `signal` aborts it. */
export const readLines = (path, signal, onLine) =>
  request(path, { signal }, READ_TIMEOUT_MS, async (response, renew) => {
    const reader = response.body.getReader();
    const decoder = new TextDecoder();
    let pieces = [];
    for (;;) {
      const { done, value } = await reader.read();
      renew();
      const lines = (done ? decoder.decode() : decoder.decode(value, { stream: true })).split('\n');
      while (lines.length > 1) {
        const line = pieces.join('') + lines.shift();
        pieces = [];
        if (line) onLine(JSON.parse(line));
      }
      pieces.push(lines[0]);
      if (done) return;
    }
  });

const sources = new Set(); // a ref to the state of each usePolled on the page

/** Fetches everything on the page again. */
export const reloadPage = () => Promise.all([...sources].map(({ current }) => current.load()));

/** Returns null while all data on the page is current.  Otherwise `at` is when the oldest data arrived, `isSilent` says that
 * the broker has sent no error either, and `isPaused` that the only reason is that the user has paused the updates. */
export function findOldData() {
  const isOverdue = ({ repeats, at }) => repeats && Date.now() - at > CURRENT_MS;
  const old = [...sources].map(({ current }) => current).filter((source) => source.data && (source.problem || isOverdue(source)));
  if (old.length === 0) return null;
  return { at: Math.min(...old.map(({ at }) => at)), isSilent: !old.some(({ problem }) => problem?.status), isPaused: paused && !old.some(({ problem }) => problem) };
}

/** Fetches a path, and polls it while the page is visible.
 *
 * The old data stays during a request and after a failure: `problem` is the error, `at` is when the data arrived, and
 * `isBehind` says that it belongs to the previous path.  load() replaces a running request, which may predate a change. */
export function usePolled(path, repeats = true) {
  const [state, setState] = useState({ data: null, problem: null, at: 0, path: null });
  const running = useRef(null);
  const refused = useRef(false);
  const load = useCallback(async () => {
    if (path == null) return;
    running.current?.abort();
    const control = (running.current = new AbortController());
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
  const source = useRef(null);
  source.current = { ...state, load, repeats };
  useEffect(() => {
    if (path == null) return undefined;
    load();
    // polling stops after a failed login, because a proxy may open the browser's password dialog each time
    const again = () => document.hidden || paused || refused.current || running.current || load();
    const timer = repeats && setInterval(again, POLL_MS);
    document.addEventListener('visibilitychange', again);
    sources.add(source);
    return () => {
      sources.delete(source);
      clearInterval(timer);
      document.removeEventListener('visibilitychange', again);
      running.current?.abort();
      running.current = null;
    };
  }, [load, repeats]);
  return { ...state, isBehind: path != null && state.path !== path, load };
}

/** Returns {about, at, problem, may}: the topic's description, when it arrived, the last error, and may('WRITE'), whether to offer an operation. */
export function useTopic(topic, repeats) {
  const daemon = useDaemon();
  const { data, at, problem } = usePolled(api`topics/${topic}`, repeats);
  return { about: data, at, problem, may: (operation) => isOffered(daemon, operation) && (data?.operations?.includes(operation) ?? !daemon.has_authorizer) };
}

export const useTopicRights = (topic) => useTopic(topic, false).may;

let paused = new URLSearchParams(location.search).get('poll') === '0';

export function usePaused() {
  const [is, setIs] = useState(paused);
  return [is, () => setIs((paused = !paused))];
}
