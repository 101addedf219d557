// Takes the manual's screenshots of a real broker with generated data.
//
// Run it in the repository's root, after tests/browser/run has installed its modules:
//     node tests/browser/screenshots.js broker/docs/images
import { join } from 'node:path';
import { startBrowser } from './browser.js';
import { startDaemon } from './daemon.js';
import { fillShowcase } from './showcase.js';

const [folder] = process.argv.slice(2);
const daemon = await startDaemon();

const SHOTS = [
  ['queue', 'queues/mail', 'text=no such mailbox', 570],
  ['records', 'topics/orders?where=total+>+100', 'tr.record', 560],
  ['activity', 'topics/orders/activity', 'canvas', 620],
];

let browser;
try {
  browser = await startBrowser(daemon.console);
  await fillShowcase(daemon, 60);
  for (const [name, hash, last, height] of SHOTS) {
    await browser.inPage(hash, async (page) => {
      await page.getByRole('button', { name: 'Resume updates' }).click();
      await page.locator(last).first().waitFor();
      await page.waitForFunction(() => !document.querySelector('.loading'));
      await page.mouse.move(0, 0);
      await page.screenshot({ path: join(folder, `console-${name}.png`) });
    }, { viewport: { width: 1160, height } });
  }
} finally {
  await browser?.stop();
  await daemon.stop();
}
