// Tests that the console's operations on queues, transactions and connections do what they showed, and do it once.
import { strict as assert } from 'node:assert';
import { once } from 'node:events';
import { connect } from 'node:net';
import { after, before, test } from 'node:test';
import { button, findBarriers, row, startBrowser, submit } from './browser.js';
import { openTransaction, startDaemon } from './daemon.js';
import { cutOff, look } from './screens.js';

let daemon;
let browser;

const REFUSALS = { allowed: /status of 4\d\d|ERR_FAILED/ };

const command = (line, input) => daemon.command(line.split(' '), input);
const get = async (path) => (await fetch(`${daemon.console}api/v1/${path}`)).json();
const dead = async (queue) => (await get(`queues/${queue}/dead-letters`)).dead_letters.map(({ body }) => body).sort();
const says = (page, hasText, role = 'status') => page.getByRole(role).filter({ hasText }).waitFor();

async function until(isTrue) {
  for (const end = Date.now() + 60e3; !(await isTrue()); ) assert(Date.now() < end, String(isTrue));
}

/** Receives the waiting jobs, rejects those that `fails`, and returns all their bodies. */
async function work(queue, fails = () => true, reason = 'failed') {
  const { jobs } = await daemon.post(`queues/${queue}/receive`, { limit: 100, wait_ms: 200 });
  for (const { body, receipt } of jobs) await daemon.post(`queues/${queue}/${fails(body) ? 'reject' : 'accept'}`, { receipts: [receipt], ...(fails(body) && { reason }) });
  return jobs.map(({ body }) => body);
}

async function rejectUntil(queue, deadCount, reason) {
  await until(() => work(queue, () => true, reason).then(async () => (await dead(queue)).length === deadCount));
}

async function addDead(queue, bodies, reason) {
  const count = (await dead(queue)).length + bodies.length;
  await daemon.post(`queues/${queue}/jobs`, { jobs: bodies.map((body) => ({ body, key: body })) });
  await rejectUntil(queue, count, reason);
}

/** The broker gets the next matching request, but the page gets no response. */
const dropResponse = (page, path) => page.route(`**/api/v1/${path}`, (route) => route.fetch().then(() => route.abort()), { times: 1 });

