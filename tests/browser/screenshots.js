// Takes the manual's screenshots of a real broker with generated data.
//
// Run it in the repository's root, after tests/browser/run has installed its modules:
//     node tests/browser/screenshots.js broker/docs/images
import { join } from 'node:path';
import { startBrowser } from './browser.js';
import { startDaemon } from './daemon.js';

const [folder] = process.argv.slice(2);
const CITIES = ['Oslo', 'Lisbon', 'Kyoto', 'Quito', 'Accra'];
const ORDER = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'long' }, { name: 'total', type: 'double' }, { name: 'city', type: 'string' }] };

/** An hour of orders, as lines for penstock produce -J. */
function* orders() {
  for (let id = 1, ts = Date.now() - 3600e3; ts < Date.now(); id++, ts += Math.round(250 + 90 * Math.sin(ts / 400e3) + 40 * Math.sin(ts / 97e3))) {
    yield `${JSON.stringify({ ts, key: `customer-${id % 977}`, payload: { id, total: ((id * 7919) % 20000) / 100, city: CITIES[id % CITIES.length] } })}\n`;
  }
}

const daemon = await startDaemon();
const command = (line, input) => daemon.command(line.split(' '), input);

async function fill() {
  command('topics create orders -p 3');
  command(`schemas register orders-value - --type avro -r ${daemon.console}registry`, JSON.stringify(ORDER));
  command(`produce -J -t orders -s value=avro -r ${daemon.console}registry`, [...orders()].join(''));
  command('groups reset-offsets nightly-export -t orders --to-offset 2000 --execute');
  command('queues create mail');
  await daemon.post('queues/mail/jobs', { jobs: Array.from({ length: 60 }, (_, i) => ({ body: `{"to":"user${i}@example.com"}`, delay_ms: i < 48 ? 0 : 3600e3 })) });
  const { jobs } = await daemon.post('queues/mail/receive', { limit: 6, wait_ms: 60_000 });
  for (const reason of ['550 no such mailbox', 'the template is missing']) await daemon.post('queues/mail/reject', { receipts: [jobs.pop().receipt], reason });
  command('consume mail.dead -o beginning -c 2');
}

const SHOTS = [
  ['queue', 'queues/mail', 'text=no such mailbox', 570],
  ['records', 'topics/orders?where=total+>+100', 'tr.record', 560],
  ['activity', 'topics/orders/activity', 'canvas', 620],
];

let browser;
try {
  browser = await startBrowser(daemon.console);
  await fill();
  for (const [name, hash, last, height] of SHOTS) {
    await browser.inPage(hash, async (page) => {
      await page.getByRole('button', { name: 'Resume updates' }).click();
      await page.locator(last).first().waitFor();
      await page.waitForFunction(() => !document.querySelector('.loading'));
      await page.mouse.move(0, 0);
      await page.screenshot({ path: join(folder, `console-${name}.png`) });
    }, { viewport: { width: 1160, height } });
  }
} finally {
  await browser?.stop();
  await daemon.stop();
}
