// The cluster's losses of records, on the Disk page.
import { html } from './preact.js';
import { api, mayCluster, send, useDaemon, usePolled } from './api.js';
import { Confirm, Loaded, Table, useDialog } from './parts.js';
import { plural, time } from './text.js';

/** @param {Api['Loss']} loss */
function offsets({ first_offset: first, end_offset: end }) {
  if (first == null) return end == null ? 'not known' : `below ${end}`;
  return end == null ? `from ${first} on` : `${first} to ${end - 1}`;
}

/** @type {{title: string, wide?: boolean, less?: number, cell: (loss: Api['Loss']) => string | number}[]} */
const COLUMNS = [
  { title: 'Partition', wide: true, cell: (loss) => (loss.topic == null ? 'not known' : `${loss.topic}-${loss.partition}`) },
  { title: 'Offsets', wide: true, cell: offsets },
  { title: 'Cause', wide: true, cell: (loss) => loss.reason },
  { title: 'Found', less: 2, cell: (loss) => time(loss.time_ms) },
  { title: 'Broker', less: 1, cell: (loss) => loss.node },
];

/** @param {Api['Loss']} loss */
const keyOf = (loss) => [loss.node, loss.dir, loss.topic, loss.partition, loss.cause, loss.first_offset].join(' ');

/** @param {Api['Loss']} loss */
const mayHaveLeftGap = (loss) => loss.cause === 'end_missing' || loss.cause === 'folder_missing';

/** The dialog keeps the list that was shown when it opened, so that it dismisses no loss that a later poll brings. */
export function Losses() {
  const polled = usePolled('losses');
  const mayDismiss = mayCluster(useDaemon(), 'ALTER');
  const [seen, open, { onClose, onDone }] = useDialog(polled);
  const dismiss = async () => {
    await send('DELETE', api`losses/${seen.digest}`);
    onDone();
  };
  /** @param {Api['Losses']} found */
  const show = (found) => html`
    ${!found.complete && html`<p class="note">A broker does not respond, so its losses of records are not known.</p>`}
    ${found.losses.length > 0 && html`<section>
      <h2>Lost records</h2>
      <p class="note bad">These records are gone from their partitions. Write them again if you can, and then dismiss this report.</p>
      ${found.losses.some(mayHaveLeftGap) && html`<p class="note">
        After a crash, later offsets may be lost too. New records follow after a gap. kafka-go's Reader and kafka-python 2.0 return the gap's marker as a record,
        and a program that waits for the last offset, such as Faust, hangs until you write a record to the partition.
        A reader that advances by a fixed number of offsets, such as Spark with maxOffsetsPerTrigger, can need hours for the gap, so run it once without that limit.
      </p>`}
      ${mayDismiss && html`<div class="tools"><button type="button" onClick=${() => open(found)}>Dismiss</button></div>`}
      <${Table} caption="Lost records" columns=${COLUMNS} rows=${found.losses} id=${keyOf} />
    </section>`}`;
  return html`
    <${Loaded} from=${polled}>${show}<//>
    ${seen && html`<${Confirm} title=${`Dismiss ${plural(seen.losses.length, 'loss', 'losses')}`} button="Dismiss" act=${dismiss} onClose=${onClose}>
      <p>The brokers forget these losses, and the status and the alerts stop reporting them. The records do not come back.</p>
    <//>`}
  `;
}
