// Broker and topic settings: their values and sources, and the dialog that changes one.
import { html, useState } from './preact.js';
import { mayCluster, send, useDaemon, usePolled } from './api.js';
import { Badge, Dialog, Field, Find, Heading, Loaded, OneBroker, Refused, Table, here, options, refine, useAction } from './parts.js';
import { count, meaning, plural, shortenUnits } from './text.js';

const shown = (value) => (value === '' || value == null ? html`<${Badge}>empty<//>` : html`<code>${value}</code>`);
/** Lets a long name wrap at its dots. */
const dotted = (name) => name.split(/(?<=\.)/).map((part) => html`${part}<wbr />`);
const inWords = (value, unit) => {
  const words = meaning(value, unit);
  return words && html` <span class="dim">${words}</span>`;
};

const UNIT_HINTS = { ms: 'Enter milliseconds, or a duration such as 12h or 7d.', bytes: 'Enter bytes, or a size such as 64MiB or 10GB.' };

export const DISK_LIMIT = 'penstock.log.dir.retention.bytes';

const focus = (element) => element?.focus();

/** The values of a dry run, with one line for the brokers that agree, and its warnings. */
function Plan({ setting: { unit, sensitive }, values, warnings }) {
  const { alone } = useDaemon();
  const alike = ({ before, after }) => values.filter((other) => other.before === before && other.after === after);
  const line = (value) => {
    const brokers = alike(value).map(({ broker }) => broker);
    return html`<p>${alone === false && `${brokers.length > 1 ? 'Brokers' : 'Broker'} ${brokers.join(', ')}: `}${shown(value.before)}${inWords(value.before, unit)} → ${shown(value.after)}${inWords(value.after, unit)}</p>`;
  };
  return html`<div role="alert" tabindex="-1" ref=${focus} style="display: grid; gap: 8px; outline: none">
    ${!sensitive && values.filter((value) => alike(value)[0] === value).map(line)}
    ${warnings.map((text) => html`<p class="note" style="white-space: pre-line">${text}</p>`)}
  </div>`;
}

/** Changes one setting.  A dry run comes first.  The user confirms its plan if it has warnings, and for a reset. */
export function Change({ path, setting, title = setting.name, onClose }) {
  const { name, type, unit, source, set_for, only_for } = setting;
  const { alone, node_id } = useDaemon();
  const [typed, setTyped] = useState(null);
  const [scope, setScope] = useState(set_for ?? only_for ?? 'cluster');
  const [plan, setPlan] = useState(null);
  const value = typed ?? setting.value ?? '';
  const isOfBrokers = set_for !== undefined;
  const preview = async (body) => ({ body, ...(await send('PATCH', path, { ...body, execute: false })) });
  const change = useAction(async (wanted, confirmed) => {
    const next = confirmed ?? (await preview(wanted));
    if (!confirmed && (next.warnings.length > 0 || wanted.reset)) return setPlan(next);
    try {
      await send('PATCH', path, { ...wanted, digest: next.digest, execute: true }, 'repeatable');
    } catch (problem) {
      if (problem.status === 409) setPlan(await preview(wanted));
      throw problem;
    }
    onClose();
  });
  const propose = (body, brokers) => change.run(isOfBrokers ? { ...body, all_brokers: brokers === 'cluster' } : body);
  const submit = (event) => {
    event.preventDefault();
    if (!plan) propose({ set: { [name]: unit in UNIT_HINTS ? shortenUnits(value) : value } }, scope); // so Enter never confirms a plan
  };
  const edit = (set) => (event) => {
    setPlan(null);
    set(event.target.value);
  };
  const mayReset = source === 'topic' || (set_for && !(set_for === 'cluster' && only_for === 'cluster'));
  const reset = alone === false && set_for === 'cluster' ? 'Reset on all brokers' : 'Reset to default';
  const hint = name !== DISK_LIMIT && [meaning(value, unit), UNIT_HINTS[unit]].filter(Boolean).join('. ');
  return html`<${Dialog} title=${title} onClose=${onClose}>
    <form onSubmit=${submit}>
      <p>${setting.text}</p>
      ${!plan?.body.reset && html`
        <${Field} label="Value" hint=${hint}>
          ${/^bool/i.test(type)
            ? html`<select value=${value} onChange=${edit(setTyped)}><option>true</option><option>false</option></select>`
            : html`<input value=${value} type=${setting.sensitive ? 'password' : 'text'} autocomplete="off" spellcheck="false" aria-invalid=${change.problem?.field === name || undefined} onInput=${edit(setTyped)} />`}
        <//>
        ${isOfBrokers && alone === false && html`<${Field} label="Applies to"><select value=${scope} disabled=${!!only_for} onChange=${edit(setScope)}>${options({ cluster: 'All brokers', broker: `Only broker ${node_id}` })}</select><//>`}
        <p class="dim">${source === 'file' ? "In the broker's file" : 'Default'}: ${setting.default || 'empty'}${inWords(setting.default, unit)}</p>`}
      <${Refused} problem=${change.problem} />
      ${plan && html`<${Plan} setting=${setting} ...${plan} />`}
      <div class="buttons">
        ${mayReset && !plan && html`<button type="button" disabled=${change.busy} onClick=${() => propose({ reset: [name] }, set_for)}>${reset}</button>`}
        <button type="button" onClick=${onClose}>Cancel</button>
        ${plan
          ? html`<button key="confirm" type="button" class=${plan.warnings.length > 0 ? 'danger' : 'main'} disabled=${change.busy} onClick=${() => change.run(plan.body, plan)}>${plan.body.reset ? 'Reset' : 'Save anyway'}</button>`
          : html`<button key="save" class="main" disabled=${change.busy}>Save</button>`}
      </div>
    </form>
  <//>`;
}

