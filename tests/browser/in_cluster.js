// Tests the pages of records, the Find tab and the groups on each broker of the cluster that tests/cluster/test_console_pages.py starts.
import { strict as assert } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { button, row, startBrowser } from './browser.js';
import { ORDERS, fillShop, startRegistry } from './shop.js';

const CONSOLES = process.env.CONSOLES.split(' ');
const command = (args, input = '') => execFileSync(`${process.env.PENSTOCK_BUILD}/penstock`, args, { input, encoding: 'utf8' });
const get = async (address, path) => (await fetch(`${address}api/v1/${path}`)).json();

let registry;
let browser;

/** Runs the test on each broker. Every partition has one replica, so two of the brokers must ask another one. */
async function onEachBroker(hash, steps) {
  for (const address of CONSOLES) await browser.inPage(hash, steps, { address });
}

async function awaitEverywhere(path, isReady) {
  const end = Date.now() + 120e3;
  for (const address of CONSOLES) {
    for (let found; !isReady((found = await get(address, path))); await sleep(100)) assert(Date.now() < end, `${address}${path}: ${JSON.stringify(found)}`);
  }
}

before(async () => {
  registry = await startRegistry(Number(process.env.REGISTRY_PORT));
  fillShop({ command });
  command(['topics', 'create', 'parcels', '-p', '3', '-r', '1', '-c', 'penstock.index=key']);
  for (const partition of '012') command(['produce', '-t', 'parcels', '-p', partition, '-K', '|'], `other|x\nwanted|parcel of partition ${partition}\n`);
  command(['groups', 'reset-offsets', 'billing', '-t', 'parcels', '--to-earliest', '--execute']);
  command(['groups', 'reset-offsets', 'workers', '--share', '-t', 'parcels', '--to-earliest', '--execute']);
  await awaitEverywhere('topics/parcels/settings', ({ settings }) => settings?.some(({ name, value }) => name === 'penstock.index' && value === 'key'));
  await awaitEverywhere('groups', ({ groups }) => groups?.length === 2 && groups.every((group) => group.lag_records === 6));
  browser = await startBrowser(CONSOLES[0]);
});
after(async () => {
  await browser?.stop();
  registry?.stop();
});

test('decoded records are listed, opened, filtered and exported', () =>
  onEachBroker('topics/shop?limit=4', async (page) => {
    await row(page, String(ORDERS - 1)).getByText('"SHIPPED"').click();
    await page.getByRole('group', { name: 'Value as JSON' }).getByText('"Rome"').waitFor();
    await page.getByLabel('Filter', { exact: true }).fill('total < 12');
    await page.keyboard.press('Enter');
    await row(page, '0').waitFor();
    assert.deepEqual(await page.locator('tr.record > th').allInnerTexts(), ['1', '0']);
    await button(page, 'Export…').click();
    const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name: 'Download CSV' }).click()]);
    const lines = readFileSync(await download.path(), 'utf8').trimEnd().split('\r\n');
    assert.deepEqual(lines.slice(1).map((line) => line.split(',', 2).join()), ['0,0', '0,1', 'incomplete,']); // one order has no schema
  }));

test('a key is found on all brokers, and leads to its record', () =>
  onEachBroker('topics/parcels/find', async (page) => {
    await page.getByLabel('Key', { exact: true }).fill('wanted');
    await button(page, 'Find').click();
    for (const partition of '012') await page.getByText(`parcel of partition ${partition}`).waitFor();
    await page.getByRole('row').filter({ hasText: 'parcel of partition 2' }).getByRole('link').click();
    await page.getByRole('heading', { name: 'Partition 2, offset 1' }).waitFor();
    await button(page, 'Previous').click();
    await page.getByRole('heading', { name: 'Partition 2, offset 0' }).waitFor();
    await page.getByText('other', { exact: true }).first().waitFor();
  }));

test('looking at groups adds nothing to the errors', async () => {
  await onEachBroker('groups', async (page) => {
    await row(page, 'workers share').getByRole('link').click();
    await page.getByRole('columnheader', { name: 'Start offset' }).waitFor();
    await page.goBack();
    await row(page, 'billing').getByRole('link').click();
    await page.getByRole('link', { name: 'parcels' }).first().waitFor();
  });
  for (const address of CONSOLES) {
    const { errors } = await get(address, 'errors?limit=1000');
    const noise = errors.filter((one) => /^(console|penstock-\d+)$/.test(one.client_id) && /Group|OffsetFetch/.test(one.request) && !/ShareGroupState/.test(one.request));
    assert.deepEqual(noise.filter((one) => /^(NOT_COORDINATOR|GROUP_ID_NOT_FOUND)$/.test(one.error)), []);
  }
});
