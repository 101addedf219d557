// Tests the console's list of dead letters, and their redrive.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { button, findBarriers, logIn, row, startBrowser, submit } from './browser.js';
import { MARKUP, startSecuredDaemon } from './daemon.js';
import { cutOff, look } from './screens.js';

let daemon;
let browser;

const command = (line, input) => daemon.command(line.split(' '), input);
const sentBack = () => command('consume jobs -o 4 -e').split('\n').slice(0, -1);
const asUser = (user, hash, steps) => browser.inPage(hash, (page) => logIn(page, user).then(() => steps(page)), { allowed: /401|409/ });

before(async () => {
  daemon = await startSecuredDaemon();
  command('topics create jobs');
  command('topics create dlq.jobs -c errors.deadletterqueue.group.enable=true');
  command('produce -t jobs', `gone\n${MARKUP}\n{"invoice":7}\nlast\n`);
  for (const [group, total] of [['workers', 4], ['audit', 8]]) {
    command(`configs set -G ${group} share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.jobs`);
    command(`consume --share ${group} jobs -c 4 --ack reject`);
    command(`consume dlq.jobs -o beginning -c ${total}`);
  }
  command('records delete jobs -p 0 -o 1');
  for (const user of ['root', 'reader']) command(`users add ${user}`, 'secret\n');
  for (const right of ['read topic jobs', 'read topic dlq.jobs', 'describe group penstock-redrive:dlq.jobs:jobs']) command(`acls allow reader ${right}`);
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('a reader sees dead letters with their originals, and cannot redrive', () =>
  asUser('reader', 'topics/dlq.jobs', async (page) => {
    await page.getByRole('link', { name: 'Dead letters' }).click();
    await page.getByText('8 dead letters not sent back').waitFor();
    for (const [name, text] of [['0/0', 'original is gone'], ['0/1', MARKUP], ['0/5', 'duplicate']]) assert.ok((await row(page, name).innerText()).includes(text));
    assert.deepEqual(await findBarriers(page), []);
    assert.equal(await button(page, 'Redrive…').count(), 0);
  }));

test('redrive the dead letters of one group', () =>
  asUser('root', 'groups/workers', async (page) => {
    await page.locator('.numbers > div', { hasText: /^Dead letters4$/ }).waitFor();
    await page.getByRole('link', { name: 'not sent back' }).click();
    await page.getByText('4 dead letters not sent back').waitFor();
    await look(page, 'dead-letters');
    await button(page, 'Redrive…').click();
    await button(page, 'Preview').click();
    await page.getByText('The original of 1 dead letter is gone').waitFor();
    await look(page, 'redrive');
    assert.deepEqual(await findBarriers(page), []);
    await button(page, 'Send back').click();
    await page.getByText('jobs 0 no longer has offset 0').waitFor();

    await page.getByLabel('Skip dead letters').check();
    await page.getByLabel('Records at most').fill('1');
    await button(page, 'Preview').click();
    await page.getByText('1 record will be sent back').waitFor();
    await page.getByLabel('Records at most').fill(''); // other input needs a new preview
    await page.getByLabel('Records per second').fill('1');
    await button(page, 'Preview').click();
    assert.deepEqual(sentBack(), []);
    await button(page, 'Send back').click();
    await page.getByText('3 records sent back.').waitFor();
    await submit(page, 'Done');
    await page.getByText('0 dead letters not sent back').waitFor();
    assert.match(command('redrive dlq.jobs jobs'), /sent 0 back to jobs, skipped 4/);
    assert.deepEqual(sentBack(), [MARKUP, '{"invoice":7}', 'last']);
    assert.deepEqual(cutOff, []);
  }));
