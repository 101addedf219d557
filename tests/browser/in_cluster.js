// Drives every screen on the secured cluster of tests/cluster/scenarios/test_console_pages.py, which has the data of tests/cluster/scenarios/web_shop.py.
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { button, logIn, row, startBrowser, submit } from './browser.js';
import { MARKUP } from './daemon.js';
import { cutOff, look, unseen } from './screens.js';

const CONSOLES = process.env.CONSOLES.split(' ');
const THIRD = CONSOLES[2];
const REPORTING = 'team a/reporting ü';
const SENSORS = 'warehouse.cold-storage.sensor-readings.eu-central-1.v2';
const OPTIONS = { ignoreHTTPSErrors: true, timezoneId: 'Europe/Berlin', allowed: /status of 4(0[01349]|22)/ };

let browser;
let session; // of admin, at the third broker

const get = async (path, address = THIRD, user = 'admin') => (await fetch(`${address}api/v1/${path}`, { headers: { Authorization: `Basic ${btoa(`${user}:secret`)}` } })).json();
const asAdmin = (hash, steps, more) => browser.inPage(hash, steps, { ...OPTIONS, ...more, storageState: session });
const open = (page, name) => page.getByRole('link', { name, exact: true }).first().click();
const offsets = (page) => page.locator('tr.record > th').allInnerTexts();
const status = (page, text) => page.getByRole('status').filter({ hasText: text }).waitFor();
const sees = (within, pattern) => within.filter({ hasText: pattern }).first().waitFor();
const figures = (page, pattern) => sees(page.locator('dl'), pattern);
/** Shows a view, and waits until the old one has gone. */
async function visit(page, hash) {
  const old = await page.locator('main h1').elementHandle();
  await page.evaluate((to) => (location.hash = to), `#/${hash}`);
  await old.waitForElementState('hidden');
}

async function waitFor(path, isReady, ...more) {
  const end = Date.now() + 180e3;
  for (let found; !isReady((found = await get(path, ...more))); await sleep(500)) assert(Date.now() < end, `${path}: ${JSON.stringify(found)}`);
}

async function download(page, name) {
  const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name }).click()]);
  return readFileSync(await file.path(), 'utf8').trimEnd().split(/\r?\n/);
}

before(async () => {
  const members = { billing: 2, shipping: 1, workers: 1 };
  await waitFor('groups', ({ groups }) => groups?.filter((g) => g.members === members[g.group] && g.lag_records === 0 && !g.uncommitted_records).length === 3);
  await waitFor('topics/page-views', (topic) => topic.records_per_s > 0);
  assert((await get('topics/orders/partitions')).partitions.every(({ dir }) => dir == null), 'the third broker has a replica of orders');
  browser = await startBrowser(THIRD);
  await browser.inPage('login', async (page) => {
    await logIn(page, 'admin', 'guess');
    await sees(page.getByRole('alert'), 'wrong user name or password');
    await look(page, 'login');
    await logIn(page, 'admin');
    await button(page, 'Log out').waitFor();
    session = await page.context().storageState();
    assert.deepEqual(session.cookies.map(({ secure, httpOnly, sameSite }) => [secure, httpOnly, sameSite]), [[true, true, 'Strict']]);
  }, OPTIONS);
});
after(() => browser?.stop());

test('overview, errors, cluster, connections, disk and settings', () =>
  asAdmin('', async (page) => {
    await figures(page, /Topics\s*\d+.*Groups\s*5/s);
    await page.locator('canvas').first().waitFor();
    await page.getByRole('link', { name: 'The listener CONTROLLER of the controllers asks for no login' }).waitFor();
    await look(page, 'overview');
    await open(page, 'Errors');
    await sees(page.getByRole('row'), /TOPIC_AUTHORIZATION_FAILED.*alices-notebook\s*alice/s);
    await look(page, 'errors');
    await open(page, 'Cluster');
    await sees(row(page, '3 this broker'), /online.*zone-c/s);
    await sees(row(page, '3001'), 'active');
    await look(page, 'cluster');
    await open(page, 'Connections');
    await sees(page.getByRole('row'), /storefront\s*admin.*CLIENTS/s);
    await look(page, 'connections');
    await open(page, 'Disk');
    await row(page, 'page-views').waitFor();
    await look(page, 'disk');
    await visit(page, 'mirror');
    await sees(page.locator('main'), 'Set penstock.mirror.source');
    await look(page, 'mirror');
    await open(page, 'Settings');
    await page.getByLabel('Hide defaults').click();
    await status(page, / of \d+ settings/);
    await sees(row(page, 'broker.rack'), 'zone-c');
    assert.doesNotMatch(await page.locator('main').innerText(), /secret/);
    await look(page, 'settings');
  }));

