// The users that have SCRAM passwords.
import { html, useEffect } from './preact.js';
import { mayCluster, memberPath, send, useDaemon, usePolled } from './api.js';
import { Badge, Confirm, Copy, Field, FormDialog, Listing, link, listed, useDialog, useForm } from './parts.js';
import { SecurityHead } from './security.js';

const LETTERS = 'abcdefghijkmnpqrstuvwxyz23456789'; // 32 of them, so each is equally likely
const randomPassword = () => Array.from(crypto.getRandomValues(new Uint8Array(26)), (byte) => LETTERS[byte % LETTERS.length]).join('');

/** Creates a user, or changes the password of `user`. */
function Password({ user, isOwn, onDone, onClose }) {
  const [form, bind, change] = useForm({ name: '', password: '', shown: false });
  const act = async () => {
    const { name, password } = form;
    await (user == null ? send('POST', 'users', { name, password }) : send('PATCH', memberPath('users', user), { password }));
    onDone();
  };
  return html`<${FormDialog} title=${user == null ? 'Create a user' : `New password for ${user}`} button=${user == null ? 'Create' : 'Change password'} act=${act} onClose=${onClose}>
    ${user == null && html`<${Field} label="Name"><input required ...${bind('name')} /><//>`}
    <div class="pair">
      <${Field} label="Password"><input required type=${form.shown ? 'text' : 'password'} ...${bind('password')} autocomplete="new-password" /><//>
      <button type="button" onClick=${() => change({ password: randomPassword(), shown: true })}>Generate</button>
      ${form.shown && html`<${Copy} text=${form.password} />`}
    </div>
    <small>The broker stores only a hash, so nobody can look the password up later.</small>
    ${user != null && html`<p class="note">Clients need the new password when they next connect. ${isOwn ? 'You will have to log in again.' : "The user's console sessions end."}</p>`}
  <//>`;
}

const columns = ({ user: own, has_authorizer }, open) => [
  { title: 'User', wide: true, cell: (u) => html`${u.name}${u.name === own && html` <${Badge}>you<//>`}` },
  { title: 'Mechanisms', less: 2, cell: (u) => u.mechanisms.map(({ mechanism }) => mechanism).join(', ') },
  has_authorizer && { title: 'Access', cell: (u) => html`<a href=${link(['security', 'acls'], { principal: `User:${u.name}` })}>ACLs</a> · <a href=${link(['security', 'check'], { principal: `User:${u.name}` })}>Check</a>` },
  open && {
    title: 'Actions',
    buttons: true,
    cell: ({ name }) => html`<button type="button" aria-label=${`Change the password of ${name}`} onClick=${() => open({ name })}>Password…</button>
      <button type="button" aria-label=${`Delete ${name}`} onClick=${() => open({ name, deletes: true })}>Delete…</button>`,
  },
];

export function Users({ values }) {
  const daemon = useDaemon();
  const seesOnlyQuotas = !mayCluster(daemon, 'DESCRIBE') && mayCluster(daemon, 'DESCRIBE_CONFIGS');
  const mayAlter = mayCluster(daemon, 'ALTER');
  const polled = usePolled(seesOnlyQuotas ? null : listed('users', values));
  const [user, open, dialog] = useDialog(polled);
  useEffect(() => void (seesOnlyQuotas && location.replace('#/security/quotas')), [seesOnlyQuotas]);
  const remove = async () => {
    await send('DELETE', memberPath('users', user.name));
    dialog.onDone();
  };
  return html`
    <${SecurityHead} tab="Users" actions=${mayAlter && html`<button type="button" class="main" onClick=${() => open({})}>Create user</button>`} />
    <p class="intro">These users have SCRAM passwords. Users of PLAIN, tokens and certificates are defined elsewhere, and are not listed.</p>
    <div class="stacked"><${Listing} from=${polled} field="users" noun="user" caption="Users" columns=${columns(daemon, mayAlter && open)} id=${(u) => u.name} values=${values}
      empty="No user has a SCRAM password." command="penstock users create alice" /></div>
    ${user && !user.deletes && html`<${Password} user=${user.name} isOwn=${user.name === daemon.user} ...${dialog} />`}
    ${user?.deletes && html`<${Confirm} title="Delete user" button="Delete" word=${user.name.trim()} act=${remove} onClose=${dialog.onClose}>
      <p>The user can no longer log in, and its sessions and connections end. The ACLs that allow it something are deleted, and the delay topics, filtered topics and dead letters that it has set up stop. Its denies and quotas stay.</p>
      ${user.name === daemon.user && html`<p class="note bad">This is your own user.</p>`}
    <//>`}
  `;
}
