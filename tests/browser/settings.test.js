// Tests the dialogs that change settings or delete a topic, and the disk limit on the Disk page.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { button, findBarriers, row, startBrowser, submit } from './browser.js';
import { startDaemon } from './daemon.js';
import { cutOff, look } from './screens.js';

const LIMIT = 'penstock.log.dir.retention.bytes';

let daemon;
let browser;

const penstock = (line, input) => daemon.command(line.split(' '), input);
const fill = (topic, count, bytes = 1) => penstock(`produce -t ${topic}`, `${'x'.repeat(bytes)}\n`.repeat(count));
const valueOf = (resource, name) => JSON.parse(penstock(`configs describe ${resource} ${name} -J`)).value;
const field = (page) => page.getByRole('dialog').getByLabel('Value');
const says = (page, text) => page.getByRole('dialog').getByText(text).first().waitFor();

before(async () => {
  daemon = await startDaemon('offsets.topic.num.partitions=1', 'num.partitions=1', 'log.cleaner.backoff.ms=20000');
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
  assert.deepEqual(cutOff, []);
});

test('a reset names the value that then applies, and shows what that deletes', () => {
  penstock(`cluster defaults ${LIMIT}=10MB --execute`);
  penstock(`configs set -n 1 ${LIMIT}=200MB`);
  fill('orders', 24, 500_000);
  return browser.inPage('settings?find=disk+limit', async (page) => {
    await button(page, LIMIT).click();
    await says(page, 'Default: 10MB');
    await button(page, 'Reset to default').click();
    for (const text of ['200MB → 10MB', 'MB of orders']) await says(page, text);
    await look(page, 'settings-reset');
    assert.deepEqual(await findBarriers(page), []);
    assert.equal(valueOf('-n 1', LIMIT), '200MB');
    await submit(page, 'Reset');
    await page.getByRole('cell', { name: 'all brokers' }).waitFor();
    penstock(`cluster defaults ${LIMIT}= --execute`);
    penstock('topics delete orders');
  });
});

test('compaction needs a confirmation that Enter does not give, and an outdated plan is replaced', () => {
  fill('keyless', 3);
  return browser.inPage('topics/keyless/settings', async (page) => {
    await button(page, 'cleanup.policy').click();
    await field(page).fill('compact');
    await page.keyboard.press('Enter');
    await says(page, 'up to 3 records of keyless');
    await page.getByRole('dialog').locator('.danger:enabled').waitFor();
    await field(page).click();
    await page.keyboard.press('Enter');
    fill('keyless', 1000);
    await button(page, 'Save anyway').click();
    for (const text of ['nothing was changed', 'up to 1003 records of keyless']) await says(page, text);
    assert.equal(valueOf('-t keyless', 'cleanup.policy'), 'delete');
    await look(page, 'settings-plan');
    await submit(page, 'Save anyway');
    await page.locator('.key-figures').getByText('compacted').waitFor();
    await button(page, 'cleanup.policy').click();
    await field(page).fill('');
    await submit(page, 'Save');
    await page.locator('.key-figures').getByText('unlimited').waitFor();
  }, { allowed: /409/ });
});

test('the page offers only changes that can work, and shows the present values', () =>
  browser.inPage('settings?all=1', async (page) => {
    await row(page, 'ssl.keystore.location').getByText('settings file').waitFor();
    await row(page, 'log.retention.ms').getByText('7 days').waitFor();
    await button(page, 'log.cleaner.backoff.ms').click();
    await says(page, "In the broker's file: 20000");
    assert.equal(await button(page, 'Reset to default').count(), 0);
    await page.goto(`${daemon.console}#/settings?find=log.retention.ms`);
    await button(page, 'log.retention.ms').waitFor();
    penstock('configs set -n 1 log.retention.ms=9d');
    await page.getByText('9 days').waitFor();
  }));

test("a topic's deletion names its present size and what depends on it", () => {
  penstock('topics create source');
  return browser.inPage('topics/source/settings', async (page) => {
    await button(page, 'retention.ms').waitFor();
    fill('source', 200, 1000);
    penstock('topics create copy -c penstock.copy.of=source');
    penstock('consume -G billing -o beginning -c 1 source');
    await button(page, 'Delete topic…').click();
    for (const text of [/about 200 records, 20\d kB/i, 'the filtered topic copy stops', /groups read it.*billing/]) await says(page, text);
    await look(page, 'topic-deletion');
    fill('source', 1000);
    await page.getByRole('dialog').getByRole('textbox').fill('source');
    await button(page, 'Delete').click();
    for (const text of ['nothing was deleted', 'about 1,200 records']) await says(page, text);
    await submit(page, 'Delete');
    assert.doesNotMatch(penstock('topics list -q'), /source/);
  }, { allowed: /40[49]/ });
});

test('a dialog deletes nothing of a later topic of the same name', async () => {
  for (const [tab, title] of [['settings', 'Delete topic…'], ['partitions', 'Delete records…']]) {
    fill('twice', 3);
    await browser.inPage(`topics/twice/${tab}`, async (page) => {
      await button(page, title).click();
      if (tab === 'partitions') await page.getByLabel('Before offset').fill('2');
      await says(page, /about 3 records|up to 2 records/);
      await page.getByLabel('to confirm').fill('twice');
      penstock('topics delete twice');
      fill('twice', 5);
      if (tab === 'settings') {
        await button(page, 'Delete').click();
        for (const text of ['nothing was deleted', 'about 5 records']) await says(page, text);
      }
      await button(page, 'Delete').click();
      await says(page, 'deleted and created again');
      await look(page, `later-topic-${tab}`);
      assert.match(penstock('topics delete twice --dry-run'), /5 records/);
    }, { allowed: /40[49]/ });
    penstock('topics delete twice');
  }
});

test('the Disk page sets the limit for all brokers, and says when it cannot be met', () => {
  const names = Array.from({ length: 21 }, (_, i) => `small${i}`);
  penstock('topics create kept -c retention.ms=-1');
  fill('kept', 24, 500_000);
  penstock(`topics create ${names.join(' ')}`);
  names.forEach((name) => fill(name, 1));
  return browser.inPage('disk', async (page) => {
    await page.getByText(/^The largest 20 of 2\d topics/).waitFor();
    await button(page, 'Set disk limit…').click();
    await field(page).fill('10MB');
    await button(page, 'Save').click();
    await says(page, 'cannot meet its limit');
    await look(page, 'disk-limit-plan');
    await submit(page, 'Save anyway');
    assert.match(penstock('cluster defaults'), /retention\.bytes=10MB/);
    await page.goto(`${daemon.console}#/`);
    await page.getByRole('link', { name: /more records to keep/ }).click();
    await page.getByText('above its limit').waitFor();
    await page.getByText('of the topic kept, which has no retention').waitFor();
    await look(page, 'disk-limit-exceeded');
  });
});
