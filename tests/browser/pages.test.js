// Opens every page of the console with realistic data, and tests what the pages say about logins, settings, schemas, the disk and queues.
import { strict as assert } from 'node:assert';
import { connect } from 'node:net';
import { after, before, test } from 'node:test';
import { button, findBarriers, row, startBrowser } from './browser.js';
import { MARKUP, openTransaction, startDaemon } from './daemon.js';
import { cutOff, look, unseen } from './screens.js';
import { fillShowcase } from './showcase.js';

const SENSORS = 'warehouse.cold-storage.sensor-readings.eu-central-1.v2';
const PHONE = 375;
const PAYMENT = `syntax = "proto3";
message Payment {
  string message = 1 [json_name = "// text"];
  repeated int64 cents = 2;
}`;
const CUSTOMER = { title: MARKUP, type: 'object', properties: { age: { type: 'integer', minimum: 18 } }, additionalProperties: false };

let daemon;
let browser;

const command = (line, input) => daemon.command(line.split(' '), input);
const names = (within) => within.getByRole('rowheader').allInnerTexts();
const shows = (page, text) => page.getByRole('main').getByText(text).first().waitFor();

/** Reloads the page with these fields in the broker's overview. */
async function changeOverview(page, fields) {
  const overview = await (await fetch(`${daemon.console}api/v1/overview`)).json();
  await page.route('**/api/v1/overview', (route) => route.fulfill({ json: { ...overview, ...fields } }));
  await page.reload();
}

