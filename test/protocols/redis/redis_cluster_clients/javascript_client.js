// ioredis's cluster client with its default settings. redis_cluster_clients.py runs it, and describes the steps.
//
// usage: node javascript_client.js SEED SECTION
'use strict';

const assert = require('node:assert');
const { setTimeout: sleep } = require('node:timers/promises');
const { Cluster } = require('ioredis');

const [SEED, NAME] = process.argv.slice(2, 4);
const LAST_KEYS = 64;
const key = (number) => `${NAME}:${number}`;
let finished = false;

async function run() {
  const client = new Cluster([{ host: SEED, port: 6379 }]);
  client.on('error', (error) => console.error(error.message));
  const errors = [];
  let written = 0;
  for (let last = Infinity; written < last; await sleep(20)) {
    if (finished && last === Infinity) last = written + LAST_KEYS;
    try {
      await client.set(key(written), written);
      if (++written === 20) console.log(`ready ${NAME}`);
    } catch (error) {
      errors.push(error.message);
    }
  }
  const numbers = [...Array(written).keys()];
  assert.deepStrictEqual(await Promise.all(numbers.map((number) => client.get(key(number)))), numbers.map(String));
  const listed = await Promise.all(client.nodes('master').map((node) => node.keys(`${NAME}:*`)));
  assert.deepStrictEqual(listed.flat().sort(), numbers.map(key).sort());
  const replies = await client.multi().del(`{${NAME}}a`).incr(`{${NAME}}a`).rename(`{${NAME}}a`, `{${NAME}}b`).exec();
  assert.deepStrictEqual(replies.slice(1), [[null, 1], [null, 'OK']]);
  return `${written} keys, ${errors.length} errors ${errors.slice(0, 1)}`;
}

process.stdin.on('end', () => { finished = true; }).resume();
run()
  .then((summary) => console.log(`ok ${NAME} ${summary}`))
  .catch((error) => console.log(`FAILED ${NAME} ${error.message}`.replaceAll('\n', ' ')))
  .finally(() => process.exit(0));
