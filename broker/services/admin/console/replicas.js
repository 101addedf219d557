// Describes the replicas of a partition in words.
import { html } from './preact.js';
import { Badge } from './parts.js';
import { plural } from './text.js';

const STATES = { behind: 'out of sync', copying: 'being added', failed: 'disk failed', down: 'down' };
const WHY = {
  behind: (id) => `broker ${id} is out of sync`,
  copying: (id) => `broker ${id} is being added`,
  failed: (id) => `the disk of broker ${id} has failed`,
  down: (id) => `broker ${id} is down`,
};

export const lacking = ({ replicas }) => replicas.filter(({ state }) => WHY[state]);

/** "broker 3 is down, 10 records behind" */
export const why = ({ broker, state, lag }) => WHY[state](broker) + (lag > 0 ? `, ${plural(lag, 'record')} behind` : '');

/** Lists the in-sync replicas ("1, 2"), and shows a badge for each other replica. */
export const Replicas = ({ of }) => html`
  ${of.replicas.filter(({ state }) => !WHY[state]).map(({ broker }) => broker).join(', ')}
  ${lacking(of).map((replica) => html` <${Badge} kind=${replica.state === 'copying' ? '' : 'warn'}>${replica.broker} ${STATES[replica.state]}<//>`)}
`;
