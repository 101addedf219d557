// The copies of another cluster's topics, with their lag.
import { html } from './preact.js';
import { usePolled } from './api.js';
import { Badge, Empty, Heading, Loaded, Table, link } from './parts.js';
import { NONE, count, plural, span } from './text.js';

const ROWS_MAX = 500;
/** The colour of each state, with the states that need attention first. */
const STATES = { stopped: 'bad', unprotected: 'bad', unknown: 'warn', waiting: 'warn', starting: '', promoting: '', behind: '', caught_up: 'ok', promoted: '' };
const ORDER = Object.keys(STATES);

/** @type {(copy: Api['MirrorCopy'], value: number | null, say: (value: number) => string) => string} */
const lag = (copy, value, say) => (value != null ? say(value) : copy.state.startsWith('promot') ? NONE : 'unknown');

/** @type {{title: string, wide?: boolean, number?: boolean, less?: number, cell: (copy: Api['MirrorCopy']) => unknown}[]} */
const COLUMNS = [
  { title: 'Topic', wide: true, cell: (copy) => html`<a href=${link(['topics', copy.topic])}>${copy.topic}</a>` },
  { title: 'State', cell: (copy) => html`<${Badge} kind=${STATES[copy.state]}>${copy.state.replace('_', ' ')}<//>` },
  { title: 'Partitions', number: true, less: 1, cell: (copy) => count(copy.partitions) },
  { title: 'Lag in records', number: true, less: 2, cell: (copy) => lag(copy, copy.lag_records, count) },
  { title: 'Lag in time', number: true, cell: (copy) => lag(copy, copy.lag_ms, span) },
];

/** @typedef {{topic: string | null, problem: string | null, problem_partition?: number | null}} Problem */

/** @type {{title: string, wide?: boolean, most?: boolean, cell: (row: Problem) => unknown}[]} */
const PROBLEM_COLUMNS = [
  { title: 'Topic', wide: true, cell: (row) => row.topic ?? 'All topics' },
  { title: 'Problem', wide: true, most: true, cell: (row) => (row.problem_partition == null ? row.problem : `Partition ${row.problem_partition}: ${row.problem}`) },
];

/** @param {Problem} row */
const keyOf = (row) => `${row.topic} ${row.problem}`;

/** @param {Api['MirrorCopy']} copy */
const topicOf = (copy) => copy.topic;

/** @param {Api['Mirror']} mirror */
function show({ source, source_problem, groups_problem, may_hide_groups, copies, refused, complete }) {
  const rows = [...copies].sort((a, b) => ORDER.indexOf(a.state) - ORDER.indexOf(b.state)).slice(0, ROWS_MAX);
  const problems = [...rows.filter((copy) => copy.problem), ...refused].slice(0, ROWS_MAX);
  return html`
    ${source && html`<p class="outcome dim">This cluster copies topics from ${source}. ${copies.length > 0 && copies.every((copy) => copy.state === 'promoted') ? 'All copies are promoted, so clients can write to them.' : 'Clients can read a copy, but not write to it until it is promoted.'}</p>`}
    ${source_problem && html`<p class="note bad">The source cannot be read: ${source_problem}</p>`}
    ${groups_problem && html`<p class="note bad">The offsets of groups are not copied: ${groups_problem}</p>`}
    ${copies.some((copy) => copy.at_risk) && html`<p class="note bad">A compacted copy is behind by half of delete.retention.ms or more, and stops if it falls behind by the whole time. Raise that setting at the source.</p>`}
    ${copies.some((copy) => copy.lacks_tiering) && html`<p class="note">The copy of a tiered topic keeps all records on the disk. penstock mirror status prints the command that tiers it.</p>`}
    ${may_hide_groups && html`<p class="note">The source shows no groups. If it has some, give the mirror's user DESCRIBE on them.</p>`}
    ${!complete && html`<p class="note">A broker does not respond, so the state of its partitions is not known.</p>`}
    ${rows.length > 0
      ? html`<${Table} caption="Copies" columns=${COLUMNS} rows=${rows} id=${topicOf} />`
      : html`<${Empty}>${source ? 'There are no copies yet.' : 'Set penstock.mirror.source to copy the topics of another cluster.'}<//>`}
    ${copies.length > rows.length && html`<p class="dim">penstock mirror status also lists the other ${plural(copies.length - rows.length, 'copy', 'copies')}.</p>`}
    ${problems.length > 0 && html`<section>
      <h2>Problems</h2>
      <${Table} caption="Problems" columns=${PROBLEM_COLUMNS} rows=${problems} id=${keyOf} />
    </section>`}`;
}

export const Mirror = () => html`<${Heading}>Mirror<//><${Loaded} from=${usePolled('mirror')}>${show}<//>`;
