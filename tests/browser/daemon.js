// Starts brokers of this build, and fills them with test data.
import { execFileSync, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const BUILD = process.env.PENSTOCK_BUILD ?? 'build/release';

export const MARKUP = '<img src=x onerror=alert(1)>';
export const LARGE = '12345678901234567890'; // too large for a JavaScript number

const RECORDS = [
  { key: 'customer-1', payload: `{"id":${LARGE},"price":1.10,"needle":true}`, headers: ['trace', 'abc', MARKUP, null] },
  { key: MARKUP, payload: MARKUP },
  { key: '=1+1', payload: null },
  { key: null, payload: '' },
  { key: 'Grüße', payload: '世界 🎉' },
  { key: 'bytes', payload_base64: 'AAAAABH//gEC' },
];

/** Returns {child, ended, console, broker} once the daemon is ready. */
async function launch(settings) {
  const child = spawn(`${BUILD}/penstockd`, settings.flatMap((setting) => ['--set', setting]), { stdio: ['ignore', 'ignore', 'pipe'] });
  const seen = { child, ended: new Promise((resolve) => child.on('exit', resolve)) };
  const log = [];
  for await (const line of createInterface({ input: child.stderr })) {
    log.push(line);
    seen.console ??= /console\.ready address=(\S+)/.exec(line)?.[1];
    seen.broker ??= /daemon\.ready .*address=(\S+)/.exec(line)?.[1];
    if (seen.broker) break;
  }
  if (!seen.broker) throw new Error(`penstockd has not started:\n${log.join('\n')}`);
  child.stderr.resume();
  return seen;
}

/** {console, port, command(...), post(...), signal(name), restart(signal), stop()}: the page's address, the clients' port, and the
 * command line and JSON API of this daemon.  A restart keeps the page's address. */
export async function startDaemon(...more) {
  const folder = mkdtempSync(join(process.env.PENSTOCK_TMP ?? tmpdir(), 'penstock-browser-'));
  const settings = ['listeners=PLAINTEXT://127.0.0.1:0', 'penstock.http.listener=http://127.0.0.1:0', `log.dirs=${folder}`, ...more];
  let seen = await launch(settings);
  const command = (args, input = '') => execFileSync(`${BUILD}/penstock`, args, { input, encoding: 'utf8', env: { ...process.env, PENSTOCK_BROKER: seen.broker } });
  return {
    console: seen.console,
    port: Number(seen.broker.split(':').pop()),
    command,
    async post(path, body) {
      const response = await fetch(`${seen.console}api/v1/${path}`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });
      if (!response.ok) throw new Error(await response.text());
      return response.json();
    },
    signal: (name) => seen.child.kill(name),
    async restart(signal) {
      seen.child.kill(signal);
      await seen.ended;
      seen = await launch([...settings, `penstock.http.listener=${new URL(seen.console).origin}`]);
    },
    async stop() {
      seen.child.kill('SIGTERM');
      await seen.ended;
      rmSync(folder, { recursive: true });
    },
  };
}

/** A few topics, records, and a group that has not read the last two. */
export function fill({ command }) {
  const produce = (records) => command(['produce', '-J', '-t', 'orders', '-p', '0'], records.map((record) => `${JSON.stringify(record)}\n`).join(''));
  command(['topics', 'create', 'orders', 'payments', '-p', '3']);
  command(['topics', 'create', 'empty', 'doomed', '-p', '1']);
  produce(RECORDS);
  command(['consume', '-G', 'billing', '-o', 'beginning', '-c', String(RECORDS.length), 'orders']);
  produce(RECORDS.slice(0, 2));
}

/** A broker whose console needs a login.  The command line and the user root may do everything. */
export const startSecuredDaemon = (...more) =>
  startDaemon('authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users=User:ANONYMOUS;User:root', 'transaction.state.log.num.partitions=1',
    'offsets.topic.num.partitions=1', 'share.coordinator.state.topic.num.partitions=2', 'group.share.min.heartbeat.interval.ms=200', 'group.share.heartbeat.interval.ms=200',
    'listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0', 'sasl.enabled.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256', ...more);

/** Runs a script that may import tests.harness, and returns its output. */
export const runPython = (script, ...args) =>
  execFileSync('python3', ['-B', '-c', script, ...args.map(String)], { encoding: 'utf8', env: { ...process.env, PYTHONPATH: '.', PENSTOCK_TMP: tmpdir() } });

/** Leaves a transaction open, with one record in the topic. */
export function openTransaction({ port }, id, topic) {
  const script = 'import sys; from tests.harness import client, transactions; ' +
    'assert transactions.Producer(client.Client(int(sys.argv[1])), sys.argv[2], timeout_ms=900000).send(sys.argv[3], [b"pending"])[0] == 0';
  runPython(script, port, id, topic);
}
