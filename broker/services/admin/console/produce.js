// Sends one record, new or a copy of another.
import { html, useLayoutEffect, useRef, useState } from './preact.js';
import { api, get, query, readLines, registryUrl, seesCluster, send, useDaemon, usePolled, useTopic, usesOwnRegistry, withBroker } from './api.js';
import { Copy, Empty, Field, Loaded, Refused, TopicHead, go, link, useAction, useRead } from './parts.js';
import { TYPES, splitVersion } from './schema_text.js';
import { indentJson, shellWord, toBase64 } from './text.js';

const NULL = { kind: 'null', content: '' };
const TEXT = { kind: 'text', content: '' };

/** Converts a key, value or header value from the API's format to the form's.  toApi converts it back. */
function toForm(part, isOneLine = false) {
  if (part == null) return NULL;
  const { text } = part;
  if (text == null) return { kind: 'base64', content: part.base64 };
  if (!(isOneLine ? /[\r\n]/ : /\r/).test(text)) return { kind: 'text', content: text };
  // Text fields turn every line ending into LF.  CRLF throughout is restored when sending; anything else is edited as bytes.
  if (!isOneLine && !/[\r\n]/.test(text.replaceAll('\r\n', ''))) return { kind: 'text', content: text.replaceAll('\r\n', '\n'), crlf: true };
  return { kind: 'base64', content: toBase64(text) };
}
const contentOf = ({ kind, content, crlf }) => (kind === 'null' ? null : kind === 'text' && crlf ? content.replaceAll('\n', '\r\n') : content);

/** Returns "SUBJECT@VERSION" for a schema's GUID, or '' if the registry lacks it. */
const findVersion = (guid) => get(api`registry/schemas/ids/${guid}/versions`).then(([one]) => (one ? `${one.subject}@${one.version}` : ''), () => '');

/** A key or value that was decoded with a registry's schema is edited as JSON.  `original` keeps that JSON, the `stored` bytes,
 * and the `header` that names the schema, if any. */
async function toDecodedForm(part, header, isOwnRegistry) {
  const { decoded, schema } = part ?? {};
  if (!decoded || !schema || decoded.cut || decoded.guessed || part.problem) return toForm(part);
  const named = /^\d+$/.test(schema) ? schema : isOwnRegistry ? await findVersion(schema) : '';
  const fields = { content: indentJson(decoded.json) ?? decoded.json, schema: named, type: decoded.format === 'protobuf' ? decoded.type : '' };
  return { ...fields, kind: 'json', branches: decoded.branches, original: { ...fields, format: decoded.format.toUpperCase(), stored: toForm(part), header } };
}

/** An unchanged copy is sent as its bytes, because encoding may give others. */
const asSent = (part) => (part.kind === 'json' && part.original && ['content', 'schema', 'type'].every((name) => part[name] === part.original[name]) ? part.original.stored : part);

const schemaHeaderOf = (name, headers) => headers.findLast((header) => header.name === `__${name}_schema_id`)?.value.content;

/** An edited copy keeps its schema in a header, as long as the user changes neither of the two. */
const keepsHeader = (name, { schema, original }, headers) => Boolean(original?.header) && schema === original.schema && original.header === schemaHeaderOf(name, headers);

const asBase64 = (part) => (part.kind === 'base64' || part.kind === 'null' ? contentOf(part) : toBase64(contentOf(part)));

/** Returns the text that these bytes are, or undefined. */
function textOf(base64) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0)));
    const part = toForm({ text });
    return part.kind === 'text' && !/[\0-\x08]/.test(text) ? part : undefined;
  } catch {
    return undefined;
  }
}

/** Shows the same content as another kind.  Where that is impossible the field is empty, and `before` keeps the content. */
function convert(shown, kind) {
  const part = shown.content === '' && shown.before ? shown.before : shown;
  const rest = { ...part, kind, crlf: false, before: undefined };
  if (part.kind === kind) return part;
  if (kind === 'base64') return { ...rest, content: asBase64(asSent(part)) ?? '' };
  if (kind === 'json' && part.original && asBase64(part) === asBase64(part.original.stored)) return { ...rest, content: part.original.content };
  const text = kind !== 'null' && (part.kind === 'base64' ? textOf(part.content) : part);
  return text ? { ...rest, content: text.content, crlf: text.crlf } : { ...rest, content: '', before: part };
}

