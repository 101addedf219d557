// The ACLs, and the check that explains what they allow.
import { html, useLayoutEffect } from './preact.js';
import { mayCluster, query, send, useDaemon, usePolled } from './api.js';
import { Badge, Confirm, Empty, Field, FormDialog, Listing, Loaded, go, link, options, useDialog, useForm } from './parts.js';
import { SecurityHead } from './security.js';
import { plural } from './text.js';

const RESOURCES = { TOPIC: 'Topic', GROUP: 'Group', TRANSACTIONAL_ID: 'Transactional id', CLUSTER: 'Cluster' };
const OPERATIONS = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  GROUP: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE'],
  CLUSTER: ['DESCRIBE', 'ALTER', 'CREATE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'IDEMPOTENT_WRITE', 'CLUSTER_ACTION'],
};
const ROLES = { consumer: 'Consume', producer: 'Produce', streams: 'Run Kafka Streams', custom: 'Other' };
const PATTERNS = { LITERAL: 'is exactly', PREFIXED: 'starts with' };

/** "alice" and "svc:billing" are users' names. "Group:ops" has a type, by the rule of acl_principal_has_type in protocol/acl.c. */
const principalOf = (text) => (/^[A-Z][A-Za-z]*:./.test(text) ? text : `User:${text}`);

function Resource({ of: { resource, name, pattern } }) {
  const kind = (RESOURCES[resource] ?? resource).toLowerCase();
  if (resource === 'CLUSTER') return 'the cluster';
  if (pattern === 'PREFIXED') return html`${kind}s that start with <code>${name}</code>`;
  return name === '*' ? `every ${kind}` : html`${kind} <code>${name}</code>`;
}

const Sentence = ({ of }) => html`${of.permission === 'DENY' ? 'Deny' : 'Allow'} <b>${of.principal}</b> ${of.operation} on <${Resource} of=${of} />${of.host !== '*' && ` from ${of.host}`}`;

/** What a Streams application needs besides its input and output. It deletes the repartitioned records that it has read. */
const streamsAcls = (id) => [
  { operation: 'READ', resource: 'GROUP', name: id, pattern: 'LITERAL' },
  ...['READ', 'WRITE', 'CREATE', 'DELETE'].map((operation) => ({ operation, resource: 'TOPIC', name: `${id}-`, pattern: 'PREFIXED' })),
  { operation: 'WRITE', resource: 'TRANSACTIONAL_ID', name: `${id}-`, pattern: 'PREFIXED' },
];

/** The ACLs that the form describes. */
function plan({ user, role, permission, resource, name, pattern, second, secondPattern, operations, host }) {
  const common = { principal: principalOf(user.trim()), permission: role === 'custom' ? permission : 'ALLOW', host: host.trim() || '*' };
  if (!user.trim()) return [];
  if (role === 'custom') {
    const target = resource === 'CLUSTER' ? { name: 'kafka-cluster', pattern: 'LITERAL' } : { name, pattern };
    return target.name ? operations.map((operation) => ({ ...common, resource, ...target, operation })) : [];
  }
  if (role === 'streams') return name ? streamsAcls(name).map((acl) => ({ ...common, ...acl })) : [];
  const [operation, other] = role === 'consumer' ? ['READ', 'GROUP'] : ['WRITE', 'TRANSACTIONAL_ID'];
  return [name && { ...common, operation, resource: 'TOPIC', name, pattern }, second && { ...common, operation, resource: other, name: second, pattern: secondPattern }].filter(Boolean);
}

