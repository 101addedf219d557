// Tests the console's pages for queues.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { button, findBarriers, row, startBrowser, submit } from './browser.js';
import { MARKUP, startDaemon } from './daemon.js';
import { cutOff, look } from './screens.js';

let daemon;
let browser;

const describe = (name) => JSON.parse(daemon.command(['queues', 'describe', name, '-J']));
const waitingBodies = (page) => page.getByRole('region', { name: 'Waiting jobs' }).locator('td.most');
const tile = (page, text) => page.locator('.numbers > div', { hasText: new RegExp(`^${text}(?!\\d)`) }).waitFor();

before(async () => {
  daemon = await startDaemon('offsets.topic.num.partitions=1', 'share.coordinator.state.topic.num.partitions=1');
  daemon.command(['queues', 'create', 'mail']);
  await daemon.post('queues/mail/jobs', { jobs: Array.from({ length: 10 }, (_, i) => ({ body: `job ${i}`, key: 'k', delay_ms: i < 3 ? 3_600_000 : 0 })) });
  const { jobs } = await daemon.post('queues/mail/receive', { limit: 3, wait_ms: 60_000 });
  await daemon.post('queues/mail/extend', { receipts: jobs.map((job) => job.receipt), lock_ms: 600_000 });
  await daemon.post('queues/mail/reject', { receipts: [jobs[0].receipt], reason: MARKUP });
  daemon.command(['consume', 'mail.dead', '-o', 'beginning', '-c', '1']);
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('the overview counts dead letters, and names the address for clients', () =>
  browser.inPage('', async (page) => {
    for (const text of ['Dead letters1in 1 queue', 'Last backupnone']) await tile(page, text);
    const address = await page.locator('.facts code').innerText();
    assert.ok(daemon.command(['cluster', 'describe']).includes(address.match(/^127\.0\.0\.1:(\d+)$/)[1]));
  }));

test('a queue lists only the jobs that wait, and says when it has no worker', async () => {
  const listed = async (page, last) => {
    await waitingBodies(page).filter({ hasText: last }).waitFor();
    return waitingBodies(page).allInnerTexts();
  };
  daemon.command(['queues', 'create', 'print']);
  await daemon.post('queues/print/jobs', { jobs: ['retried', 'finished', 'running', 'new'].map((body) => ({ body, key: 'k' })) });
  await browser.inPage('queues/print', async (page) => {
    await page.getByText(/This queue has no worker.* -b \S+:\d+$/).waitFor();
    assert.deepEqual(await listed(page, 'new'), ['retried', 'finished', 'running', 'new']);
    const receipts = (await daemon.post('queues/print/receive', { limit: 3, wait_ms: 60_000 })).jobs.map((job) => job.receipt);
    await daemon.post('queues/print/extend', { receipts, lock_ms: 600_000 });
    await daemon.post('queues/print/release', { receipts: [receipts[0]] });
    await daemon.post('queues/print/accept', { receipts: [receipts[1]] });
    await page.reload();
    assert.deepEqual(await listed(page, 'new'), ['retried', 'new']);
    assert.equal(await page.getByText('This queue has no worker').count(), 0);
  });
});

test('a queue whose worker has left lists neither its finished nor its purged jobs', async () => {
  const send = (body) => ['0', '1'].forEach((partition) => daemon.command(['produce', '-t', 'scan', '-p', partition], `${body}\n`));
  daemon.command(['queues', 'create', 'scan', '-p', '2']);
  send('finished');
  daemon.command(['queues', 'receive', 'scan', '-c', '2']);
  send('purged');
  daemon.command(['queues', 'purge', 'scan']);
  send(MARKUP);
  await browser.inPage('queues/scan', async (page) => {
    await waitingBodies(page).first().waitFor();
    assert.deepEqual(await waitingBodies(page).allInnerTexts(), [MARKUP, MARKUP]);
  });
});

test('a job is found by its id, and from the list of waiting jobs', async () => {
  daemon.command(['queues', 'create', 'fax']);
  await daemon.post('queues/fax/jobs', { jobs: [{ body: 'to ann', id: 'a/1' }, { body: 'to bob' }] });
  const { jobs } = await daemon.post('queues/fax/receive', { wait_ms: 60_000 });
  await daemon.post('queues/fax/release', { receipts: [jobs[0].receipt], reason: MARKUP, delay_ms: 3_600_000 });
  await browser.inPage('queues/fax', async (page) => {
    const find = async (id) => {
      await page.getByLabel('Job id').fill(id);
      await button(page, 'Find').click();
    };
    await find('a/1');
    await page.getByRole('article').filter({ hasText: /retrying.*Attempts\s*1.*Next attempt.*to ann/s }).filter({ hasText: MARKUP }).waitFor();
    assert.deepEqual(await findBarriers(page), []);
    await find('other');
    await page.getByText('There is no such job').waitFor();
    await waitingBodies(page).filter({ hasText: 'to bob' }).locator('..').getByRole('link').click();
    await page.getByRole('article').filter({ hasText: /waiting.*to bob/s }).waitFor();
  });
});

test("a queue's status, the reason of a dead letter, and a redrive", () =>
  browser.inPage('groups/mail', async (page) => {
    await tile(page, 'Dead letters1');
    await button(page, 'Resume updates').click();
    await page.getByRole('link', { name: 'Queues' }).click();
    await row(page, 'mail').filter({ hasText: 'mail4231' }).waitFor();
    await look(page, 'queues');
    await page.getByRole('link', { name: 'mail' }).click();
    for (const text of ['Ready4', 'Running2', 'Delayed3', 'Dead1']) await tile(page, text);
    await page.getByRole('row').filter({ hasText: MARKUP }).filter({ hasText: 'job 3' }).waitFor();
    await look(page, 'queue');
    assert.deepEqual(await findBarriers(page), []);
    for (const name of ['Redrive…', 'Preview', 'Send back']) await button(page, name).click();
    await submit(page, 'Done');
    for (const text of ['Ready5', 'Dead0']) await tile(page, text);
    assert.deepEqual(cutOff, []);
  }));

test('an unknown figure is not shown as 0', () =>
  browser.inPage('queues', async (page) => {
    const queue = describe('mail');
    await page.route('**/api/v1/queues/mail', (route) => route.fulfill({ json: { ...queue, status: { ...queue.status, ready: null, oldest_age_ms: null } } }));
    await page.getByRole('link', { name: 'mail' }).click();
    for (const text of ['Readyunknown', 'Oldest jobunknown']) await tile(page, text);
  }));

test('send a job, pause and purge', () =>
  browser.inPage('queues/mail', async (page) => {
    await button(page, 'Send a job…').click();
    await page.getByLabel('Body').fill('from the console');
    await page.getByLabel('Delay').fill('1h');
    await look(page, 'queue-send');
    await submit(page, 'Send');
    await tile(page, 'Delayed4');
    await button(page, 'Pause queue').click();
    await page.getByText('This queue is paused').waitFor();
    assert.ok(describe('mail').paused);
    await button(page, 'Purge…').click();
    await page.getByLabel('to confirm').fill('mail');
    await submit(page, 'Purge');
    await button(page, 'Resume updates').click();
    for (const text of ['Ready0', 'Running2', 'Delayed0']) await tile(page, text);
    await button(page, 'Resume queue').click();
    await button(page, 'Pause queue').waitFor();
    assert.deepEqual(cutOff, []);
  }));

test('page through dead letters, and redrive or discard chosen ones', async () => {
  daemon.command(['queues', 'create', 'failing']);
  daemon.command(['queues', 'send', 'failing', ...Array.from({ length: 103 }, (_, i) => `job ${i}`)]);
  daemon.command(['queues', 'receive', 'failing', '-c', '103', '--ack', 'reject']);
  daemon.command(['consume', 'failing.dead', '-o', 'beginning', '-c', '103']);
  await browser.inPage('queues/failing', async (page) => {
    await button(page, 'Resume updates').click();
    await button(page, 'Next page').click();
    await page.getByLabel('Choose 0:101').check();
    await look(page, 'queue-choose');
    assert.deepEqual(await findBarriers(page), []);
    await button(page, 'Redrive chosen…').click();
    await submit(page, 'Send back');
    await tile(page, 'Ready1');
    await page.getByLabel('Choose 0:102').check();
    await button(page, 'Discard chosen…').click();
    await submit(page, 'Discard');
    await tile(page, 'Dead101');
    await button(page, 'Discard all…').click();
    await page.getByLabel('to confirm').fill('failing');
    await submit(page, 'Discard');
    await tile(page, 'Dead0');
    assert.deepEqual(cutOff, []);
  });
  assert.equal(daemon.command(['queues', 'receive', 'failing', '-e', '--ack', 'accept']).trim(), 'job 101');
});

test("a queue's topics and group are marked", () =>
  browser.inPage('topics', async (page) => {
    await row(page, 'mail queue: jobs').waitFor();
    await page.getByRole('link', { name: 'Groups' }).click();
    await page.getByRole('link', { name: 'mail', exact: true }).click();
    await page.getByText('Part of the queue').waitFor();
    assert.equal(await button(page, 'Delete group…').count(), 0);
  }));

test('create a queue, edit its rules and delete it', () =>
  browser.inPage('queues', async (page) => {
    const refuses = async (name, hasText) => {
      await button(page, name).click();
      await page.getByRole('alert').filter({ hasText }).waitFor();
    };
    await button(page, 'Create queue').click();
    await page.getByLabel('Name').fill('mail');
    await refuses('Create', 'exists already');
    await page.getByLabel('Name').fill('reports');
    await page.getByLabel('Wait before').fill('5');
    await refuses('Create', 'not a duration');
    await page.getByLabel('Wait before').fill('1.5S, 2 m');
    await look(page, 'queue-create');
    await submit(page, 'Create');
    const { rules } = describe('reports');
    assert.deepEqual(rules.backoff_ms, [1500, 120_000]);

    await button(page, 'Edit rules…').click();
    await page.getByLabel('Attempts').fill('7');
    await page.getByLabel('same key').check();
    await page.getByLabel('Keep dead letters').fill('1d');
    await refuses('Save', 'permanently deletes');
    assert.deepEqual(describe('reports').rules, rules);
    await submit(page, 'Save anyway');
    await page.getByText('by key').waitFor();
    assert.deepEqual(describe('reports').rules, { ...rules, max_attempts: 7, ordered: true, dead_retention_ms: 86_400_000 });

    await button(page, 'Delete queue…').click();
    await page.getByLabel('to confirm').fill('reports');
    await submit(page, 'Delete');
    assert.doesNotMatch(daemon.command(['topics', 'list']), /reports/);
    assert.deepEqual(cutOff, []);
  }, { allowed: /status of 404/ }));