function toApi(part, isSchemaInHeader = false) {
  if (part.kind !== 'json') return part.kind === 'null' ? null : { [part.kind]: contentOf(part) };
  const schema = part.schema?.trim();
  const choice = isSchemaInHeader ? { schema_in_header: true } : schema && (/^\d+$/.test(schema) ? { schema_id: Number(schema) } : splitVersion(schema));
  return { json: part.content, type: part.type || undefined, branches: part.branches, ...choice };
}

/** Says what encoding an edited copy changes besides the edit. */
function describeEncoding(name, part, headers) {
  const hasPrefix = !keepsHeader(name, part, headers);
  if (asSent(part).kind !== 'json' || !part.original) return '';
  return [
    hasPrefix && !part.schema.trim() && `The edited ${name} gets the topic's latest schema, unless you name another.`,
    hasPrefix && schemaHeaderOf(name, headers) != null && `The edited ${name} begins with its schema's ID, so the header __${name}_schema_id is left out.`,
    part.original.format === 'JSON' && `The edited ${name} is sent as compact JSON, without its spaces and \\u escapes.`,
    part.original.format === 'PROTOBUF' && /"\d+":/.test(part.content) && 'Fields that are only a number are unknown to the schema, and may change their encoding.',
  ].filter(Boolean).join(' ');
}

// the headers of dead letters from share groups, Spring and Kafka Connect
const ORIGIN_PREFIXES = ['__dlq.errors.', 'kafka_dlt-original-', '__connect.errors.'];
const ERROR_HEADER = /^(__dlq\.errors\.|kafka_dlt-|__connect\.errors\.)/;

/** Returns the topic and partition that a dead letter came from, or undefined. */
function originOf({ headers }) {
  const valueOf = (name) => headers.find((header) => header.name === name)?.value;
  const prefix = ORIGIN_PREFIXES.find((one) => valueOf(`${one}topic`)?.text);
  if (!prefix) return undefined;
  const partition = valueOf(`${prefix}partition`);
  return { topic: valueOf(`${prefix}topic`).text, partition: /^\d+$/.exec(partition?.decoded?.json ?? partition?.text)?.[0] ?? '' };
}

function Content({ name, topic, part, headers, rows, onChange }) {
  const isJson = part.kind === 'json';
  const encoding = describeEncoding(name.toLowerCase(), part, headers);
  const set = (change) => onChange({ ...part, ...change });
  return html`<fieldset>
    <legend>${name}</legend>
    <div class="row">
      ${[['text', 'Text'], ['json', 'JSON with a schema'], ['null', 'Null'], ['base64', 'Bytes (base64)']].map(
        ([kind, label]) => html`<label class="check"><input type="radio" name=${name} checked=${part.kind === kind} onChange=${() => onChange(convert(part, kind))} /> ${label}</label>`,
      )}
    </div>
    ${part.kind !== 'null' && html`<textarea aria-label=${name} rows=${Math.max(rows, Math.min(16, part.content.split('\n').length))} spellcheck="false"
      value=${part.content} onInput=${(e) => set({ content: e.target.value, before: undefined })}></textarea>`}
    ${isJson && html`<div class="pair">
      <${Field} label="Schema: ID or SUBJECT@VERSION"><input placeholder=${`${topic}-${name.toLowerCase()}@latest`} value=${part.schema ?? ''} onInput=${(e) => set({ schema: e.target.value })} /><//>
      <${Field} label="Message, for Protobuf"><input placeholder="the first" value=${part.type ?? ''} onInput=${(e) => set({ type: e.target.value })} /><//>
    </div>`}
    ${encoding && html`<p class="outcome dim">${encoding}</p>`}
  </fieldset>`;
}

