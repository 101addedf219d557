// One browser for all tests. Each test gets its own page, and fails if that page reports an error.
import { createRequire } from 'node:module';
import { strict as assert } from 'node:assert';
import { accessSync, constants, readFileSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';

// make check-browser installs the modules there
const require = createRequire(resolve(process.env.PENSTOCK_BROWSER_MODULES ?? 'build/browser', 'package.json'));
const { chromium } = require('playwright-core');
const axe = readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8');

const DELAY_MS = Number(process.env.PENSTOCK_BROWSER_DELAY_MS ?? 0);

/** Mostly a little, now and then much: answers overtake each other. */
async function delay(route) {
  await new Promise((resolve) => setTimeout(resolve, Math.random() ** 2 * DELAY_MS));
  await route.continue().catch(() => {}); // the page may be gone
}

function findChromium() {
  if (process.env.CHROMIUM) return process.env.CHROMIUM;
  for (const folder of process.env.PATH.split(delimiter)) {
    for (const name of ['chromium', 'chromium-browser', 'google-chrome']) {
      try {
        accessSync(join(folder, name), constants.X_OK);
        return join(folder, name);
      } catch {
        // try the next one
      }
    }
  }
  throw new Error('There is no Chromium: conf/deps.sh --browser installs it, CHROMIUM names one.');
}

export async function startBrowser(usual) {
  const browser = await chromium.launch({
    executablePath: findChromium(),
    args: ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update', '--disable-sync', '--no-first-run',
      '--host-resolver-rules=MAP console.test 127.0.0.1'], // a name that, unlike localhost, is no secure context
  });

  /** Opens a view and runs the test in it.  `allowed`: what the browser may complain about, refusals a test makes. */
  async function inPage(hash, test, { allowed = /^$/, address = usual, ...options } = {}) {
    const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, reducedMotion: 'reduce', ...options });
    if (DELAY_MS) await context.route('**/*', delay);
    const complaints = [];
    context.setDefaultTimeout(60_000);
    const page = await context.newPage();
    page.on('console', (message) => allowed.test(message.text()) || complaints.push(message.text()));
    page.on('pageerror', (error) => complaints.push(error.stack));
    try {
      await page.goto(`${address}?poll=0#/${hash}`);
      await page.getByRole('heading', { level: 1 }).waitFor();
      await test(page);
      assert.deepEqual(complaints, []);
    } finally {
      await context.close();
    }
  }

  /** The milliseconds until something is seen, for each path: the best of several, as other programs only ever slow
   * it down. */
  async function measurePaint(paths) {
    const paint = {};
    for (let round = 0; round < 3; round++) {
      for (const path of paths) {
        const page = await browser.newPage();
        await page.goto(usual + path);
        const ms = await page.evaluate(() => new Promise((resolve) => new PerformanceObserver((list) => resolve(list.getEntriesByName('first-contentful-paint')[0].startTime)).observe({ type: 'paint', buffered: true })));
        paint[path] = Math.min(paint[path] ?? Infinity, ms);
        await page.close();
      }
    }
    return paint;
  }

  return { inPage, measurePaint, stop: () => browser.close() };
}

/** What axe-core finds wrong, in a line each; `rules`: only these. */
export async function findBarriers(page, ...rules) {
  await page.waitForFunction(() => !document.querySelector('.loading, [aria-busy]'));
  await page.evaluate(axe);
  const tags = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa', 'best-practice'];
  const { violations } = await page.evaluate((runOnly) => globalThis.axe.run(document, { resultTypes: ['violations'], runOnly }), rules.length ? rules : tags);
  return violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html.slice(0, 120)} ${node.any[0]?.message ?? ''}`));
}

/** The row of a table that begins with a name. */
export const row = (page, name) => page.getByRole('row').filter({ has: page.getByRole('rowheader', { name, exact: true }) });
export const button = (page, name) => page.getByRole('button', { name, exact: true });

export async function logIn(page, user, password = 'secret') {
  await page.getByLabel('User', { exact: true }).fill(user);
  await page.getByLabel('Password').fill(password);
  await button(page, 'Log in').click();
}

/** Presses a button of the dialog, and waits until the dialog has closed. */
export async function submit(page, name) {
  await button(page.getByRole('dialog'), name).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}
