// The application frame: routing, keyboard shortcuts, and the broker state that all screens share.
import { html, render, useEffect, useLayoutEffect, useRef, useState } from './preact.js';
import { Daemon, findOldData, logins, mayCluster, seesCluster, send, usePaused, usePolled } from './api.js';
import { Dialog, Download, Refused, dropRepeats, go, here, link, useAction } from './parts.js';
import { ago, time } from './text.js';

// the first match wins; "*" matches any name
const SCREENS = [
  ['', 'overview', 'Overview'],
  ['errors', 'errors', 'Errors'],
  ['topics', 'topics', 'Topics'],
  ['topics/*', 'records', 'Records'],
  ['topics/*/activity', 'activity', 'Activity'],
  ['topics/*/find', 'find', 'Lookup'],
  ['topics/*/dead-letters', 'dead_letters', 'DeadLetters'],
  ['topics/*/waiting', 'waiting', 'Waiting'],
  ['topics/*/partitions', 'topic', 'Partitions'],
  ['topics/*/settings', 'topic', 'TopicSettings'],
  ['topics/*/produce', 'produce', 'Produce'],
  ['topics/*/records/*/*', 'record', 'OneRecord'],
  ['topics/*/schemas', 'schemas', 'TopicSubjects'],
  ['schemas', 'schemas', 'Subjects'],
  ['schemas/new', 'schema_form', 'NewSchema'],
  ['schemas/subjects/*', 'schemas', 'Subject'],
  ['schemas/ids/*', 'schemas', 'SchemaById'],
  ['queues', 'queues', 'Queues'],
  ['queues/*', 'queues', 'Queue'],
  ['groups', 'groups', 'Groups'],
  ['groups/*', 'group', 'Group'],
  ['groups/*/reset', 'reset', 'Reset'],
  ['groups/*/skip', 'skip', 'Skip'],
  ['transactions', 'transactions', 'Transactions'],
  ['security', 'users', 'Users'],
  ['security/acls', 'acls', 'Acls'],
  ['security/check', 'acls', 'Check'],
  ['security/quotas', 'quotas', 'Quotas'],
  ['login', 'login', 'Login'],
  ['mirror', 'mirror', 'Mirror'],
  ['cluster', 'cluster', 'Cluster'],
  ['connections', 'connections', 'Connections'],
  ['disk', 'disk', 'Disk'],
  ['settings', 'settings', 'BrokerSettings'],
];

/** Parses a URL such as "#/topics/a%2Fb?find=x".  The path is split first and decoded afterwards. */
function readAddress() {
  const { path, values } = here();
  const parts = path.split('/');
  const screen = SCREENS.find(([pattern]) => {
    const wanted = pattern.split('/');
    return wanted.length === parts.length && wanted.every((part, i) => part === '*' || part === parts[i]);
  });
  const names = screen ? parts.filter((_, i) => screen[0].split('/')[i] === '*').map(decode) : [];
  return { path, screen, names, values };
}

function decode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // a malformed escape, typed by hand
  }
}

function useScreen(isLockedOut) {
  const [shown, setShown] = useState(null);
  useEffect(() => {
    let latest;
    const show = async () => {
      const address = (latest = readAddress());
      const [, file, name] = isLockedOut ? ['', 'login', 'Login'] : address.screen || ['', 'overview', 'Nowhere'];
      // on a slow link, the previous screen must not stay usable under the new URL
      const timer = setTimeout(() => latest === address && setShown((old) => (old?.path === address.path ? old : null)), 100);
      try {
        const module = await import(`./${file}.js`);
        if (latest === address) setShown({ ...address, isLockedOut, Screen: module[name] });
      } catch (problem) {
        if (latest === address) setShown({ ...address, isLockedOut, Screen: () => html`<${Refused} problem=${problem} again=${() => location.reload()} />` });
      }
      clearTimeout(timer);
    };
    show();
    addEventListener('hashchange', show);
    return () => {
      latest = null;
      removeEventListener('hashchange', show);
    };
  }, [isLockedOut]);
  return shown?.isLockedOut === isLockedOut ? shown : null;
}

const KEYS = [
  ['/', 'Search'],
  ['o', 'Overview'],
  ['t', 'Topics'],
  ['q', 'Queues'],
  ['g', 'Groups'],
  ['?', 'Show this list'],
  ['Esc', 'Close'],
];
const PLACES = { o: '#/', t: '#/topics', q: '#/queues', g: '#/groups' };
const KEYS_OFF = 'penstock.keys.off';

function useKeys(showHelp) {
  const [off, setOff] = useState(localStorage.getItem(KEYS_OFF) != null);
  useEffect(() => {
    const press = (event) => {
      // leaving a page that is a form would throw its text away
      const typing = event.target.closest('input, textarea, select, dialog') || (PLACES[event.key] && document.querySelector('form.column'));
      if (off || typing || event.ctrlKey || event.altKey || event.metaKey) return;
      if (event.key === '?') showHelp();
      else if (event.key === '/') document.querySelector('[data-find]')?.focus();
      else if (PLACES[event.key]) go(PLACES[event.key]);
      else return;
      event.preventDefault();
    };
    addEventListener('keydown', press);
    return () => removeEventListener('keydown', press);
  }, [off]);
  const turn = () => {
    if (off) localStorage.removeItem(KEYS_OFF);
    else localStorage.setItem(KEYS_OFF, '1');
    setOff(!off);
  };
  return [off, turn];
}