test('a setting is changed and reset for one broker or for all', () =>
  asAdmin('settings?find=log.retention.bytes', async (page) => {
    const dialog = page.getByRole('dialog');
    const applies = async (...values) => {
      for (const [i, address] of CONSOLES.entries()) await waitFor('settings', ({ settings }) => settings.find(({ name }) => name === 'log.retention.bytes').value === String(values[i]), address);
    };
    const edit = async (value, scope) => {
      await button(page, 'log.retention.bytes').click();
      await dialog.getByLabel('Value').fill(value);
      await dialog.getByLabel('Applies to').selectOption(scope);
    };
    const reset = async (label, plan) => {
      await button(page, 'log.retention.bytes').click();
      await button(page, label).click();
      await sees(dialog, plan);
      await look(page, 'setting-reset');
      await submit(page, 'Reset');
    };
    await edit('100TB', 'Only broker 3');
    await look(page, 'setting-scope');
    await submit(page, 'Save');
    await applies(-1, -1, 100e12);
    await edit('200TB', 'All brokers');
    await button(page, 'Save').click();
    await sees(dialog, /Brokers 1, 2: .*broker 3 keeps its own value/s);
    await look(page, 'setting-plan');
    await submit(page, 'Save anyway');
    await applies(200e12, 200e12, 100e12);
    await reset('Reset to default', 'Broker 3: ');
    await applies(200e12, 200e12, 200e12);
    await page.getByRole('cell', { name: 'all brokers' }).waitFor();
    await reset('Reset on all brokers', 'Brokers 1, 2, 3: ');
    await applies(-1, -1, -1);
  }));

test('topics: the list, and the tabs of a topic that is on other brokers', () =>
  asAdmin('topics', async (page) => {
    await sees(row(page, 'orders'), /6.*KB.*≈ 1,200.*3 days, 10 GB/s);
    await sees(row(page, 'customers'), 'compacted');
    await button(page, 'Resume updates').click();
    await sees(row(page, 'orders'), '0/s'); // measured by the page
    await look(page, 'topics');
    await open(page, 'orders');
    await open(page, 'Activity');
    await figures(page, /Records\s*≈ 1,200.*3 days, 10 GB.*6 × 2 replicas/s);
    await sees(row(page, REPORTING), /stopped\s*0\s*300/);
    await sees(row(page, 'retention.bytes'), '10 GB');
    await page.locator('canvas').waitFor();
    await look(page, 'topic-activity');
    await open(page, 'Partitions');
    await sees(row(page, '5'), /[12], [12]\s*0\s*200/);
    await look(page, 'topic-partitions');
    await open(page.getByRole('navigation', { name: 'Tabs' }), 'Settings');
    await button(page, 'retention.ms').click();
    await page.getByRole('dialog').getByLabel('Value').fill('1w');
    await look(page, 'topic-setting-dialog');
    await submit(page, 'Save');
    await sees(row(page, 'retention.ms'), '604800000 7 days');
    await look(page, 'topic-settings');
    await visit(page, 'topics/jobs.later/partitions');
    await figures(page, /Waiting\s*12\s*Next due\s*in 2 hours/);
    await open(page, 'Waiting');
    await page.getByRole('region', { name: 'Waiting records' }).waitFor();
    await look(page, 'topic-waiting');
  }));

