// Looks at a screen on a laptop and on a phone, and saves screenshots if PENSTOCK_SCREENSHOTS names a folder.
import { strict as assert } from 'node:assert';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const FOLDER = process.env.PENSTOCK_SCREENSHOTS;
const HEIGHT_MAX = 1400;

const routes = /const SCREENS = \[(.*?)\n\];/s.exec(readFileSync('broker/services/admin/console/app.js', 'utf8'))[1];
/** The URL patterns of the console's screens that `look` has not seen yet. */
export const unseen = new Set([...routes.matchAll(/\['(.*?)',/g)].map(([, pattern]) => pattern));

/** The pages, dialogs and tables that were wider than the window.  On a phone, the table of records may scroll sideways. */
export const cutOff = [];

export async function look(page, name, phoneWidth = 390) {
  const path = new URL(page.url()).hash.slice(2).split('?')[0];
  for (const pattern of unseen) if (new RegExp(`^${pattern.replaceAll('*', '[^/]+')}$`).test(path)) unseen.delete(pattern);
  await page.waitForFunction(() => !document.querySelector('.loading'));
  await page.mouse.move(0, 0);
  for (const size of [{ width: phoneWidth, height: 844 }, { width: 1366, height: 768 }]) {
    await page.setViewportSize(size);
    const { height, tooWide } = await page.evaluate(async (selector) => {
      scrollTo(0, 0);
      for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame); // charts follow in their next frame
      const wide = [...document.querySelectorAll(selector)].filter((element) => element.scrollWidth > element.clientWidth);
      return { height: document.querySelector('dialog') ? innerHeight : document.documentElement.scrollHeight, tooWide: wide.map((element) => element.ariaLabel ?? element.tagName) };
    }, `html, dialog, .table${size.width < 600 ? ':not(.records)' : ''}`);
    cutOff.push(...tooWide.map((what) => `${name}: ${what} at ${size.width} px`));
    for (const colorScheme of FOLDER ? ['dark', 'light'] : []) {
      await page.emulateMedia({ colorScheme });
      const clip = { x: 0, y: 0, width: size.width, height: Math.min(height, HEIGHT_MAX) };
      await page.screenshot({ path: join(FOLDER, `${name}-${size.width}-${colorScheme}.png`), fullPage: height > size.height, clip });
    }
  }
  assert.equal(await page.locator('body img').count(), 0, 'markup in the data has become HTML');
}
