// Tests that the console shows only what is true and acts once: on a slow link, with lost responses, and with a frozen broker.
import { strict as assert } from 'node:assert';
import { after, before, test } from 'node:test';
import { button, findBarriers, logIn, row, startBrowser } from './browser.js';
import { startDaemon, startSecuredDaemon } from './daemon.js';
import { look } from './screens.js';

let daemon;
let browser;

const run = (line, input) => daemon.command(line.split(' '), input);
const valuesOf = (topic) => run(`consume ${topic} -o beginning -e`).split('\n').filter(Boolean);
const box = (page, name) => page.getByRole('textbox', { name, exact: true });
const tab = (page, name) => page.getByRole('navigation', { name: 'Tabs' }).getByRole('link', { name, exact: true });

/** Clicks twice at one place, as a hand does whatever is there by then.  `between` runs after the first click. */
async function clickTwice(page, locator, between, clickCount = 1) {
  await locator.click({ trial: true });
  const { x, y, width, height } = await locator.boundingBox();
  await page.mouse.click(x + width / 2, y + height / 2);
  await between();
  await page.mouse.down({ clickCount });
  await page.mouse.up({ clickCount });
}

before(async () => {
  daemon = await startDaemon('penstock.http.hosts=console.test');
  run('topics create slow lost scratch live back followed -p 1');
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('on a slow link, a second click on Send stores nothing', () =>
  browser.inPage('topics/slow/produce', async (page) => {
    let deliver;
    const delivered = new Promise((resolve) => { deliver = resolve; });
    await page.route('**/record.js', (route) => delivered.then(() => route.continue())); // the next page is still loading
    await box(page, 'Value').fill('once');
    const requested = page.waitForRequest('**/record.js');
    await clickTwice(page, button(page, 'Send'), () => requested);
    await page.getByText('Loading…').waitFor();
    deliver();
    await page.getByRole('heading', { name: 'Partition 0, offset 0' }).waitFor();
    assert.deepEqual(valuesOf('slow'), ['once']);
  }));

test('a double click does not hit the meaning that its first click gave to a button', () => {
  run('queues create mail');
  return browser.inPage('queues/mail', async (page) => {
    const posts = [];
    page.on('request', (request) => request.method() === 'POST' && posts.push(request.url().split('/').pop()));
    await clickTwice(page, button(page, 'Pause queue'), () => button(page, 'Resume queue').click({ trial: true }), 2);
    await page.clock.install();
    await page.clock.pauseAt(Date.now() + 60_000); // however slow this machine is, the next two clicks are close together
    await clickTwice(page, button(page, 'Resume queue'), () => button(page, 'Pause queue').waitFor());
    await page.evaluate(() => fetch('api/v1/overview')); // a request of the second click would come before this one
    assert.deepEqual(posts, ['pause', 'resume']);
  });
});

test('a second or held Enter does not confirm a warning', () =>
  browser.inPage('topics/slow/produce', async (page) => {
    await box(page, 'Value').fill('{broken');
    await page.getByLabel('Partition').focus();
    await page.keyboard.down('Enter');
    await button(page, 'Send anyway').click({ trial: true });
    await page.keyboard.down('Enter'); // repeats
    await page.keyboard.up('Enter');
    const isDropped = await page.getByLabel('Partition').evaluate((input) => {
      const press = (key) => !input.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true, cancelable: true }));
      return ['a', 'Enter', 'Enter'].map(press);
    });
    assert.deepEqual(isDropped, [false, false, true]);
    await page.evaluate(() => fetch('api/v1/overview'));
    assert(!valuesOf('slow').includes('{broken'));
  }));

test('after a lost response, the page says that the outcome is unknown', () =>
  browser.inPage('topics/lost/produce', async (page) => {
    await page.route('**/topics/lost/records', (route) => route.fetch().then(() => route.abort()));
    await box(page, 'Value').fill('stored');
    await button(page, 'Send').click();
    await page.getByRole('alert').getByText('The outcome is unknown').waitFor();
    await button(page, 'Send a second time').waitFor();
    await page.getByRole('definition').getByText('≈ 1').waitFor();
    await look(page, 'lost-response');
    assert.deepEqual(valuesOf('lost'), ['stored']);
  }, { allowed: /ERR_FAILED/ }));

