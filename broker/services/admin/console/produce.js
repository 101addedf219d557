// Sends one record, new or a copy of another.
import { html, useState } from './preact.js';
import { api, get, registryUrl, seesCluster, send, useDaemon, usePolled, useTopic, usesOwnRegistry } from './api.js';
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

/** A key or value that was decoded with a registry's schema is edited as JSON, and keeps its bytes in `original`. */
function toDecodedForm(part) {
  const { decoded, schema } = part ?? {};
  const original = toForm(part);
  if (!decoded || !schema || decoded.cut || decoded.guessed || part.problem) return original;
  const fields = { json: indentJson(decoded.json) ?? decoded.json, schema: /^\d+$/.test(schema) ? schema : '', type: decoded.format === 'protobuf' ? decoded.type : '' };
  return { ...original, ...fields, kind: 'json', branches: decoded.branches, original: { ...original, ...fields } };
}

/** An unchanged copy is sent as its bytes, because encoding may give others. */
const asSent = (part) => (part.kind === 'json' && part.original && ['json', 'schema', 'type'].every((name) => part[name] === part.original[name]) ? part.original : part);

function toApi(part) {
  if (part.kind !== 'json') return part.kind === 'null' ? null : { [part.kind]: contentOf(part) };
  const schema = part.schema?.trim();
  const choice = schema && (/^\d+$/.test(schema) ? { schema_id: Number(schema) } : splitVersion(schema));
  return { json: part.json ?? part.content, type: part.type || undefined, branches: part.branches, ...choice };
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

function Content({ name, topic, part, rows, onChange }) {
  const isJson = part.kind === 'json';
  const field = isJson && part.original ? 'json' : 'content';
  const set = (change) => onChange({ ...part, ...change });
  return html`<fieldset>
    <legend>${name}</legend>
    <div class="row">
      ${[['text', 'Text'], ['json', 'JSON with a schema'], ['null', 'Null'], ['base64', 'Bytes (base64)']].map(
        ([kind, label]) => html`<label class="check"><input type="radio" name=${name} checked=${part.kind === kind} onChange=${() => set({ kind })} /> ${label}</label>`,
      )}
    </div>
    ${part.kind !== 'null' && html`<textarea aria-label=${name} rows=${Math.max(rows, Math.min(16, part[field].split('\n').length))} spellcheck="false"
      value=${part[field]} onInput=${(e) => set({ [field]: e.target.value })}></textarea>`}
    ${isJson && html`<div class="pair">
      <${Field} label="Schema: ID or SUBJECT@VERSION"><input placeholder=${`${topic}-${name.toLowerCase()}@latest`} value=${part.schema ?? ''} onInput=${(e) => set({ schema: e.target.value })} /><//>
      <${Field} label="Message, for Protobuf"><input placeholder="the first" value=${part.type ?? ''} onInput=${(e) => set({ type: e.target.value })} /><//>
    </div>`}
  </fieldset>`;
}

function Headers({ headers, onChange }) {
  const set = (i, change) => onChange(headers.map((header, at) => (at === i ? { ...header, ...change } : header)));
  return html`<fieldset>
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
  const asBase64 = (part) => (part.kind === 'text' ? toBase64(part.content) : contentOf(part));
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
  if (looksLikeJson(record.value) && indentJson(record.value.content) == null) return 'The value looks like JSON but is not valid JSON.';
  return undefined;
}

const getExamples = (topic) => get(api`topics/${topic}/examples`);
const isTruncated = (record) => [record.key, record.value, ...record.headers.map((header) => header.value)].some((part) => part?.cut);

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
      key: toApi(key),
      value: toApi(value),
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
      <${Field} label="To topic"><input required spellcheck="false" value=${record.topic} onInput=${(e) => set({ topic: e.target.value, partition: null })} /><//>
      ${origin && origin.topic !== topic && html`<button type="button" class="link" onClick=${chooseOrigin}>Choose ${origin.topic}, where this dead letter came from, and remove the error headers</button>`}
    </div>`}
    <${Content} name="Key" topic=${topic} rows="1" part=${record.key} onChange=${(key) => set({ key })} />
    <${Content} name="Value" topic=${topic} rows="6" part=${record.value} onChange=${(value) => set({ value })} />
    <${Headers} headers=${record.headers} onChange=${(headers) => set({ headers })} />
    <${Field} label="Partition" hint="Leave empty to choose by key"><input type="number" min="0" value=${outgoing.partition} onInput=${(e) => set({ partition: e.target.value })} /><//>
    ${warned && html`<p class="note" role="alert">${warned} Send it anyway?</p>`}
    <${Refused} problem=${produce.problem} />
    <div class="buttons">
      <button class="main" disabled=${produce.busy}>${warned ? 'Send anyway' : 'Send'}</button>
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

async function copyRecord(topic, position) {
  const [partition, offset] = position.split('/');
  const record = await get(api`topics/${topic}/records/${partition}/${offset}?isolation=read_uncommitted`);
  if (isTruncated(record)) throw new Error('This record is too large to be sent from here. Use: penstock consume -J … | penstock produce -J');
  const headers = record.headers.map(({ name, value }) => ({ name, value: toForm(value, true) }));
  return { topic, places: [{ topic, partition }, originOf(record)], key: toDecodedForm(record.key), value: toDecodedForm(record.value), headers };
}

export function Produce({ names: [topic], values: { copy } }) {
  const { can_write } = useDaemon();
  const { about, may } = useTopic(topic, false);
  const refusal = can_write === false ? 'This console is read-only (penstock.http.write).' : !copy && about && !may('WRITE') && 'Producing needs the permission WRITE on this topic.';
  const start = useRead(copy ?? '', () => (copy ? copyRecord(topic, copy) : newRecord(topic)));
  return html`
    <${TopicHead} topic=${topic} tab="Produce" />
    ${refusal ? html`<${Empty}>${refusal}<//>` : html`<${Loaded} from=${start}>${(initial) => html`<${Form} initial=${initial} />`}<//>`}
  `;
}
