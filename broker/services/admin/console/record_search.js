// The form of a record search, and its dialogs for columns and export.
import { html, useState } from './preact.js';
import { api, query } from './api.js';
import { Dialog, Download, Field, FormDialog, go, link, options, useForm } from './parts.js';
import { fieldsOf, splitFields } from './record_json.js';
import { fromInput, toInput } from './record_time.js';
import { FORMATS, treeOf } from './record_view.js';

const FIELDS_MAX = 16;
const SUGGESTIONS_MAX = 100;
const STARTS = { newest: 'Newest first', oldest: 'Oldest first', time: 'Timestamp', offset: 'Offset' };
const RARE = ['until', 'partition', 'header', 'match', 'path', 'equals', 'isolation', 'key_format', 'value_format'];

const inputOf = (position, zone) => (/^t\d+$/.test(position) ? toInput(Number(position.slice(1)), zone) : '');

const isOffset = (position) => /^\d+$/.test(position);

/** Converts URL parameters to the form's values, except for the times, which depend on the zone. */
function readForm(values) {
  const { from = 'newest', until } = values;
  return { ...values, start: /^t\d+$/.test(from) ? 'time' : isOffset(from) ? 'offset' : from, offset: isOffset(from) ? from : '', before: isOffset(until) ? until : '' };
}

function writeForm({ start, at, offset, end, before, ...values }, zone) {
  const from = start === 'time' ? (at ? `t${fromInput(at, zone)}` : 'newest') : start === 'offset' ? offset || 'oldest' : start;
  const until = before || (end && `t${fromInput(end, zone) + 999}`); // includes the whole second
  return { ...values, from: from === 'newest' ? null : from, until, follow: null };
}

export function Search({ topic, values, zone, runs, stop, again }) {
  const [typed, , change] = useForm(readForm(values), JSON.stringify(values));
  const form = { at: inputOf(values.from, zone), end: inputOf(values.until, zone), ...typed };
  const set = (name) => (event) => change({ [name]: event.target.value });
  const submit = (event) => {
    event.preventDefault();
    const to = link(['topics', topic], writeForm(form, zone));
    if (to === location.hash) again();
    else go(to);
  };
  const text = (name, label, hint) => html`<${Field} label=${label}><input name=${name} value=${form[name] ?? ''} placeholder=${hint} autocomplete="off" spellcheck=${false} data-find=${name === 'value' ? '' : undefined} onInput=${set(name)} /><//>`;
  const choice = (name, label, texts) => html`<${Field} label=${label}><select value=${form[name] in texts ? form[name] : Object.keys(texts)[0]} onChange=${set(name)}>${options(texts)}</select><//>`;
  const moment = (name, label, required) => html`<${Field} label=${label}><input type="datetime-local" step="1" max="9999-01-01T00:00" required=${required} value=${form[name]} onInput=${set(name)} /><//>`;
  return html`<form class="search" onSubmit=${submit}>
    <div class="tools">
      ${choice('start', 'Start from', form.start in STARTS ? STARTS : { ...STARTS, [form.start]: 'Where the search paused' })}
      ${form.start === 'time' && moment('at', `Time (${zone})`, true)}
      ${form.start === 'offset' && html`<${Field} label="Offset"><input inputmode="numeric" pattern="[0-9]+" required value=${form.offset} onInput=${set('offset')} /><//>`}
      ${text('value', 'Value contains')}
      ${text('key', 'Key contains')}
      ${text('where', 'Filter', "for example: total > 100 and city = 'Oslo'")}
      <button class="main">Search</button>
      ${runs && html`<button type="button" onClick=${stop}>Stop</button>`}
      ${!runs && html`<a class="button" href=${link(['topics', topic], { ...writeForm(form, zone), from: null, until: null, follow: 1 })}>Follow</a>`}
    </div>
    <details class="more" open=${RARE.some((name) => values[name])}>
      <summary>More filters</summary>
      <div class="tools">
        ${isOffset(values.until) ? text('before', 'Before offset') : moment('end', `Until (${zone}), inclusive`)}
        ${text('partition', 'Partitions', 'for example: 0,1')}
        ${text('header', 'Header', 'name or name:value')}
        ${choice('match', 'Match as', { '': 'Plain text', regex: 'Regular expression' })}
        ${choice('isolation', 'Transactions', { '': 'Committed only', read_uncommitted: 'Also open and aborted' })}
        ${choice('key_format', 'Key format', FORMATS)}
        ${choice('value_format', 'Value format', FORMATS)}
        ${values.path && [text('path', 'JSON path'), text('equals', 'Equals')]}
      </div>
      <small>
        A filter compares fields of the value (<code>items[*].sku</code>), <code>key</code>, <code>header.NAME</code>, <code>partition</code>, <code>offset</code>
        ${' or '}<code>timestamp</code> with <code>${'= != < <= > >= in between is null contains matches exists'}</code>, and joins them with <code>and or not</code>.
        A time stands in quotes, as in <code>${"timestamp > '2024-05-01T13:00+02:00'"}</code>, and is in UTC unless it has a zone.
        Searches are case-sensitive. To ignore case, begin a regular expression with (?i).
      </small>
    </details>
  </form>`;
}

export function ColumnsDialog({ topic, values, rows, onClose }) {
  const [text, setText] = useState(values.fields ?? '');
  const [known] = useState(() => {
    const headers = (row) => row.headers.filter(({ name }) => /^[\w.-]+$/.test(name)).map(({ name }) => `header.${name}`);
    const found = rows.slice(0, 50).flatMap((row) => [...fieldsOf(treeOf(row.value), 'value'), ...fieldsOf(treeOf(row.key), 'key'), ...headers(row)]);
    return [...new Set(found)].slice(0, SUGGESTIONS_MAX);
  });
  const chosen = splitFields(text);
  const toggle = (field) => setText((chosen.includes(field) ? chosen.filter((other) => other !== field) : [...chosen, field]).join(', '));
  const act = () => {
    onClose();
    go(link(['topics', topic], { ...values, fields: chosen.join(',') }));
  };
  return html`<${FormDialog} title="Columns" button="Show" disabled=${chosen.length > FIELDS_MAX} act=${act} onClose=${onClose}>
    <${Field} label="Fields" hint=${`Up to ${FIELDS_MAX}, separated by commas. They replace the column Value.`}>
      <input value=${text} placeholder="for example: city, total" autocomplete="off" spellcheck=${false} onInput=${(event) => setText(event.target.value)} />
    <//>
    ${known.length > 0 && html`<fieldset class="fields"><legend>In these records</legend>
      ${known.map((field) => html`<label class="check"><input type="checkbox" checked=${chosen.includes(field)} onChange=${() => toggle(field)} /><code>${field}</code></label>`)}
    </fieldset>`}
  <//>`;
}

export function ExportDialog({ topic, values, onClose }) {
  const from = values.from?.startsWith('newest') ? null : values.from;
  const pathOf = (format) => `${api`topics/${topic}/records`}${query({ ...values, from, follow: null, limit: null, export: format })}`;
  return html`<${Dialog} title="Export" onClose=${onClose}>
    <form>
      <p>The file has all records that match this search, also those that are not loaded here, with whole keys and values. If it lacks any, its last line says so.
        The records of different partitions are not in order of time.</p>
      <p class="dim">In CSV, times are in UTC, and text that a spreadsheet would run as a formula gets a ' in front.</p>
      <div class="buttons">
        <${Download} class="button" path=${pathOf('jsonl')}>Download JSON lines<//>
        <${Download} class="button" path=${pathOf('csv')}>Download CSV<//>
      </div>
    </form>
  <//>`;
}