before(async () => {
  daemon = await startDaemon('offsets.topic.num.partitions=1', 'share.coordinator.state.topic.num.partitions=1', 'transaction.state.log.num.partitions=1', 'log.retention.ms=864000000');
  await fillShowcase(daemon, 2);
  command('queues create thumbnails');
  command(`topics create ${SENSORS} -c segment.ms=3600000`);
  command(`groups reset-offsets cold-chain-compliance-reporting-service -t ${SENSORS} --to-offset 0 --execute`);
  command(`schemas register payments-value - --type protobuf -r ${daemon.console}registry`, PAYMENT);
  command(`schemas register payments-value - --type protobuf -r ${daemon.console}registry`, PAYMENT.replace(/}$/, '  bool refund = 3;\n}'));
  command(`schemas register ${SENSORS}-value - --type json -r ${daemon.console}registry`, JSON.stringify(CUSTOMER));
  command('users add alice', 'secret\n');
  await daemon.post('topics', { name: 'stock' });
  openTransaction(daemon, 'checkout-3', 'stock');
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

/** Each page, and a text that shows that its data has arrived. */
const PAGES = {
  '': 'Disk free',
  errors: 'Failed requests',
  topics: SENSORS,
  'topics?queues=1&internal=1': 'thumbnails.later',
  'topics/orders': 'customer-',
  'topics/mail': '@example.com',
  'topics/orders/activity': 'nightly-export',
  'topics/orders/find': 'Header name',
  'topics/mail.dead/dead-letters': 'no such mailbox',
  'topics/mail.later/waiting': 'Reschedule',
  'topics/orders/partitions': 'End offset',
  [`topics/${SENSORS}/settings`]: 'segment.ms',
  'topics/orders/produce': 'Add header',
  'topics/orders/records/0/0': 'Compression',
  [`topics/${SENSORS}/schemas`]: 'JSON Schema',
  schemas: 'payments-value',
  'schemas/new': 'References',
  'schemas/subjects/payments-value': 'refund',
  'schemas/subjects/payments-value?compare=1': '1 line added',
  'schemas/ids/1': 'total',
  queues: 'thumbnails',
  'queues/mail': 'no such mailbox',
  groups: 'nightly-export',
  'groups/nightly-export': 'Committed',
  'groups/mail': 'Held by members',
  'groups/nightly-export/reset': 'Preview',
  'groups/nightly-export/skip': 'Show the record',
  transactions: 'checkout-3',
  security: 'alice',
  'security/acls': 'no authorizer',
  'security/check': 'Operation',
  'security/quotas': 'Set quotas',
  login: 'Password',
  mirror: 'penstock.mirror.source',
  cluster: 'cluster promote',
  connections: 'Address',
  disk: 'online',
  settings: 'log.dirs',
  'settings?find=retention': 'log.retention.bytes',
};

test('no page is wider than a phone or a laptop', () =>
  browser.inPage('', async (page) => {
    const client = connect(daemon.port, '127.0.0.1'); // a connection for the list
    try {
      for (const [hash, text] of Object.entries(PAGES)) {
        await page.goto(`${daemon.console}?poll=0#/nowhere`); // so that the text cannot be that of the last page
        await shows(page, 'Page not found');
        await page.goto(`${daemon.console}?poll=0#/${hash}`);
        await shows(page, text);
        await look(page, `page-${hash.replace(SENSORS, 'sensors').replace(/\W/g, '-')}`, PHONE);
      }
    } finally {
      client.destroy();
    }
    assert.deepEqual({ unseen: [...unseen], cutOff }, { unseen: [], cutOff: [] });
  }, { allowed: /status of 404/ }));

test('Overview and Security say which listeners ask for no login', () =>
  browser.inPage('', async (page) => {
    const note = page.getByRole('note');
    await page.getByRole('link', { name: 'No listener asks for a login' }).click();
    await row(page, 'alice').waitFor();
    assert.match(await note.innerText(), /Only programs on the broker's machine can connect\.\s+Every client may read, write and delete everything.*let you in without a login/);
    assert.deepEqual(await findBarriers(page), []);

    const listeners = [{ name: 'APPS', needs_login: true, loopback: false }, { name: 'ADMIN', needs_login: false, loopback: true }, { name: 'OLD', needs_login: false, loopback: false }]
      .map((listener) => ({ ...listener, own: true }));
    await changeOverview(page, { listeners, has_authorizer: true, user: 'alice', alone: false });
    assert.match(await note.innerText(), /^The listeners ADMIN and OLD of broker 1 ask for no login\. Other machines may be able to connect to OLD\.\s+A client without a login has the permissions of the user ANONYMOUS\.\n/);
    const controllers = { name: 'CONTROLLER', needs_login: false, loopback: false, own: false };
    await changeOverview(page, { listeners: [...listeners.slice(0, 2), controllers], alone: false });
    assert.match(await note.innerText(), /^The listeners ADMIN of broker 1 and CONTROLLER of the controllers ask for no login\./);
    await changeOverview(page, { http_is_open: true });
    assert.match(await note.innerText(), /^No listener asks for a login\. Everybody who reaches the HTTP port gets in/);
    await changeOverview(page, { listeners: listeners.slice(0, 1) });
    await row(page, 'alice').waitFor();
    assert.equal(await note.count(), 0);
  }));

test('settings are sorted and can be searched, and the changed ones come first', () =>
  browser.inPage('settings', async (page) => {
    const table = (name) => page.getByRole('region', { name });
    await page.getByRole('link', { name: /^Show the other \d+/ }).click();
    await row(page, 'ssl.client.auth').waitFor();
    assert.deepEqual(await page.getByRole('heading', { level: 2 }).allInnerTexts(), ['Changed settings', 'Settings at their defaults']);
    for (const [name, member] of [['Changed settings', 'log.retention.ms'], ['Settings at their defaults', 'log.retention.bytes']]) {
      const listed = await names(table(name));
      assert(listed.includes(member), name);
      assert.deepEqual(listed, [...listed].sort());
    }
    await page.getByLabel('Search settings').fill('KERBEROS');
    await page.getByRole('status').getByText(/^\d+ of \d+ settings/).waitFor();
    for (const text of await names(page)) assert.match(text, /kerberos/i); // in the name, or in the description below it

    await page.goto(`${daemon.console}?poll=0#/topics/${SENSORS}/settings`);
    await button(page, 'segment.ms').waitFor();
    assert.deepEqual(await names(table('Changed settings')), ['segment.ms', 'retention.ms']); // the topic's own, then the broker's
  }));

test('schemas have colours, and their text stays text', () =>
  browser.inPage('schemas/subjects/payments-value?version=1', async (page) => {
    const schema = page.getByRole('region', { name: 'Schema' });
    const coloured = (kind) => schema.locator(`.json-${kind}`).allTextContents();
    const visit = async (subject, text) => {
      await page.goto(`${daemon.console}?poll=0#/schemas/subjects/${subject}`);
      await schema.getByText(text).waitFor();
    };
    const stored = await (await fetch(`${daemon.console}registry/subjects/payments-value/versions/1`)).json();
    assert.equal(await schema.textContent(), stored.schema.trimEnd());
    assert.deepEqual(await coloured('word'), ['syntax', 'message', 'string', 'repeated', 'int64']);
    assert.deepEqual(await coloured('name'), ['message', 'json_name', 'cents']);
    assert.deepEqual(await coloured('string'), ['"proto3"', '"// text"']);
    assert.equal(new Set(await schema.locator('span').evaluateAll((spans) => spans.map((span) => getComputedStyle(span).color))).size, 4);
    assert.deepEqual(await findBarriers(page), []);

    await visit(`${SENSORS}-value`, 'additionalProperties');
    assert.deepEqual(JSON.parse(await schema.textContent()), CUSTOMER);
    assert.deepEqual([await coloured('number'), await coloured('word'), (await coloured('string'))[0]], [['18'], ['false'], `"${MARKUP}"`]);
    assert.equal(await page.locator('main img').count(), 0);
    await visit('orders-value', 'Order');
    assert.deepEqual((await coloured('name')).slice(0, 3), ['"type"', '"name"', '"fields"']);
  }));

test('the Disk page shows the disk limit, and how far back the records reach', () =>
  browser.inPage('disk', async (page) => {
    const real = await (await fetch(`${daemon.console}api/v1/dirs`)).json();
    const dirs = [{ ...real.dirs[0], used_bytes: 7e10, limit_bytes: 8e10, history_from_ms: Date.now() - 3.2 * 86400e3 }];
    await page.route('**/api/v1/dirs', (route) => route.fulfill({ json: { ...real, dirs } }));
    await page.reload();
    await shows(page, '70 GB of a limit of 80 GB');
    await shows(page, /^Records reach back to3 days/);
  }));

// A real forecast takes five minutes; test_health_checks.c tests how the broker makes it.
test('the Disk page shows the forecast and its cause, but only with the warning', () =>
  browser.inPage('disk', async (page) => {
    const disk = { total_bytes: 1e11, free_bytes: 4.32e10, full_in_days: 0.5, used_bytes_per_s: 1e6 };
    await changeOverview(page, { disk: { ...disk, full_in_days: null, used_bytes_per_s: null, log_bytes_per_s: null, filled_by: null } });
    await shows(page, "Five minutes after the broker's start");
    await changeOverview(page, { disk: { ...disk, log_bytes_per_s: 9e5, filled_by: 'topics' } });
    await shows(page, 'Growth of the topics');
    assert.equal(await page.getByText('full in about').count(), 0);
    const health = [{ check: 'disk_filling', level: 'warn', text: 'the disk will be full within a day' }];
    await changeOverview(page, { health, disk: { ...disk, log_bytes_per_s: 9e5, filled_by: 'topics' } });
    await shows(page, "full in about 12 hours. The broker's topics cause most");
    await changeOverview(page, { health, disk: { ...disk, log_bytes_per_s: 0, filled_by: 'other_files' } });
    await shows(page, 'Look for other programs');
    await shows(page, /^Growth of other files1 MB\/s$/);
    await look(page, 'disk-forecast', PHONE);
    await page.getByRole('link', { name: 'Overview' }).click();
    await shows(page, 'full in about 12 hours, mostly from other files');
  }));

test('the tiles of the Overview fill their rows at every width', () =>
  browser.inPage('', async (page) => {
    await shows(page, 'Disk free');
    for (let width = 360; width <= 1920; width += 20) {
      await page.setViewportSize({ width, height: 800 });
      const holes = await page.locator('.numbers').evaluateAll((lists) =>
        lists.map((list) => list.getBoundingClientRect().right - list.lastElementChild.getBoundingClientRect().right));
      assert.ok(holes.length > 0 && Math.max(...holes) < 2, `a hole of ${Math.max(...holes)} pixels at a width of ${width}`);
    }
  }));

test('the axis of an idle chart repeats no label', () =>
  browser.inPage('disk', async (page) => {
    await page.addInitScript(() => {
      const { fillText, clearRect } = CanvasRenderingContext2D.prototype;
      Object.assign(CanvasRenderingContext2D.prototype, {
        clearRect(...place) {
          window.labels = [];
          clearRect.apply(this, place);
        },
        fillText(text, ...place) {
          if (text.endsWith('B/s')) window.labels.push(text);
          fillText.call(this, text, ...place);
        },
      });
    });
    for (const most of [0, 0.3, 1.4, 3e6]) {
      await page.route('**/series?*', (route) => route.fulfill({ json: { from_ms: Date.now(), step_s: 10, series: { written_bytes: [0, most, 0] } } }));
      await page.goto(`${daemon.console}?poll=0&most=${most}#/`);
      const labels = await (await page.waitForFunction(() => window.labels?.length > 1 && window.labels)).jsonValue();
      assert.deepEqual(labels, [...new Set(labels)]);
    }
  }));

test('a queue takes one row of the topics, and its parts are labelled', () =>
  browser.inPage('topics', async (page) => {
    await shows(page, '10 topics, including 4 hidden topics of queues');
    assert.equal(await page.evaluate(async () => (await (await fetch('api/v1/overview')).json()).topics), 10);
    assert.deepEqual(await names(page), ['_schemas schema registry', 'mail queue: jobs', 'orders', 'stock', 'thumbnails queue: jobs', SENSORS]);
    await page.getByLabel('Show all topics of queues').click();
    await row(page, 'thumbnails.later queue: delayed jobs').waitFor();
    await page.goto(`${daemon.console}?poll=0#/topics?find=mail`);
    await shows(page, /^3 topics/);
    assert.deepEqual(await names(page), ['mail queue: jobs', 'mail.dead queue: dead letters', 'mail.later queue: delayed jobs']);
    await page.getByRole('link', { name: 'Groups' }).click();
    await row(page, 'mail queue: workers').waitFor();
  }));

test("the link to a queue's topic says that the topic also holds finished jobs", () =>
  browser.inPage('queues/mail', async (page) => {
    await shows(page, 'its topic, which holds ready, running and finished jobs');
    await page.getByRole('link', { name: 'its topic' }).click();
    await shows(page, 'This topic keeps finished jobs');
  }));

test('a group that has missed records says so, and only a consumer group gets the command that resets it', async () => {
  command('topics create expiring -p 1');
  command('produce -t expiring', 'a\nb\nc\n');
  command('groups reset-offsets late -t expiring --to-earliest --execute');
  command('groups reset-offsets late-workers --share -t expiring --to-earliest --execute');
  command('records delete expiring -p 0 -o 3');
  await browser.inPage('groups/late', async (page) => {
    await shows(page, /^missed records$/);
    await shows(page, /Up to 3 records were deleted.* and run penstock groups reset-offsets late --all-topics --shift-by 0 --execute$/);
    await page.goto(`${daemon.console}?poll=0#/groups/late-workers`);
    await shows(page, /Up to 3 records were deleted.* to prevent that\.$/);
    await page.goto(daemon.console);
    await page.locator('.numbers > div', { hasText: /^Missed records2 groups/ }).waitFor({ timeout: 60_000 });
  });
});

test('a group without members is idle or stands out, and is never green', async () => {
  command('produce quiet', 'one\n');
  command('groups reset-offsets nightly -t quiet --to-latest --execute');
  await browser.inPage('groups/nightly', async (page) => {
    const kind = (within, word) => within.locator('.badge', { hasText: word }).evaluate((badge) => badge.className.trim());
    assert.equal(await kind(page, 'idle'), 'badge');
    await page.goto(`${daemon.console}?poll=0#/groups`);
    assert.equal(await kind(row(page, 'nightly'), 'idle'), 'badge');
    const listed = await (await fetch(`${daemon.console}api/v1/groups?find=nightly`)).json();
    const [nightly] = listed.groups;
    assert.equal(nightly.word, 'keeping up');
    const stopped = { ...nightly, word: 'stopped', lag_records: 5 };
    const groups = [{ ...stopped, group: 'resting' }, { ...stopped, group: 'dead', trend: 1 }, { ...nightly, group: 'busy', members: 1 }];
    await page.route('**/api/v1/groups?*', (route) => route.fulfill({ json: { ...listed, groups } }));
    await page.reload();
    assert.equal(await kind(row(page, 'resting'), 'stopped'), 'badge warn');
    assert.equal(await kind(row(page, 'dead'), 'stopped'), 'badge bad');
    assert.equal(await kind(row(page, 'busy'), 'keeping up'), 'badge ok');
    await look(page, 'groups-idle');
  });
});
