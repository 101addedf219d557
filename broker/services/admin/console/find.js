// Looks up records by key or header, through the topic's index.
import { html, useState } from './preact.js';
import { api, query, usePolled } from './api.js';
import { Empty, Field, Loaded, TopicHead, go, link, useForm } from './parts.js';
import { RecordTable, mergeByTime } from './record_table.js';
import { useZone } from './record_time.js';
import { plural } from './text.js';

function Results({ topic, values }) {
  const { header, value, from } = values;
  const [zone] = useZone();
  const [opened, setOpened] = useState({});
  const polled = usePolled(api`topics/${topic}/find` + query({ ...(header ? { header, value } : { key: value }), from, max_bytes: 1024 }), false);
  if (polled.problem?.code === 'INVALID_CONFIG') {
    return html`<${Empty}>
      This topic has no index for ${header ? 'this header' : 'keys'}. <a href=${link(['topics', topic], header ? { header: `${header}:${value}` } : { key: value })}>Search all records instead</a>,${' '}
      or <a href=${link(['topics', topic, 'settings'], { find: 'penstock.index' })}>add ${header ? `header:${header}` : 'key'} to its setting penstock.index</a>.
    <//>`;
  }
  return html`<${Loaded} from=${polled}>${({ records, next, partitions_left_out, error }) => html`
    ${partitions_left_out > 0 && html`<p class="note">${plural(partitions_left_out, 'partition')} could not be searched (${error}), so records may be missing.</p>`}
    ${records.length > 0 && html`<${RecordTable} topic=${topic} rows=${from || next ? records : mergeByTime(records)} opened=${opened} setOpened=${setOpened} values=${values} zone=${zone} />`}
    ${!records.length && !next && !partitions_left_out && html`<${Empty}>${from ? 'No further record matches.' : 'No record matches.'}<//>`}
    ${next && html`<div class="pages"><a class="button" href=${link(['topics', topic, 'find'], { ...values, from: next })}>Continue</a></div>`}
  `}<//>`;
}

export function Lookup({ names: [topic], values }) {
  const [{ header, value }, bind] = useForm({ header: values.header ?? '', value: values.value ?? '' }, JSON.stringify(values));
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
        <${Field} label="Header name"><input placeholder="none: find a key" ...${bind('header')} /><//>
        <${Field} label=${header ? 'Header value' : 'Key'}><input required ...${bind('value')} /><//>
        <button class="main">Find</button>
      </div>
      <small>Finds exact matches through the index that the topic's setting penstock.index defines.</small>
    </form>
    ${values.value && html`<${Results} key=${JSON.stringify([attempt, values])} topic=${topic} values=${values} />`}
  `;
}
