// Tests the console's pages for groups, and the reset of offsets.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { button, findBarriers, logIn, row, startBrowser } from './browser.js';
import { runPython, startSecuredDaemon } from './daemon.js';
import { cutOff, look } from './screens.js';

let daemon;
let browser;

const command = (line, input) => daemon.command(line.split(' '), input);
const produce = (topic, ...counts) => counts.forEach((count, partition) => command(`produce -t ${topic} -p ${partition}`, 'record\n'.repeat(count)));
const committed = (group) => command(`groups describe -J ${group}`).trim().split('\n').map((line) => JSON.parse(line).committed);
const asUser = (user, hash, steps, options) => browser.inPage(hash, (page) => logIn(page, user).then(() => steps(page)), { allowed: /401|403|409|422/, ...options });

/** Creates a topic, and a group of the same name that has committed offset 1 in `partitions`. */
function fill(name, partitions, ...counts) {
  command(`topics create ${name} -p ${counts.length}`);
  produce(name, ...counts);
  command(`groups reset-offsets ${name} -t ${name}:${partitions} --to-offset 1 --execute`);
}

async function preview(page, way, heading) {
  await page.getByLabel('Reset to').selectOption(way);
  await button(page, 'Preview').click();
  await page.getByText(heading).waitFor();
}

