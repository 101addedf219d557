// One record, with its key, value and headers.
import { html } from './preact.js';
import { api, query, readLines, useDaemon, usePolled } from './api.js';
import { Heading, Loaded, Refused, go, link, useAction } from './parts.js';
import { useZone } from './record_time.js';
import { ANY, RecordFacts, RecordParts, formatsOf } from './record_view.js';

export function OneRecord({ names: [topic, partition, offset], values }) {
  const path = api`topics/${topic}/records/${partition}/${offset}`;
  const polled = usePolled(path + query({ ...ANY, ...formatsOf(values) }), false);
  const { can_write, shows_records } = useDaemon(); // the copy may go to any topic
  const [zone] = useZone();
  const { previous, next } = polled.data || {};
  // compaction and transactions leave gaps, so the neighbour is searched for
  const step = useAction(async (from) => {
    let found = null;
    await readLines(`${api`topics/${topic}/records`}${query({ from, limit: 1, max_bytes: 0, key_format: 'raw', value_format: 'raw', ...ANY })}`, undefined, ({ record }) => (found ??= record));
    if (!found) throw new Error('There are no more records in this direction.');
    go(link(['topics', topic, 'records', partition, String(found.offset)], formatsOf(values)));
  });
  const actions = html`
    ${previous != null && html`<button type="button" disabled=${step.busy} onClick=${() => step.run(`newest:${partition}=${offset}`)}>Previous</button>`}
    ${next != null && html`<button type="button" disabled=${step.busy} onClick=${() => step.run(`at:${partition}=${next}`)}>Next</button>`}
    ${can_write && shows_records && polled.data && html`<a class="button" href=${link(['topics', topic, 'produce'], { copy: `${partition}/${offset}` })}>Resend…</a>`}
  `;
  return html`
    <${Heading} path=${[['Topics', '#/topics'], [topic, link(['topics', topic])]]} title=${`${topic} ${partition}/${offset}`} actions=${actions}>Partition ${partition}, offset ${offset}<//>
    <${Refused} problem=${step.problem} />
    ${shows_records === false && html`<p class="intro">This console does not show the content of records (penstock.http.records).</p>`}
    <${Loaded} from=${polled}>${(record) => html`<${RecordFacts} record=${record} zone=${zone} /><${RecordParts} record=${record} path=${path} />`}<//>
  `;
}
