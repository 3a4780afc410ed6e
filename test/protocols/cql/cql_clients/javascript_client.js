// Usage: javascript_client.js HOST SECTION. Writes rows until its standard input ends, and reads
// them back.
const {Client, types} = require('cassandra-driver');

async function main([host, section]) {
  const client = new Client({
    contactPoints: [host],
    localDataCenter: 'datacenter1',
    keyspace: 'drivers',
    socketOptions: {readTimeout: 60000, connectTimeout: 60000},
    queryOptions: {consistency: types.consistencies.localQuorum, prepare: true},
  });
  await client.execute('CREATE TABLE node (p int, c int, m map<text, int>, PRIMARY KEY (p, c))');
  const table = await client.metadata.getTable('drivers', 'node');
  let ended = false;
  process.stdin.on('end', () => { ended = true; }).resume();
  let written = 0;
  while (!ended) {
    const insert = 'INSERT INTO node (p, c, m) VALUES (?, ?, ?)';
    try {
      await client.batch([0, 1].map((p) => ({query: insert, params: [p, written, {n: written}]})));
      if (++written === 20) console.log(`ready ${section}`);
    } catch (error) {
      console.error(error.message);
    }
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  let read = 0;
  for await (const row of await client.execute('SELECT * FROM node', [], {fetchSize: 13})) {
    if (row.c < written && row.m.n === row.c) read++;
  }
  const right = read === 2 * written && table.clusteringKeys[0].name === 'c';
  console.log(`${right ? 'ok' : 'FAILED'} ${section} ${read} of ${2 * written} rows`);
  await client.shutdown();
}

main(process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});
