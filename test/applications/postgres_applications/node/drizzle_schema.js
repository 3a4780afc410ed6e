// The schema that drizzle-kit pushes. With REVISED set, it has another column and another index.
const { sql } = require("drizzle-orm");
const pg = require("drizzle-orm/pg-core");

const revised = Boolean(process.env.REVISED);

const role = pg.pgEnum("role", ["reader", "editor"]);
const tickets = pg.pgSequence("tickets", { startWith: 100, increment: 5 });

const users = pg.pgTable("users", {
  id: pg.integer().primaryKey().generatedAlwaysAsIdentity(),
  token: pg.uuid().defaultRandom().notNull(),
  email: pg.varchar({ length: 200 }).notNull().unique(),
  name: pg.text().default("anonymous"),
  country: pg.varchar({ length: 2 }).default("de"),
  role: role().default("reader").notNull(),
  active: pg.boolean().default(true),
  address: pg.inet(),
  settings: pg.jsonb().default({ theme: "dark" }),
  created: pg.timestamp({ withTimezone: true, precision: 3 }).defaultNow(),
  ...(revised ? { nickname: pg.text() } : {}),
});

const posts = pg.pgTable("posts", {
  id: pg.bigserial({ mode: "number" }).primaryKey(),
  author: pg.integer().notNull().references(() => users.id, { onDelete: "cascade" }),
  title: pg.text().notNull(),
  tags: pg.text().array().default(["new"]),
  price: pg.numeric({ precision: 10, scale: 2 }).default("1.50"),
  score: pg.doublePrecision().default(0),
  views: pg.bigint({ mode: "number" }).default(0),
  day: pg.date().default("2024-01-31"),
}, (table) => [
  pg.index("posts_author").on(table.author, table.day.desc()),
  pg.uniqueIndex("posts_title").on(table.title),
  pg.index("posts_tags").using("gin", table.tags),
  pg.check("posts_views", sql`${table.views} >= 0`),
  ...(revised ? [pg.index("posts_score").on(table.score)] : []),
]);

const likes = pg.pgTable("likes", {
  liker: pg.integer().notNull().references(() => users.id),
  post: pg.bigint({ mode: "number" }).notNull().references(() => posts.id),
}, (table) => [pg.primaryKey({ columns: [table.liker, table.post] })]);

const titles = pg.pgView("titles").as((query) => query.select({ title: posts.title }).from(posts));

module.exports = { role, tickets, users, posts, likes, titles };
