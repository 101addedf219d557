// Usage: node load.mjs PORT CLIENTS LIST_JOBS JOBS CONCURRENCY
// Sends jobs in lists while a worker finishes them, and prints the seconds that this took.
import { Queue, Worker } from 'bullmq';

const [port, clients, listJobs, jobs, concurrency] = process.argv.slice(2).map(Number);
const connection = { host: '127.0.0.1', port };
const name = `jobs-${process.pid}`;
const list = Array(listJobs).fill({ name: 'job', data: 'v'.repeat(100), opts: { attempts: 5, removeOnComplete: true } });
const queue = new Queue(name, { connection });
const worker = new Worker(name, async () => {}, { connection, concurrency });
let sent = 0;
let finished = 0;

async function send() {
  while (sent < jobs) {
    sent += list.length;
    await queue.addBulk(list);
  }
}

await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
const began = performance.now();
const done = new Promise((resolve) => worker.on('completed', () => ++finished === jobs && resolve()));
await Promise.all([done, ...Array.from({ length: clients }, send)]);
console.log((performance.now() - began) / 1000);
await Promise.all([worker.close(), queue.close()]);
