// The heading and tabs that users, ACLs and quotas share.
import { html } from './preact.js';
import { mayCluster, useDaemon } from './api.js';
import { Heading, Tabs } from './parts.js';

const TABS = [
  ['Users', '#/security', 'DESCRIBE'],
  ['ACLs', '#/security/acls', 'DESCRIBE'],
  ['Check access', '#/security/check', 'DESCRIBE'],
  ['Quotas', '#/security/quotas', 'DESCRIBE_CONFIGS'],
];

export function SecurityHead({ tab, actions }) {
  const daemon = useDaemon();
  return html`
    <${Heading} title=${tab} actions=${actions}>Security<//>
    <${Tabs} current=${tab} tabs=${TABS.filter(([, , operation]) => mayCluster(daemon, operation))} />
  `;
}
