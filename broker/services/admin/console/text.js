// Formats numbers, sizes and times.  The broker's numbers are below 2^53; record values are never parsed as numbers.

const whole = new Intl.NumberFormat('en');
const short = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const UNITS = ['B', 'KB', 'MB', 'GB', 'TB', 'PB'];
const SPANS = [['day', 86400e3], ['hour', 3600e3], ['minute', 60e3], ['second', 1e3]];

export const NONE = '–';

export const count = (n) => (n == null ? NONE : whole.format(n));

export const plural = (n, one, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;

export function bytes(n) {
  if (n == null) return NONE;
  let unit = 0;
  for (; Math.abs(n) >= 999.5 && unit < UNITS.length - 1; unit++) n /= 1000;
  return `${unit ? short.format(n) : whole.format(Math.round(n))} ${UNITS[unit]}`;
}

export const byteRate = (n) => (n == null ? NONE : `${bytes(n)}/s`);

/** Formats a rate such as "0.25/s" or "1,200 records/s". */
export const rate = (n, unit = '') => (n == null ? NONE : `${n >= 100 ? count(Math.round(n)) : short.format(n)}${unit}/s`);

export const percent = (share) => (share == null ? NONE : `${short.format(share * 100)} %`);

/** "7 days", "1 hour 30 minutes", "250 ms". */
export function span(ms) {
  if (ms == null) return NONE;
  if (ms < 0) return 'forever';
  const words = [];
  for (const [name, length] of SPANS) {
    const n = Math.floor(ms / length);
    if (n && words.length < 2) words.push(plural(n, name));
    else if (words.length) break;
    ms -= n * length;
  }
  return words.join(' ') || `${Math.round(ms)} ms`;
}

/** Formats a duration with only its largest unit: "3 minutes". */
export const roughSpan = (ms) => span(ms).split(' ').slice(0, 2).join(' ');

/** Formats an age with only its largest unit: "3 minutes ago". */
export function ago(ms, now = Date.now()) {
  if (ms == null) return 'never';
  const [name, length] = SPANS.find(([, unit]) => now - ms >= unit) || [];
  return name ? `${plural(Math.floor((now - ms) / length), name)} ago` : 'just now';
}

/** Formats a short duration: "4.2 ms", "1.5 s". */
export const seconds = (s) => (s == null ? NONE : s < 1 ? `${short.format(s * 1000)} ms` : `${short.format(s)} s`);

const two = (n) => String(n).padStart(2, '0');

/** 2026-12-22 23:12:05.123, in the reader's time zone. */
export function time(ms) {
  if (ms == null || ms < 0) return NONE;
  const d = new Date(ms);
  return `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())} ${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}.${String(d.getMilliseconds()).padStart(3, '0')}`;
}

/** "UTC+01:00": the time zone that `time` uses at that moment. */
export function zone(ms = Date.now()) {
  const east = -Math.round(new Date(ms).getTimezoneOffset());
  return east ? `UTC${east > 0 ? '+' : '-'}${two(Math.floor(Math.abs(east) / 60))}:${two(Math.abs(east) % 60)}` : 'UTC';
}

/** "Europe/Berlin": for a column or a field, whose times may lie on both sides of a clock change. */
export const zoneName = Intl.DateTimeFormat().resolvedOptions().timeZone ?? zone();

/** Explains a setting's value, such as "7 days" for 604800000 ms.  Returns '' if the value needs no explanation. */
export function meaning(value, unit) {
  const n = Number(value);
  if (value === '' || value == null || !Number.isFinite(n)) return '';
  if (n > Number.MAX_SAFE_INTEGER) return 'no limit'; // Kafka's Long.MAX_VALUE
  if (n === -2 && (unit === 'ms' || unit === 'bytes')) return `same as retention.${unit}`; // local.retention.*
  if (unit === 'ms') return n < 0 ? 'no limit' : n >= 1000 ? span(n) : '';
  if (unit === 'bytes') return n < 0 ? 'no limit' : n >= 1000 ? bytes(n) : '';
  return '';
}

/** Turns an amount as span() and bytes() write it into the broker's notation: "1 day 2 hours" is 1d2h, and "10 GB" is 10GB. */
export const shortenUnits = (text) =>
  text.trim().replace(/(?<=\d) *(week|day|hour|minute|second)s?(?: +(?=\d)|$)/g, (_, word) => word[0]).replace(/(?<=\d) +(?=[a-z]+$)/i, '');

/** Describes how long a topic keeps its records. */
export function retention({ cleanup, retention_ms: ms, retention_bytes: size }) {
  if (cleanup == null) return NONE; // offline, or not permitted
  const limits = !cleanup.includes('delete') ? [] : [ms >= 0 && span(ms), size >= 0 && bytes(size)];
  return [cleanup.includes('compact') && 'compacted', ...limits].filter(Boolean).join(', ') || 'unlimited';
}

const DEEPEST = 30;

/** Indents JSON without parsing its numbers, which JavaScript might round.  Returns null if the text is not valid JSON.
 *
 * `lax` accepts truncated text. */
export function indentJson(text, lax = false) {
  const token = /\s*("[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)/y;
  const out = [];
  const open = [];
  let expects = 'value'; // value, name, colon, end
  let empty = false;
  // limits the depth, because a thousand levels would need a million spaces
  const line = () => open.length < DEEPEST && out.push('\n' + '  '.repeat(open.length));
  while (token.lastIndex < text.length) {
    const from = token.lastIndex;
    const match = token.exec(text);
    if (!match) {
      if (!text.slice(from).trim()) break;
      return lax && out.length ? out.join('') + text.slice(from) : null;
    }
    const word = match[1];
    if ((word === '}' || word === ']') && open.at(-1) === word && (expects === 'end' || empty)) {
      open.pop();
      if (!empty) line();
      out.push(word);
      expects = 'end';
      empty = false;
    } else if (word === ',' && expects === 'end' && open.length) {
      out.push(word);
      line();
      expects = open.at(-1) === '}' ? 'name' : 'value';
    } else if (word === ':' && expects === 'colon') {
      out.push(': ');
      expects = 'value';
    } else if (expects === 'value' || (expects === 'name' && word[0] === '"')) {
      if (',:}]'.includes(word)) return null;
      if (empty) line();
      empty = false;
      out.push(word);
      if (word === '{' || word === '[') {
        open.push(word === '{' ? '}' : ']');
        expects = word === '{' ? 'name' : 'value';
        empty = true;
      } else expects = expects === 'name' ? 'colon' : 'end';
    } else return null;
  }
  return out.length && (lax || (expects === 'end' && !open.length)) ? out.join('') : null;
}

const hex = (c) => c.charCodeAt(0).toString(16).padStart(2, '0');

/** Parses the schema registry wire format, a schema ID or GUID followed by JSON, into {schema, text}.  Returns null for other data.
 * Other binary values can also start with a zero byte, so without JSON `text` is null and the schema is a guess. */
export function readFramed({ base64 }) {
  const data = atob(base64 ?? '');
  const from = { '\0': 5, '\x01': 17 }[data[0]];
  if (!from || data.length <= from) return null;
  const id = [...data.slice(1, from)].map(hex).join('');
  const schema = from === 5 ? parseInt(id, 16) : id.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  try {
    // a truncated value may end inside a character
    const text = new TextDecoder('utf-8', { fatal: true }).decode(Uint8Array.from(data.slice(from), (c) => c.charCodeAt(0)), { stream: true });
    if (/^\s*[{[]/.test(text)) return { schema, text };
  } catch {
    // Avro, Protobuf, or something else
  }
  // no schema has the id 0, and eight bytes are far more often a number
  return from === 5 && schema > 0 && data.length !== 8 ? { schema, text: null } : null;
}

export function toBase64(text) {
  let binary = '';
  for (const byte of new TextEncoder().encode(text)) binary += String.fromCharCode(byte);
  return btoa(binary);
}

export const hexWords = (bytes) => [...bytes].map(hex).join(' ');

/** Rows of 16 bytes as hexdump -C prints them. */
export function hexDump(base64) {
  const data = atob(base64);
  const rows = [];
  for (let at = 0; at < data.length; at += 16) {
    const part = data.slice(at, at + 16);
    rows.push(`${at.toString(16).padStart(6, '0')}  ${hexWords(part).padEnd(47)}  ${part.replace(/[^ -~]/g, '.')}`);
  }
  return rows.join('\n');
}

/** Quotes a string as one shell word. */
export const shellWord = (text) => (/^[\w./:=@%+,-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

// Whether a topic or partition has data in the object store, or on its way there.
export const usesStore = (log) => log.remote_bytes > 0 || log.backlog_bytes > 0 || log.local_start > log.start;

const namesOf = (listeners) => new Intl.ListFormat('en').format(listeners.map(({ name }) => name));

/** Says in words which listeners ask for no login.  Returns null if every listener asks for a login, or if the user may not see the listeners. */
export function describeOpenListeners({ listeners, http_is_open, alone, node_id }) {
  const open = listeners?.filter(({ needs_login }) => !needs_login) ?? [];
  if (open.length === 0) return null;
  const own = open.filter((listener) => listener.own);
  const others = open.filter((listener) => !listener.own);
  const remote = open.filter(({ loopback }) => !loopback);
  const isAll = open.length === listeners.length;
  const where = alone ? '' : ` of broker ${node_id}`;
  const names = [own.length > 0 && `${namesOf(own)}${where}`, others.length > 0 && `${namesOf(others)} of the controllers`].filter(Boolean).join(' and ');
  const some = open.length === 1 ? `The listener ${names} asks` : `The listeners ${names} ask`;
  // The broker cannot see a firewall, or on which address a container's port is published.
  const reach = [
    remote.length > 0 && `Other machines may be able to connect to ${namesOf(remote)}`,
    http_is_open && 'Everybody who reaches the HTTP port gets in without a login, because penstock.http.anonymous is true',
  ].filter(Boolean);
  return {
    isAll,
    isRemote: reach.length > 0,
    fact: isAll ? `No listener${where}${others.length > 0 ? ' or of the controllers' : ''} asks for a login` : `${some} for no login`,
    reach: reach.join('. ') || `Only programs on the broker's machine can connect${isAll ? '' : ' there'}`,
  };
}

// The last hour says little about a disk whose retention frees space every few hours. So a forecast appears only beside the broker's warning.
export function timeUntilFull({ health, disk }) {
  const isWarned = health?.some(({ check }) => check === 'disk_filling');
  return isWarned && disk?.full_in_days != null && disk.full_in_days < 1 ? roughSpan(disk.full_in_days * 86400e3) : null;
}
