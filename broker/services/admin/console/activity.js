// A topic's traffic, the groups that read it, and the settings that differ from the broker's.
import { html, useState } from './preact.js';
import { api, query, usePolled, useTopicRights } from './api.js';
import { Chart, Loaded, Pages, Table, TopicHead, link, options } from './parts.js';
import { GROUP_COLUMNS, Incomplete } from './groups.js';
import { SettingValue } from './settings.js';
import { plural, rate } from './text.js';

const RANGES = { 10: 'Last 10 minutes', 60: 'Last hour', 1440: 'Last day', 10080: 'Last week' };

// not polled, because the broker searches every partition for each point
function Traffic({ topic }) {
  const [minutes, setMinutes] = useState('60');
  const polled = usePolled(`${api`topics/${topic}/rates`}${query({ minutes })}`, false);
  return html`
    <div class="tools">
      <select aria-label="Time range" value=${minutes} onChange=${(e) => setMinutes(e.target.value)}>${options(RANGES)}</select>
      <button type="button" onClick=${polled.load}>Refresh</button>
    </div>
    <${Loaded} from=${polled}>${({ from_ms, step_s, records_per_s: values }) => html`<div class="charts">
      <${Chart} title="Records by timestamp" from=${from_ms + step_s * 1000} step=${step_s * 1000} lines=${[{ name: 'rate', values }]} say=${rate} />
    </div>`}<//>
  `;
}

function Readers({ topic, values }) {
  const polled = usePolled(`groups${query({ topic, sort: '-lag', after: values.after, limit: 100 })}`);
  return html`<h2>Groups that read this topic</h2>
    <${Incomplete} of=${polled.data} />
    <${Loaded} from=${polled}>${({ groups, total, next }) =>
      groups.length > 0
        ? html`<${Table} caption="Groups that read this topic" columns=${GROUP_COLUMNS.filter(({ title }) => title !== 'Trend')} rows=${groups} id=${(g) => g.group} />
            <${Pages} what=${`${plural(total, 'group')}; the lag counts only this topic`} next=${next} after=${values.after} to=${(changes) => link(['topics', topic, 'activity'], changes)} />`
        : html`<p class="dim">No group that you may see has offsets or assigned partitions in this topic.</p>`}<//>`;
}

const SETTINGS = [
  { title: 'Setting', wide: true, cell: (s) => html`<span title=${s.text}>${s.name}</span>` },
  { title: 'Value', wide: true, cell: (s) => html`<${SettingValue} of=${s} />` },
  { title: "The broker's default", wide: true, less: 2, cell: (s) => html`<${SettingValue} of=${{ ...s, value: s.default }} />` },
];

function Changed({ topic }) {
  const polled = usePolled(api`topics/${topic}/settings`, false);
  return html`<h2>Changed settings</h2>
    <${Loaded} from=${polled}>${({ settings }) => {
      const own = settings.filter(({ source }) => source === 'topic');
      return own.length > 0 ? html`<${Table} caption="Changed settings" columns=${SETTINGS} rows=${own} id=${(s) => s.name} />` : html`<p class="dim">This topic uses the broker's defaults.</p>`;
    }}<//>`;
}

export function Activity({ names: [topic], values }) {
  const may = useTopicRights(topic);
  return html`
    <${TopicHead} topic=${topic} tab="Activity" />
    <${Traffic} topic=${topic} />
    <${Readers} topic=${topic} values=${values} />
    ${may('DESCRIBE_CONFIGS') && html`<${Changed} topic=${topic} />`}
  `;
}
