// The log directories.
import { html } from './preact.js';
import { usePolled } from './api.js';
import { Badge, Heading, Loaded, OneBroker, Table, link } from './parts.js';
import { bytes, seconds } from './text.js';

const COLUMNS = [
  { title: 'Topic', wide: true, cell: (t) => html`<a href=${link(['topics', t.name])}>${t.name}</a>` },
  { title: 'Size', number: true, cell: (t) => bytes(t.bytes) },
];

const Directory = ({ dir }) => html`<section>
  <h2 class="wide">${dir.path} <${Badge} kind=${dir.online ? 'ok' : 'bad'}>${dir.online ? 'online' : 'failed'}<//>
    ${dir.cordoned && html` <${Badge} kind="warn">cordoned<//>`}</h2>
  ${!dir.online && html`<p class="note bad">${dir.reason}. Its partitions are offline until you repair the disk and restart the broker.</p>`}
  ${dir.cordoned && html`<p class="note">This directory gets no new partitions (<code>cordoned.log.dirs</code>). Existing partitions stay.</p>`}
  <dl class="facts">
    <div><dt>Free</dt><dd>${bytes(dir.free_bytes)} of ${bytes(dir.total_bytes)}</dd></div>
    <div><dt>Log size</dt><dd>${bytes(dir.used_bytes)}</dd></div>
    <div><dt>p99 flush latency</dt><dd>${seconds(dir.flush_p99_s)}</dd></div>
  </dl>
  ${dir.topics.length > 0 && html`<${Table} caption=${`Largest topics in ${dir.path}`} columns=${COLUMNS} rows=${dir.topics} id=${(t) => t.name} />`}
</section>`;

export function Disk() {
  const polled = usePolled('dirs');
  return html`
    <${Heading}>Disk<//>
    <${OneBroker}>These log directories<//>
    <${Loaded} from=${polled}>${({ dirs }) => dirs.map((dir) => html`<${Directory} key=${dir.path} dir=${dir} />`)}<//>
  `;
}
