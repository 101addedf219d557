// Tests the login, and the screens for users, ACLs, quotas, transactions, errors and queues, on a broker with SASL and ACLs.
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { button, findBarriers, logIn, row, startBrowser, submit } from './browser.js';
import { MARKUP, openTransaction, startSecuredDaemon } from './daemon.js';

let daemon;
let browser;

before(async () => {
  daemon = await startSecuredDaemon();
  daemon.command(['topics', 'create', 'open', 'closed']);
  for (const user of ['root', 'alice']) daemon.command(['users', 'add', user], 'secret\n');
  daemon.command(['acls', 'allow', 'alice', 'read', 'topic', 'open']);
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

const asUser = (user, hash, run) =>
  browser.inPage(hash, async (page) => {
    await logIn(page, user);
    await button(page, 'Log out').waitFor();
    await run(page);
  }, { allowed: /40[1349]|422/ });

async function checkAccessibility(page) {
  assert.deepEqual(await findBarriers(page), []);
  await page.setViewportSize({ width: 320, height: 640 });
  await page.waitForFunction(() => document.documentElement.scrollWidth === 320); // charts follow in their next frame
  await page.setViewportSize({ width: 1280, height: 800 });
}

test('log in, see only what ACLs allow, and log out', () =>
  browser.inPage('topics', async (page) => {
    await logIn(page, 'alice', 'guess');
    await page.getByRole('alert').getByText('wrong user name or password').waitFor();
    await checkAccessibility(page);
    await logIn(page, 'alice');
    await page.getByText('1 topic').waitFor(); // the view that was asked for
    assert.equal(await page.evaluate(() => document.cookie), '');
    assert.deepEqual(await page.getByRole('navigation', { name: 'Main' }).getByRole('link').allInnerTexts(), ['Overview', 'Topics', 'Queues', 'Groups', 'Schemas', 'Transactions']);
    assert.equal(await button(page, 'Create topic').count(), 0);
    await page.getByRole('link', { name: 'open' }).click();
    await page.getByText('This topic has no records yet').waitFor();
    assert.equal(await page.getByRole('link', { name: 'Produce' }).count(), 0);
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByText('You see the topics and groups').waitFor();
    assert.equal(await page.getByRole('alert').count(), 0);

    daemon.command(['acls', 'allow', 'alice', 'describe,describe-configs', 'cluster']);
    await page.reload();
    for (const [view, text] of [['security', 'root'], ['security/acls', 'User:alice'], ['security/quotas', 'There are no quotas.'], ['settings', 'compression.type']]) {
      await page.evaluate((hash) => (location.hash = hash), `#/${view}`);
      await page.locator('main').getByText(text, { exact: true }).first().waitFor();
      assert.deepEqual(await page.locator('main button').allInnerTexts(), [], view);
    }

    daemon.command(['users', 'add', 'alice'], 'changed\n');
    await page.getByRole('link', { name: 'Disk' }).click();
    await page.getByText('Your session has ended').waitFor();
    await logIn(page, 'alice', 'changed');
    await button(page, 'Log out').click();
    await page.getByRole('heading', { name: 'Log in' }).waitFor();
    assert.deepEqual(await page.context().cookies(), []);
  }, { allowed: /401/ }));

test('the cookie alone opens nothing, but other tabs and downloads work', () =>
  asUser('root', 'topics', async (page) => {
    const cookie = (await page.context().cookies()).map(({ name, value }) => `${name}=${value}`).join('; ');
    for (const guess of [{}, { 'X-Requested-With': 'console' }]) assert.equal((await fetch(new URL('api/v1/topics', page.url()), { headers: { cookie, ...guess } })).status, 401);
    daemon.command(['produce', '-t', 'closed'], 'salary\n');
    const tab = await page.context().newPage();
    await tab.goto(new URL('#/topics/closed', page.url()).href);
    await button(tab, 'Export…').click();
    const [file] = await Promise.all([tab.waitForEvent('download'), tab.getByRole('link', { name: 'Download CSV' }).click()]);
    assert.equal(file.suggestedFilename(), 'closed.csv');
    assert.match(readFileSync(await file.path(), 'utf8'), /salary/);
    await page.reload();
    await button(page, 'Keyboard shortcuts and help').click();
    const [description] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name: '/api/v1' }).click()]);
    assert.equal(description.suggestedFilename(), 'openapi.json');
    assert(JSON.parse(readFileSync(await description.path(), 'utf8')).paths['/topics']);
  }));

