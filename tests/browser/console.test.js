// Tests each task of the console once, in a real browser with a real broker.
import { strict as assert } from 'node:assert';
import { readFileSync, readdirSync } from 'node:fs';
import { connect } from 'node:net';
import { after, before, test } from 'node:test';
import { button, findBarriers, row, startBrowser } from './browser.js';
import { LARGE, MARKUP, fill, startDaemon } from './daemon.js';

let daemon;
let browser;
const inPage = (...values) => browser.inPage(...values);

before(async () => {
  daemon = await startDaemon();
  fill(daemon);
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('find a topic', () =>
  inPage('topics', async (page) => {
    await row(page, 'payments').waitFor();
    await page.keyboard.press('/');
    await page.keyboard.type('ORDERS', { delay: 100 }); // slower than the filter's debounce
    await page.getByText('1 topic').waitFor();
    assert.match(await row(page, 'orders').innerText(), /≈ 8/);
    await button(page, 'Size').click();
    await page.locator('th[aria-sort=descending]').waitFor();
    await page.waitForURL(/find=ORDERS/); // every view has a URL
  }));

test('look at the newest records of a topic', () =>
  inPage('topics', async (page) => {
    await page.getByRole('link', { name: 'orders' }).click();
    await page.getByText('8 records').waitFor();
    const offsets = await page.getByRole('rowheader').allInnerTexts();
    assert.deepEqual(offsets, ['7', '6', '5', '4', '3', '2', '1', '0']);
    assert.match(await row(page, '2').innerText(), /=1\+1\s+null/);
    assert.match(await row(page, '3').innerText(), /null\s+empty/);
    assert.match(await row(page, '4').innerText(), /Grüße\s+世界 🎉/);
    assert.match(await row(page, '5').innerText(), /binary\s+00 00 00 00 11 ff fe/);
    assert.equal(await page.locator('main img').count(), 0);
  }));

test('search records', () =>
  inPage('topics/orders', async (page) => {
    await page.getByLabel('Value contains').fill('needle');
    await button(page, 'Search').click();
    await page.getByText('2 records').waitFor();
    await page.getByText('More filters').click();
    await page.getByLabel('Header').fill('trace:nowhere');
    await page.keyboard.press('Enter');
    await page.getByText('No record matches').waitFor();
  }));

test('follow a topic', () =>
  inPage('topics/payments', async (page) => {
    const produce = (text) => daemon.command(['produce', '-t', 'payments', '-p', '1'], text);
    produce('first\n');
    await page.getByRole('link', { name: 'Follow' }).click();
    await page.getByText('waiting for more').waitFor();
    produce('second\nthird\n'); // at once, so that these records are both new and in the tail
    await page.getByText('3 records, waiting for more').waitFor();
    assert.deepEqual(await page.getByRole('cell', { name: /first|second|third/ }).allInnerTexts(), ['third', 'second', 'first']);
    await button(page, 'Stop').click();
    await page.getByText('3 records; stopped').waitFor();
  }));

test('open a record', () =>
  inPage('topics/orders/records/0/0', async (page) => {
    const value = page.getByRole('region', { name: 'Value as JSON' });
    assert.equal(await value.innerText(), `{\n  "id": ${LARGE},\n  "price": 1.10,\n  "needle": true\n}`);
    assert.match(await row(page, MARKUP).innerText(), /null/);
    await page.getByLabel('Show the value as').selectOption('Bytes');
    await page.getByText('000000  7b 22 69 64').waitFor();
    await button(page, 'Next').click();
    await page.getByRole('heading', { name: 'Partition 0, offset 1' }).waitFor();
    assert.equal(await page.getByRole('region', { name: 'Value as Text' }).innerText(), MARKUP);
    await button(page, 'Previous').click();
    await page.getByRole('heading', { name: 'Partition 0, offset 0' }).waitFor();
    assert.equal(await button(page, 'Previous').count(), 0); // this is the first record
  }));

test('see which groups are behind, and where', () =>
  inPage('groups', async (page) => {
    assert.match(await row(page, 'billing').innerText(), /stopped\s+0\s+2/);
    await page.getByRole('link', { name: 'billing' }).click();
    await page.getByRole('heading', { name: 'billing' }).waitFor();
    assert.match(await row(page, 'orders').first().innerText(), /orders\s+0\s+6\s+8\s+2/);
  }));

test('reset offsets', () =>
  inPage('groups/billing', async (page) => {
    await page.getByRole('link', { name: 'Reset offsets…' }).click();
    await page.getByLabel('Reset to').selectOption('earliest');
    await button(page, 'Preview').click();
    await page.getByText('6 records will be read again').waitFor();
    await page.getByRole('button', { name: /^Reset \d partition/ }).click();
    await page.getByText(/^Done/).waitFor();
    assert.match(daemon.command(['groups', 'describe', 'billing']), /orders +0 +0 +8/);
  }));

test('resend a record with changes', () =>
  inPage('topics/orders/records/0/0', async (page) => {
    await page.getByRole('link', { name: 'Resend…' }).click();
    const value = page.getByRole('textbox', { name: 'Value', exact: true });
    await value.fill(`{"id":${LARGE}`);
    await button(page, 'Send').click();
    await page.getByText('not valid JSON').waitFor();
    await value.fill(`{"id":${LARGE},"again":[]}`);
    await page.getByLabel('Partition').fill('1');
    await button(page, 'Send').click();
    await page.getByRole('heading', { name: 'Partition 1, offset 0' }).waitFor();
    assert.equal(daemon.command(['consume', 'orders', '-p', '1', '-o', 'beginning', '-e', '-f', '%k %s %h']), `customer-1 {"id":${LARGE},"again":[]} trace=abc,${MARKUP}=`);
  }));

test('a resent record and its copied command keep line endings and binary headers', () =>
  inPage('topics', async (page) => {
    daemon.command(['produce', '-J', '-t', 'payments', '-p', '2'], `${JSON.stringify({ payload: 'a\r\nb', headers_base64: ['aA==', '/wA='] })}\n`);
    await page.evaluate(() => (location.hash = '#/topics/payments/produce?copy=2/0'));
    await page.getByRole('textbox', { name: 'Value', exact: true }).fill('a\nb\nc');
    await page.getByLabel('Partition').fill('2');
    await page.evaluate(() => (navigator.clipboard.writeText = async (text) => (globalThis.copied = text)));
    await page.waitForFunction((port) => {
      [...document.querySelectorAll('form .buttons button')].at(-1).click();
      return globalThis.copied?.includes(`-b 127.0.0.1:${port} `);
    }, daemon.port);
    assert((await page.evaluate(() => globalThis.copied)).includes('"payload":"a\\r\\nb\\r\\nc","headers_base64":["aA==","/wA="]'));
    await button(page, 'Send').click();
    await page.getByRole('heading', { name: 'Partition 2, offset 1' }).waitFor();
    assert.equal(daemon.command(['consume', 'payments', '-p', '2', '-o', '1', '-e', '-f', '%s']), 'a\r\nb\r\nc');
  }));

test('loaded rows are still there after a look at one of them', () =>
  inPage('topics/orders?partition=0&limit=3', async (page) => {
    await button(page, 'Load more').click();
    await row(page, '2').getByRole('link').click();
    await page.getByText(/UTC\+05:30/).waitFor();
    await page.goBack();
    await page.getByRole('columnheader', { name: /Time \(Asia\// }).waitFor();
    assert.deepEqual(await page.getByRole('rowheader').allInnerTexts(), ['7', '6', '5', '4', '3', '2']);
  }, { timezoneId: 'Asia/Kolkata' }));

test('a search that could not see everything does not report that nothing matches', () =>
  inPage('topics/orders?path=$.id&equals=0', async (page) => {
    await page.getByText(/could not be applied to \d+ records/).waitFor();
    assert.equal(await page.getByText(/No record matches|^0 records/).count(), 0);
    await page.route('**/topics/empty/records?*', (route) => route.fulfill({ body: `${JSON.stringify({ end: { reason: 'end', resume: null, held_back_by_transactions: 6 } })}\n` }));
    await page.evaluate(() => (location.hash = '#/topics/empty'));
    await page.getByRole('link', { name: 'Show uncommitted records' }).click();
    await page.waitForURL(/isolation=read_uncommitted/);
    assert.equal(await page.getByText(/no records|^0 records/i).count(), 0);
  }));

test('a group named ".." can be opened', () =>
  inPage('groups', async (page) => {
    daemon.command(['groups', 'reset-offsets', '..', '-t', 'orders:0', '--to-offset', '5', '--execute']);
    await page.reload();
    await page.getByRole('link', { name: '..', exact: true }).click();
    assert.match(await row(page, 'orders').first().innerText(), /orders\s+0\s+5\s+8\s+3/);
  }));

test('numbers and bytes are shown without distortion', () =>
  inPage('disk', async (page) => {
    const shown = await page.evaluate(async () => {
      const { byteRate, meaning, readFramed } = await import('./console/text.js');
      return [byteRate(977.679), meaning('-2', 'ms'), readFramed({ base64: 'AAAAAAAAACo=' }), readFramed({ base64: 'AAABm1hQAAA=' })];
    });
    assert.deepEqual(shown, ['978 B/s', 'same as retention.ms', null, null]);
  }));

test('the table of connections fits a laptop', () =>
  inPage('topics', async (page) => {
    const one = { id: '1', address: '[2001:db8:85a3::8a2e:370:7334]:54321', client_id: 'consumer-warehouse-inventory-1-5f3c9a7e-8d21', user: 'warehouse', software: 'confluent-kafka-python', version: '2.6.1-rdkafka-2.6.1', listener: 'SASL_PLAINTEXT', age_s: 86399, idle_s: 3599, requests: 123456789, received_bytes: 999e6, sent_bytes: 999e6, waiting_bytes: 999e3 };
    await answer(page, 'connections*', { total: 1, next: null, connections: [one] });
    await page.getByRole('link', { name: 'Connections' }).click();
    assert(await page.getByRole('region', { name: 'Connections' }).evaluate((table) => table.scrollWidth <= table.clientWidth));
  }, { viewport: { width: 1366, height: 768 } }));

test('create a topic using only the keyboard', () =>
  inPage('', async (page) => {
    const press = async (...keys) => {
      for (const key of keys) await page.keyboard.press(key);
    };
    const focused = () => page.evaluate(() => document.activeElement.textContent);
    await press('t');
    await page.getByRole('heading', { name: 'Topics' }).waitFor();
    while ((await focused()) !== 'Create topic') await press('Tab');
    await press('Enter');
    await page.getByRole('dialog').waitFor();
    await press('Escape');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    assert.equal(await focused(), 'Create topic');
    await press('Enter');
    await page.keyboard.type('by-keyboard');
    await press('Enter');
    await page.getByText('This topic has no records yet').waitFor();
  }));

test('a dialog that is opened again within a frame stays open', () =>
  inPage('topics', async (page) => {
    await button(page, 'Create topic').click();
    for (const way of ['escape', 'button']) {
      const open = await button(page, 'Create topic').evaluate(async (opener, way) => {
        const dialog = document.querySelector('dialog');
        const closed = new Promise((resolve) => dialog.addEventListener('close', () => setTimeout(resolve)));
        if (way === 'escape') dialog.requestClose();
        else dialog.querySelector('[aria-label=Close]').click();
        await new Promise(queueMicrotask); // the page is drawn, but no frame has passed
        opener.click();
        await closed;
        return document.activeElement.matches('dialog[open] input');
      }, way);
      assert(open, way);
    }
  }));

test('a delayed filter does not undo a later navigation', () =>
  inPage('topics', async (page) => {
    await row(page, 'orders').waitFor();
    await page.clock.install({ time: 0 });
    await page.clock.pauseAt(3600e3);
    await page.getByLabel('Search topics').fill('o');
    await button(page, 'Size').click();
    await page.clock.runFor(1000);
    assert.equal(await page.evaluate(() => location.hash), '#/topics?sort=-bytes&find=o');
    await page.route('**/groups.js', () => {}); // the next screen's script never arrives
    await page.getByLabel('Search topics').fill('or');
    await page.getByRole('link', { name: 'Groups' }).click();
    await page.clock.runFor(1000);
    assert.equal(await page.evaluate(() => location.hash), '#/groups');
  }));

test('text typed in the first frame of a search is kept', () =>
  inPage('topics', async (page) => {
    await page.evaluate(() => {
      new MutationObserver((_, observer) => {
        const input = document.querySelector('form.search [data-find]');
        if (!input) return;
        observer.disconnect();
        input.value = 'needle';
        input.dispatchEvent(new Event('input'));
      }).observe(document.body, { childList: true, subtree: true });
    });
    await page.getByRole('link', { name: 'orders' }).click();
    await page.getByText('customer-1').first().waitFor();
    assert.equal(await page.getByLabel('Value contains').inputValue(), 'needle');
  }));

test('change a setting, and delete a topic', () =>
  inPage('topics/doomed/settings', async (page) => {
    await button(page, 'retention.ms').click();
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('Value').fill('soon');
    await button(dialog, 'Save').click();
    assert.match(await dialog.getByRole('alert').innerText(), /retention\.ms|number/);
    await dialog.getByLabel('Value').fill('172800000');
    await button(dialog, 'Save').click();
    await dialog.waitFor({ state: 'detached' });
    await page.getByRole('definition').getByText('2 days').waitFor();
    await button(page, 'Delete topic…').click();
    assert.equal(await button(dialog, 'Delete').isDisabled(), true);
    await dialog.getByRole('textbox').fill('doomed');
    await button(dialog, 'Delete').click();
    await page.getByRole('heading', { name: 'Topics' }).waitFor();
    assert.doesNotMatch(daemon.command(['topics', 'list']), /doomed/);
  }, { allowed: /422/ }));

test('see whether all is well', () =>
  inPage('', async (page) => {
    await page.getByRole('listitem').filter({ hasText: 'OK' }).first().waitFor();
    await page.getByRole('link', { name: 'Disk free' }).click();
    await page.getByText('online').waitFor();
    await page.getByRole('link', { name: 'Connections' }).click();
    await page.getByRole('heading', { name: 'Connections' }).waitFor();
    await page.getByLabel('Search clients').fill('nobody');
    await page.getByText('No connection matches').waitFor();
  }));

test('a directory that gets no new partitions says so', () =>
  inPage('disk', async (page) => {
    await page.getByText('online').waitFor();
    assert.equal(await page.getByText('cordoned').count(), 0);
    daemon.command(['configs', 'set', '-n', '1', 'cordoned.log.dirs=*']);
    await page.reload();
    await page.getByText('cordoned', { exact: true }).waitFor();
    daemon.command(['configs', 'delete', '-n', '1', 'cordoned.log.dirs']);
  }));

test('JSON is laid out as it was written, and nothing else is taken for JSON', () =>
  inPage('disk', async (page) => {
    const indented = await page.evaluate(async (texts) => {
      const { indentJson } = await import('./console/text.js');
      return texts.map((text) => indentJson(text));
    }, ['{"a":[],"b":{},"c":[1e400,-0.10,{"d":"\\"}"}]}', ` ${LARGE} `, '"\\u0041"', '', '{', '{"a"}', '[1,]', '[1 2]', '{"a":1}}', '[}', '01', 'nul', '{a:1}', '"', "['a']"]);
    assert.deepEqual(indented.slice(0, 3), ['{\n  "a": [],\n  "b": {},\n  "c": [\n    1e400,\n    -0.10,\n    {\n      "d": "\\"}"\n    }\n  ]\n}', LARGE, '"\\u0041"']);
    assert.deepEqual(new Set(indented.slice(3)), new Set([null]));
    const deep = '['.repeat(5000) + ']'.repeat(5000); // a value of 10 KB must not be 50 MB of spaces
    const laidOut = await page.evaluate(async (text) => (await import('./console/text.js')).indentJson(text), deep);
    assert(laidOut.length < 20_000 && laidOut.replace(/\s/g, '') === deep);
  }));

/** Views, and how each shows that it is there. */
const VIEWS = {
  '': 'Disk free',
  topics: 'payments',
  'topics/orders': 'customer-1',
  'topics/orders/records/0/0': 'Compression',
  'topics/orders/partitions': '3 partitions',
  'topics/orders/settings': 'cleanup.policy',
  'topics/orders/produce': 'Add header',
  groups: 'billing',
  'groups/billing': 'Committed',
  'groups/billing/reset': 'Preview',
  errors: 'Failed requests',
  cluster: 'penstock cluster promote --dry-run -c FILE --nodes HOST,HOST,HOST',
  connections: 'Address',
  disk: 'online',
  settings: 'compression.type',
};

test('every view is accessible, in light and dark, and fits a phone', () =>
  inPage('', async (page) => {
    const client = connect(daemon.port, '127.0.0.1'); // a connection for the list
    for (const [view, text] of Object.entries(VIEWS)) {
      await page.goto(`${daemon.console}?poll=0#/${view}`);
      await page.locator('main').getByText(text, { exact: true }).first().waitFor();
      await page.emulateMedia({ colorScheme: 'light' });
      assert.deepEqual(await findBarriers(page), [], view);
      await page.emulateMedia({ colorScheme: 'dark' });
      assert.deepEqual(await findBarriers(page, 'color-contrast'), [], `${view}, dark`);
      await page.setViewportSize({ width: 320, height: 640 });
      await page.waitForFunction(() => document.documentElement.scrollWidth === 320); // charts follow in their next frame
      await page.setViewportSize({ width: 1280, height: 800 });
    }
    client.destroy();
  }));

/** A refusal, or any other answer, in the daemon's place. */
const answer = (page, path, json, status = 200) =>
  page.route(`**/api/v1/${path}`, (route) => route.fulfill({ status, json, contentType: status < 400 ? 'application/json' : 'application/problem+json' }));

test('errors show their reason, and stale numbers are marked', () =>
  inPage('disk', async (page) => {
    await page.getByText('online').waitFor();
    await answer(page, 'dirs', { title: 'Forbidden', status: 403, detail: `alice may not DESCRIBE ${MARKUP}` }, 403);
    await button(page, 'Resume updates').click();
    await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange'))); // triggers a poll
    await page.getByText(`alice may not DESCRIBE ${MARKUP}`).waitFor();
    await page.getByText('The data below is from').waitFor();
    await page.getByText('online').waitFor();
    await button(page, 'Pause updates').click(); // or a poll could take the button away
    await page.unroute('**/api/v1/dirs');
    await button(page, 'Try again').click();
    await page.getByText('The data below is from').waitFor({ state: 'detached' });
  }, { allowed: /403/ }));

test('dismiss the losses that were shown, and no later one', () =>
  inPage('disk', async (page) => {
    const loss = { cause: 'end_missing', topic: 'orders', partition: 2, first_offset: 100, end_offset: 150, time_ms: 1700000000000, reason: 'the log had lost its end', node: 1, dir: '/d' };
    await page.getByText('online').waitFor();
    await answer(page, 'losses', { losses: [loss], digest: 'seen', complete: true });
    await page.reload();
    assert.match(await row(page, 'orders-2').innerText(), /100 to 149/);
    await page.getByText("kafka-go's Reader and kafka-python 2.0").waitFor();
    assert.deepEqual(await findBarriers(page), []);
    await button(page, 'Resume updates').click();
    await button(page, 'Dismiss').click();
    await answer(page, 'losses', { losses: [loss, { ...loss, partition: 1 }], digest: 'later', complete: true });
    await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange'))); // triggers a poll
    await page.getByText('orders-1').waitFor();
    await page.unroute('**/api/v1/losses');
    const [request] = await Promise.all([page.waitForRequest((one) => one.method() === 'DELETE'), button(page.getByRole('dialog'), 'Dismiss').click()]);
    assert.match(request.url(), /\/losses\/seen$/);
    await page.getByRole('heading', { name: 'Lost records' }).waitFor({ state: 'detached' });
  }));

test('see which replicas a cluster is missing, and why', () =>
  inPage('', async (page) => {
    const link = page.getByRole('link', { name: 'Cluster' });
    await page.getByText('Disk free').waitFor();
    assert.equal(await link.count(), 0); // this broker is standalone
    // responses of the first of three brokers while the third was down; test_api_schema.py checks them against openapi.json
    const said = JSON.parse(readFileSync('tests/browser/cluster.json', 'utf8'));
    for (const [path, json] of Object.entries(said)) await answer(page, path.endsWith('partitions') ? `${path}*` : path, json);
    await page.reload();
    await page.getByRole('link', { name: '5 partitions are under-replicated' }).waitFor();
    while (!(await link.evaluate((element) => element === document.activeElement))) await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'Partitions that need attention' }).waitFor();
    assert.match(await row(page, 'single 0').innerText(), /no leader broker 3 is down/);
    assert.match(await row(page, 'strict 0').innerText(), /under min ISR broker 3 is down\s+–\s+2\s+2, 1\s+2, 3, 1/);
    assert.match(await row(page, 'orders 2').innerText(), /under-replicated broker 3 is down, 10 records behind\s+\d+ \w+ ago/);
    assert.match(await row(page, '3').innerText(), /down\s+127\.0\.0\.1:\d+\s+rack3\s+0\s+5/);
    await row(page, '3001').getByText('active').waitFor();
    assert.deepEqual(await findBarriers(page), []);
    await page.emulateMedia({ colorScheme: 'dark' });
    assert.deepEqual(await findBarriers(page, 'color-contrast'), []);
    await page.setViewportSize({ width: 320, height: 640 });
    await page.waitForFunction(() => document.documentElement.scrollWidth === 320);
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.keyboard.press('/');
    await page.keyboard.type('ord');
    await page.waitForURL(/find=ord/);
    await page.getByRole('link', { name: 'orders 0' }).click();
    await page.getByRole('columnheader', { name: 'End offset' }).waitFor();
    assert.match(await row(page, '0').innerText(), /^0\s+2\s+2, 1 3 down/);
    await answer(page, 'cluster/controllers', { answered: false, controllers: [] });
    await link.click();
    await page.getByText('No controller responds').waitFor();
  }));

test('a record of 100 MB shows its beginning', () =>
  inPage('topics', async (page) => {
    const value = { text: `{"a":[${'1,'.repeat(32765)}`, bytes: 100e6, cut: true };
    await answer(page, 'topics/orders/records/0/0?*', { partition: 0, offset: 0, time_ms: 0, time_type: 'create', codec: 'none', key: null, value, headers: [], bytes: 100e6, previous: null, next: null });
    await page.goto(`${daemon.console}?poll=0#/topics/orders/records/0/0`);
    await page.getByText('Download it to get all 100 MB').waitFor();
    await page.getByRole('link', { name: 'Resend…' }).click();
    await page.getByText('too large to be sent from here').waitFor();
  }));

test('a page that follows a busy topic does not grow', () =>
  inPage('topics', async (page) => {
    const lines = Array.from({ length: 3000 }, (_, offset) => JSON.stringify({ record: { partition: 0, offset, time_ms: 0, key: null, value: null, headers: [], bytes: 1 } }));
    await page.route('**/api/v1/topics/orders/records?*', (route) => route.fulfill({ body: `${lines.join('\n')}\n` }));
    await page.goto(`${daemon.console}?poll=0#/topics/orders?follow=1`);
    await row(page, '2999').waitFor();
    assert.equal(await page.locator('tbody tr').count(), 500);
  }));

test('a tab that stays open does not grow', () =>
  inPage('', async (page) => {
    const overview = await (await fetch(`${daemon.console}api/v1/overview`)).json();
    const names = ['written_bytes', 'read_bytes', 'produce_p99', 'flush_p99', 'errors', 'broker_errors', 'busy'];
    let polls = 0;
    await page.route('**/api/v1/overview', (route) => route.fulfill({ json: { ...overview, records_per_s: ++polls } }));
    await page.route('**/api/v1/series?*', (route) => route.fulfill({ json: { from_ms: polls * 10_000, step_s: 10, series: Object.fromEntries(names.map((name) => [name, Array.from({ length: 360 }, (_, i) => (i + polls) % 13)])) } }));
    await page.clock.install();
    await page.goto(`${daemon.console}#/`);
    await page.getByRole('figure').nth(3).waitFor();
    const inspector = await page.context().newCDPSession(page);
    await inspector.send('Performance.enable');
    const passPolls = async (until) => {
      while (polls < until) await page.clock.runFor(5000);
      await inspector.send('HeapProfiler.collectGarbage');
      const { metrics } = await inspector.send('Performance.getMetrics');
      return metrics.filter(({ name }) => ['Nodes', 'JSEventListeners'].includes(name)).map(({ value }) => value);
    };
    const soon = await passPolls(10);
    assert.deepEqual(await passPolls(40), soon);
  }));

test('the console is small, and its frame is there before any script', async () => {
  const files = readdirSync('broker/services/admin/console').filter((name) => /\.(html|css|js|svg)$/.test(name));
  const sizes = await Promise.all(files.map(async (name) => Number((await fetch(`${daemon.console}console/${name}`)).headers.get('content-length'))));
  const size = sizes.reduce((a, b) => a + b);
  assert(size > 10_000 && size < 200_000, `${size} bytes`);
  await inPage('', async (page) => {
    const asked = new Set(); // the browser may request the icon twice
    page.on('request', (request) => asked.add(request.url()));
    await page.reload({ waitUntil: 'networkidle' });
    assert(asked.size <= 12, `${asked.size} requests`);
    await page.route('**/*.js', (route) => route.abort());
    await page.reload();
    await page.getByRole('link', { name: 'Topics' }).first().waitFor();
  }, { allowed: /ERR_FAILED/ });
});

// timings are unreliable on a shared machine
test('the console is quick to appear', { skip: process.env.CI && 'times are not measured in CI' }, async () => {
  const paint = await browser.measurePaint(['', 'health/live']);
  // on a busy machine everything takes longer
  assert(paint[''] - paint['health/live'] <= Math.max(100, 3 * paint['health/live']), `first paint after ${paint['']} ms, of a page without anything after ${paint['health/live']} ms`);
});