test('topics: create one, produce to each leader, delete records and the topic', () =>
  asAdmin('topics', async (page) => {
    const dialog = page.getByRole('dialog');
    await button(page, 'Create topic').click();
    for (const [label, text] of [['Name', 'returns'], ['Partitions', '3'], ['Replication factor', '1'], ['Retention time', '2'], ['Size limit', '1.5']]) await dialog.getByLabel(label).fill(text);
    await look(page, 'topic-create');
    await submit(page, 'Create');
    await figures(page, '2 days, 1.5 GB');
    for (const address of CONSOLES) await waitFor('topics/returns', (topic) => topic.records_at_most === 0, address);
    const { partitions } = await get('topics/returns/partitions');
    assert.deepEqual(partitions.map(({ leader }) => leader).sort(), [1, 2, 3]);
    for (const partition of '012') {
      await visit(page, 'topics/returns/produce');
      await page.getByRole('textbox', { name: 'Value' }).fill(`{"order": 104${partition}, "reason": "too small"}`);
      await page.getByLabel('Partition').fill(partition);
      if (partition === '0') await look(page, 'produce');
      await button(page, 'Send').click();
      await page.getByRole('heading', { name: `Partition ${partition}, offset 0` }).waitFor();
      await page.getByText(`104${partition}`, { exact: true }).waitFor();
    }
    await visit(page, 'topics/returns/partitions');
    const elsewhere = String(partitions.find(({ leader }) => leader !== 3).partition);
    await button(page, 'Delete records…').click();
    await dialog.getByLabel('Partition').selectOption(elsewhere);
    await dialog.getByLabel('Before offset').fill('1');
    await dialog.getByLabel('to confirm').fill('returns');
    await submit(page, 'Delete');
    await sees(row(page, elsewhere).getByRole('cell').nth(2), /^1$/);
    await visit(page, 'topics/returns/settings');
    await button(page, 'Delete topic…').click();
    await dialog.getByLabel('to confirm').fill('returns');
    await submit(page, 'Delete');
    await status(page, /^9 topics/);
  }));

