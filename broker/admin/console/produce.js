// Sends one record, new or a copy of another.
import { html, useEffect, useState } from './preact.js';
import { api, get, seesCluster, send, useDaemon, usePolled, useTopic } from './api.js';
import { Copy, Empty, Field, Refused, TopicHead, go, link, useAction } from './parts.js';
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
const toApi = (part) => (part.kind === 'null' ? null : { [part.kind]: contentOf(part) });

function Content({ name, part, rows, onChange }) {
  const set = (change) => onChange({ ...part, ...change });
  return html`<fieldset>
    <legend>${name}</legend>
    <div class="row">
      ${[['text', 'Text'], ['null', 'Null'], ['base64', 'Bytes (base64)']].map(
        ([kind, label]) => html`<label class="check"><input type="radio" name=${name} checked=${part.kind === kind} onChange=${() => set({ kind })} /> ${label}</label>`,
      )}
    </div>
    ${part.kind !== 'null' && html`<textarea aria-label=${name} rows=${rows} spellcheck="false" value=${part.content} onInput=${(e) => set({ content: e.target.value })}></textarea>`}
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

/** Returns a `penstock produce -J` command that sends the same record. */
function command(topic, { partition, key, value, headers }, broker) {
  const record = {};
  const put = (name, part) => (record[part.kind === 'base64' ? `${name}_base64` : name] = contentOf(part));
  const asBase64 = (part) => (part.kind === 'text' ? toBase64(part.content) : contentOf(part));
  put('key', key);
  put('payload', value);
  if (headers.some((header) => header.value.kind === 'base64')) record.headers_base64 = headers.flatMap((header) => [toBase64(header.name), asBase64(header.value)]);
  else if (headers.length) record.headers = headers.flatMap((header) => [header.name, contentOf(header.value)]);
  return `printf '%s\\n' ${shellWord(JSON.stringify(record))} | penstock produce -b ${shellWord(broker)} -J -t ${shellWord(topic)}${partition === '' ? '' : ` -p ${partition}`}`;
}

/** This broker's advertised address, or a placeholder where the user may not see it. */
function useBrokerAddress() {
  const { data } = usePolled(seesCluster(useDaemon()) ? 'cluster' : null, false);
  return data?.brokers.find(({ id }) => id === data.node_id)?.address ?? 'HOST:PORT';
}

const looksLikeJson = ({ kind, content }) => kind === 'text' && /^\s*[{[]/.test(content);
const isTruncated = (record) => [record.key, record.value, ...record.headers.map((header) => header.value)].some((part) => part?.cut);

function Form({ topic, initial }) {
  const [record, setRecord] = useState(initial);
  const broker = useBrokerAddress();
  const [warned, setWarned] = useState(false);
  const set = (change) => {
    setWarned(false);
    setRecord((old) => ({ ...old, ...change }));
  };
  const produce = useAction(async () => {
    const { partition, key, value, headers } = record;
    const sent = await send('POST', api`topics/${topic}/records`, {
      partition: partition === '' ? null : Number(partition),
      key: toApi(key),
      value: toApi(value),
      headers: headers.map((header) => ({ name: header.name, value: toApi(header.value) })),
    });
    go(link(['topics', topic, 'records', String(sent.partition), String(sent.offset)])); // leave the form, so that the user does not send the record twice
  });
  const submit = (event) => {
    event.preventDefault();
    if (!warned && looksLikeJson(record.value) && indentJson(record.value.content) == null) setWarned(true);
    else produce.run();
  };
  return html`<form class="column" onSubmit=${submit}>
    <${Content} name="Key" rows="1" part=${record.key} onChange=${(key) => set({ key })} />
    <${Content} name="Value" rows="6" part=${record.value} onChange=${(value) => set({ value })} />
    <${Headers} headers=${record.headers} onChange=${(headers) => set({ headers })} />
    <${Field} label="Partition" hint="Leave empty to choose by key"><input type="number" min="0" value=${record.partition} onInput=${(e) => set({ partition: e.target.value })} /><//>
    ${warned && html`<p class="note" role="alert">The value looks like JSON but is not valid JSON. Send it anyway?</p>`}
    <${Refused} problem=${produce.problem} />
    <div class="buttons">
      <button class="main" disabled=${produce.busy}>${warned ? 'Send anyway' : 'Send'}</button>
      <${Copy} text=${command(topic, record, broker)}>Copy as command<//>
    </div>
  </form>`;
}

const FRESH = { partition: '', key: NULL, value: TEXT, headers: [] };

export function Produce({ names: [topic], values: { copy } }) {
  const { can_write } = useDaemon();
  const { about, may } = useTopic(topic, false);
  const refusal = can_write === false ? 'This console is read-only (penstock.http.write).' : about && !may('WRITE') && 'Producing needs the permission WRITE on this topic.';
  const [initial, setInitial] = useState(copy ? null : FRESH);
  const load = useAction(async () => {
    const [partition, offset] = copy.split('/');
    const record = await get(api`topics/${topic}/records/${partition}/${offset}?isolation=read_uncommitted`);
    if (isTruncated(record)) throw new Error('This record is too large to be sent from here. Use: penstock consume -J … | penstock produce -J');
    const headers = record.headers.map(({ name, value }) => ({ name, value: toForm(value, true) }));
    setInitial({ partition: '', key: toForm(record.key), value: toForm(record.value), headers });
  });
  useEffect(() => {
    if (copy) load.run();
  }, [copy]);
  return html`
    <${TopicHead} topic=${topic} tab="Produce" />
    <${Refused} problem=${load.problem} />
    ${refusal ? html`<${Empty}>${refusal}<//>` : initial && html`<${Form} topic=${topic} initial=${initial} />`}
  `;
}
