// The heading, the notice of open listeners and the tabs that users, ACLs and quotas share.
import { html } from './preact.js';
import { mayCluster, useDaemon } from './api.js';
import { Heading, Tabs, link } from './parts.js';
import { describeOpenListeners } from './text.js';

const TABS = [
  ['Users', '#/security', 'DESCRIBE'],
  ['ACLs', '#/security/acls', 'DESCRIBE'],
  ['Check access', '#/security/check', 'DESCRIBE'],
  ['Quotas', '#/security/quotas', 'DESCRIBE_CONFIGS'],
];

function OpenListeners({ daemon }) {
  const open = describeOpenListeners(daemon);
  if (!open) return null;
  const clients = open.isAll ? 'Every client' : 'A client without a login';
  return html`<div class=${`note verdict ${open.isRemote ? 'bad' : ''}`} role="note">
    <p><b>${open.fact}.</b> ${open.reach}.</p>
    <p>${daemon.has_authorizer
      ? html`A client without a login has <a href=${link(['security', 'check'], { principal: 'User:ANONYMOUS' })}>the permissions of the user ANONYMOUS</a>.`
      : `${clients} may read, write and delete everything, whatever users you create here.`}${daemon.user === null && ' This console has let you in without a login.'}</p>
    <p>To require a login, follow the guide "Secure a broker" (<code>secure-a-broker.md</code>) in the manual.</p>
  </div>`;
}

export function SecurityHead({ tab, actions }) {
  const daemon = useDaemon();
  return html`
    <${Heading} title=${tab} actions=${actions}>Security<//>
    <${OpenListeners} daemon=${daemon} />
    <${Tabs} current=${tab} tabs=${TABS.filter(([, , operation]) => mayCluster(daemon, operation))} />
  `;
}