test('create a user, give it access, check that, and delete both', () =>
  asUser('root', 'security', async (page) => {
    const dialog = page.getByRole('dialog');
    await button(page, 'Create user').click();
    await dialog.getByLabel('Name').fill(MARKUP);
    await button(dialog, 'Generate').click();
    const password = await dialog.getByLabel('Password').inputValue();
    await submit(page, 'Create');
    const topics = async () => (await fetch(`${daemon.console}api/v1/topics`, { headers: { Authorization: `Basic ${btoa(`${MARKUP}:${password}`)}` } })).json();
    assert.equal((await topics()).total, 0);
    await row(page, MARKUP).waitFor();
    await checkAccessibility(page);
    await row(page, MARKUP).getByRole('link', { name: 'ACLs' }).click();

    await button(page, 'Create ACLs').click();
    await dialog.getByLabel('User', { exact: true }).fill(MARKUP);
    await dialog.getByLabel('Topic', { exact: true }).fill('clo');
    await dialog.getByLabel('Match of: Topic').selectOption('PREFIXED');
    await dialog.getByRole('textbox', { name: 'Group' }).fill('billing');
    assert.deepEqual(await findBarriers(page), []);
    await submit(page, 'Create 2 ACLs');
    await page.getByText('2 ACLs').waitFor();
    assert.deepEqual((await topics()).topics.map(({ name }) => name), ['closed']);
    await checkAccessibility(page);

    await page.getByRole('link', { name: 'Check access' }).click();
    await page.getByLabel('User', { exact: true }).fill(MARKUP);
    await page.getByLabel('Name').fill('closed');
    await button(page, 'Check').click();
    await page.getByText(`This ACL decides: Allow User:${MARKUP} READ on topics that start with clo`).waitFor();
    await page.getByLabel('Operation').selectOption('WRITE');
    await button(page, 'Check').click();
    await page.getByText('No ACL allows it').waitFor();
    await checkAccessibility(page);
    assert.equal(await page.locator('main img').count(), 0);

    await page.getByRole('link', { name: 'ACLs' }).click();
    await button(page.getByRole('row').filter({ hasText: 'start with clo' }), 'Delete…').click();
    await submit(page, 'Delete');
    assert.equal((await topics()).total, 0);
    await page.getByRole('link', { name: 'Users' }).click();
    await button(page, `Delete ${MARKUP}`).click();
    await dialog.getByRole('textbox').fill(MARKUP);
    await submit(page, 'Delete');
    assert.equal((await topics()).status, 401);
  }));

test("a user with a colon in the name gets its ACLs, and its link lists only those that apply to it", () =>
  asUser('root', 'security', async (page) => {
    const dialog = page.getByRole('dialog');
    await button(page, 'Create user').click();
    await dialog.getByLabel('Name').fill('svc:al ');
    await button(dialog, 'Generate').click();
    await button(dialog, 'Create').click();
    await dialog.getByText('ends with a space').waitFor();
    await dialog.getByLabel('Name').fill('svc:al');
    await submit(page, 'Create');
    daemon.command(['acls', 'allow', 'svc:alice', 'read', 'topic', 'hers']);
    daemon.command(['acls', 'allow', '*', 'describe', 'group', 'shared']);
    await row(page, 'svc:al').getByRole('link', { name: 'ACLs' }).click();
    await button(page, 'Create ACLs').click();
    await dialog.getByLabel('User', { exact: true }).fill('svc:al');
    await dialog.getByLabel('Topic', { exact: true }).fill('his');
    await submit(page, 'Create ACL');
    await page.getByText('2 ACLs').waitFor();
    assert.deepEqual(await page.locator('tbody tr > :first-child').allInnerTexts(), ['User:*', 'User:svc:al']);
    for (const user of ['svc:al', 'svc:alice']) daemon.command(['acls', 'delete', user]);
    daemon.command(['acls', 'delete', '*', 'describe', 'group', 'shared']);
  }));

