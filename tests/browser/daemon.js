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

/** {console, port, command(...), stop()}: the page's address, the clients' port, and the command line for this daemon. */
export async function startDaemon(...more) {
  const folder = mkdtempSync(join(process.env.PENSTOCK_TMP ?? tmpdir(), 'penstock-browser-'));
  const settings = ['listeners=PLAINTEXT://127.0.0.1:0', 'penstock.http.listener=http://127.0.0.1:0', `log.dirs=${folder}`, ...more];
  const daemon = spawn(`${BUILD}/penstockd`, settings.flatMap((setting) => ['--set', setting]), { stdio: ['ignore', 'ignore', 'pipe'] });
  const ended = new Promise((resolve) => daemon.on('exit', resolve));
  const seen = {};
  const log = [];
  for await (const line of createInterface({ input: daemon.stderr })) {
    log.push(line);
    seen.console ??= /console\.ready address=(\S+)/.exec(line)?.[1];
    seen.broker ??= /daemon\.ready .*address=(\S+)/.exec(line)?.[1];
    if (seen.broker) break;
  }
  if (!seen.broker) throw new Error(`penstockd has not started:\n${log.join('\n')}`);
  daemon.stderr.resume();
  const command = (args, input = '') => execFileSync(`${BUILD}/penstock`, args, { input, encoding: 'utf8', env: { ...process.env, PENSTOCK_BROKER: seen.broker } });
  return {
    console: seen.console,
    port: Number(seen.broker.split(':').pop()),
    command,
    async stop() {
      daemon.kill('SIGTERM');
      await ended;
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
