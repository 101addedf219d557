// Tests subscriptions, the headers and times of jobs, and the filter of dead letters in the console.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { button, findBarriers, startBrowser, submit } from './browser.js';
import { startDaemon } from './daemon.js';

let daemon;
let browser;

const lines = (...words) => daemon.command([...words, '-J']).trim().split('\n').filter(Boolean).map((line) => JSON.parse(line));

before(async () => {
  daemon = await startDaemon('offsets.topic.num.partitions=1', 'share.coordinator.state.topic.num.partitions=1');
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('subscribe a queue, and send a job with headers and a time', async () => {
  daemon.command(['topics', 'create', 'signups']);
  daemon.command(['queues', 'create', 'greet']);
  await browser.inPage('queues/greet', async (page) => {
    await button(page, 'Edit rules…').click();
    await page.getByLabel('Subscribe to topic').fill('signups');
    await page.getByLabel('Only records where').fill("key = 'a:1'");
    await submit(page, 'Save');
    await page.locator('.facts dd', { hasText: "key = 'a:1'" }).waitFor();
    await button(page, 'Send a job…').click();
    await page.getByLabel('Body').fill('hello');
    await page.getByLabel('Headers').fill('region=eu\n');
    await page.getByLabel('Run at').fill('2099-01-02T09:00');
    await submit(page, 'Send');
    await page.locator('dialog').waitFor({ state: 'detached' });
  });
  const [{ headers }] = lines('consume', 'greet.later', '-o', 'beginning', '-c', '1');
  assert.deepEqual(headers.slice(0, 3), ['region', 'eu', 'penstock-deliver-at']);
  assert.ok(Math.abs(Number(headers[3]) - Date.UTC(2099, 0, 2, 9)) <= 14 * 3_600_000);
});

test('redrive and discard only the dead letters that match', async () => {
  daemon.command(['queues', 'create', 'failing']);
  daemon.command(['queues', 'send', 'failing', '{"n":0}', '{"n":1}', '{"n":2}', '{"n":3}']);
  daemon.command(['queues', 'receive', 'failing', '-c', '4', '--ack', 'reject']);
  daemon.command(['consume', 'failing.dead', '-o', 'beginning', '-c', '4']);
  await browser.inPage('queues/failing', async (page) => {
    await page.getByLabel('Condition').fill('n = 1');
    await button(page, 'Filter').click();
    await page.getByText('1 matching dead letter not sent back').waitFor();
    assert.deepEqual(await findBarriers(page), []);
    await button(page, 'Discard matching…').click();
    await page.getByLabel('to confirm').fill('failing');
    await submit(page, 'Discard');
    await page.getByText('1 dead letter discarded.').waitFor();
    await page.getByLabel('Condition').fill('n > 0');
    await page.getByLabel('Reason contains').fill('rejected');
    await button(page, 'Filter').click();
    await page.getByText('2 matching dead letters not sent back').waitFor();
    await button(page, 'Redrive matching…').click();
    await button(page, 'Preview').click();
    await button(page, 'Send back').click();
    await page.getByText('2 records sent back.').waitFor();
  });
  assert.deepEqual(lines('queues', 'dead-letters', 'failing').map(({ body }) => body), ['{"n":0}']);
});
