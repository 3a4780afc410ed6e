// Usage: bullmq_drain.js HOST DATABASE JOBS. Adds the jobs to a queue, and removes them with one
// script.
const assert = require('node:assert');
const {Queue} = require('bullmq');

async function main([host, db, count]) {
  const queue = new Queue('drained', {connection: {host, db: Number(db)}});
  const jobs = Number(count);
  for (let first = 0; first < jobs; first += 500) {
    await queue.addBulk(Array.from(
        {length: Math.min(500, jobs - first)},
        (_, i) => ({name: 'job', data: {number: first + i}})));
  }
  assert.equal(await queue.getWaitingCount(), jobs);
  const began = Date.now();
  await queue.drain();
  console.log(`drained ${jobs} jobs in ${Date.now() - began} ms`);
  assert.equal(await queue.getWaitingCount(), 0);
  for (const id of [1, jobs]) assert.equal(await queue.getJob(String(id)), undefined);
  await queue.close();
}

main(process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});
