import { setTimeout as sleep } from "node:timers/promises";

const queue = `${process.argv[2]}/api/v1/queues/thumbnails`;
let idle = 10; // the places that neither have a job nor wait for one
const finished = []; // the receipts that the next receive accepts

async function work(body) {
  console.log(body);
}

async function post(action, body) {
  for (;;) {
    const result = await fetch(`${queue}/${action}`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(60000),
    }).then((response) => response.json()).catch((error) => ({ status: 503, detail: error.message }));
    const problem = result.detail ?? result.failed?.[0]?.detail;
    if (problem) console.error(`${action}: ${problem}`);
    if (!result.status) return result; // only an error has this field
    if (result.status === 409 && result.failed) return result; // the job is no longer ours
    if (result.status !== 429 && result.status < 500) process.exit(1);
    await sleep(1000);
  }
}

async function run(job, lock_ms) {
  const receipts = [job.receipt];
  const extender = setInterval(() => post("extend", { receipts }), lock_ms / 2);
  try {
    await work(job.body);
    finished.push(job.receipt);
  } catch (error) {
    await post("release", { receipts, reason: String(error).slice(0, 1000) });
  }
  clearInterval(extender);
  free(1);
}

function free(places) {
  if (idle === 0 && places > 0) setTimeout(receive, 1); // jobs that end meanwhile share the request
  idle += places;
}

async function receive() {
  const limit = idle;
  idle = 0;
  const { jobs, lock_ms } = await post("receive", { accept: finished.splice(0), limit, wait_ms: 20000 });
  for (const job of jobs) run(job, lock_ms);
  free(limit - jobs.length);
}

receive();
