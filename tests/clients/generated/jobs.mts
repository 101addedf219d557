// Sends and receives a job below /queues, and one below /topics and /groups: node jobs.mjs URL
import createClient from 'openapi-fetch';
import type { paths } from './api.mjs';

declare const process: { argv: string[] };
const api = createClient<paths>({ baseUrl: process.argv[2] });
const params = { path: { queue: 'mail', topic: 'mail', group: 'mail' } };
const ONE = { limit: 1, wait_ms: 60_000 };

function ok<T>({ data, error }: { data?: T; error?: unknown }): T {
  if (data === undefined) throw new Error(JSON.stringify(error));
  return data;
}

function expect<T>(found: T, wanted: T) {
  if (found !== wanted) throw new Error(`expected ${wanted}, but got ${found}`);
}

ok(await api.PUT('/queues/{queue}', { params, body: { max_attempts: 3 } }));
ok(await api.POST('/queues/{queue}/jobs', { params, body: { jobs: [{ body: 'Grüße', id: 'first' }] } }));
expect(ok(await api.GET('/queues/{queue}', { params })).status.ready, 1);
const [job] = ok(await api.POST('/queues/{queue}/receive', { params, body: ONE })).jobs;
expect(`${job.body} ${job.id} ${job.attempt}`, 'Grüße first 1');
expect(ok(await api.POST('/queues/{queue}/accept', { params, body: { receipts: [job.receipt] } })).succeeded, 1);

ok(await api.POST('/topics/{topic}/records', { params, body: { key: null, value: { text: 'second' } } }));
const [record] = ok(await api.POST('/groups/{group}/receive', { params, body: { topic: 'mail', ...ONE } })).jobs;
expect(record.value?.text, 'second');
expect(ok(await api.POST('/groups/{group}/accept', { params, body: { receipts: [record.receipt!] } })).succeeded, 1);
