// Tests the pages of records with decoded data.
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { button, findBarriers, row, startBrowser } from './browser.js';
import { MARKUP, startDaemon } from './daemon.js';
import { FIRST_MS, fillShop, startRegistry } from './shop.js';

let registry;
let daemon;
let browser;
const inPage = (...values) => browser.inPage(...values);
const offsets = (page) => page.locator('tr.record > th').allInnerTexts();
const found = (page, text) => page.getByRole('status').filter({ hasText: text }).waitFor();

before(async () => {
  registry = await startRegistry();
  daemon = await startDaemon(`schema.registry.url=${registry.url}`, 'schema.registry.timeout.ms=3600000');
  fillShop(daemon);
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
  registry?.stop();
});

test('decoded: a record opens in place, and its JSON folds', () =>
  inPage('topics/shop?limit=4', async (page) => {
    assert.match(await row(page, '119').innerText(), /4215\s+\{"id": 9007199254741112, "state": "SHIPPED", "total": 173.02,/);
    assert.match(await row(page, '117').innerText(), /Not decoded: schema 9: the registry does not have it/);
    await row(page, '119').getByText('"SHIPPED"').click();
    const value = page.getByRole('group', { name: 'Value as JSON' });
    assert((await value.innerText()).includes(`"note": "${MARKUP}"`));
    await value.getByRole('button', { name: 'customer' }).press('Enter');
    await value.getByText('3 fields').waitFor();
    assert.doesNotMatch(await value.innerText(), /Rome/);
    assert.deepEqual(await findBarriers(page), []);
    await button(page, 'Record 0/119').click();
    await button(page, 'Record 0/118').click();
    await page.getByText('Thank you.').waitFor(); // beyond what the list has loaded
    assert.equal(await page.locator('main img').count(), 0);
  }));

test('decoded: filter, choose columns and export', () =>
  inPage('topics/shop?limit=4', async (page) => {
    await page.getByLabel('Filter', { exact: true }).fill('total > Rome');
    await page.keyboard.press('Enter');
    await page.getByRole('alert').getByText('expected a number, or text in quotes').waitFor();
    await page.getByLabel('Filter', { exact: true }).fill("offset < 100 and (total < 12 or customer.city = 'Rome' and total > 140)");
    await page.keyboard.press('Enter');
    await row(page, '0').waitFor();
    assert.deepEqual(await offsets(page), ['99', '95', '1', '0']);
    await button(page, 'Columns…').click();
    await page.getByLabel('customer.name').check();
    await page.getByLabel('items[*].sku').check();
    await button(page, 'Show').click();
    await page.getByRole('cell', { name: '["SKU-101", "SKU-102"]', exact: true }).waitFor();
    await page.getByRole('columnheader', { name: 'customer.name' }).waitFor();
    await button(page, 'Export…').click();
    const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name: 'Download CSV' }).click()]);
    const lines = readFileSync(await download.path(), 'utf8').trimEnd().split('\r\n');
    assert.deepEqual([download.suggestedFilename(), lines.length], ['shop.csv', 5]);
    assert(lines[4].endsWith(',"\'=HYPERLINK(""x"")","[""SKU-199""]"'), lines[4]);
  }, { allowed: /400/ }));

test('decoded: times are shown and entered in the chosen zone', () =>
  inPage(`topics/shop?limit=4&from=t${FIRST_MS + 59 * 60e3}`, async (page) => {
    await page.getByLabel('Time zone').selectOption('Europe/Berlin');
    await page.getByRole('columnheader', { name: 'Time (Europe/Berlin)' }).waitFor();
    assert.match(await row(page, '59').innerText(), /2024-03-31 01:59:00.000/);
    assert.match(await row(page, '60').innerText(), /2024-03-31 03:00:00.000/);
    await page.getByText('More filters').click();
    await page.getByLabel('Until').fill('2024-03-31T03:01');
    await button(page, 'Search').click();
    await found(page, /^3 records$/);
    assert.deepEqual(await offsets(page), ['59', '60', '61']);
    await page.reload();
    assert.equal(await page.getByLabel('Until (Europe/Berlin)').inputValue(), '2024-03-31T03:01');
  }, { timezoneId: 'America/New_York' }));

test('decoded: going back keeps the rows, the open record and the scroll position', () =>
  inPage('topics/shop?limit=20', async (page) => {
    await button(page, 'Load more').click();
    await button(page, 'Record 0/85').click();
    await page.getByRole('group', { name: 'Value as JSON' }).waitFor();
    const top = await page.evaluate(() => new Promise((resolve) => {
      addEventListener('scroll', () => scrollY === 1500 && resolve(scrollY));
      history.scrollRestoration = 'manual'; // the browser must not do the page's work
      scrollTo(0, 1500);
    }));
    await row(page, '84').getByRole('link').evaluate((a) => a.click());
    await page.getByRole('heading', { name: 'Partition 0, offset 84' }).waitFor();
    let searches = 0;
    page.on('request', (request) => (searches += request.url().includes('/records?')));
    await page.goBack();
    await page.waitForFunction((wanted) => scrollY === wanted, top);
    assert.deepEqual([(await offsets(page)).length, await page.locator('tr.details').count(), searches], [40, 1, 0]);
  }));

test('decoded: JSON that is cut, deep or broken is still shown', () =>
  inPage('topics/shop?limit=1', async (page) => {
    const parsed = await page.evaluate(async (texts) => {
      const { parseJson } = await import('./console/record_json.js');
      const flat = (node) => (node?.items ? `${node.open}${node.items.map(flat).join('|')}` : (node?.text ?? null));
      return texts.map(([text, isCut]) => flat(parseJson(text, isCut)));
    }, [['{"a":[1.10,"\\u00e9"]} ', false], ['{"a":[1,"unfin', true], ['{"a":1,"b', true], ['{"a":[1,"unfin', false], ['[1,]', true], ['[1] x', false], ['['.repeat(9000), true]]);
    assert.deepEqual(parsed, ['{[1.10|"é"', '{[1|"unfin…', '{1|"b…', null, null, null, null]);
  }));