function Headers({ headers, onChange }) {
  const set = (i, change) => onChange(headers.map((header, at) => (at === i ? { ...header, ...change } : header)));
  const fieldset = useRef(null);
  const known = useRef(headers.length);
  useLayoutEffect(() => {
    if (headers.length > known.current) fieldset.current.querySelector('.row:last-of-type input').focus();
    known.current = headers.length;
  }, [headers.length]);
  return html`<fieldset ref=${fieldset}>
    <legend>Headers</legend>
    ${headers.map(({ name, value }, i) => html`<div class="row">
      <input aria-label=${`Name of header ${i + 1}`} placeholder="name" value=${name} onInput=${(e) => set(i, { name: e.target.value })} />
      <input aria-label=${`Value of header ${i + 1}`} placeholder=${value.kind === 'null' ? 'null' : 'value'} disabled=${value.kind === 'null'} value=${value.content} onInput=${(e) => set(i, { value: { ...value, content: e.target.value } })} />
      ${value.kind === 'base64' && html`<span class="dim">base64</span>`}
      <label class="check"><input type="checkbox" checked=${value.kind === 'null'} onChange=${(e) => set(i, { value: e.target.checked ? NULL : TEXT })} /> null</label>
      <button type="button" aria-label=${`Remove header ${i + 1}`} onClick=${() => onChange(headers.filter((_, at) => at !== i))}>✕</button>
    </div>`)}
    <button type="button" onClick=${() => onChange([...headers, { name: '', value: TEXT }])}>Add header</button>
  </fieldset>`;
}

function encodingFlags(name, { kind, schema, type }) {
  if (kind !== 'json') return [];
  const flags = ['-s', `${name}=auto`];
  if (schema) flags.push(`--${name}-schema`, schema.trim());
  if (type) flags.push(name === 'key' ? '--key-message' : '--message', type);
  return flags;
}

/** Returns a `penstock produce -J` command that sends the same record. */
function command({ topic, partition, key, value, headers }, broker, registry) {
  const members = []; // JSON stays text, so that its numbers are not rounded
  const record = {};
  const put = (name, part) => {
    if (part.kind === 'json') members.push(`"${name}":${toApi(part).json.replace(/\n\s*/g, ' ')}`);
    else record[part.kind === 'base64' ? `${name}_base64` : name] = contentOf(part);
    if (part.kind === 'json') record[name === 'key' ? 'key_branches' : 'value_branches'] = part.branches;
  };
  put('key', key);
  put('payload', value);
  if (headers.some((header) => header.value.kind === 'base64')) record.headers_base64 = headers.flatMap((header) => [toBase64(header.name), asBase64(header.value)]);
  else if (headers.length) record.headers = headers.flatMap((header) => [header.name, contentOf(header.value)]);
  const line = `{${[JSON.stringify(record).slice(1, -1), ...members].filter(Boolean).join()}}`;
  const flags = ['-b', broker, '-J', '-t', topic, ...encodingFlags('key', key), ...encodingFlags('value', value)];
  if (members.length > 0) flags.push('-r', registry);
  if (partition !== '') flags.push('-p', partition);
  return `printf '%s\\n' ${shellWord(line)} | penstock produce ${flags.map(shellWord).join(' ')}`;
}

/** This broker's advertised address, or a placeholder where the user may not see it. */
function useBrokerAddress() {
  const { data } = usePolled(seesCluster(useDaemon()) ? 'cluster' : null, false);
  return data?.brokers.find(({ id }) => id === data.node_id)?.address ?? 'HOST:PORT';
}

