// graphile-worker migrates its schema, and workers on all nodes run each job once. usage: graphile_jobs.js URL...
const assert = require("node:assert");
const { setTimeout: sleep } = require("node:timers/promises");
const { Logger, makeWorkerUtils, run, runMigrations } = require("graphile-worker");

const JOBS = 60;
const QUEUED = 8;

async function addJobs(utils) {
  await utils.addJobs(Array.from({ length: JOBS }, (_, n) => ({ identifier: "count", payload: { n } })));
  for (let n = 0; n < QUEUED; n++) await utils.addJob("ordered", { n }, { queueName: "one at a time" });
  const tomorrow = new Date(Date.now() + 86400e3);
  await utils.addJob("count", { n: "replaced" }, { jobKey: "key", runAt: tomorrow });
  const keyed = await utils.addJob("count", { n: "keyed" }, { jobKey: "key", runAt: tomorrow });
  assert.strictEqual(keyed.revision, 1);
  await utils.rescheduleJobs([keyed.id], { runAt: new Date() });
  await utils.addJob("failing", {}, { maxAttempts: 1 });
}

async function main(urls) {
  const errors = [];
  const logger = new Logger(() => (level, message) => {
    if (level === "error" && !message.includes("on purpose")) errors.push(message);
  });
  await runMigrations({ connectionString: urls[0], logger });
  const counted = [];
  const ordered = [];
  const taskList = {
    count: ({ n }) => void counted.push(n),
    ordered: ({ n }) => void ordered.push(n),
    failing: () => Promise.reject(new Error("on purpose")),
  };
  const runners = await Promise.all(urls.map((connectionString) =>
    run({ connectionString, logger, taskList, concurrency: 2, pollInterval: 500, noHandleSignals: true, crontab: "" })));
  const utils = await makeWorkerUtils({ connectionString: urls[urls.length - 1], logger });
  await addJobs(utils);
  const left = () => utils.withPgClient(async (client) =>
    (await client.query("SELECT task_identifier, attempts, last_error FROM graphile_worker.jobs")).rows);
  let jobs = await left();
  for (; jobs.length > 1 || !jobs[0].last_error; jobs = await left()) {
    assert.deepStrictEqual(errors, []);
    await sleep(200);
  }
  await Promise.all(runners.map((runner) => runner.stop()));
  assert.deepStrictEqual(jobs, [{ task_identifier: "failing", attempts: 1, last_error: "on purpose" }]);
  assert.deepStrictEqual(counted.sort(), [...Array(JOBS).keys(), "keyed"].sort());
  assert.deepStrictEqual(ordered, [...Array(QUEUED).keys()]);
  await utils.cleanup({ tasks: ["DELETE_PERMAFAILED_JOBS", "GC_TASK_IDENTIFIERS", "GC_JOB_QUEUES"] });
  assert.deepStrictEqual(await left(), []);
  assert.deepStrictEqual(errors, []);
  await utils.release();
}

main(process.argv.slice(2)).then(() => console.log("ok"), (error) => {
  console.error(error);
  process.exit(1);
});