before(async () => {
  daemon = await startSecuredDaemon();
  for (const user of ['root', 'reader']) command(`users add ${user}`, 'secret\n');
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('the lag and a reset of all topics include a partition without a commit', () => {
  fill('orders', '0,1', 6, 6, 5);
  return asUser('root', 'groups/orders', async (page) => {
    await page.getByText('Partitions without a committed offset hold 5 records').waitFor();
    await page.getByText('≥ 10', { exact: true }).waitFor();
    await look(page, 'group-without-commit');
    await page.getByRole('link', { name: 'Reset offsets…' }).click();
    await preview(page, 'earliest', '2 records will be read again');
    await look(page, 'reset-plan');
    await button(page, 'Reset 3 partitions').click();
    await page.getByText('Done: 3 partitions reset').waitFor();
    assert.deepEqual(committed('orders'), [0, 0, 0]);
    assert.deepEqual(await findBarriers(page), []);
  });
});

test('a reset skips only what its preview showed, and an outdated plan is replaced', () => {
  fill('busy', '0', 26, 0);
  return asUser('root', 'groups/busy/reset', async (page) => {
    await page.getByLabel('Topic').selectOption('busy');
    await page.getByLabel('Partitions').fill('0,0');
    await preview(page, 'latest', '25 records will be skipped');
    command('groups reset-offsets busy -t busy:0 --to-offset 6 --execute');
    await button(page, 'Reset 1 partition').click();
    await page.getByText('Nothing was reset').waitFor();
    await page.getByText('20 records will be skipped').waitFor();
    await look(page, 'reset-replaced');
    produce('busy', 50);
    await button(page, 'Reset 1 partition').click();
    await page.getByText('Done: 1 partition reset. 20 records were skipped').waitFor();
    assert.deepEqual(committed('busy'), [26]);
    await look(page, 'reset-done');
    await preview(page, 'earliest', '26 records will be read again');
    assert.equal(await page.getByText(/Nothing was reset|new plan/).count(), 0);
  });
});

test('a shift acts once after a double click, and after a lost response', () => {
  fill('twice', '0', 9);
  return asUser('root', 'groups/twice/reset', async (page) => {
    const shift = async () => {
      await page.getByLabel('Reset to').selectOption('shift');
      await page.getByLabel(/^Records/).fill('2');
      await button(page, 'Preview').click();
      await page.getByText('2 records will be skipped').waitFor();
    };
    await shift();
    await button(page, 'Reset 1 partition').dblclick({ delay: 60 });
    await page.getByText('Done: 1 partition reset').waitFor();
    assert.deepEqual(committed('twice'), [3]);
    await shift();
    await page.route('**/groups/twice/offsets', (route) => (route.request().postDataJSON()?.execute ? route.fetch().then(() => route.abort()) : route.continue()));
    await button(page, 'Reset 1 partition').click();
    await page.getByRole('alert').filter({ hasText: 'outcome is unknown' }).waitFor();
    await look(page, 'reset-unknown');
    assert.equal(await button(page, 'Reset 1 partition').count(), 0);
    assert.deepEqual(committed('twice'), [5]);
  }, { allowed: /401|ERR_FAILED/ });
});

test('a limited user is refused at the preview, and can reset the permitted topic', () => {
  fill('billing', '0', 3);
  command('topics create clicks -p 1');
  command('groups reset-offsets billing -t clicks --to-earliest --execute');
  for (const right of ['read group billing', 'read topic billing', 'describe topic clicks']) command(`acls allow reader ${right}`);
  return asUser('reader', 'groups/billing/reset', async (page) => {
    await preview(page, 'earliest', 'clicks: changing offsets needs the permission to read this topic');
    await look(page, 'reset-refused');
    assert.deepEqual(committed('billing'), [1, 0]);
    await page.getByLabel('Topic').selectOption('billing');
    await preview(page, 'earliest', '1 record will be read again');
    assert.equal(await page.getByRole('alert').count(), 0);
    await button(page, 'Reset 1 partition').click();
    await page.getByText('Done').waitFor();
    assert.deepEqual(committed('billing'), [0, 0]);
  });
});

test('a reset takes its time in the zone that the user has chosen for records', () => {
  command('topics create hourly -p 1');
  runPython('import sys; from tests.harness import batches, client\nfor hour in range(4):\n' +
    '    assert client.Client(int(sys.argv[1])).produce("hourly", batches.batch([b"v"], int(sys.argv[2]) + hour * 3600000))[0] == 0', daemon.port, Date.UTC(2026, 0, 1, 8));
  command('groups reset-offsets hourly -t hourly --to-earliest --execute');
  return asUser('root', 'topics/hourly', async (page) => {
    await page.getByLabel('Time zone').selectOption('UTC');
    await page.goto(page.url().replace('topics/hourly', 'groups/hourly/reset'));
    await page.getByLabel('Reset to').selectOption('time');
    await page.getByLabel('Time (UTC)').fill('2026-01-01T10:00');
    await button(page, 'Preview').click();
    await page.getByText('2 records will be skipped').waitFor();
    await look(page, 'reset-time');
  }, { timezoneId: 'Europe/Berlin' });
});

test('a paused queue and the progress of its redrives do not look like failed applications', () => {
  const group = 'penstock-redrive:mail.dead:mail';
  command('queues create mail -p 1');
  command('queues send mail', 'a\nb\nc\nd\n');
  command('queues receive mail -c 3 --ack reject');
  command('consume mail.dead -o beginning -c 3');
  command('queues discard mail 0:0');
  command('queues pause mail');
  return asUser('root', 'groups', async (page) => {
    await page.getByRole('row').filter({ hasText: 'queue: workers' }).getByText('paused').waitFor();
    assert.match(await row(page, group).innerText(), /redrive progress\s+0\s+–/);
    await look(page, 'groups-of-a-queue');
    await page.getByRole('link', { name: group }).click();
    await page.getByText('This group has no application').waitFor();
    assert.equal(await page.getByText(/^(Reset|Delete) /).count(), 0);
    await look(page, 'group-of-redrives');
    await page.goto(`${page.url()}/reset`);
    await preview(page, 'latest', 'would drop dead letters');
    assert.deepEqual(cutOff, []);
  });
});

test('a skip shows the record, and does nothing once the group has moved on', () => {
  fill('stuck', '1', 0, 2);
  command('produce -t stuck -p 0', 'good\n<b>poison</b>\nfine\nworse\nnext\n');
  command('groups reset-offsets stuck -t stuck:0 --to-offset 1 --execute');
  return asUser('root', 'groups/stuck', async (page) => {
    await page.getByRole('link', { name: 'Skip a record…' }).click();
    await button(page, 'Show the record').click();
    await page.getByText('name one: stuck:0, stuck:1').waitFor();
    await page.getByLabel('Partition').selectOption('stuck:0');
    await button(page, 'Show the record').click();
    await page.getByText('may be a later one').waitFor();
    assert.equal(await button(page, 'Skip this record').count(), 0);
    await page.getByLabel('Offset').fill('1');
    await button(page, 'Show the record').click();
    await page.getByText('<b>poison</b>').waitFor();
    await look(page, 'skip-plan');
    assert.deepEqual(await findBarriers(page), []);
    command('groups skip stuck -t stuck:0 --offset 1 --execute');
    await button(page, 'Skip this record').click();
    await page.getByText('no longer where the plan found it').waitFor();
    assert.deepEqual(committed('stuck'), [2, 1]);
    await page.getByLabel('Offset').fill('3');
    await button(page, 'Show the record').click();
    await page.getByText('worse').waitFor();
    await page.getByText('also passes the uncommitted records from offset 2 to 2').waitFor();
    await button(page, 'Skip all these records').click();
    await page.getByText('Skipped stuck:0, offset 3, and the uncommitted records').waitFor();
    assert.deepEqual(committed('stuck'), [4, 1]);
  }, { allowed: /400|401|409|422/ });
});
