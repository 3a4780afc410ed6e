// Runs COUNT jobs through graphile-worker, or lets a worker poll COUNT times in vain. usage: graphile_polls.js URL jobs|polls COUNT
const assert = require("node:assert");
const { EventEmitter, once } = require("node:events");
const { setTimeout: sleep } = require("node:timers/promises");
const { Logger, makeWorkerUtils, run } = require("graphile-worker");

const BATCH = 500;
const [connectionString, mode, count] = process.argv.slice(2);
const events = new EventEmitter();
const logger = new Logger(() => (level, message) => level === "error" && fail(message));
const options = { connectionString, logger, events, noHandleSignals: true, crontab: "" };

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function jobs(total) {
  const done = new Set();
  const job = ({ n }) => void (done.has(n) ? fail(`job ${n} ran twice`) : done.add(n));
  const preset = { worker: { localQueue: { size: BATCH }, completeJobBatchDelay: 20 } };
  const runner = await run({ ...options, taskList: { job }, concurrency: 4, preset });
  const utils = await makeWorkerUtils({ connectionString, logger });
  for (let added = 0; added < total; added += BATCH) {
    await utils.addJobs(Array.from({ length: Math.min(BATCH, total - added) }, (_, n) => ({ identifier: "job", payload: { n: added + n } })));
    while (done.size < added) await sleep(10);
  }
  while ((await utils.withPgClient((client) => client.query("SELECT FROM graphile_worker.jobs LIMIT 1"))).rowCount > 0) await sleep(100);
  assert.strictEqual(done.size, total);
  await runner.stop();
  await utils.release();
}

async function polls(total) {
  const runner = await run({ ...options, taskList: { job: () => fail("the queue is not empty") }, concurrency: 1, pollInterval: 1 });
  for (let n = 0; n < total; n++) await once(events, "worker:getJob:empty");
  await runner.stop();
}

({ jobs, polls })[mode](Number(count)).then(() => console.log("ok"), fail);
