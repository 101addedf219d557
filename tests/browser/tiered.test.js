// Tests what the console shows of the object store.
import { strict as assert } from 'node:assert';
import { mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { findBarriers, startBrowser } from './browser.js';
import { startDaemon } from './daemon.js';

const folder = mkdtempSync(join(process.env.PENSTOCK_TMP ?? tmpdir(), 'penstock-store-'));
const bucket = join(folder, 'bucket');
let daemon;
let browser;

const produce = () => daemon.command(['produce', '-t', 'history'], 'record\n');

before(async () => {
  mkdirSync(bucket);
  daemon = await startDaemon(`penstock.tier.url=file://${bucket}`, 'penstock.tier.backup=true', 'penstock.tier.stop.timeout.ms=0',
    'penstock.tier.request.timeout.ms=100', 'remote.log.manager.task.interval.ms=50', 'log.retention.check.interval.ms=50');
  daemon.command(['topics', 'create', 'history', '-c', 'remote.storage.enable=true', '-c', 'local.retention.bytes=0']);
  produce();
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
  rmSync(folder, { recursive: true });
});

async function reloadUntil(page, locator) {
  const end = Date.now() + 60000;
  while (!(await locator.waitFor({ timeout: 2000 }).then(() => true, () => false))) {
    assert.ok(Date.now() < end, `the page never shows ${locator}`);
    await page.reload();
  }
}

test('a tiered topic shows where its records are', () =>
  browser.inPage('topics/history/partitions', async (page) => {
    await reloadUntil(page, page.getByRole('cell', { name: 'in the bucket' }));
    await page.getByRole('columnheader', { name: 'To upload' }).waitFor();
    assert.deepEqual(await findBarriers(page), []);
  }));

test('the overview and the disk page show the last backup with its active segments', () => {
  daemon.command(['produce', '-t', 'plain'], `${'x'.repeat(300_000)}\n`);
  return browser.inPage('', async (page) => {
    await reloadUntil(page, page.locator('.numbers > div', { hasText: /^Last backup.*[23]\d\d\s[kK]i?B, up to date/ }));
    await page.getByRole('link', { name: 'Last backup' }).click();
    await page.locator('.facts > div', { hasText: /^Size of the backup[23]\d\d\s[kK]i?B/ }).waitFor();
  });
});

test('the overview leads to the error of the store', () =>
  browser.inPage('', async (page) => {
    renameSync(bucket, `${bucket}.away`);
    produce();
    const finding = page.getByRole('link', { name: 'errors from the object store' });
    await reloadUntil(page, finding);
    await finding.click();
    assert.ok((await page.getByText('Details:').first().innerText()).includes(bucket));
    await page.getByText('Oldest record not backed up').waitFor();
    assert.deepEqual(await findBarriers(page), []);
  }));
