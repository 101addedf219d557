// Tests the console's page of a streams group.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { findBarriers, row, startBrowser } from './browser.js';
import { MARKUP, runPython, startDaemon } from './daemon.js';
import { cutOff, look } from './screens.js';

let daemon;
let browser;

before(async () => {
  daemon = await startDaemon('offsets.topic.num.partitions=1', ...runPython('from tests.harness.streams_example import SETTINGS; print(*SETTINGS)').trim().split(' '));
  daemon.command(['topics', 'create', 'words', 'more', '-p', '2']);
  daemon.command(['produce', '-t', 'words', '-p', '1'], 'x\n'.repeat(43));
  runPython('import sys; from tests.harness.streams_example import start_members; start_members(int(sys.argv[1]), ("a", sys.argv[2]))', daemon.port, MARKUP);
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('a streams group shows its tasks and their lag', () =>
  browser.inPage('groups', async (page) => {
    await row(page, 'count streams').waitFor();
    await page.getByRole('link', { name: 'count', exact: true }).click();
    assert.match(await row(page, '2_1').innerText(), /2_1\s+active\s+42\s/);
    const tasks = await page.getByRole('table', { name: 'Tasks' }).innerText();
    assert.equal(tasks.match(/standby/g).length, 2);
    assert.ok(tasks.includes(`process-${MARKUP}`));
    await look(page, 'streams');
    assert.deepEqual(await findBarriers(page), []);
    assert.deepEqual(cutOff, []);
  }));
