// Tests the forms that search, send and resend records.
import { strict as assert } from 'node:assert';
import { execSync } from 'node:child_process';
import { after, before, test } from 'node:test';
import { button, row, startBrowser, submit } from './browser.js';
import { startDaemon } from './daemon.js';
import { look } from './screens.js';

let daemon;
let browser;

const run = (line, input) => daemon.command(line.split(' '), input);
const produce = (topic, partition, ...records) => run(`produce -J -t ${topic} -p ${partition}`, records.map((record) => `${JSON.stringify(record)}\n`).join(''));
const register = (subject, schemaType, schema) => daemon.post(`registry/subjects/${subject}/versions`, { schemaType, schema }).then(({ id }) => id);
const box = (page, name) => page.getByRole('textbox', { name, exact: true });
const choose = (page, kind) => page.getByRole('group', { name: 'Value' }).getByLabel(kind).check();
const base64 = (...bytes) => Buffer.from(bytes).toString('base64');
const shell = (command) => execSync(command, { encoding: 'utf8', stdio: 'pipe', env: { ...process.env, PATH: `${process.env.PENSTOCK_BUILD}:${process.env.PATH}` } });
const avro = (...more) => JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'n', type: 'int' }, ...more] });

before(async () => {
  daemon = await startDaemon('message.max.bytes=3000000');
  browser = await startBrowser(daemon.console);
});
after(async () => {
  await browser?.stop();
  await daemon?.stop();
});

test('the commands of an empty console reach this broker, and the Overview creates a topic', () =>
  browser.inPage('', async (page) => {
    await page.getByText('Getting started').waitFor();
    await look(page, 'getting-started');
    const commands = await page.locator('.command code').allInnerTexts();
    assert(commands.every((command) => command.endsWith(` -b 127.0.0.1:${daemon.port}`)), commands);
    await button(page, 'Create topic').click();
    await box(page, 'Name').fill('first');
    await submit(page, 'Create');
    shell(await page.locator('.empty code').getByText('produce').innerText());
    assert.equal(run('consume first -o beginning -e'), 'hello\n');
    assert.equal(commands.map(shell).at(-1), 'hello\n');
  }));

test('records are in order of time across partitions, or the page says that they are not', () => {
  run('topics create times -p 2 -c retention.ms=-1');
  for (const partition of [0, 1]) produce('times', partition, ...[0, 1, 2].map((i) => ({ ts: 2000 * i + 1000 - 1000 * partition + 1, payload: `{"id":${2 * i + 1 - partition}}` })));
  return browser.inPage('topics/times?from=oldest&limit=4', async (page) => {
    await button(page, 'Load more').click();
    await page.getByText('6 records').waitFor();
    assert.deepEqual(await page.locator('td.most').allInnerTexts(), [0, 1, 2, 3, 4, 5].map((id) => `{"id": ${id}}`));
    assert.equal(await page.getByText('not all in order').count(), 0);
    await page.getByLabel('Value contains').fill('"id": 3');
    await button(page, 'Search').click();
    await page.getByText('1 record', { exact: true }).waitFor();
    produce('times', 0, { ts: 5, payload: 'late' });
    await page.evaluate(() => (location.hash = '#/topics/times'));
    await page.getByText('These records are not all in order of time').waitFor();
    await look(page, 'out-of-order');
    await page.route('**/topics/times/records?*', async (route) => route.fulfill({ body: (await (await route.fetch()).text()).replace('"is_in_order":true', '"is_in_order":false') }));
    await button(page, 'Search').click();
    await page.getByText('Load more may bring newer records than these.').waitFor();
  });
});