before(async () => {
  daemon = await startDaemon('offsets.topic.num.partitions=1', 'share.coordinator.state.topic.num.partitions=1', 'transaction.state.log.num.partitions=1');
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('a redrive on several partitions sends each job once, although the worker still fails', async () => {
  const bodies = Array.from({ length: 18 }, (_, i) => `j${i + 10}`);
  command('queues create spread -p 3');
  await addDead('spread', bodies);
  const letters = (await get('queues/spread/dead-letters')).dead_letters;
  const failing = letters.slice(0, 2).map(({ body }) => body); // they are sent first, and so fail again during the redrive
  assert.equal(new Set(letters.map(({ position }) => position.split(':')[0])).size, 3);
  await browser.inPage('queues/spread', async (page) => {
    const seen = [];
    await button(page, 'Redrive…').click();
    await page.getByLabel('Records per second').fill('3');
    await button(page, 'Preview').click();
    await says(page, '18 records will be sent back');
    await button(page, 'Send back').click();
    await until(async () => seen.push(...(await work('spread', (body) => failing.includes(body)))) >= bodies.length);
    await says(page, /^18 records sent back\.$/);
    assert.deepEqual(seen.sort(), bodies);
    await until(async () => (await dead('spread')).join() === failing.sort().join());
  });
});

test('a redrive whose response was lost goes on with its plan, and an empty plan cannot be sent', async () => {
  command('queues create lost');
  await addDead('lost', ['a']);
  await browser.inPage('queues/lost', async (page) => {
    for (const name of ['Redrive…', 'Preview']) await button(page, name).click();
    await says(page, '1 record will be sent back');
    await dropResponse(page, 'topics/lost.dead/redrive');
    await button(page, 'Send back').click();
    await says(page, 'outcome is unknown', 'alert');
    await rejectUntil('lost', 1);
    await button(page, 'Send back').click();
    await says(page, '0 records sent back. The other 1 had already been');
    assert.deepEqual(await dead('lost'), ['a']);
    command('queues discard lost --all');
    await page.clock.install();
    await button(page, 'Preview').click();
    await says(page, '0 records will be sent back');
    await page.clock.runFor(2000); // past the pause that follows every action, and also disables the button
    assert.ok(await button(page, 'Send back').isDisabled());
  }, REFUSALS);
});

test('a discard names its count, spares later dead letters, and gets a new plan after a reset', async () => {
  command('queues create late');
  await addDead('late', ['first'], 'Traceback:\n  File "job.py"\nValueError');
  await browser.inPage('queues/late', async (page) => {
    assert.match(await page.getByText('Traceback').innerText(), /^Traceback:\n {2}File "job.py"\nValueError/);
    await button(page, 'Discard all…').click();
    await page.getByText('This discards 1 dead letter,').waitFor();
    await look(page, 'queue-discard');
    await addDead('late', ['second', 'third']);
    await page.getByLabel('to confirm').fill('late');
    await submit(page, 'Discard');
    await says(page, '1 dead letter discarded.');
    assert.deepEqual(await dead('late'), ['second', 'third']);
    await look(page, 'queue-discarded');

    await button(page, 'Discard all…').click();
    await page.getByLabel('to confirm').fill('late');
    command('groups reset-offsets penstock-redrive:late.dead:late -t late.dead --to-earliest --execute');
    await button(page, 'Discard').click();
    await says(page, 'nothing was changed', 'alert');
    await page.getByText('This discards 3 dead letters,').waitFor();
    await submit(page, 'Discard');
    assert.deepEqual(await dead('late'), []);
  }, REFUSALS);
});

test('the list of dead letters is current, and an action that does nothing says so', async () => {
  command('queues create shared');
  await addDead('shared', ['a']);
  await browser.inPage('queues/shared', async (page) => {
    await page.getByLabel('Choose 0:0').check();
    await button(page, 'Discard chosen…').click();
    await page.getByRole('dialog').waitFor();
    command('queues redrive shared');
    await submit(page, 'Discard');
    await says(page, '0 dead letters discarded. The other 1 had already been');

    await rejectUntil('shared', 1);
    await button(page, 'Resume updates').click();
    await page.getByLabel('Choose 0:1').check();
    const queue = await get('queues/shared');
    await page.route('**/api/v1/queues/shared', (route) => route.fulfill({ json: queue })); // no poll sees the count change
    command('queues redrive shared');
    await rejectUntil('shared', 1, 'a new reason');
    await page.getByText('a new reason').waitFor();
    assert.equal(await button(page, 'Discard chosen…').count(), 0);
  });
});

test('a job is stored once after a lost response, and a delayed one shows its body', async () => {
  command('queues create charges');
  await browser.inPage('queues/charges', async (page) => {
    await button(page, 'Send a job…').click();
    await page.getByLabel('Body').fill('charge card');
    await dropResponse(page, 'queues/charges/jobs');
    await button(page, 'Send').click();
    await page.getByRole('alert').waitFor();
    await submit(page, 'Send');
    assert.equal(command('consume charges -o beginning -e'), 'charge card\n');

    await button(page, 'Send a job…').click();
    for (const [label, text] of [['Body', 'remind ann'], [/^Delay/, '1d'], [/^Id/, 'ann-1']]) await page.getByLabel(label).fill(text);
    await submit(page, 'Send');
    command('scheduled describe charges.later ann-1');
    await page.getByRole('link', { name: 'sent with a delay' }).click();
    await row(page, '0/0').filter({ hasText: /ann-1.*remind ann/s }).waitFor();
    await page.getByText('Jobs that wait for a retry').waitFor();
    await look(page, 'queue-delayed');
    await button(page, 'Reschedule…').click();
    assert.ok(await page.getByLabel('Due (').evaluate((input) => ((input.value = '12345-01-01T00:00'), !input.checkValidity())));
    await submit(page, 'Cancel');
    await button(page, 'Cancel…').click();
    await page.getByRole('dialog').getByText('remind ann').waitFor();
    await look(page, 'queue-cancel');
    await submit(page, 'Keep it');
  }, REFUSALS);
});

test('a double click pauses a queue', async () => {
  command('queues create twice');
  await browser.inPage('queues/twice', async (page) => {
    const changes = [];
    page.on('request', (request) => request.method() === 'POST' && changes.push(request.url().split('/').pop()));
    await button(page, 'Pause queue').click();
    await button(page, 'Resume queue').waitFor();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
    await button(page, 'Resume queue').click({ trial: true });
    assert.deepEqual(changes, ['pause']);
  });
});

test('the rules: an unknown order, refused values, and a queue that was deleted meanwhile', async () => {
  command('queues create doomed --ordered');
  await browser.inPage('queues', async (page) => {
    await button(page, 'Create queue').click();
    await page.getByLabel('Name').fill('..');
    await button(page, 'Create').click();
    await says(page, '".." cannot be the name of a queue', 'alert');
    await submit(page, 'Cancel');

    await page.getByRole('link', { name: 'doomed' }).click();
    await button(page, 'Edit rules…').click();
    await page.getByLabel(/^Lock/).fill('5ms');
    await button(page, 'Save').click();
    await says(page, /^"Lock" must be a time from/, 'alert');
    await page.getByLabel(/^Lock/).fill('5s');
    const queue = await get('queues/doomed');
    command('queues delete doomed');
    await button(page, 'Save').click();
    await page.getByRole('dialog').getByText('UNKNOWN_TOPIC_OR_PARTITION').waitFor();
    assert.doesNotMatch(command('topics list'), /doomed/);

    await page.route('**/api/v1/queues/doomed', (route) => route.fulfill({ json: { ...queue, complete: false, rules: {} } })); // as for a worker's user
    await page.reload();
    await page.locator('.facts > div', { hasText: /^Order–$/ }).waitFor();
  }, REFUSALS);
});

test("a transaction is found by its topic and from a group's page, and its dialog names the topic", async () => {
  command('produce -t payments', 'paid\n');
  command('consume -G billing payments -o beginning -c 1');
  openTransaction(daemon, 'checkout', 'payments');
  await browser.inPage('groups/billing', async (page) => {
    await button(page, 'Resume updates').click();
    await page.getByText('has been open in payments').getByRole('link', { name: 'checkout' }).click();
    await page.getByRole('searchbox').fill('nothing');
    await page.getByText('No transaction matches').waitFor();
    await page.getByRole('searchbox').fill('paym');
    await row(page, 'checkout').waitFor();
    await look(page, 'transactions-by-topic');
    assert.deepEqual(await findBarriers(page), []);
    await page.setViewportSize({ width: 390, height: 844 });
    await row(page, 'checkout').getByRole('link', { name: 'payments' }).waitFor();
    await button(page, 'Abort checkout').click();
    const text = await page.getByRole('dialog').innerText();
    assert.match(text, /written to payments/);
    assert.doesNotMatch(text, /stop it first/);
    await page.getByLabel('to confirm').fill('checkout');
    await submit(page, 'Abort');
  });
});

test('a connection is closed only if it has the address that the dialog names', async () => {
  const socket = connect(daemon.port, '127.0.0.1');
  await once(socket, 'connect');
  await until(async () => (await get('connections')).total > 0);
  const list = await get('connections');
  const own = list.connections.find(({ address }) => address.endsWith(`:${socket.localPort}`));
  await browser.inPage('', async (page) => {
    // Before a restart, another client had this id.
    await page.route('**/api/v1/connections?*', (route) => route.fulfill({ json: { ...list, connections: [{ ...own, address: '127.0.0.1:58630' }] } }));
    await page.getByRole('link', { name: 'Connections' }).first().click();
    const lines = await page.getByRole('rowheader').evaluate((cell) => {
      const range = document.createRange();
      range.selectNodeContents(cell);
      return range.getClientRects().length;
    });
    assert.equal(lines, 1);
    await look(page, 'connections-one');
    await button(page, 'Close the connection of 127.0.0.1:58630').click();
    await button(page, 'Close connection').click();
    await says(page, 'already closed', 'alert');
  }, REFUSALS).finally(() => socket.destroy());
});

test('the overview and the cluster page name a broker that does not respond', () =>
  browser.inPage('topics', async (page) => {
    const cluster = await get('cluster');
    const overview = await get('overview');
    const health = [{ check: 'broker_silent', level: 'warn', text: '1 broker does not respond', link: '#/cluster', details: [{ broker: 7, text: 'it does not respond' }] }];
    await page.route('**/api/v1/overview', (route) => route.fulfill({ json: { ...overview, alone: false, health } }));
    await page.route('**/api/v1/cluster', (route) => route.fulfill({ json: { ...cluster, alone: false, brokers: [...cluster.brokers, { ...cluster.brokers[0], id: 7, state: 'silent' }] } }));
    await page.reload();
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByText('Broker 7: it does not respond').waitFor();
    await look(page, 'silent-overview');
    await page.getByRole('link', { name: '1 broker does not respond' }).click();
    await row(page, '7').getByText('no reply').waitFor();
    await page.getByText('last known state').waitFor();
    await look(page, 'silent-cluster');
    assert.equal(await page.getByText('OK', { exact: true }).count(), 0);
  }));

test('nothing was cut off', () => assert.deepEqual(cutOff, []));