test('an idempotency key lasts until its content is sent', () =>
  browser.inPage('', async (page) => {
    const keys = await page.evaluate(async () => {
      const { withIdempotencyKey } = await import('./console/api.js');
      const use = (content, fails) => withIdempotencyKey(content, (key) => (fails ? Promise.reject(key) : key)).catch((key) => key);
      return [await use('a', true), await use('b'), await use('a'), await use('a')];
    });
    assert.deepEqual(keys.map((key) => keys.indexOf(key)), [0, 1, 0, 3]);
  }));

test('a frozen broker is not green, its data shows its age, and requests time out', () =>
  browser.inPage('', async (page) => {
    const isGreen = () => page.locator('main .badge.ok').first().evaluate((badge) => {
      const [red, green] = getComputedStyle(badge).color.match(/\d+/g);
      return green - red > 40;
    });
    const passUntil = async (locator) => {
      for (let seconds = 0; seconds < 200 && !(await locator.isVisible()); seconds += 5) await page.clock.runFor(5000);
      await locator.waitFor();
    };
    await page.clock.install();
    await page.goto(`${daemon.console}#/disk`);
    assert(await isGreen());
    daemon.signal('SIGSTOP');
    try {
      await passUntil(page.getByText(/No response\. The data below is from .* seconds ago/));
      await page.locator('main.old').waitFor();
      assert(!(await isGreen()));
      await passUntil(page.getByText('The broker has not responded for 30 seconds.').first());
      await look(page, 'frozen');
      assert.deepEqual(await findBarriers(page), []);
      const sent = page.evaluate(() => import('./console/api.js').then(({ send }) => send('POST', 'topics', { name: 'late' })).catch((problem) => problem.message));
      await page.waitForRequest((request) => request.method() === 'POST');
      await page.clock.runFor(70_000);
      assert.match(await sent, /70 seconds.*outcome is unknown/s);
    } finally {
      daemon.signal('SIGCONT');
    }
    await passUntil(page.locator('main:not(.old)'));
    assert(await isGreen());
    await button(page, 'Pause updates').click();
    await passUntil(page.getByText(/Updates are paused\. The data is from \d+ seconds ago/));
    await look(page, 'paused');
  }));

test('the Produce tab forgets where a copy was to go', () => {
  run('produce -t scratch -K :', 'old:value\n');
  return browser.inPage('topics/scratch/produce?copy=0/0', async (page) => {
    await page.getByLabel('To topic').fill('live');
    await tab(page, 'Produce').click();
    await page.getByLabel('To topic').waitFor({ state: 'detached' });
    await box(page, 'Value').fill('new');
    await button(page, 'Send').click();
    await page.getByRole('heading', { name: /^Partition 0/ }).waitFor();
    assert.deepEqual([run('consume scratch -o 1 -e -f %k:%s'), valuesOf('live')], [':new', []]);
  });
});

test('after Back, a list is current or says that it is old', () => {
  run('produce -t back', 'first\n');
  return browser.inPage('topics/back', async (page) => {
    await row(page, '0').waitFor();
    await tab(page, 'Produce').click();
    await box(page, 'Value').fill('second');
    await button(page, 'Send').click();
    await page.getByRole('heading', { name: 'Partition 0, offset 1' }).waitFor();
    await page.evaluate(() => history.go(-2));
    await row(page, '1').waitFor();

    await tab(page, 'Partitions').click();
    await page.getByRole('region', { name: 'Partitions' }).waitFor();
    run('produce -t back', 'third\n');
    await page.goBack();
    await page.getByText('This list is from').waitFor();
    await look(page, 'old-list');
    await tab(page, 'Records').click();
    await row(page, '2').waitFor();
    assert.equal(await page.getByText('This list is from').count(), 0);

    run('topics delete back --execute');
    await button(page, 'Columns…').click(); // a dialog reloads the page's data
    await page.getByText('This topic has been deleted.').waitFor();
  }, { allowed: /404/ });
});

test('after Back, search fields show the search of the URL', () =>
  browser.inPage('topics?find=slow', async (page) => {
    await page.evaluate(() => (location.hash = '#/topics?find=lo'));
    await row(page, 'lost').waitFor();
    await page.getByLabel('Search topics').fill('live');
    await row(page, 'live').waitFor();
    await page.goBack();
    await row(page, 'slow').waitFor();
    assert.equal(await page.getByLabel('Search topics').inputValue(), 'slow');

    await page.evaluate(() => (location.hash = '#/topics/scratch/find?value=a'));
    await page.getByLabel('Key', { exact: true }).fill('b');
    await button(page, 'Find').click();
    await page.locator('a[href$="key=b"]').waitFor();
    await page.goBack();
    await page.locator('a[href$="key=a"]').getByText('Search all records instead').waitFor();
    assert.equal(await page.getByLabel('Key', { exact: true }).inputValue(), 'a');
    await look(page, 'find-without-index');
  }, { allowed: /409/ }));