const looksLikeJson = ({ kind, content }) => kind === 'text' && /^\s*[{[]/.test(content);

/** Returns why the user may not want to send this record, or undefined.  `examples` is for the record's topic. */
function findDoubt(record, examples) {
  const plain = ['value', 'key'].find((name) => examples[name] && record[name].kind === 'text');
  if (plain) return `The topic's ${plain}s have a schema (${TYPES[examples[plain].schema_type]}), but this ${plain} is plain text. Consumers that expect the schema will fail on it.`;
  const keepsSchema = ({ kind, schema, original }) => original && (kind === 'base64' || (kind === 'json' && (schema || original.header) && schema === original.schema));
  const other = ['value', 'key'].find((name) => examples[name] && keepsSchema(record[name]) && record[name].original.format !== examples[name].schema_type);
  if (other) return `The topic's ${other}s are ${TYPES[examples[other].schema_type]}, but this ${other} is ${TYPES[record[other].original.format]}. Consumers that expect the topic's schema will fail on it.`;
  if (looksLikeJson(record.value) && indentJson(record.value.content) == null) return 'The value looks like JSON but is not valid JSON.';
  return undefined;
}

const getExamples = (topic) => get(api`topics/${topic}/examples`);
const partsOf = (record) => [record.key, record.value, ...record.headers.map((header) => header.value)];

/** A copy stays in its partition, or returns to its origin's, unless the key has changed. */
function defaultPartition(record, { key, places }) {
  const hasSameKey = JSON.stringify(toApi(asSent(record.key))) === JSON.stringify(toApi(asSent(key)));
  return (hasSameKey && places?.find((place) => place?.topic === record.topic.trim())?.partition) || '';
}

/** For a copy, `initial.places` has where the record is, and where it came from if it is a dead letter. */
function Form({ initial }) {
  const [record, setRecord] = useState(initial);
  const topic = record.topic.trim();
  const origin = initial.places?.[1];
  const outgoing = { ...record, topic, partition: record.partition ?? defaultPartition(record, initial), key: asSent(record.key), value: asSent(record.value) };
  const registry = usesOwnRegistry(useDaemon()) ? registryUrl() : 'REGISTRY_URL';
  const broker = useBrokerAddress();
  const [warned, setWarned] = useState(false);
  const [ambiguous, setAmbiguous] = useState(null);
  const set = (change) => {
    setWarned(false);
    setRecord((old) => ({ ...old, ...change }));
  };
  const chooseOrigin = () => set({ topic: origin.topic, partition: null, headers: record.headers.filter(({ name }) => !ERROR_HEADER.test(name)) });
  const produce = useAction(async () => {
    const { partition, key, value, headers } = outgoing;
    const unknown = (problem) => (problem.status === 503 ? `It is unknown whether the topic has a schema: ${problem.message}.` : Promise.reject(problem));
    const doubt = !warned && (await getExamples(topic).then((examples) => findDoubt(record, examples), unknown));
    setWarned(doubt);
    if (doubt) return;
    const sent = await send('POST', api`topics/${topic}/records`, {
      partition: partition === '' ? null : Number(partition),
      key: toApi(key, keepsHeader('key', key, headers)),
      value: toApi(value, keepsHeader('value', value, headers)),
      headers: headers.map((header) => ({ name: header.name, value: toApi(header.value) })),
    });
    // Both ways leave the form, so that the user does not send the record twice.
    const href = link(['topics', topic, 'records', String(sent.partition), String(sent.offset)]);
    const warning = sent.value_warning ?? sent.key_warning;
    if (warning) setAmbiguous({ href, warning });
    else go(href);
  });
  const submit = (event) => {
    event.preventDefault();
    produce.run();
  };
  if (ambiguous) return html`<p class="note" role="alert">The record was sent, with a warning: ${ambiguous.warning}. <a href=${ambiguous.href}>Show the record</a></p>`;
  return html`<form class="column" onSubmit=${submit}>
    ${initial.places && html`<div>
      <${Field} label="To topic"><input required spellcheck="false" value=${record.topic} onInput=${(e) => set({ topic: e.target.value })} /><//>
      ${origin && origin.topic !== topic && html`<button type="button" class="link" onClick=${chooseOrigin}>Choose ${origin.topic}, where this dead letter came from, and remove the error headers</button>`}
    </div>`}
    <${Content} name="Key" topic=${topic} headers=${record.headers} rows="1" part=${record.key} onChange=${(key) => set({ key })} />
    <${Content} name="Value" topic=${topic} headers=${record.headers} rows="6" part=${record.value} onChange=${(value) => set({ value })} />
    <${Headers} headers=${record.headers} onChange=${(headers) => set({ headers })} />
    <${Field} label="Partition" hint="Leave empty to choose by key"><input type="number" min="0" value=${outgoing.partition} onInput=${(e) => set({ partition: e.target.value })} /><//>
    ${warned && html`<p class="note" role="alert">${warned} Send it anyway?</p>`}
    <${Refused} problem=${produce.problem} />
    ${produce.problem?.isUnknown && html`<p><a href=${link(['topics', topic])} target="_blank">Look for the record in ${topic}</a></p>`}
    <div class="buttons">
      <button class="main" disabled=${produce.busy}>${produce.problem?.isUnknown ? 'Send a second time' : warned ? 'Send anyway' : 'Send'}</button>
      <${Copy} text=${command(outgoing, broker, registry)}>Copy as command<//>
    </div>
  </form>`;
}

/** A new record starts with the topic's schemas.  If they cannot be read, sending reports that. */
async function newRecord(topic) {
  const { key, value } = await getExamples(topic).catch(() => ({}));
  const fromExample = (example) => example && { kind: 'json', content: indentJson(example.json) ?? example.json };
  return { topic, key: fromExample(key) ?? NULL, value: fromExample(value) ?? TEXT, headers: [] };
}

const COPY_BYTES_MAX = 1 << 20; // the most that a search returns of a key, value or header

async function copyRecord(topic, position, daemon) {
  if (daemon.shows_records === false) throw new Error('This console does not show records (penstock.http.records), so it cannot resend one.');
  const [partition, offset] = position.split('/');
  let record = await get(api`topics/${topic}/records/${partition}/${offset}?isolation=read_uncommitted`);
  if (partsOf(record).some((part) => part?.cut || part?.decoded?.cut) && !partsOf(record).some((part) => part?.bytes > COPY_BYTES_MAX)) {
    const whole = { partition, from: offset, until: Number(offset) + 1, max_bytes: COPY_BYTES_MAX, isolation: 'read_uncommitted' };
    await readLines(api`topics/${topic}/records` + query(whole), undefined, (line) => (record = line.record ?? record));
  }
  if (partsOf(record).some((part) => part?.cut)) {
    const room = 2 * record.bytes;
    const commands = [
      `penstock consume ${topic} -p ${partition} -o ${offset} -c 1 -J${record.transaction ? ' -X isolation.level=read_uncommitted' : ''}`,
      `penstock produce -J -t ${topic} -p ${partition} -X max.request.size=${room} -X buffer.memory=${2 * room}`,
    ];
    throw new Error(`This record is too large to be sent from here. This command sends it again:\n${commands.map((one) => withBroker(one, daemon)).join(' | ')}`);
  }
  const headers = record.headers.map(({ name, value }) => ({ name, value: toForm(value, true) }));
  const [key, value] = await Promise.all(['key', 'value'].map((name) => toDecodedForm(record[name], schemaHeaderOf(name, headers), usesOwnRegistry(daemon))));
  return { topic, places: [{ topic, partition }, originOf(record)], key, value, headers };
}

export function Produce({ names: [topic], values: { copy } }) {
  const daemon = useDaemon();
  const { about, may } = useTopic(topic, false);
  const refusal = daemon.can_write === false ? 'This console is read-only (penstock.http.write).' : !copy && about && !may('WRITE') && 'Producing needs the permission WRITE on this topic.';
  const start = useRead(copy ?? '', () => (copy ? copyRecord(topic, copy, daemon) : newRecord(topic)));
  return html`
    <${TopicHead} topic=${topic} tab="Produce" />
    ${refusal ? html`<${Empty}>${refusal}<//>` : html`<${Loaded} from=${start}>${(initial) => html`<${Form} initial=${initial} />`}<//>`}
  `;
}