function Help({ off, turn, onClose }) {
  return html`<${Dialog} title="Keyboard shortcuts" onClose=${onClose}>
    <dl class="keys">${KEYS.map(([key, what]) => html`<div><dt><kbd>${key}</kbd></dt><dd>${what}</dd></div>`)}</dl>
    <label class="check"><input type="checkbox" checked=${!off} onChange=${turn} /> Enable single-key shortcuts</label>
    <p class="dim">Tab and Enter also reach everything. The JSON API has the same data: <${Download} path="openapi.json">/api/v1<//>.</p>
  <//>`;
}

function Account({ user, has_session, takes_passwords }) {
  const logOut = useAction(async () => {
    await send('DELETE', 'session');
    location.reload(); // leaves nothing of this user in the page
  });
  return html`
    ${user ? html`<span class="state user">${user}</span>` : takes_passwords && html`<a class="button plain" href=${link(['login'])}>Log in</a>`}
    ${has_session && html`<button type="button" class="plain" onClick=${() => logOut.run()}>${logOut.problem ? 'Logout failed: try again' : 'Log out'}</button>`}
  `;
}

function Tools({ daemon, showHelp }) {
  const [paused, pause] = usePaused();
  const { data } = daemon;
  const version = useRef(null);
  version.current ??= data?.version;
  return html`
    ${data && data.version !== version.current && html`<button type="button" onClick=${() => location.reload()}>New version: reload</button>`}
    ${data && !data.can_write && html`<span class="state dim">Read-only</span>`}
    <button type="button" class="plain" aria-label=${paused ? 'Resume updates' : 'Pause updates'} onClick=${pause}>${paused ? 'Resume' : 'Pause'}<span class="less1">\u00a0updates</span></button>
    <button type="button" class="plain less2" aria-label="Keyboard shortcuts and help" onClick=${showHelp}>?</button>
    ${data && html`<${Account} ...${data} />`}
  `;
}

/** Says how old the page's data is, unless it is current.  Meanwhile the class `old` takes the green out of the page. */
function Age() {
  const [, setNow] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  const old = findOldData();
  useLayoutEffect(() => void main.classList.toggle('old', old != null), [old != null]);
  if (old?.isPaused) return html`<p class="paused">Updates are paused. The data is from ${ago(old.at)}.</p>`;
  return old && html`<p class="note bad"><b role="alert">${old.isSilent ? 'No response.' : 'Not up to date.'}</b> The data below is from ${time(old.at).slice(0, 19)}, ${ago(old.at)}.</p>`;
}

function App() {
  const daemon = usePolled('overview');
  const isLockedOut = daemon.problem?.status === 401;
  const shown = useScreen(isLockedOut);
  useEffect(() => logins.addEventListener('refused', daemon.load), []);
  const [helpOpen, setHelpOpen] = useState(false);
  const [off, turn] = useKeys(() => setHelpOpen(true));
  const before = useRef(null);
  useLayoutEffect(() => {
    if (!shown) return;
    for (const a of document.querySelectorAll('header.top nav a')) {
      const current = a.hash.slice(2) === shown.path.split('/')[0];
      if (current) a.setAttribute('aria-current', 'page');
      else a.removeAttribute('aria-current');
    }
    // announce the new screen to screen readers, but not on the first load or while the user types into a filter
    if (before.current != null && before.current !== shown.path) {
      document.querySelector('main h1')?.focus({ preventScroll: true });
      scrollTo(0, 0);
      daemon.load();
    }
    before.current = shown.path;
  }, [shown]);
  const joined = daemon.data?.alone === false;
  const isOperator = seesCluster(daemon.data ?? {});
  const seesSettings = mayCluster(daemon.data ?? {}, 'DESCRIBE_CONFIGS');
  const offered = { schemas: daemon.data?.has_registry !== false, mirror: daemon.data?.has_mirror === true && isOperator, cluster: joined && isOperator, connections: isOperator, security: isOperator || seesSettings, disk: isOperator, settings: seesSettings };
  useLayoutEffect(() => {
    for (const [name, is] of Object.entries(offered)) document.querySelector(`header.top nav a[href="#/${name}"]`).hidden = !is;
    document.querySelector('header.top nav').hidden = isLockedOut;
  }, [...Object.values(offered), isLockedOut]);
  return html`<${Daemon.Provider} value=${daemon}>
    ${(daemon.data || daemon.problem) && shown ? html`<${shown.Screen} key=${shown.path} names=${shown.names} values=${shown.values} />` : html`<p class="dim loading">Loading…</p>`}
    <${Portal} into="age">${!isLockedOut && html`<${Age} />`}<//>
    <${Portal} into="tools">${!isLockedOut && html`<${Tools} daemon=${daemon} showHelp=${() => setHelpOpen(true)} />`}<//>
    ${helpOpen && html`<${Help} off=${off} turn=${turn} onClose=${() => setHelpOpen(false)} />`}
  <//>`;
}

/** Renders its children into another element of the page. */
function Portal({ into, children }) {
  useLayoutEffect(() => render(children, document.getElementById(into)));
  return null;
}

const main = document.getElementById('main');
main.replaceChildren();
dropRepeats();
render(html`<${App} />`, main);
document.querySelector('.skip').addEventListener('click', (event) => {
  event.preventDefault(); // following the link would change the URL, which selects the screen
  main.focus();
});
