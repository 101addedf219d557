// Fills a broker with the data of a small shop, for the manual's pictures and for the test of every page.
const CITIES = ['Oslo', 'Lisbon', 'Kyoto', 'Quito', 'Accra'];
const ORDER = {
  type: 'record',
  name: 'Order',
  fields: [{ name: 'id', type: 'long' }, { name: 'total', type: 'double' }, { name: 'city', type: 'string' }],
};

/** Yields the orders of the last `minutes`, as lines for penstock produce -J. */
function* orders(minutes) {
  for (let id = 1, ts = Date.now() - minutes * 60e3; ts < Date.now(); id++, ts += Math.round(250 + 90 * Math.sin(ts / 400e3) + 40 * Math.sin(ts / 97e3))) {
    const payload = { id, total: ((id * 7919) % 20000) / 100, city: CITIES[id % CITIES.length] };
    yield `${JSON.stringify({ ts, key: `customer-${id % 977}`, payload })}\n`;
  }
}

/** Creates the Avro topic orders, a group that has stopped, and the queue mail with two dead letters. */
export async function fillShowcase(daemon, minutes) {
  const command = (line, input) => daemon.command(line.split(' '), input);
  command('topics create orders -p 3');
  command(`schemas register orders-value - --type avro -r ${daemon.console}registry`, JSON.stringify(ORDER));
  command(`produce -J -t orders -s value=avro -r ${daemon.console}registry`, [...orders(minutes)].join(''));
  command(`groups reset-offsets nightly-export -t orders --to-offset ${minutes * 33} --execute`);
  command('queues create mail');
  await daemon.post('queues/mail/jobs', { jobs: Array.from({ length: 60 }, (_, i) => ({ body: `{"to":"user${i}@example.com"}`, delay_ms: i < 48 ? 0 : 3600e3 })) });
  const { jobs } = await daemon.post('queues/mail/receive', { limit: 6, wait_ms: 60_000 });
  for (const reason of ['550 no such mailbox', 'the template is missing']) await daemon.post('queues/mail/reject', { receipts: [jobs.pop().receipt], reason });
  command('consume mail.dead -o beginning -c 2');
}
