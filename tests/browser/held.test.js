// Tests that the console names the transaction that holds a queue.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { button, findBarriers, startBrowser } from './browser.js';
import { openTransaction, startDaemon } from './daemon.js';

let daemon;
let browser;

before(async () => {
  daemon = await startDaemon('offsets.topic.num.partitions=1', 'share.coordinator.state.topic.num.partitions=1', 'transaction.state.log.num.partitions=1');
  daemon.command(['queues', 'create', 'mail', '-p', '1']);
  openTransaction(daemon, 'import', 'mail');
  daemon.command(['queues', 'send', 'mail', 'behind']);
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('the queue and the overview name the transaction, and the command that they show frees the job', () =>
  browser.inPage('queues/mail', async (page) => {
    await page.locator('.numbers > div', { hasText: /^Held2/ }).waitFor();
    await button(page, 'Resume updates').click();
    const note = page.locator('.note', { hasText: 'It holds 2 jobs' });
    await note.getByRole('link', { name: 'import' }).waitFor();
    const command = await note.locator('code').innerText();
    assert.deepEqual(await findBarriers(page), []);
    await page.getByRole('link', { name: 'Overview' }).click();
    await page.getByText("records are held by the transaction 'import'").waitFor();
    daemon.command(command.split(' ').slice(1));
    assert.equal(daemon.command(['queues', 'receive', 'mail', '-c', '1']), 'behind\n');
  }));
