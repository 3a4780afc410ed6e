// pg-boss creates its schema, and workers on all nodes run each job once. usage: pg_boss_jobs.js URL...
const assert = require("node:assert");
const { setTimeout: sleep } = require("node:timers/promises");
const { PgBoss } = require("pg-boss");

const JOBS = 60;
const errors = [];

async function until(condition) {
  while (!(await condition())) {
    assert.deepStrictEqual(errors, []);
    await sleep(100);
  }
}

async function jobsIn(boss, queue, state) {
  return (await boss.findJobs(queue)).filter((job) => job.state === state).length;
}

async function start(connectionString) {
  const boss = new PgBoss({ connectionString, monitorIntervalSeconds: 1 });
  boss.on("error", (error) => errors.push(error));
  return boss.start();
}

async function runsEachJobOnce(bosses) {
  const [first] = bosses;
  await first.createQueue("count");
  await first.insert("count", Array.from({ length: JOBS }, (_, n) => ({ data: { n } })));
  const counted = [];
  const count = async (jobs) => void counted.push(...jobs.map((job) => job.data.n));
  await Promise.all(bosses.map((boss) => boss.work("count", { batchSize: 7, pollingIntervalSeconds: 0.5 }, count)));
  await until(async () => (await jobsIn(first, "count", "completed")) === JOBS);
  assert.deepStrictEqual(counted.sort((a, b) => a - b), [...Array(JOBS).keys()]);
}

async function retriesAndGivesUp(first, last) {
  await first.createQueue("dead");
  await first.createQueue("failing", { retryLimit: 1, deadLetter: "dead" });
  const id = await first.send("failing", { why: "on purpose" });
  for (const state of ["retry", "failed"]) {
    await until(async () => (await last.fetch("failing")).length === 1);
    await last.fail("failing", id, { state });
    assert.strictEqual((await first.getJobById("failing", id)).state, state);
  }
  await until(async () => (await jobsIn(first, "dead", "created")) === 1);
}

async function ordersAndDeduplicates(first, last) {
  await first.createQueue("short", { policy: "short" });
  assert.ok(await first.send("short", {}));
  assert.strictEqual(await last.send("short", {}), null);
  await first.createQueue("ranked");
  await first.subscribe("event", "ranked");
  for (const priority of [1, 3, 2]) await last.publish("event", { priority }, { priority });
  const taken = [];
  await until(async () => taken.push(...(await first.fetch("ranked")).map((job) => job.data.priority)) === 3);
  assert.deepStrictEqual(taken, [3, 2, 1]);
  await first.schedule("ranked", "0 3 * * *");
  assert.deepStrictEqual((await last.getSchedules()).map((one) => one.cron), ["0 3 * * *"]);
}

async function main(urls) {
  const bosses = [];
  for (const url of urls) bosses.push(await start(url));
  const [first, last] = [bosses[0], bosses.at(-1)];
  await runsEachJobOnce(bosses);
  await retriesAndGivesUp(first, last);
  await ordersAndDeduplicates(first, last);
  await last.supervise();
  assert.strictEqual(await jobsIn(last, "count", "completed"), JOBS);
  await first.createQueue("unused");
  await last.deleteQueue("unused");
  assert.strictEqual(await first.getQueue("unused"), null);
  await Promise.all(bosses.map((boss) => boss.stop()));
  assert.deepStrictEqual(errors, []);
}

main(process.argv.slice(2)).then(() => console.log("ok"), (error) => {
  console.error(error);
  process.exit(1);
});
