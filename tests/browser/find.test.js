// Tests the console's lookup by key or header.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { button, findBarriers, row, startBrowser } from './browser.js';
import { MARKUP, startDaemon } from './daemon.js';

let daemon;
let browser;

before(async () => {
  daemon = await startDaemon();
  daemon.command(['topics', 'create', 'shipments', '-c', 'penstock.index=key,header:order-id']);
  daemon.command(['produce', '-t', 'shipments', '-K', '|', '-H', 'order-id=1042'], `a&b c|${MARKUP}\n${'other|x\n'.repeat(50)}`);
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('look up a key and a header', () =>
  browser.inPage('topics/shipments', async (page) => {
    await page.getByRole('link', { name: 'Find', exact: true }).click();
    await page.getByLabel('Key', { exact: true }).fill('a&b c');
    await button(page, 'Find').click();
    assert.ok((await row(page, '0').innerText()).includes(MARKUP));
    assert.deepEqual(await page.getByRole('rowheader').allInnerTexts(), ['0']);
    assert.deepEqual(await findBarriers(page), []);

    await page.getByLabel('Header name').fill('order-id');
    await page.getByLabel('Header value').fill('1042');
    await button(page, 'Find').click();
    await page.getByRole('link', { name: 'Continue' }).click();
    await row(page, '50').waitFor();

    await page.getByLabel('Header value').fill('7');
    await button(page, 'Find').click();
    await page.getByText('No record matches.').waitFor();
    await page.getByLabel('Header name').fill('colour');
    await button(page, 'Find').click();
    await page.getByText('add header:colour to its setting penstock.index').waitFor();
  }, { allowed: /409/ }));