function Create({ onDone, onClose }) {
  const [form, bind, change] = useForm({ user: '', role: 'consumer', permission: 'ALLOW', resource: 'TOPIC', name: '', pattern: 'LITERAL', second: '', secondPattern: 'LITERAL', operations: [], host: '' });
  const acls = plan(form);
  const act = async () => {
    await send('POST', 'acls', { acls });
    onDone();
  };
  const named = (label, name, pattern, required) => html`<div class="pair">
    <${Field} label=${label}><input required=${required} placeholder="a name, or * for all" ...${bind(name)} /><//>
    <select aria-label=${`Match of: ${label}`} ...${bind(pattern)}>${options(PATTERNS)}</select>
  </div>`;
  const toggle = (operation, on) => change({ operations: [...form.operations.filter((other) => other !== operation), ...(on ? [operation] : [])] });
  return html`<${FormDialog} title="Create ACLs" button=${acls.length > 1 ? `Create ${plural(acls.length, 'ACL')}` : 'Create ACL'} disabled=${!acls.length} act=${act} onClose=${onClose}>
    <div class="pair">
      <${Field} label="User"><input required placeholder="alice, or * for all" ...${bind('user')} /><//>
      <${Field} label="Purpose"><select ...${bind('role')}>${options(ROLES)}</select><//>
    </div>
    ${form.role === 'custom'
      ? html`<div class="pair">
            <${Field} label="Permission"><select ...${bind('permission')}>${options({ ALLOW: 'Allow', DENY: 'Deny' })}</select><//>
            <${Field} label="Resource"><select value=${form.resource} onInput=${(e) => change({ resource: e.target.value, operations: [] })}>${options(RESOURCES)}</select><//>
          </div>
          ${form.resource !== 'CLUSTER' && named('Name', 'name', 'pattern', true)}
          <fieldset><legend>Operations</legend><div class="choices">
            ${['ALL', ...OPERATIONS[form.resource]].map((one) => html`<label class="check"><input type="checkbox" checked=${form.operations.includes(one)} onChange=${(e) => toggle(one, e.target.checked)} /> ${one}</label>`)}
          </div></fieldset>`
      : form.role === 'streams'
        ? html`<${Field} label="Application id"><input required ...${bind('name')} /><//>
            <p class="dim">The user also needs to consume the input topics and to produce to the output topics.</p>`
        : html`${named('Topic', 'name', 'pattern', true)}${named(form.role === 'consumer' ? 'Group (if it uses one)' : 'Transactional id (if it uses one)', 'second', 'secondPattern', false)}`}
    <${Field} label="Client address"><input placeholder="any" ...${bind('host')} /><//>
    ${acls.length > 0 && html`<ul class="plan" aria-label="New ACLs">${acls.map((acl) => html`<li><${Sentence} of=${acl} /></li>`)}</ul>`}
    ${acls.some(({ name, pattern }) => pattern === 'PREFIXED' ? name.includes('*') : name !== '*' && name.includes('*')) && html`<p class="note">A * matches other names only if it is the whole name. For a prefix, leave it out and choose "starts with".</p>`}
  <//>`;
}

const columns = (open) => [
  { title: 'Principal', wide: true, cell: (acl) => acl.principal },
  { title: 'Permission', cell: (acl) => html`<${Badge} kind=${acl.permission === 'DENY' ? 'bad' : 'ok'}>${acl.permission.toLowerCase()}<//> ${acl.operation}` },
  { title: 'Resource', wide: true, cell: (acl) => html`<${Resource} of=${acl} />${acl.warning && html`<br /><b>Probably matches nothing:</b> ${acl.warning}`}` },
  { title: 'Client address', cell: (acl) => (acl.host === '*' ? html`<span class="dim less2">any</span>` : `from ${acl.host}`) },
  open && { title: 'Actions', buttons: true, cell: (acl) => html`<button type="button" onClick=${() => open({ acl })}>Delete…</button>` },
];

const NoAuthorizer = () => html`<${Empty} command="penstock certs --help">
  This broker has no authorizer, so every client may do everything. ACLs need logins. The guide "Secure a broker" turns on TLS, logins and ACLs with one command:<//>`;

