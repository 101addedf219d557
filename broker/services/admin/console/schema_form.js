// Checks and registers a schema.
import { html, useState } from './preact.js';
import { api, get, send, useDaemon } from './api.js';
import { Field, Heading, Loaded, Refused, go, options, useAction, useForm, useRead } from './parts.js';
import { Difference, TYPES, referenceLines, schemaText, splitVersion } from './schema_text.js';
import { CRUMBS, subjectLink } from './schemas.js';

/** @typedef {import('./schema_text.js').Schema} Schema */
/** @typedef {import('./schema_text.js').Version} Version */

const LATEST = -1;

/** @param {string} line */
function parseReference(line) {
  const [, name, rest] = /^([^=]+)=(.+)$/.exec(line) ?? [];
  if (!name) throw new Error(`Write the reference "${line}" as NAME=SUBJECT or NAME=SUBJECT@VERSION.`);
  const { subject, version = LATEST } = splitVersion(rest.trim());
  return { name: name.trim(), subject, version };
}

/** @param {Record<string, string>} form */
const toRequest = ({ schemaType, schema, references }) => ({ schemaType, schema, references: references.split('\n').filter((line) => line.trim()).map(parseReference) });

/** @param {string} subject
 * @returns {Promise<Version | null>} null for a new subject */
const getLatest = (subject) => get(api`registry/subjects/${subject}/versions/latest`).catch((problem) => (problem.status === 404 ? null : Promise.reject(problem)));

/** @param {{is_compatible: boolean, messages: string[], latest: Version | null, request: Schema}} props */
function Verdict({ is_compatible, messages, latest, request }) {
  const bad = messages[0]?.startsWith('Invalid schema') ? 'The schema is invalid.' : 'The schema is incompatible.';
  const good = latest ? 'The schema is compatible.' : 'The schema is valid, and the subject is new.';
  return html`
    <div class=${`note verdict ${is_compatible ? 'ok' : 'bad'}`} role="status">
      <b>${is_compatible ? good : bad}</b>${messages.map((message) => html`<p>${message}</p>`)}
    </div>
    ${latest && html`<${Difference} before=${latest} after=${request} />`}
  `;
}

/** @param {{subject: string, start: Schema}} props */
function SchemaForm({ subject, start }) {
  const { can_write } = useDaemon();
  const [form, bind] = useForm({ subject, schemaType: start.schemaType ?? 'AVRO', schema: schemaText(start), references: referenceLines(start).join('\n') });
  const [verdict, setVerdict] = useState(null);
  const name = form.subject.trim();
  const check = async () => {
    const request = toRequest(form);
    const found = await send('POST', api`registry/compatibility/subjects/${name}/versions?verbose=true`, request, 'preview');
    setVerdict({ ...found, form, request, latest: await getLatest(name) });
  };
  const register = async () => {
    await send('POST', api`registry/subjects/${name}/versions`, toRequest(form), 'repeatable');
    go(subjectLink(await send('POST', api`registry/subjects/${name}`, toRequest(form), 'preview'))); // an older version may have this schema
  };
  const action = useAction((/** @type {() => Promise<void>} */ step) => step());
  const submit = (/** @type {SubmitEvent} */ event) => {
    event.preventDefault();
    setVerdict(null);
    action.run(event.submitter?.dataset.registers ? register : check);
  };
  return html`<form class="column" onSubmit=${submit}>
    <div class="pair">
      <${Field} label="Subject"><input required placeholder="orders-value" ...${bind('subject')} /><//>
      <${Field} label="Type"><select ...${bind('schemaType')}>${options(TYPES)}</select><//>
    </div>
    <${Field} label="Schema"><textarea required rows="14" ...${bind('schema')}></textarea><//>
    <${Field} label="References" hint="One in each line, as NAME=SUBJECT@VERSION. NAME is the Avro type, the import path or the $ref."><textarea rows="2" ...${bind('references')}></textarea><//>
    <div class="buttons">
      <button disabled=${action.busy}>Check</button>
      ${can_write && html`<button class="main" data-registers="1" disabled=${action.busy}>Register</button>`}
    </div>
    <${Refused} problem=${action.problem} />
    ${verdict?.form === form && html`<${Verdict} ...${verdict} />`}
  </form>`;
}

/** The form starts with the subject's latest version.
 * @param {import('./schemas.js').Address} props */
export function NewSchema({ values: { subject = '' } }) {
  const latest = useRead(subject, async () => (subject && (await getLatest(subject))) || { schema: '' });
  return html`
    <${Heading} path=${CRUMBS}>New schema<//>
    <${Loaded} from=${latest}>${(/** @type {object} */ start) => html`<${SchemaForm} key=${subject} subject=${subject} start=${start} />`}<//>
  `;
}
