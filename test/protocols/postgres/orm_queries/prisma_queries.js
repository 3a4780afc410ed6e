// Everyday Prisma code on the tables of planner/shop.py. usage: node prisma_queries.js HOST GENERATED_CLIENT
const assert = require('node:assert');
const { PrismaPg } = require('@prisma/adapter-pg');
const { PrismaClient } = require(process.argv[3]);

const prisma = new PrismaClient({ adapter: new PrismaPg({ host: process.argv[2], user: 'postgres', database: 'postgres' }) });
const { customer, orders, item, product, favorite } = prisma;
const email = 'c5@example.com';
const byId = { id: 'asc' };
const newestFirst = [{ created: 'desc' }, { id: 'desc' }];

const related = (relationLoadStrategy) => [
  customer.findUnique({ relationLoadStrategy, where: { email }, include: { orders: { orderBy: byId } } }),
  customer.findMany({ relationLoadStrategy, orderBy: byId, skip: 20, take: 10, include: { orders: { orderBy: newestFirst, take: 2 } } }),
  orders.findMany({ relationLoadStrategy, orderBy: newestFirst, take: 20, include: { customer: true } }),
  orders.findUnique({ relationLoadStrategy, where: { id: 777 }, include: { items: { orderBy: byId, include: { product: true } } } }),
];

const queries = [
  ...related('query'),
  ...related('join'),
  orders.findMany({ orderBy: byId, cursor: { id: 5000 }, skip: 1, take: 20 }),
  orders.findMany({ orderBy: newestFirst, cursor: { id: 9900 }, skip: 1, take: 20 }),
  orders.findMany({ where: { status: 'open' }, orderBy: newestFirst, skip: 10, take: 10 }),
  orders.findMany({ where: { customer: { email } } }),
  orders.findMany({ where: { OR: [{ id: 5 }, { reference: 'r77' }] } }),
  orders.findMany({ where: { reference: { startsWith: 'r299' } } }),
  orders.findMany({ where: { shipped: null } }),
  orders.findMany({ where: { created: { gt: new Date('2024-07-27Z') } } }),
  orders.findFirst({ where: { customer_id: 5 }, orderBy: newestFirst }),
  orders.count({ where: { status: 'open' } }),
  orders.aggregate({ _max: { id: true }, _min: { created: true } }),
  orders.aggregate({ where: { customer_id: 5 }, _sum: { total: true } }),
  orders.groupBy({ by: ['customer_id'], where: { customer_id: { in: [1, 2, 3] } }, _count: true }),
  customer.findMany({ where: { orders: { some: { status: 'open' } } } }),
  customer.findMany({ where: { orders: { none: {} } } }),
  customer.findMany({ where: { country: 'IS', orders: { every: { status: 'done' } } } }),
  customer.findMany({ where: { favorites: { some: { product_id: 8 } } } }),
  customer.findMany({ orderBy: byId, take: 10, include: { _count: { select: { orders: true } } } }),
  customer.findMany({ orderBy: [{ orders: { _count: 'desc' } }, byId], take: 10 }),
  item.findMany({ where: { order: { customer: { email } } } }),
  product.findMany({ where: { category: 7 }, orderBy: [{ price: 'desc' }, byId], take: 5 }),
  favorite.findUnique({ where: { customer_id_product_id: { customer_id: 1, product_id: 1 } } }),
];

async function main() {
  for (const [number, query] of queries.entries()) {
    const result = await query;
    assert(result && result.length !== 0, `query ${number} finds something`);
  }
  const rollback = new Error('rollback');
  await assert.rejects(prisma.$transaction(async (transaction) => {
    assert((await transaction.orders.updateMany({ where: { customer: { email } }, data: { total: { increment: 1 } } })).count);
    assert((await transaction.item.deleteMany({ where: { order: { customer_id: 5 } } })).count);
    throw rollback;
  }, { maxWait: 300000, timeout: 300000 }), rollback);
  await prisma.$disconnect();
}

main();