test('a principal of another type means the same as on the command line', () =>
  asUser('root', 'security/acls', async (page) => {
    const dialog = page.getByRole('dialog');
    daemon.command(['acls', 'allow', 'Svc:x', 'read', 'topic', 'typed']);
    await button(page, 'Create ACLs').click();
    await dialog.getByLabel('User', { exact: true }).fill('Svc:x');
    await dialog.getByLabel('Topic', { exact: true }).fill('typed-too');
    await submit(page, 'Create ACL');
    await page.getByRole('cell').getByText('typed-too').waitFor();
    assert.deepEqual(await page.locator('tbody tr > :first-child', { hasText: 'Svc:x' }).allInnerTexts(), ['Svc:x', 'Svc:x']);
    daemon.command(['acls', 'delete', 'Svc:x']);
  }));

test('an ACL whose name has a variable is marked, and the others are not', () =>
  asUser('root', 'topics', async (page) => {
    const principal = 'User:${USER}';
    daemon.command(['acls', 'deny', principal, 'read', 'topic', 'closed']);
    await page.evaluate(() => (location.hash = '#/security/acls'));
    await row(page, principal).getByText('Probably matches nothing: a name has a variable').waitFor();
    assert.equal(await page.getByText('Probably matches nothing').count(), 1);
    await checkAccessibility(page);
    await button(row(page, principal), 'Delete…').click();
    await submit(page, 'Delete');
  }));

test('the ACLs of a Kafka Streams application', () =>
  asUser('root', 'security/acls', async (page) => {
    const dialog = page.getByRole('dialog');
    await button(page, 'Create ACLs').click();
    await dialog.getByLabel('User', { exact: true }).fill('counter');
    await dialog.getByLabel('Purpose').selectOption('streams');
    await dialog.getByLabel('Application id').fill('count');
    await submit(page, 'Create 6 ACLs');
    for (const access of ['read group count', 'create topic count-changelog', 'write transactional-id count-1']) daemon.command(['acls', 'check', 'counter', ...access.split(' ')]);
    assert.throws(() => daemon.command(['acls', 'check', 'counter', 'read', 'topic', 'country']));
    daemon.command(['acls', 'delete', 'counter']);
  }));

test('set, change and delete quotas', () =>
  asUser('root', 'security/quotas', async (page) => {
    const dialog = page.getByRole('dialog');
    const quotas = async () => (await (await fetch(`${daemon.console}api/v1/quotas`, { headers: { Authorization: `Basic ${btoa('root:secret')}` } })).json()).quotas;
    await button(page, 'Set quotas').click();
    await dialog.getByLabel('Applies to').selectOption('Each client id of one user');
    await dialog.getByLabel('Name of the user').fill('batch');
    await dialog.getByLabel('Produce').fill('1.5');
    await submit(page, 'Save');
    await page.getByText('1.5 MB/s').waitFor();
    await checkAccessibility(page);
    await button(page, 'Change…').click();
    await dialog.getByLabel('Produce').fill('');
    await dialog.getByLabel('Request time').fill('12.5');
    await submit(page, 'Save');
    assert.deepEqual(await quotas(), [{ entity: { user: 'batch', 'client-id': null }, values: { request_percentage: 12.5 } }]);
    await page.getByText('12.5 % of one thread').waitFor();
    await button(page, 'Delete…').click();
    await submit(page, 'Delete');
    await page.getByText('There are no quotas').waitFor();
  }));

