// Takes the screenshot of the manual: a topic of a real broker, with an hour of generated records.
//
// Run it in the repository's root, after tests/browser/run has installed its modules:
//     node tests/browser/screenshot.js broker/docs/console.png
import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { button, logIn, startBrowser } from './browser.js';
import { startSecuredDaemon } from './daemon.js';

const [path] = process.argv.slice(2);
const LIVE_SECONDS = 25; // the rate needs two samples, ten seconds apart

let id = 0;
/** The records of one second, as lines for penstock produce -J. */
function recordsAt(ts) {
  const load = 1 + 0.4 * Math.sin(ts / 400e3) + 0.2 * Math.sin(ts / 97e3);
  const record = () => ({ ts, key: `customer-${++id % 977}`, payload: JSON.stringify({ id, total: (id % 20000) / 100, status: 'paid' }) });
  return Array.from({ length: Math.round(12 * load) }, () => `${JSON.stringify(record())}\n`).join('');
}

const daemon = await startSecuredDaemon('group.initial.rebalance.delay.ms=0');
const clients = [];
function startClient(...args) {
  const client = spawn(`${process.env.PENSTOCK_BUILD ?? 'build/release'}/penstock`, [...args, '-q', '-b', `127.0.0.1:${daemon.port}`], { stdio: ['pipe', 'ignore', 'inherit'] });
  clients.push(client);
  return client;
}

let browser;
try {
  daemon.command(['users', 'add', 'root'], 'secret\n');
  daemon.command(['topics', 'create', 'orders', '-p', '6', '-c', 'retention.ms=259200000', '-c', 'retention.bytes=5000000000']);
  const from = Date.now() - 3600e3;
  daemon.command(['produce', '-J', '-t', 'orders'], Array.from({ length: 3600 }, (_, second) => recordsAt(from + second * 1000)).join(''));
  daemon.command(['groups', 'reset-offsets', 'nightly-export', '-t', 'orders', '--to-offset', '4000', '--execute']);
  for (const group of ['billing', 'billing', 'shipping']) startClient('consume', '-G', group, '-o', 'beginning', 'orders');
  const producer = startClient('produce', '-J', '-t', 'orders');
  setInterval(() => producer.killed || producer.stdin.write(recordsAt(Date.now())), 1000).unref();
  await sleep(LIVE_SECONDS * 1000);
  browser = await startBrowser(daemon.console);
  await browser.inPage('topics/orders/activity', async (page) => {
    await logIn(page, 'root');
    await button(page, 'Resume updates').click();
    for (const text of ['shipping', 'retention.ms']) await page.getByText(text).waitFor();
    await page.locator('canvas').waitFor();
    await page.mouse.move(0, 0);
    await page.screenshot({ path });
  }, { viewport: { width: 1366, height: 860 }, allowed: /401/ });
} finally {
  for (const client of clients) client.kill('SIGKILL');
  await browser?.stop();
  await daemon.stop();
}
