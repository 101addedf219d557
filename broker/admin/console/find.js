// Looks up records by key or header, through the topic's index.
import { html, useState } from './preact.js';
import { api, query, usePolled } from './api.js';
import { Empty, Field, Loaded, Table, TopicHead, go, link } from './parts.js';
import { PartPreview } from './record_view.js';
import { ago, plural, time, zoneName } from './text.js';

const columns = (topic) => [
  { title: 'Offset', cell: (r) => html`<a href=${link(['topics', topic, 'records', String(r.partition), String(r.offset)])}>${r.offset}</a>` },
  { title: 'Partition', number: true, less: 2, cell: (r) => r.partition },
  { title: `Time (${zoneName})`, less: 1, cell: (r) => html`<span class="time" title=${ago(r.time_ms)}>${time(r.time_ms)}</span>` },
  { title: 'Key', wide: true, cell: (r) => html`<${PartPreview} part=${r.key} />` },
  { title: 'Value', wide: true, most: true, cell: (r) => html`<${PartPreview} part=${r.value} />` },
];

function Results({ topic, values }) {
  const { header, value, from } = values;
  const polled = usePolled(api`topics/${topic}/find` + query({ ...(header ? { header, value } : { key: value }), from, max_bytes: 1024 }), false);
  return html`<${Loaded} from=${polled}>${({ records, next, partitions_left_out, error }) => html`
    ${partitions_left_out > 0 && html`<p class="note">${plural(partitions_left_out, 'partition')} could not be searched (${error}), so records may be missing.</p>`}
    ${records.length > 0 && html`<${Table} caption="Records" columns=${columns(topic)} rows=${records} id=${(r) => `${r.partition}:${r.offset}`} />`}
    ${!records.length && !next && !partitions_left_out && html`<${Empty}>${from ? 'No further record matches.' : 'No record matches.'}<//>`}
    ${next && html`<div class="pages"><a class="button" href=${link(['topics', topic, 'find'], { ...values, from: next })}>Continue</a></div>`}
  `}<//>`;
}

export function Lookup({ names: [topic], values }) {
  const [header, setHeader] = useState(values.header ?? '');
  const [value, setValue] = useState(values.value ?? '');
  const [attempt, setAttempt] = useState(0);
  const submit = (event) => {
    event.preventDefault();
    const to = link(['topics', topic, 'find'], { header, value });
    if (to === location.hash) setAttempt(attempt + 1);
    else go(to);
  };
  return html`
    <${TopicHead} topic=${topic} tab="Find" />
    <form class="search" onSubmit=${submit}>
      <div class="tools">
        <${Field} label="Header name"><input placeholder="none: find a key" value=${header} onInput=${(e) => setHeader(e.target.value)} /><//>
        <${Field} label=${header ? 'Header value' : 'Key'}><input required value=${value} onInput=${(e) => setValue(e.target.value)} /><//>
        <button class="main">Find</button>
      </div>
      <small>Finds exact matches through the index that the topic's setting penstock.index defines.</small>
    </form>
    ${values.value && html`<${Results} key=${`${attempt} ${location.hash}`} topic=${topic} values=${values} />`}
  `;
}