test('abort a transaction, and find the client behind an error', () =>
  asUser('root', 'topics', async (page) => {
    openTransaction(daemon, 'checkout-1', 'closed');
    await page.getByRole('link', { name: 'Transactions' }).click();
    assert.match(await row(page, 'checkout-1').innerText(), /open.*closed 1 partition/s);
    await checkAccessibility(page);
    await button(page, 'Abort checkout-1').click();
    await page.getByRole('dialog').getByText('If this transaction ends in the meantime, nothing is aborted').waitFor();
    await page.getByRole('dialog').getByRole('textbox').fill('checkout-1');
    await submit(page, 'Abort');
    await page.getByText('No transaction that you may see is open').waitFor();
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByRole('link', { name: 'Errors' }).click();
    await page.getByRole('row').filter({ hasText: /CONCURRENT_TRANSACTIONS.*InitProducerId\s*console\s*root/s }).waitFor();
    await checkAccessibility(page);
  }));

test("create a topic with settings, see them with the topic's readers, and find a key", () =>
  asUser('root', 'topics', async (page) => {
    const dialog = page.getByRole('dialog');
    await button(page, 'Create topic').click();
    await dialog.getByLabel('Name').fill('stock');
    await dialog.getByLabel('Cleanup policy').selectOption('compact,delete');
    await dialog.getByLabel('Retention time').fill('2');
    await dialog.getByLabel('Size limit').fill('1.5');
    await submit(page, 'Create');
    await page.getByText('compacted, 2 days, 1.5 GB').waitFor();
    daemon.command(['produce', '-t', 'stock', '-K', ':'], 'a:1\nb:2\nc:3\n');
    daemon.command(['groups', 'reset-offsets', 'audit', '-t', 'stock:0', '--to-offset', '1', '--execute']);
    await page.getByRole('link', { name: 'Activity' }).click();
    assert.match(await row(page, 'audit').innerText(), /stopped\s+0\s+2/);
    assert.match(await row(page, 'retention.bytes').innerText(), /1500000000/);
    await page.getByRole('figure').getByText(/max 0\.0[1-5]/).waitFor();
    await checkAccessibility(page);
    daemon.command(['configs', 'set', '-t', 'stock', 'penstock.index=key']);
    await page.getByRole('link', { name: 'Find' }).click();
    await page.getByLabel('Key', { exact: true }).fill('b');
    await button(page, 'Find').click();
    assert.match(await row(page, '1').innerText(), /\sb\s+2\s/);
    await checkAccessibility(page);
  }));

test('see waiting records, a share group, and its dead letters', () =>
  asUser('root', 'topics', async (page) => {
    daemon.command(['topics', 'create', 'jobs']);
    daemon.command(['topics', 'create', 'jobs.later', '-c', 'penstock.deliver.to=jobs']);
    daemon.command(['topics', 'create', 'dlq.jobs', '-c', 'errors.deadletterqueue.group.enable=true']);
    daemon.command(['configs', 'set', '-G', 'workers', 'share.auto.offset.reset=earliest', 'errors.deadletterqueue.topic.name=dlq.jobs', 'errors.deadletterqueue.copy.record.enable=true']);
    daemon.command(['produce', '-t', 'jobs.later', '--delay', '3h'], 'a\nb\n');
    daemon.command(['produce', '-t', 'jobs'], 'poison\n');
    daemon.command(['consume', '--share', 'workers', '--ack', 'reject', '-e', 'jobs']);
    await button(page, 'Resume updates').click();
    await page.evaluate(() => (location.hash = '#/topics/jobs.later/partitions'));
    await page.locator('dl').filter({ hasText: /Waiting\s*2\s*Next due\s*in 2 hours/ }).waitFor();
    await page.getByRole('link', { name: 'Groups' }).click();
    await row(page, 'workers share').getByRole('link').click();
    await page.getByRole('columnheader', { name: 'Start offset' }).waitFor();
    await page.getByText('Waiting for a retry').waitFor();
    await checkAccessibility(page);
    await page.getByRole('link', { name: 'dlq.jobs' }).click();
    await page.getByText('poison').waitFor();
  }));
