// Takes the screenshot of the manual: a real broker with a few minutes of generated traffic.
//
// Run it in the repository's root, after tests/browser/run has installed its modules:
//     node tests/browser/screenshot.js broker/docs/console.png [SECONDS]
import { spawn } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { startBrowser } from './browser.js';
import { startDaemon } from './daemon.js';

const [path, seconds = 180] = process.argv.slice(2);
const TICK_MS = 100;
// topic: records per tick, and the group that reads it
const TOPICS = { orders: [40, 'billing'], payments: [15, 'ledger'], 'page-views': [150, 'analytics'], shipments: [5, 'notifications'] };

const daemon = await startDaemon('group.initial.rebalance.delay.ms=0');
const clients = [];
function startClient(...args) {
  const client = spawn(`${process.env.PENSTOCK_BUILD ?? 'build/release'}/penstock`, [...args, '-q', '-b', `127.0.0.1:${daemon.port}`], { stdio: ['pipe', 'ignore', 'inherit'] });
  clients.push(client);
  return client;
}

let browser;
try {
  daemon.command(['topics', 'create', ...Object.keys(TOPICS), '-p', '6']);
  const producers = Object.entries(TOPICS).map(([topic, [perTick, group]]) => {
    startClient('consume', '-G', group, '-o', 'beginning', topic);
    return [startClient('produce', '-t', topic), perTick];
  });
  let id = 0;
  const record = () => `${JSON.stringify({ id: ++id, customer: `customer-${id % 977}`, total: (id % 20000) / 100, note: 'x'.repeat(300) })}\n`;
  for (let tick = 0; tick * TICK_MS < seconds * 1000; tick++) {
    const load = 1 + 0.4 * Math.sin(tick / 130) + 0.2 * Math.sin(tick / 47);
    for (const [producer, perTick] of producers) producer.stdin.write(Array.from({ length: Math.round(perTick * load) }, record).join(''));
    await sleep(TICK_MS);
  }
  browser = await startBrowser(daemon.console);
  await browser.inPage('', async (page) => {
    await page.getByRole('button', { name: 'Resume updates' }).click();
    await page.locator('canvas').nth(3).waitFor();
    await page.mouse.move(0, 0);
    await page.screenshot({ path });
  }, { viewport: { width: 1366, height: 800 } });
} finally {
  for (const client of clients) client.kill('SIGKILL');
  await browser?.stop();
  await daemon.stop();
}
