// node-postgres and Sequelize, unmodified: rows are written until the standard input ends; and a service of sagas stands on it. e2e_postgres_software.py runs it.
//
// usage: node javascript_software.js HERE THERE SECTION...   (each a node's address)
const assert = require('assert');
const { Pool } = require('pg');
const { DataTypes, Op, Sequelize } = require('sequelize');
const participant = require('../../clients/javascript/coterie_participant.js');

const [here, there] = process.argv.slice(2, 4);
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
let finished = false;

async function node_postgres() {
  const pool = new Pool({ host: here, user: 'postgres', database: 'postgres', max: 4, connectionTimeoutMillis: 60000 });
  pool.on('error', () => {});
  await pool.query('CREATE TABLE visit (id int PRIMARY KEY, page jsonb, at timestamptz DEFAULT now())');
  const client = await pool.connect();
  await client.query('BEGIN');
  await client.query('INSERT INTO visit VALUES (-1, $1)', [{ path: '/' }]);
  await client.query('ROLLBACK');
  client.release();
  let done = 0;
  const refused = [];
  for (let i = 0; !finished || i < 20; i++) {
    try {
      const { rows } = await pool.query({ name: 'visit', text: 'INSERT INTO visit (id, page) VALUES ($1, $2) RETURNING page, at', values: [i, { path: `/${i}` }] });
      assert.strictEqual(rows[0].page.path, `/${i}`);
      assert(rows[0].at instanceof Date);
      done++;
    } catch (error) {
      refused.push(String(error));
    }
    if (i === 10) console.log('ready node_postgres');
    await pause(50);
  }
  const other = new Pool({ host: there, user: 'postgres', database: 'postgres' });
  const { rows } = await other.query('SELECT count(*)::int AS count FROM visit');
  assert(done > refused.length && rows[0].count >= done && rows[0].count <= done + refused.length, `${done} ${rows[0].count} ${refused.slice(0, 3)}`);
  await Promise.all([pool.end(), other.end()]);
  return `${done} done, refused: ${refused.slice(0, 2)}`;
}

async function sequelize_orm() {
  const sequelize = new Sequelize(`postgres://postgres@${here}/postgres`, { logging: false, timezone: '+02:00' });
  const Author = sequelize.define('author', { name: { type: DataTypes.STRING, unique: true }, facts: DataTypes.JSONB });
  const Book = sequelize.define('book', { title: DataTypes.TEXT, tags: DataTypes.ARRAY(DataTypes.TEXT), price: DataTypes.DECIMAL(8, 2),
    cover: DataTypes.ENUM('hard', 'soft') });
  Author.hasMany(Book, { onDelete: 'CASCADE' });
  await sequelize.sync({ force: true });
  await Author.create({ name: 'ann', facts: { born: 1950 }, books: [{ title: 'One', tags: ['a', 'b'], price: 1.5 }, { title: 'Two', cover: 'soft' }] }, { include: [Book] });
  await Author.upsert({ name: 'ann', facts: { born: 1951 } });
  const ann = await Author.findOne({ where: { 'facts.born': 1951 }, include: [{ model: Book, where: { tags: { [Op.contains]: ['a'] } } }] });
  assert.deepStrictEqual(ann.books.map((book) => [book.title, book.price]), [['One', '1.50']]);
  await sequelize.getQueryInterface().addColumn('books', 'pages', { type: DataTypes.INTEGER, comment: 'printed' });
  const columns = await sequelize.getQueryInterface().describeTable('books');
  assert.deepStrictEqual([columns.id.primaryKey, columns.pages.comment], [true, 'printed']);
  await sequelize.sync({ alter: true });
  let done = 0;
  const refused = [];
  for (let i = 0; !finished || i < 20; i++) {
    try {
      await sequelize.transaction((transaction) => Book.create({ title: `Book ${i}`, authorId: ann.id }, { transaction }));
      done++;
    } catch (error) {
      refused.push(String(error));
    }
    if (i === 10) console.log('ready sequelize_orm');
    await pause(50);
  }
  const count = await Book.count({ where: { title: { [Op.iLike]: 'book %' } } });
  assert(done > refused.length && count >= done && count <= done + refused.length, `${done} ${count} ${refused.slice(0, 3)}`);
  await sequelize.close();
  return `${done} done, refused: ${refused.slice(0, 2)}`;
}

// Each request comes twice at the same time: what it does is done once.
async function saga_participant() {
  const pool = new Pool({ host: here, user: 'postgres', database: 'postgres', max: 4, connectionTimeoutMillis: 60000 });
  pool.on('error', () => {});
  await participant.prepare(pool);
  await pool.query('CREATE TABLE stock (amount int)');
  await pool.query('INSERT INTO stock VALUES (5)');
  const change = (by) => async (client) => {
    const { rows } = await client.query('UPDATE stock SET amount = amount + $1 RETURNING amount', [by]);
    if (rows[0].amount < 0) throw new participant.Refused('there is not enough left');
    return { left: rows[0].amount };
  };
  const ask = async (step, direction, amount, epoch = 1) => {
    const headers = { 'idempotency-key': `"sagas/7/${step}/${direction}"`, 'coterie-epoch': String(epoch) };
    const once = () => participant.answer(pool, headers, { do: change(-amount), undo: change(amount) });
    const [one, two] = await Promise.all([once(), once()]);
    assert.deepStrictEqual(one, two);
    return `${one.status} ${one.body}`;
  };
  assert.strictEqual(await ask('take', 'do', 2), '200 {"left":3}');
  assert.strictEqual(await ask('take', 'do', 2), '200 {"left":3}');
  assert.strictEqual((await participant.happened(pool, { 'idempotency-key': '"sagas/7/take/do"' })).status, 200);
  assert.strictEqual(await ask('more', 'do', 9), '409 {"error":"there is not enough left"}');
  assert.strictEqual(await ask('take', 'undo', 2, 2), '200 {}');
  assert.strictEqual((await ask('take', 'do', 2)).slice(0, 3), '412');
  assert.strictEqual(await ask('late', 'undo', 1), '200 {}');
  assert.strictEqual((await ask('late', 'do', 1)).slice(0, 3), '409');
  assert.strictEqual((await participant.answer(pool, {}, { do: change(-1) })).status, 400);
  const { rows } = await pool.query('SELECT amount FROM stock');
  assert.strictEqual(rows[0].amount, 5);
  await pool.end();
  console.log('ready saga_participant');
  return 'what comes twice, late or too late';
}

process.stdin.on('end', () => { finished = true; }).resume();
for (const section of [node_postgres, sequelize_orm, saga_participant]) {
  section().then((what) => console.log('ok', section.name, what), (error) => {
    console.error(error);
    console.log('FAILED', section.name, String(error).replace(/\s+/g, ' '));
  });
}
