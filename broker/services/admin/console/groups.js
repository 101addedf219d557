// The list of consumer groups, with their lag.
import { html } from './preact.js';
import { query, usePolled } from './api.js';
import { Badge, Empty, Find, Heading, Loaded, Pages, QueueBadge, Table, link, refine } from './parts.js';
import { count, plural, span } from './text.js';

const KINDS = { stalled: 'bad', 'missed records': 'bad', 'no commits': 'warn', behind: 'warn', stopped: 'warn', 'keeping up': 'ok' };
export const isOfRedrives = (group) => group.startsWith('penstock-redrive:');
const TRENDS = { '-1': '↓ catching up', 0: '', 1: '↑ falling behind' };

/** The API also says "keeping up" of a group that has no members and nothing to read. */
export function GroupState({ group, members }) {
  const word = group.word === 'keeping up' && members === 0 ? 'idle' : group.word;
  return html`<${Badge} kind=${word === 'stopped' && group.trend > 0 ? 'bad' : KINDS[word]}>${word}<//>`;
}

/** Formats a time lag: the age of the first record that a group has not read. */
export const late = (seconds) => (seconds == null ? '–' : seconds === 0 ? 'none' : seconds < 1 ? '< 1 second' : span(seconds * 1000));

/** A group's totals are lower bounds while some of its partitions are not known. */
export const totalLag = (g) => `${g.lag_records != null && (g.lag_complete === false || g.uncommitted_records > 0) ? '≥ ' : ''}${count(g.lag_records)}`;
export const totalLate = (g) => (g.lag_s_complete !== false && !g.uncommitted_records ? late(g.lag_s) : g.lag_s >= 1 ? `≥ ${late(g.lag_s)}` : '–');

export const GROUP_COLUMNS = [
  { title: 'Group', name: 'name', wide: true, cell: (g) => html`<a href=${link(['groups', g.group])}>${g.group}</a>${!isOfRedrives(g.group) && html`<${QueueBadge} of=${g} />`}${!g.queue && ['share', 'streams'].includes(g.protocol) && html` <${Badge}>${g.protocol}<//>`}` },
  { title: 'State', cell: (g) => html`<${GroupState} group=${g} members=${g.members} />` },
  { title: 'Members', number: true, less: 2, cell: (g) => count(g.members) },
  { title: 'Lag', name: '-lag', number: true, cell: (g) => html`${totalLag(g)}${g.uncommitted_records > 0 && html` <span class="dim less2">(${count(g.uncommitted_records)} without a commit)</span>`}${g.missed_records > 0 && html` <span class="dim">(${count(g.missed_records)} missed)</span>`}` },
  { title: 'Time lag', number: true, less: 2, cell: totalLate },
  { title: 'Trend', less: 1, cell: (g) => TRENDS[g.trend] },
];

export const Incomplete = ({ of }) => of?.complete === false && html`<p class="note">Some groups may be missing, because a coordinator is down or does not respond.</p>`;

export function Groups({ values }) {
  const { find, after, sort = '-lag' } = values;
  const polled = usePolled(`groups${query({ find, after, sort, limit: 100 })}`);
  const to = (changes) => link(['groups'], { ...values, ...changes });
  return html`
    <${Heading}>Groups<//>
    <${Incomplete} of=${polled.data} />
    <div class="tools"><${Find} label="Search groups" value=${find} /></div>
    <${Loaded} from=${polled}>${({ groups, total, next }) =>
      groups.length > 0
        ? html`<${Table} caption="Groups" columns=${GROUP_COLUMNS} rows=${groups} id=${(g) => g.group} sort=${sort} onSort=${(name) => refine({ sort: name })} />
            <${Pages} what=${plural(total, 'group')} next=${next} after=${after} to=${to} />`
        : html`<${Empty} command=${!find && !after && 'penstock consume orders -G billing'}>${find || after ? 'No group matches.' : 'There are no consumer groups to show.'}<//>`}<//>
  `;
}