test('records: Avro is listed, opened, filtered, shown in columns and exported', () =>
  asAdmin('topics/orders', async (page) => {
    await status(page, '50 records');
    await sees(page.locator('tr.record').nth(0), /customer-397\s*\{"id": 9007199254742192, "state": "SHIPPED", "total": 1652.62,/);
    await sees(page.locator('tr.record').nth(1), 'Not decoded: schema 99: the registry does not have it');
    await look(page, 'records-avro');
    await button(page, 'Record 5/199').click();
    await sees(page.getByRole('group', { name: 'Value as JSON' }), `"note": "${MARKUP}"`);
    await look(page, 'records-open');
    await page.getByLabel('Filter', { exact: true }).fill('total > Rome');
    await page.keyboard.press('Enter');
    await sees(page.getByRole('alert'), 'expected a number, or text in quotes');
    await look(page, 'records-bad-filter');
    await page.getByLabel('Filter', { exact: true }).fill("total < 30 and (customer.city = 'Leeds' or state = 'NEW')");
    await page.keyboard.press('Enter');
    await status(page, /^7 records$/);
    await button(page, 'Columns…').click();
    for (const field of ['total', 'customer.name', 'items[*].sku', 'header.order-id']) await page.getByRole('checkbox', { name: field, exact: true }).check();
    await look(page, 'records-columns-dialog');
    await submit(page, 'Show');
    await page.getByRole('columnheader', { name: 'header.order-id' }).waitFor();
    await status(page, /^7 records$/);
    assert.deepEqual(await page.locator('tr.record > td:nth-last-child(3)').allInnerTexts(), ['14', '12', '9', '6', '4', '3', '0']);
    await look(page, 'records-columns');
    await button(page, 'Export…').click();
    await look(page, 'records-export');
    const csv = await download(page, 'Download CSV');
    assert.equal(csv.filter((line) => line.includes(',"\'=HYPERLINK(""x"")",')).length, 3);
    const lines = (await download(page, 'Download JSON lines')).map(JSON.parse);
    assert.deepEqual(lines.slice(0, -1).map(({ fields }) => fields.total).sort((a, b) => a - b), [9.99, 14.1, 15.47, 18.21, 22.32, 26.43, 29.17]);
    assert.match(JSON.stringify(lines.at(-1)), /incomplete/); // one order has no schema
  }));

test('records: going back keeps the rows and the scroll position', () =>
  asAdmin('topics/orders', async (page) => {
    await button(page, 'Load more').click();
    await status(page, '100 records');
    await page.evaluate(() => new Promise((resolve) => {
      addEventListener('scroll', () => scrollY === 2500 && resolve());
      history.scrollRestoration = 'manual'; // the browser must not do the page's work
      scrollTo(0, 2500);
    }));
    await page.locator('tr.record > th a').nth(60).evaluate((a) => a.click());
    await page.getByRole('heading', { name: 'Partition 5, offset 189' }).waitFor();
    await page.goBack();
    await page.waitForFunction(() => scrollY === 2500);
    assert.equal((await offsets(page)).length, 100);
  }));

test('records: Protobuf between two times, in a chosen zone', () =>
  asAdmin('topics/payments', async (page) => {
    await sees(page.locator('tr.record'), /1119\s*\{"order_id": 1119, "method": "WALLET", "amount": 128.5, "currency": "EUR", "captured": "2024-03-31T01:59:00(.000)?Z"\}/);
    await page.getByLabel('Start from').selectOption('Timestamp');
    await page.getByLabel('Time (Europe/Berlin)').fill('2024-03-31T01:58');
    await page.getByText('More filters').click();
    await page.getByLabel('Until').fill('2024-03-31T03:01');
    await button(page, 'Search').click();
    await status(page, /^4 records$/);
    assert.deepEqual(await page.locator('.record-key').allInnerTexts(), ['1058', '1059', '1060', '1061']);
    await sees(page.locator('tr.record'), /2024-03-31 03:00:00.000\s*1060/);
    await look(page, 'records-protobuf');
    await page.getByLabel('Time zone').selectOption('Asia/Tokyo');
    await sees(page.locator('tr.record'), /2024-03-31 10:00:00.000\s*1060/);
  }));

test('records: JSON Schema, MessagePack, internal topics and following', () =>
  asAdmin('topics/customers', async (page) => {
    await sees(page.locator('tr.record'), /[0-9a-f]{8}-[0-9a-f]{4}-5.*\{"name": "René Müller", "address": \{"city": "Zürich"/);
    await sees(page.locator('tr.record'), `${MARKUP}null`);
    await look(page, 'records-json');
    await visit(page, `topics/${SENSORS}`);
    await sees(page.locator('tr.record'), /fridge-2\s*\{"celsius": 5.75, "alarm": false\}/);
    await look(page, 'records-msgpack');
    await visit(page, 'topics/__consumer_offsets?key=reporting');
    await sees(page.locator('tr.record'), /reporting ü.*"offset": 150/);
    await look(page, 'records-internal');
    await visit(page, 'topics/page-views');
    await open(page, 'Follow');
    await status(page, 'waiting for more');
    await page.waitForURL(/follow=1/);
    const count = async () => parseInt(await page.getByRole('status').innerText());
    for (const first = await count(); (await count()) < first + 3; ) await sleep(200);
    await look(page, 'records-follow');
  }));

test('lookup finds a key and a header, and leads to the record', () =>
  asAdmin('topics/orders/find', async (page) => {
    await page.getByLabel('Key', { exact: true }).fill('customer-7');
    await button(page, 'Find').click();
    await row(page, '134').waitFor();
    assert.deepEqual(await offsets(page), ['1', '68', '134']);
    await look(page, 'find');
    await page.getByLabel('Header name').fill('order-id');
    await page.getByLabel('Header value').fill('1042');
    await button(page, 'Find').click();
    await open(page, '173');
    await page.getByRole('heading', { name: 'Partition 4, offset 173' }).waitFor();
    await button(page, 'Previous').click();
    await sees(row(page, 'order-id'), '1036');
    await look(page, 'record');
  }));

test('transactions: see aborted and pending records, and abort one', () =>
  asAdmin('topics/stock.movements', async (page) => {
    await status(page, /^1 record$/);
    await look(page, 'records-held-back');
    await open(page, 'Show uncommitted records');
    await status(page, /^3 records$/);
    assert.deepEqual(await offsets(page), ['4 pending', '2 aborted', '0']);
    await look(page, 'records-aborted');
    await open(page, 'Transactions');
    await sees(row(page, 'checkout-3'), /open.*stock.movements 1 partition/s);
    await look(page, 'transactions');
    await button(page, 'Abort checkout-3').click();
    await page.getByLabel('to confirm').fill('checkout-3');
    await look(page, 'transactions-abort');
    await submit(page, 'Abort');
    await waitFor('transactions', ({ total }) => total === 0);
    await visit(page, 'topics/stock.movements?isolation=read_uncommitted');
    await row(page, '4 aborted').waitFor();
  }));

test('groups of each protocol, a reset and a skip', () =>
  asAdmin('groups', async (page) => {
    await sees(row(page, 'billing'), /keeping up\s*2\s*0/);
    await row(page, MARKUP).waitFor();
    await look(page, 'groups');
    for (const [group, protocol, client] of [['billing', 'classic', 'billing-2'], ['shipping', 'consumer', 'shipping'], ['workers', 'share', 'renderer']]) {
      await visit(page, `groups/${group}`);
      await figures(page, `${protocol}, Stable`);
      await sees(page.getByRole('region', { name: 'Members' }), client);
      await look(page, `group-${protocol}`);
    }
    await open(page, 'dlq.jobs');
    await sees(page.locator('tr.record'), 'invoice-7.pdf');
    await open(page, 'Dead letters');
    await sees(page.getByRole('region', { name: 'Dead letters' }), 'invoice-7.pdf');
    await look(page, 'dead-letters');
    await open(page, 'Groups');
    await open(page, REPORTING);
    await figures(page, /stopped\s*Lag\s*300/);
    await look(page, 'group-stopped');
    await open(page, 'Reset offsets…');
    await button(page, 'Preview').click();
    await page.getByRole('heading', { name: '900 records will be read again' }).waitFor();
    await look(page, 'group-reset');
    await button(page, 'Reset 6 partitions').click();
    await open(page, 'Back to the group');
    await figures(page, /Lag\s*1,200/);
    await open(page, 'Skip a record…');
    await page.getByRole('combobox', { name: 'Partition' }).selectOption('orders:0');
    await page.getByLabel('Offset').fill('0');
    await button(page, 'Show the record').click();
    await button(page, 'Skip this record').waitFor();
    await look(page, 'group-skip');
    await button(page, 'Skip this record').click();
    await status(page, 'Skipped orders:0, offset 0');
    await open(page, 'Back to the group');
    await figures(page, /Lag\s*1,199/);
    for (const address of CONSOLES) {
      for (const path of ['groups', 'groups/billing', 'groups/shipping', 'groups/workers']) assert.equal((await get(path, address)).status, undefined);
    }
    for (const address of CONSOLES) {
      const { errors } = await get('errors?limit=1000', address);
      const ours = errors.filter((one) => /^(console|penstock-\d+)$/.test(one.client_id) && /Group|OffsetFetch/.test(one.request) && !/ShareGroupState/.test(one.request));
      assert.deepEqual(ours.filter((one) => /^(NOT_COORDINATOR|GROUP_ID_NOT_FOUND)$/.test(one.error)), []);
    }
  }));

test('security: a new user and its ACLs work on another broker, and quotas', () =>
  asAdmin('security', async (page) => {
    const dialog = page.getByRole('dialog');
    await row(page, MARKUP).waitFor();
    await look(page, 'users');
    await button(page, 'Create user').click();
    await dialog.getByLabel('Name').fill('bob');
    await button(dialog, 'Generate').click();
    await look(page, 'users-create');
    await dialog.getByLabel('Password').fill('secret');
    await submit(page, 'Create');
    await row(page, 'bob').waitFor();
    await open(page.getByRole('navigation', { name: 'Tabs' }), 'ACLs');
    await sees(row(page, 'User:*'), /deny WRITE\s*topic payments\s*from 192.0.2.7/);
    await look(page, 'acls');
    await button(page, 'Create ACLs').click();
    await dialog.getByLabel('User', { exact: true }).fill('bob');
    await dialog.getByLabel('Topic', { exact: true }).fill('pay');
    await dialog.getByLabel('Match of: Topic').selectOption('PREFIXED');
    await dialog.getByRole('textbox', { name: 'Group' }).fill('audit');
    await look(page, 'acls-create');
    await submit(page, 'Create 2 ACLs');
    await waitFor('topics', ({ topics }) => topics?.map(({ name }) => name).join() === 'payments', CONSOLES[0], 'bob');
    await open(page, 'Check access');
    await page.getByLabel('User', { exact: true }).fill('bob');
    await page.getByLabel('Name').fill('payments');
    await button(page, 'Check').click();
    await status(page, 'This ACL decides: Allow User:bob READ on topics that start with pay');
    await look(page, 'check');
    await open(page, 'Quotas');
    await sees(row(page, 'user checkout-service, client id checkout'), /Produce 5 MB\/s\s*Consume 20 MB\/s/);
    await look(page, 'quotas');
    await button(page, 'Set quotas').click();
    await dialog.getByLabel('Name of the user').fill('bob');
    await dialog.getByLabel('Consume').fill('1.5');
    await look(page, 'quotas-set');
    await submit(page, 'Save');
    await sees(row(page, 'user bob'), '1.5 MB/s');
  }));

test('queues: create one, and find it in the list', () =>
  asAdmin('queues', async (page) => {
    await button(page, 'Create queue').click();
    await page.getByLabel('Name').fill('mail');
    await submit(page, 'Create');
    await page.getByRole('heading', { name: 'Rules' }).waitFor();
    await look(page, 'queue');
    await visit(page, 'queues');
    await sees(row(page, 'mail'), /mail\s*0\s*0\s*0\s*0/);
    await look(page, 'queues');
  }));

test('schemas: register one, and find it by its ID and its topic', () =>
  asAdmin('schemas/new?subject=orders-value', async (page) => {
    await page.getByRole('textbox', { name: 'Schema', exact: true }).fill('"string"');
    await look(page, 'schema-new');
    await button(page, 'Register').click();
    await figures(page, /Compatibility\s*BACKWARD/);
    await look(page, 'subject');
    for (const hash of ['schemas/ids/1', 'schemas', 'topics/orders/schemas']) {
      await visit(page, hash);
      await page.getByRole('link', { name: 'orders-value' }).waitFor();
      await look(page, hash.replaceAll('/', '-'));
    }
  }, { allowed: /status of 404/ }));

test('a user with few permissions sees only those, and logs out', () =>
  browser.inPage('', async (page) => {
    await logIn(page, 'alice');
    await figures(page, /Topics\s*1\s*6 partitions\s*Groups\s*1/);
    assert.deepEqual(await page.getByRole('navigation', { name: 'Main' }).getByRole('link').allInnerTexts(), ['Overview', 'Topics', 'Queues', 'Groups', 'Schemas', 'Transactions']);
    await look(page, 'alice-overview');
    await visit(page, 'topics/orders');
    await status(page, '50 records');
    const tabs = page.getByRole('navigation', { name: 'Tabs' }).getByRole('link');
    await sees(tabs, 'Find'); // it depends on the user's permissions, which load beside the records
    assert.deepEqual(await tabs.allInnerTexts(), ['Records', 'Activity', 'Find', 'Partitions']);
    await visit(page, 'groups/billing');
    await sees(page.getByRole('region', { name: 'Partitions' }), 'orders');
    assert.equal(await page.locator('.actions :is(a, button)').count(), 0);
    await visit(page, 'topics/payments');
    await sees(page.getByRole('alert'), 'TOPIC_AUTHORIZATION_FAILED');
    await look(page, 'alice-refused');
    await button(page, 'Log out').click();
    await page.getByRole('heading', { name: 'Log in' }).waitFor();
  }, OPTIONS));

test('a broker that is down shows on the overview, the cluster page and a search', async () => {
  process.kill(Number(process.env.SECOND_BROKER_PID), 'SIGTERM');
  // The earlier tests have created topics with one replica, which the controller may have put on this broker too.
  await waitFor('cluster', ({ brokers, no_leader }) => brokers[1].state === 'fenced' && brokers[1].leads === 0 && no_leader >= 1);
  await asAdmin('', async (page) => {
    await sees(page.getByRole('listitem'), /Problem/);
    await look(page, 'down-overview');
    await open(page, 'Cluster');
    await sees(page.getByRole('row'), new RegExp(`${SENSORS}.*no leader broker 2 is down`, 's'));
    await look(page, 'down-cluster');
    await visit(page, `topics/${SENSORS}`);
    await page.getByText('The search skipped all or part of 1 partition').waitFor();
    await look(page, 'down-records');
  });
});

test('every screen was seen, and nothing was cut off', () => assert.deepEqual({ unseen: [...unseen], cutOff }, { unseen: [], cutOff: [] }));