export function Acls({ values }) {
  const daemon = useDaemon();
  const isOff = daemon.has_authorizer === false;
  const mayAlter = !isOff && mayCluster(daemon, 'ALTER');
  const polled = usePolled(isOff ? null : `acls${query({ principal: values.principal, find: values.find, after: values.after, limit: 100 })}`);
  const [chosen, open, dialog] = useDialog(polled);
  const remove = async () => {
    await send('DELETE', 'acls', { acls: [chosen.acl] });
    dialog.onDone();
  };
  return html`
    <${SecurityHead} tab="ACLs" actions=${mayAlter && html`<button type="button" class="main" onClick=${() => open({})}>Create ACLs</button>`} />
    ${values.principal && html`<p class="intro">These ACLs apply to <b>${values.principal}</b>. <a href=${link(['security', 'acls'])}>Show all</a></p>`}
    ${isOff ? html`<${NoAuthorizer} />` : html`<div class="stacked"><${Listing} from=${polled} field="acls" noun="ACL" caption="ACLs" columns=${columns(mayAlter && open)} id=${JSON.stringify} values=${values}
      empty=${values.principal ? 'No ACL applies to this user.' : 'There are no ACLs.'} command="penstock acls allow alice read topic orders" /></div>`}
    ${chosen && !chosen.acl && html`<${Create} ...${dialog} />`}
    ${chosen?.acl && html`<${Confirm} title="Delete ACL" button="Delete" act=${remove} onClose=${dialog.onClose}>
      <p class="plan"><${Sentence} of=${chosen.acl} /></p>
      <p>The change applies at once, also to clients that are connected.</p>
    <//>`}
  `;
}

const REASONS = {
  super_user: 'The user is in super.users, so ACLs do not apply to it.',
  no_acl: 'No ACL allows it.',
  open_resource: 'The resource has no ACLs, and allow.everyone.if.no.acl.found is true.',
  no_authorizer: 'This broker has no authorizer, so every client may do everything.',
};

function Verdict({ question }) {
  const polled = usePolled(`acls/check${query(question)}`);
  return html`<div role="status"><${Loaded} from=${polled}>${({ allowed, reason, acl, may_depend_on_host }) => html`
    <div class=${`note verdict ${may_depend_on_host ? '' : allowed ? 'ok' : 'bad'}`}>
      <p><b>${allowed ? 'Allowed' : 'Denied'}${may_depend_on_host && ', except perhaps from certain addresses'}:</b> ${question.principal} may ${allowed ? '' : 'not '}${question.operation} <${Resource} of=${{ resource: question.resource, name: question.resource_name }} />${question.host && ` from ${question.host}`}.</p>
      <p>${acl ? html`This ACL decides: <${Sentence} of=${acl} />` : REASONS[reason]}</p>
      ${may_depend_on_host && html`<p>Some ACLs for this user and resource name an address. Enter the client's address to include them.</p>`}
    </div>`}<//></div>`;
}

export function Check({ values }) {
  const { principal = '', operation = 'READ', resource = 'TOPIC', resource_name = '', host = '' } = values;
  const asked = { principal, operation, resource: Object.hasOwn(RESOURCES, resource) ? resource : 'TOPIC', resource_name, host };
  const [form, bind, change] = useForm(asked);
  useLayoutEffect(() => change(asked), [values]);
  const submit = (event) => {
    event.preventDefault();
    go(link(['security', 'check'], { ...form, principal: principalOf(form.principal.trim()), host: form.host.trim() }));
  };
  return html`
    <${SecurityHead} tab="Check access" />
    <p class="intro">May this user do that? The broker answers as it would for a real request, and names the rule that decides.</p>
    <form class="tools" onSubmit=${submit}>
      <${Field} label="User"><input required placeholder="alice" ...${bind('principal')} /><//>
      <${Field} label="Resource"><select value=${form.resource} onInput=${({ target }) => change({ resource: target.value, operation: OPERATIONS[target.value][0] })}>${options(RESOURCES)}</select><//>
      ${form.resource !== 'CLUSTER' && html`<${Field} label="Name"><input required ...${bind('resource_name')} /><//>`}
      <${Field} label="Operation"><select ...${bind('operation')}>${OPERATIONS[form.resource].map((one) => html`<option>${one}</option>`)}</select><//>
      <${Field} label="Client address"><input placeholder="optional" ...${bind('host')} /><//>
      <button class="main">Check</button>
    </form>
    ${principal && (resource_name || resource === 'CLUSTER') && html`<${Verdict} key=${query(asked)} question=${asked} />`}
  `;
}
