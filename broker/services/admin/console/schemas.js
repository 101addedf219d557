// The subjects and versions of the built-in schema registry.
import { html } from './preact.js';
import { api, query, registryUrl, useDaemon, usePolled } from './api.js';
import { Badge, Copy, Empty, Field, Find, Heading, Loaded, Pages, Table, TopicHead, go, link, refine, useDialog } from './parts.js';
import { DeleteSchema, SetCompatibility } from './schema_changes.js';
import { colourLines } from './schema_colours.js';
import { Difference, TYPES, schemaText } from './schema_text.js';
import { NONE, plural } from './text.js';

/** @typedef {import('./schema_text.js').Schema} Schema */
/** @typedef {import('./schema_text.js').Version} Version */
/** @typedef {{names: string[], values: Record<string, string | undefined>}} Address */

const PAGE = 50;
export const CRUMBS = [['Schemas', '#/schemas']];

/** @param {{subject: string, version?: number}} of */
export const subjectLink = ({ subject, version }) => link(['schemas', 'subjects', subject], { version });

/** @param {{subject: string, version: number}} props */
const VersionLink = ({ subject, version }) => html`<a href=${subjectLink({ subject, version })}>${subject}, version ${version}</a>`;

/** @param {{name: string, children: unknown}} props */
const Fact = ({ name, children }) => html`<div><dt>${name}</dt><dd>${children}</dd></div>`;

/** @param {Schema} schema */
const typeName = ({ schemaType = 'AVRO' }) => TYPES[schemaType];

/** Everybody may check a schema, so the link is always there.
 * @param {{subject?: string, children: unknown}} props */
const NewLink = ({ subject, children }) => html`<a class="button" href=${link(['schemas', 'new'], { subject })}>${useDaemon().can_write ? children : 'Check a schema…'}</a>`;

/** @type {{title: string, cell: (version: Version) => unknown, wide?: boolean, most?: boolean, number?: boolean, less?: number}[]} */
const COLUMNS = [
  { title: 'Subject', wide: true, most: true, cell: ({ subject }) => html`<a href=${subjectLink({ subject })}>${subject}</a>` },
  { title: 'Type', cell: typeName },
  { title: 'Version', number: true, cell: ({ version }) => version },
  { title: 'ID', number: true, less: 2, cell: ({ id }) => id },
];

/** @param {{rows: Version[]}} props */
const SubjectTable = ({ rows }) => html`<${Table} caption="Subjects" columns=${COLUMNS} rows=${rows} id=${(/** @type {Version} */ row) => row.subject} />`;