export const SettingValue = ({ of }) => (of.sensitive ? html`<${Badge}>hidden<//>` : html`${shown(of.value)}${inWords(of.value, of.unit)}`);

const SOURCES = { default: 'default', broker: 'broker', topic: 'this topic' };
const LEVELS = { broker: 'this broker', cluster: 'all brokers' };

const DEFAULTS_SHOWN = 50;

/** Sorts by name, but puts a topic's own settings before those that it inherits. */
const inOrder = (a, b) => (b.source === 'topic') - (a.source === 'topic') || (a.name < b.name ? -1 : 1);

const columns = (changes, isExplained) => [
  {
    title: 'Setting',
    wide: true,
    cell: (s) => [changes && !s.read_only ? html`<button type="button" class="link" title=${s.text} aria-label=${s.name} onClick=${() => changes(s.name)}>${dotted(s.name)}</button>` : html`<span title=${s.text}>${dotted(s.name)}</span>`,
      isExplained && html`<small>${s.text}</small>`],
  },
  { title: 'Value', wide: true, cell: (s) => html`<${SettingValue} of=${s} />` },
  { title: 'Source', less: 2, cell: (s) => (s.source === 'default' ? html`<span class="dim">default</span>` : LEVELS[s.set_for] ?? SOURCES[s.source] ?? s.source) },
  { title: 'Change in', less: 1, cell: (s) => (s.read_only ? html`<span class="dim">settings file</span>` : 'console') },
];

export function Settings({ path, values: { find, only, all }, permitted }) {
  const polled = usePolled(path);
  const [name, setChanged] = useState(null);
  const changed = polled.data?.settings.find((s) => s.name === name);
  return html`
    <div class="tools">
      <${Find} label="Search settings" value=${find} />
      <label class="check"><input type="checkbox" checked=${!!only} onChange=${(e) => refine({ only: e.target.checked })} /> Hide defaults</label>
    </div>
    <${Loaded} from=${polled}>${({ settings }) => {
      const word = (find ?? '').toLowerCase();
      const matches = (s) => word.split(' ').every((part) => `${s.name}\n${s.text ?? ''}${s.name === DISK_LIMIT ? ' disk limit' : ''}`.toLowerCase().includes(part));
      const rows = settings.filter((s) => (!only || s.source !== 'default') && matches(s)).sort(inOrder);
      const defaults = rows.filter((s) => s.source === 'default');
      const isCut = !all && !word && defaults.length > 2 * DEFAULTS_SHOWN; // a topic's list is short enough
      const section = (title, some) => some.length > 0 && html`<section key=${title} class="settings"><h2>${title}</h2>
        <${Table} caption=${title} columns=${columns(permitted && setChanged, !!word)} rows=${some} id=${(s) => s.name} /></section>`;
      return html`
        ${section('Changed settings', rows.filter((s) => s.source !== 'default'))}
        ${section('Settings at their defaults', isCut ? defaults.slice(0, DEFAULTS_SHOWN) : defaults)}
        <div class="pages"><span role="status">${rows.length === settings.length ? plural(rows.length, 'setting') : `${count(rows.length)} of ${plural(settings.length, 'setting')}`}</span>
          ${isCut && html`<a href=${`#/${here().path}?all=1`}>Show the other ${count(defaults.length - DEFAULTS_SHOWN)}</a>`}</div>
      `;
    }}<//>
    ${changed && html`<${Change} path=${path} setting=${changed} onClose=${() => setChanged(null)} />`}
  `;
}

export const BrokerSettings = ({ values }) => html`
  <${Heading}>Broker settings<//>
  <${OneBroker}>These settings<//>
  <${Settings} path="settings" values=${values} permitted=${mayCluster(useDaemon(), 'ALTER_CONFIGS')} />
`;
