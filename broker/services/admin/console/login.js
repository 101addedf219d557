// The login page.  It takes the place of any screen while the broker refuses the browser's requests.
import { html, useContext, useLayoutEffect, useRef } from './preact.js';
import { Daemon, get, send } from './api.js';
import { Field, Heading, Refused, here, useAction } from './parts.js';

function PasswordForm({ hasEnded }) {
  const form = useRef(null);
  useLayoutEffect(() => form.current.elements.user.focus(), []);
  const logIn = useAction(async () => {
    const { user, password } = form.current.elements;
    await send('POST', 'session', { user: user.value, password: password.value }, 'preview'); // an unused session does no harm
    const kept = await get('overview').then(({ has_session }) => has_session, ({ status }) => status !== 401);
    if (!kept) throw new Error('The password is correct, but the session cookie did not come back. Allow cookies for this site, and let a proxy send all requests to one broker.');
    if (here().path === 'login') history.replaceState(null, '', '#/');
    location.reload(); // leaves nothing of an earlier user in the page
  });
  const submit = (event) => {
    event.preventDefault();
    logIn.run();
  };
  return html`<form ref=${form} class="column" onSubmit=${submit}>
    <p class="dim">${hasEnded ? 'Your session has ended. ' : ''}Use the name and password of your Kafka user.</p>
    <${Field} label="User"><input name="user" required autocomplete="username" autocapitalize="none" spellcheck=${false} /><//>
    <${Field} label="Password"><input name="password" type="password" required autocomplete="current-password" /><//>
    <${Refused} problem=${logIn.problem} />
    <button class="main" disabled=${logIn.busy}>Log in</button>
  </form>`;
}

export function Login() {
  const { data, problem } = useContext(Daemon);
  return html`<section class="login">
    <${Heading}>Log in<//>
    ${problem?.status !== 401 || problem.wantsPassword
      ? html`<${PasswordForm} hasEnded=${problem && data?.has_session} />`
      : html`<form class="column" onSubmit=${(event) => (event.preventDefault(), location.reload())}>
          <p>This console takes no passwords. Open it through your single sign-on proxy, and reload the page if that login has ended.</p>
          ${problem.title && html`<p class="dim">${problem.message}</p>`}
          <button class="main">Reload</button>
        </form>`}
  </section>`;
}