test('over plain HTTP, Copy works in a dialog, and says when it has failed', () =>
  browser.inPage('security', async (page) => {
    assert.equal(await page.evaluate(() => navigator.clipboard), undefined);
    await button(page, 'Create user').click();
    await button(page, 'Generate').click();
    await button(page, 'Copy').click();
    await button(page, 'Copied').waitFor();
    await box(page, 'Name').press('ControlOrMeta+v');
    assert.equal(await box(page, 'Name').inputValue(), await page.getByLabel('Password', { exact: true }).inputValue());
    await page.evaluate(() => (document.execCommand = () => false));
    await button(page, 'Copy').click();
    await button(page, 'Not copied').waitFor();
  }, { address: daemon.console.replace('127.0.0.1', 'console.test'), allowed: /Cross-Origin-Opener-Policy/ }));

test('errors in forms address the user of the console', async () => {
  const secured = await startSecuredDaemon();
  try {
    secured.command(['users', 'create', 'root'], 'secret\n');
    await browser.inPage('login', async (page) => {
      await logIn(page, 'root', 'wrong');
      assert.equal(await page.getByRole('alert').innerText(), 'wrong user name or password');
    }, { address: secured.console, allowed: /401/ });
    await browser.inPage('login', async (page) => {
      await logIn(page, 'root');
      await button(page, 'Log out').waitFor();
      const refusal = (...request) => page.evaluate((values) => import('./console/api.js').then(({ send }) => send(...values)).catch((problem) => problem.message), request);
      const acl = { principal: 'User:a', permission: 'ALLOW', operation: 'READ', resource: 'TOPIC', name: 'a*', pattern: 'LITERAL', host: '*' };
      assert.equal(await refusal('POST', 'acls', { acls: [acl] }), 'No ACL was created: names have no wildcards: use "*" alone, or a prefix without a star');
      assert.match(await refusal('PUT', 'queues/q', { lock_ms: 1 }), /^The lock must be a time from/);
      assert.equal(await refusal('PUT', 'queues/..', {}), 'A name must not be "." or "..".');
      assert.match(await refusal('POST', 'topics/t/records', { value: { text: 'x'.repeat(2_400_000) } }), /^This is too large/);
    }, { address: secured.console, allowed: /40[01]|413|422/ });
  } finally {
    await secured.stop();
  }
});

test('Mirror says that promoted copies can be written to', () =>
  browser.inPage('', async (page) => {
    const copies = [{ topic: 'live', state: 'promoted', partitions: 1 }];
    await page.route('**/api/v1/mirror', (route) => route.fulfill({ json: { source: 'old:9092', copies, refused: [], complete: true } }));
    await page.evaluate(() => (location.hash = '#/mirror'));
    await page.getByText('All copies are promoted, so clients can write to them.').waitFor();
  }));

test('all links of the navigation are whole at every width', () =>
  browser.inPage('', async (page) => {
    await page.getByText('Disk free').waitFor();
    await page.evaluate(() => document.querySelectorAll('header.top nav a').forEach((link) => (link.hidden = false)));
    for (const width of [1366, 1280, 1024, 700]) {
      await page.setViewportSize({ width, height: 800 });
      assert(await page.getByRole('navigation', { name: 'Main' }).evaluate((nav) => nav.scrollWidth <= nav.clientWidth), `at ${width} px`);
    }
  }));

test('following goes on after the broker was killed or stopped', () =>
  browser.inPage('topics/followed?follow=1', async (page) => {
    await page.getByText('0 records, waiting for more').waitFor();
    for (const [offset, signal] of ['SIGKILL', 'SIGTERM'].entries()) {
      await daemon.restart(signal);
      run('produce -t followed', `after ${signal}\n`);
      await row(page, String(offset)).waitFor();
    }
    await page.getByText('2 records, waiting for more').waitFor();
    assert.deepEqual(await page.getByRole('rowheader').allInnerTexts(), ['1', '0']);
  }, { allowed: /ERR_|503/ }));
