// Broker and topic settings: their values and sources, and the dialog that changes one.
import { html, useState } from './preact.js';
import { mayCluster, send, useDaemon, usePolled } from './api.js';
import { Badge, Dialog, Field, Find, Heading, Loaded, OneBroker, Refused, Table, here, refine, useAction } from './parts.js';
import { count, meaning, plural } from './text.js';

const shown = (value) => (value === '' || value == null ? html`<${Badge}>empty<//>` : html`<code>${value}</code>`);
/** Lets a long name wrap at its dots. */
const dotted = (name) => name.split(/(?<=\.)/).map((part) => html`${part}<wbr />`);
const inWords = (value, unit) => {
  const words = meaning(value, unit);
  return words && html` <span class="dim">${words}</span>`;
};

const UNIT_HINTS = { ms: 'Enter milliseconds, or a duration such as 12h or 7d.', bytes: 'Enter bytes, or a size such as 64MiB or 10GB.' };

/** Changes one setting.  A dry run comes first, and the user must confirm any warnings from it. */
function Change({ path, setting, onDone, onClose }) {
  const { name, type, unit, source } = setting;
  const [value, setValue] = useState(setting.value ?? '');
  const [warned, setWarned] = useState(null);
  const change = useAction(async (body, confirmed) => {
    if (!confirmed) {
      const { warnings } = await send('PATCH', path, { ...body, execute: false });
      if (warnings?.length) return setWarned({ body, warnings });
    }
    await send('PATCH', path, { ...body, execute: true });
    onDone();
  });
  const submit = (event) => {
    event.preventDefault();
    if (warned) change.run(warned.body, true);
    else change.run({ set: { [name]: value }, reset: [] });
  };
  const onEdit = (event) => {
    setWarned(null);
    setValue(event.target.value);
  };
  return html`<${Dialog} title=${name} onClose=${onClose}>
    <form onSubmit=${submit}>
      <p>${setting.text}</p>
      <${Field} label="Value" hint=${[meaning(value, unit), UNIT_HINTS[unit]].filter(Boolean).join('. ')}>
        ${/^bool/i.test(type)
          ? html`<select value=${value} onChange=${onEdit}><option>true</option><option>false</option></select>`
          : html`<input value=${value} type=${setting.sensitive ? 'password' : 'text'} autocomplete="off" spellcheck="false" aria-invalid=${change.problem?.field === name || undefined} onInput=${onEdit} />`}
      <//>
      <p class="dim">Default: ${setting.default === '' || setting.default == null ? 'empty' : setting.default}${inWords(setting.default, unit)}</p>
      <${Refused} problem=${change.problem} />
      ${warned && html`<div class="note" role="alert">${warned.warnings.map((text) => html`<p>${text}</p>`)}</div>`}
      <div class="buttons">
        ${source !== 'default' && !warned && html`<button type="button" disabled=${change.busy} onClick=${() => change.run({ set: {}, reset: [name] })}>Reset to default</button>`}
        <button type="button" onClick=${onClose}>Cancel</button>
        <button class=${warned ? 'danger' : 'main'} disabled=${change.busy}>${warned ? 'Save anyway' : 'Save'}</button>
      </div>
    </form>
  <//>`;
}

export const SettingValue = ({ of }) => (of.sensitive ? html`<${Badge}>hidden<//>` : html`${shown(of.value)}${inWords(of.value, of.unit)}`);

const SOURCES = { default: 'default', broker: 'broker', topic: 'this topic' };

const DEFAULTS_SHOWN = 50;

/** Sorts by name, but puts a topic's own settings before those that it inherits. */
const inOrder = (a, b) => (b.source === 'topic') - (a.source === 'topic') || (a.name < b.name ? -1 : 1);

const columns = (changes, isExplained) => [
  {
    title: 'Setting',
    wide: true,
    cell: (s) => [changes && !s.read_only && s.dynamic !== false ? html`<button type="button" class="link" title=${s.text} aria-label=${s.name} onClick=${() => changes(s)}>${dotted(s.name)}</button>` : html`<span title=${s.text}>${dotted(s.name)}</span>`,
      isExplained && html`<small>${s.text}</small>`],
  },
  { title: 'Value', wide: true, cell: (s) => html`<${SettingValue} of=${s} />` },
  { title: 'Source', less: 2, cell: (s) => (s.source === 'default' ? html`<span class="dim">default</span>` : SOURCES[s.source] || s.source) },
  { title: 'Change in', less: 1, cell: (s) => (s.read_only || s.dynamic === false ? html`<span class="dim">settings file</span>` : 'console') },
];

export function Settings({ path, values: { find, only, all }, permitted }) {
  const polled = usePolled(path, false);
  const [changed, setChanged] = useState(null);
  const close = () => setChanged(null);
  return html`
    <div class="tools">
      <${Find} label="Search settings" value=${find} />
      <label class="check"><input type="checkbox" checked=${!!only} onChange=${(e) => refine({ only: e.target.checked })} /> Hide defaults</label>
    </div>
    <${Loaded} from=${polled}>${({ settings }) => {
      const word = (find ?? '').toLowerCase();
      const rows = settings.filter((s) => (!only || s.source !== 'default') && `${s.name}\n${s.text ?? ''}`.toLowerCase().includes(word)).sort(inOrder);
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
    ${changed && html`<${Change} path=${path} setting=${changed} onClose=${close} onDone=${() => {
      close();
      polled.load();
    }} />`}
  `;
}

export const BrokerSettings = ({ values }) => html`
  <${Heading}>Broker settings<//>
  <${OneBroker}>These settings<//>
  <${Settings} path="settings" values=${values} permitted=${mayCluster(useDaemon(), 'ALTER_CONFIGS')} />
`;