test('the search form keeps what was typed, and sends only what it shows', () =>
  browser.inPage('topics/first', async (page) => {
    await page.getByLabel('Start from').selectOption('time');
    for (const year of [12020, 2020]) await page.getByLabel(/^Time \(/).fill(`${year}-01-02T03:04`);
    await page.getByLabel('Value contains').fill('hel');
    await page.getByLabel('Time zone').selectOption('Asia/Tokyo');
    assert.equal(await page.getByLabel('Time (Asia/Tokyo)').inputValue(), '2020-01-02T03:04');
    await page.getByRole('link', { name: 'Follow' }).click();
    await page.getByText('waiting for more').waitFor();
    assert.match(page.url(), /#\/topics\/first\?value=hel&follow=1$/);
    await button(page, 'Stop').click();
    await page.getByRole('link', { name: 'Follow' }).click();
    await button(page, 'Stop').click();
    await button(page, 'Search').click();
    await page.getByText('1 record', { exact: true }).waitFor();
    assert.match(page.url(), /#\/topics\/first\?value=hel$/);

    await page.evaluate(() => (location.hash = '#/topics/first?until=1&header=trace%3Dt1'));
    await page.getByText("For a header's value, write trace:t1.").waitFor();
    assert.equal(await page.getByLabel('Before offset').inputValue(), '1');
    await look(page, 'search-form');
  }));

test('typing after "Add header" names the header, and no shortcut leaves the form', () =>
  browser.inPage('topics/first/produce', async (page) => {
    await box(page, 'Value').fill('kept');
    await button(page, 'Add header').click();
    await page.keyboard.type('trace');
    assert.equal(await page.getByLabel('Name of header 1').inputValue(), 'trace');
    await button(page, 'Remove header 1').click();
    await page.keyboard.type('t');
    assert.match(await page.evaluate(() => location.hash), /produce$/);
  }));

test('a copy converts between text and bytes, and keeps a typed partition', () => {
  run('topics create copies -p 1');
  produce('copies', 0, { payload: 'orig' }, { payload_base64: '/wA=' });
  return browser.inPage('topics/copies/produce?copy=0/0', async (page) => {
    const shownAs = async (kind) => choose(page, kind).then(() => box(page, 'Value').inputValue());
    assert.equal(await shownAs('Bytes'), 'b3JpZw==');
    await choose(page, 'Null');
    assert.equal(await shownAs('Text'), 'orig');
    await page.getByLabel('Partition').fill('1');
    await page.getByLabel('To topic').fill('times');
    assert.equal(await page.getByLabel('Partition').inputValue(), '1');
    await page.evaluate(() => (location.hash = '#/topics/copies/produce?copy=0/1'));
    await page.getByRole('group', { name: 'Value' }).getByRole('radio', { name: 'Bytes', checked: true }).waitFor();
    assert.deepEqual([await shownAs('Text'), await shownAs('Bytes')], ['', '/wA=']);
  });
});

test('an edited copy keeps the header that names its schema, and says what encoding changes', async () => {
  run('topics create guids plain proto -p 1');
  const id = await register('guids-value', 'AVRO', avro());
  await register('guids-value', 'AVRO', avro({ name: 'added', type: 'int', default: 0 }));
  const { guid } = await (await fetch(`${daemon.console}registry/subjects/guids-value/versions/1`, { headers: { 'Confluent-Accept-Unknown-Properties': 'true' } })).json();
  const header = base64(1, ...Buffer.from(guid.replaceAll('-', ''), 'hex'));
  produce('guids', 0, { payload_base64: base64(2), headers_base64: [btoa('__value_schema_id'), header] });
  const protobuf = await register('proto-value', 'PROTOBUF', 'syntax = "proto3"; message M { int32 n = 1; }');
  produce('proto', 0, { payload_base64: base64(0, 0, 0, 0, protobuf, 0, 8, 1, 0x15, 1, 0, 0, 0) });
  await browser.inPage('topics/guids/produce?copy=0/0', async (page) => {
    await choose(page, 'Bytes');
    assert.equal(await box(page, 'Value').inputValue(), base64(2));
    await choose(page, 'JSON');
    await box(page, 'Value').fill('{"n": 2}');
    await page.getByLabel('To topic').fill('plain');
    await look(page, 'resend-guid');
    await button(page, 'Send').click();
    await page.getByRole('heading', { name: 'Partition 0, offset 0' }).waitFor();
    assert.equal(run('consume plain -o beginning -e -f %s{hex}'), '04');
    const headersOf = (topic, offset) => JSON.parse(run(`consume ${topic} -o ${offset} -c 1 -J`)).headers_base64;
    assert.deepEqual(headersOf('plain', 0), [btoa('__value_schema_id'), header]);

    await page.getByRole('link', { name: 'Resend…' }).click();
    await page.getByLabel('Schema: ID').fill(String(id));
    await page.getByText('the header __value_schema_id is left out').waitFor();
    await button(page, 'Send').click();
    await page.getByRole('heading', { name: 'Partition 0, offset 1' }).waitFor();
    assert.equal(run('consume plain -o 1 -e -f %s{hex}%h'), `000000000${id}04`);

    await page.evaluate(() => (location.hash = '#/topics/proto/produce?copy=0/0'));
    await page.getByLabel('To topic').fill('guids');
    await button(page, 'Send').click();
    await page.getByRole('alert').getByText("The topic's values are Avro, but this value is Protobuf.").waitFor();
    await box(page, 'Value').fill('{"n": 2, "2": 1}');
    await page.getByText('unknown to the schema, and may change their encoding').waitFor();
  });
});

test('a large record is resent whole, and a huge one gets a command that does it', async () => {
  run('topics create large -p 1');
  await daemon.post('topics/large/records', { value: { text: 'v'.repeat(70_000) }, headers: [{ name: 'h', value: { text: 'h'.repeat(70_000) } }] });
  await daemon.post('topics/large/records', { value: { text: 'w'.repeat(1_100_000) } });
  await browser.inPage('topics/large/produce?copy=0/0', async (page) => {
    await button(page, 'Send').click();
    await page.getByRole('heading', { name: 'Partition 0, offset 2' }).waitFor();
    assert.equal(run('consume large -o 2 -e -f %s%h'), `${'v'.repeat(70_000)}h=${'h'.repeat(70_000)}`);
    await page.evaluate(() => (location.hash = '#/topics/large/produce?copy=0/1'));
    shell(/penstock consume.*/.exec(await page.getByRole('alert').innerText())[0]);
    assert.equal(run('consume large -o 3 -e -f %S'), '1100000');
  });
});

test('a setting takes an amount as the page shows it', () =>
  browser.inPage('topics/first/settings', async (page) => {
    for (const [name, typed, value] of [['retention.ms', ' 8 days 1 hour ', '694800000'], ['retention.bytes', '1.5 GB', '1500000000']]) {
      await button(page, name).click();
      await page.getByRole('dialog').getByLabel('Value').fill(typed);
      await submit(page, 'Save');
      assert.equal(JSON.parse(run(`configs describe -t first ${name} -J`)).value, value);
    }
    const durations = () => import('./console/queue_rules.js').then(({ parseDuration }) => ['7 days', '1 Minute', '500 ms'].map(parseDuration));
    assert.deepEqual(await page.evaluate(durations), [604_800_000, 60_000, 500]);
  }));

test('Check tells an invalid schema from an incompatible one', () =>
  browser.inPage('schemas/new', async (page) => {
    await box(page, 'Subject').fill('new-value');
    await box(page, 'Schema').fill('"strng"');
    await button(page, 'Check').click();
    await page.getByText('The schema is invalid.').waitFor();
    await page.getByLabel('References').fill('a.B=missing');
    await button(page, 'Check').click();
    await page.getByText("it refers to subject 'missing', which does not exist").waitFor();
  }, { allowed: /404/ }));

test('a record whose content is hidden still has its page', async () => {
  const hiding = await startDaemon('penstock.http.records=false');
  try {
    hiding.command(['produce', '-t', 'secrets', '-H', 'trace=1'], 'secret\n');
    await browser.inPage('topics/secrets/records/0/0', async (page) => {
      assert.match(await row(page, 'trace').innerText(), /hidden/);
      assert.doesNotMatch(await page.getByRole('main').innerText(), /Binary|truncated|Resend/);
      await look(page, 'hidden-record');
    }, { address: hiding.console });
  } finally {
    await hiding.stop();
  }
});