/** @param {Address} props */
export function Subjects({ values: { find, after } }) {
  const offset = Number(after) || 0;
  const polled = usePolled(`registry/schemas${query({ latestOnly: 'true', subjectPrefix: find, offset, limit: PAGE + 1 })}`, false);
  const [configures, open, closing] = useDialog(polled);
  const show = (/** @type {Version[]} */ rows) => {
    if (rows.length === 0 && (find || after)) return html`<${Empty}>No subject matches.<//>`;
    if (rows.length === 0) return html`<${Empty} command=${`schema.registry.url=${registryUrl()}`}>There are no schemas yet. Register one here, or give your serializers this setting:<//>`;
    const shown = rows.slice(0, PAGE);
    const next = rows.length > PAGE && offset + PAGE;
    return html`<${SubjectTable} rows=${shown} />
      <${Pages} what=${after || next ? `Subjects ${offset + 1} to ${offset + shown.length}` : plural(rows.length, 'subject')} next=${next} after=${after}
        to=${(/** @type {object} */ changes) => link(['schemas'], { find, ...changes })} />`;
  };
  return html`
    <${Heading} actions=${html`${useDaemon().can_write && html`<button type="button" onClick=${() => open(true)}>Default compatibility…</button>`}<${NewLink}>Register a schema…<//>`}>Schemas<//>
    ${configures && html`<${SetCompatibility} ...${closing} />`}
    ${useDaemon().uses_other_registry && html`<p class="note">This page shows the built-in registry, but the broker decodes records with the one in schema.registry.url.</p>`}
    <div class="tools"><${Find} label="Subject starts with" value=${find} /></div>
    <${Loaded} from=${polled}>${show}<//>
  `;
}

/** Shows TOPIC-key, TOPIC-value and TOPIC-RECORD.  With a further hyphen, a subject belongs to another topic.
 * @param {Address} props */
export function TopicSubjects({ names: [topic] }) {
  const polled = usePolled(api`registry/schemas?latestOnly=true&subjectPrefix=${topic}-`, false);
  const show = (/** @type {Version[]} */ all) => {
    const rows = all.filter(({ subject }) => !subject.includes('-', topic.length + 1));
    return rows.length > 0 ? html`<${SubjectTable} rows=${rows} />` : html`<${Empty}>No subject is named after this topic.<//>`;
  };
  return html`
    <${TopicHead} topic=${topic} tab="Schemas" actions=${html`<${NewLink} subject=${`${topic}-value`}>Register a schema…<//>`} />
    <${Loaded} from=${polled}>${show}<//>
  `;
}

/** @param {{schema: Schema}} props */
function SchemaBody({ schema }) {
  const text = schemaText(schema);
  const { references = [] } = schema;
  return html`
    <div class="part"><h2>Schema</h2><${Copy} text=${text} /></div>
    <pre class="payload" tabindex="0" role="region" aria-label="Schema">${colourLines(text, schema.schemaType).map((line, i) => [i > 0 && '\n', line])}</pre>
    ${references.length > 0 && html`<h2>References</h2><dl class="facts">${references.map((to) => html`<${Fact} name=${to.name}><${VersionLink} ...${to} /><//>`)}</dl>`}
  `;
}

/** @param {{label: string, name: string, value: unknown, numbers: number[], children: unknown}} props */
const VersionChoice = ({ label, name, value, numbers, children }) => html`<${Field} label=${label}>
  <select value=${String(value)} onChange=${(/** @type {{target: HTMLSelectElement}} */ { target }) => refine({ [name]: target.value })}>
    ${children}${[...numbers].sort((a, b) => b - a).map((number) => html`<option>${number}</option>`)}
  </select>
<//>`;

/** @param {Address} props */
export function Subject({ names: [subject], values: { version, compare } }) {
  const path = api`registry/subjects/${subject}/versions`;
  const shown = usePolled(path + (version ? api`/${version}?deleted=true` : '/latest'), false);
  const other = usePolled(compare ? path + api`/${compare}?deleted=true` : null, false);
  const live = usePolled(path, false);
  const config = usePolled(api`registry/config/${subject}?defaultToGlobal=true`, false);
  const [dialog, open, closing] = useDialog(config);
  const changes = useDaemon().can_write && live.data?.includes(shown.data?.version) && html`
    <button type="button" onClick=${() => open('level')}>Compatibility…</button>
    <button type="button" class="danger" onClick=${() => open('delete')}>Delete…</button>`;
  const show = (/** @type {Version} */ schema) => {
    const numbers = [...new Set([...(live.data ?? []), schema.version])];
    const isDeleted = live.data ? !live.data.includes(schema.version) : live.problem?.status === 404;
    return html`
      <dl class="facts key-figures">
        <${Fact} name="Type">${typeName(schema)}<//>
        <${Fact} name="ID"><a href=${link(['schemas', 'ids', String(schema.id)])}>${schema.id}</a> ${isDeleted && html`<${Badge} kind="warn">deleted<//>`}<//>
        <${Fact} name="Compatibility">${config.data?.compatibilityLevel ?? NONE}<//>
      </dl>
      <div class="tools">
        <${VersionChoice} label="Version" name="version" value=${schema.version} numbers=${numbers} />
        ${numbers.length > 1 && html`<${VersionChoice} label="Compare with" name="compare" value=${compare ?? ''} numbers=${numbers}><option value="">Nothing</option><//>`}
      </div>
      ${compare ? html`<${Loaded} from=${other}>${(/** @type {Version} */ before) => html`<${Difference} before=${before} after=${schema} />`}<//>` : html`<${SchemaBody} schema=${schema} />`}
    `;
  };
  return html`
    <${Heading} path=${CRUMBS} actions=${html`<${NewLink} subject=${subject}>New version…<//>${changes}`}>${subject}<//>
    ${dialog === 'level' && html`<${SetCompatibility} subject=${subject} ...${closing} />`}
    ${dialog === 'delete' && html`<${DeleteSchema} subject=${subject} version=${shown.data.version} onClose=${closing.onClose} onDone=${() => go('#/schemas')} />`}
    <${Loaded} from=${shown}>${show}<//>
  `;
}

/** The schema that a record names by its ID or GUID.
 * @param {Address} props */
export function SchemaById({ names: [id] }) {
  const isGuid = id.includes('-');
  const polled = usePolled(api`registry/schemas/${isGuid ? 'guids' : 'ids'}/${id}`, false);
  /** @type {Version[] | null} */
  const uses = usePolled(isGuid ? null : api`registry/schemas/ids/${id}/versions?deleted=true&limit=500`, false).data;
  return html`
    <${Heading} path=${CRUMBS}>${`Schema ${id}`}<//>
    <${Loaded} from=${polled}>${(/** @type {Schema} */ schema) => html`
      <dl class="facts">
        <${Fact} name="Type">${typeName(schema)}<//>
        ${uses && html`<${Fact} name="Registered as">${uses.map((use, i) => html`${i > 0 && ' · '}<${VersionLink} ...${use} />`)}<//>`}
      </dl>
      <${SchemaBody} schema=${schema} />
    `}<//>
  `;
}
