// Claim: an inline view is what its SELECT gives, for every statement that looks: within
// transactions and between them, at each level of isolation, whatever becomes of its table.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>

#include "base/random.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::Seen;

constexpr std::string_view kSelects[] = {
    "SELECT city, count(*) AS n, sum(paid), min(paid), max(paid), "
    "(array_agg(id ORDER BY paid DESC, id))[2] AS second FROM t GROUP BY city HAVING count(*) > 1",
    "SELECT count(*) AS n, sum(paid), avg(paid)::numeric(9, 3), count(boss) AS led FROM t",
    "SELECT id, boss, paid * 2 AS twice FROM t WHERE paid > 30"};

class Inline : public ::testing::Test {
 protected:
  Inline() {
    Do("CREATE TABLE t (id int PRIMARY KEY, city text, paid int, spare int, "
       "boss int REFERENCES t ON UPDATE CASCADE ON DELETE SET NULL)");
    Do("CREATE INDEX ON t (paid)");
    Do("INSERT INTO t SELECT g, 'c' || g % 3, g * 7 % 100 FROM generate_series(1, 8) g");
    for (std::size_t i = 0; i < std::size(kSelects); ++i) {
      Do(fmt::format("CREATE MATERIALIZED VIEW v{} WITH (inline) AS {}", i, kSelects[i]));
    }
    Do("CREATE UNIQUE INDEX ON v0 (city)");
  }

  void Do(std::string_view text) { EXPECT_EQ(db_.Ask(text).error, "") << text; }
  /// "", or rows that only one of a view and its SELECT has.
  std::string Differences(Session& session) {
    std::string all = db_.Line(session,
                               "SELECT n FROM v0 WHERE city = 'c1' EXCEPT "
                               "SELECT n FROM v0 WHERE city || '' = 'c1'");
    for (std::size_t i = 0; i < std::size(kSelects); ++i) {
      all += db_.Line(session, fmt::format("(TABLE v{0} EXCEPT ALL ({1})) UNION ALL "
                                           "(({1}) EXCEPT ALL TABLE v{0})",
                                           i, kSelects[i]));
    }
    return all;
  }
  std::string Differences() { return Differences(db_.session()); }

  static std::string AnyStatement(Random& random) {
    static constexpr std::string_view kForms[] = {
        "INSERT INTO t (id, city, paid) VALUES ({0}, 'c{1}', {2})",
        "INSERT INTO t (id, city, paid) VALUES ({0}, 'c{1}', {2}), ({0} + 1, NULL, 5) "
        "ON CONFLICT (id) DO UPDATE SET paid = t.paid + 1",
        "UPDATE t SET city = 'c{1}', paid = {2} WHERE id = {0}",
        "UPDATE t SET paid = (paid + {2}) % 100 WHERE city = 'c{1}'",
        "UPDATE t SET spare = {2} WHERE id = {0}",
        "UPDATE t SET boss = {3} WHERE id IN ({0}, {3})",
        "UPDATE t SET id = {3}, paid = {2} WHERE id = {0}",
        "DELETE FROM t WHERE id = {0}",
        "WITH gone AS (DELETE FROM t WHERE id = {0} RETURNING *) "
        "INSERT INTO t (id, city, paid) SELECT id, 'c{1}', paid FROM gone",
        "BEGIN",
        "BEGIN ISOLATION LEVEL REPEATABLE READ",
        "BEGIN ISOLATION LEVEL SERIALIZABLE",
        "SAVEPOINT s",
        "ROLLBACK TO s",
        "COMMIT",
        "COMMIT",
        "COMMIT"};
    const std::array numbers = {random.Below(12), random.Below(3), random.Below(100),
                                random.Below(12)};
    return fmt::format(fmt::runtime(kForms[random.Below(std::size(kForms))]), numbers[0],
                       numbers[1], numbers[2], numbers[3]);
  }

  Bed db_;
};

TEST_F(Inline, IsItsSelectWhileOthersWrite) {
  struct Client {
    std::unique_ptr<Session> session;
    std::shared_ptr<std::optional<Seen>> asked{};
  };
  Client clients[] = {{db_.Connect()}, {db_.Connect()}, {db_.ConnectElsewhere()}};
  for (Client& one : clients) db_.Ask(*one.session, "SET lock_timeout = 300");
  Random random(1);
  int written = 0, waited = 0;
  for (int step = 0; step < 3000; ++step) {
    Client& client = clients[random.Below(std::size(clients))];
    if (client.asked == nullptr || client.asked->has_value()) {
      const std::string text = AnyStatement(random);
      client.asked = db_.Start(*client.session, text);
      db_.sim().RunFor(20ms);
      if (client.asked->has_value() && (*client.asked)->state.empty()) {
        written += text.contains(" t ") ? 1 : 0;
        if (text.contains(" t ")) ASSERT_EQ(Differences(*client.session), "") << step << text;
      }
    } else {
      ++waited;
      db_.sim().RunFor(20ms);
    }
    ASSERT_EQ(Differences(), "") << step;
  }
  EXPECT_GT(written, 500);
  EXPECT_GT(waited, 50);
}

TEST_F(Inline, FollowsWhatBecomesOfItsTable) {
  for (const std::string_view text :
       {"ALTER TABLE t ADD COLUMN more serial", "ALTER TABLE t ALTER paid TYPE int USING paid + 25",
        "ALTER TABLE t DROP COLUMN spare", "ALTER TABLE t DROP paid, ADD paid int DEFAULT 40",
        "BEGIN; TRUNCATE t; ROLLBACK", "TRUNCATE t",
        "BEGIN; TRUNCATE t; INSERT INTO t (id, city, paid) "
        "SELECT g, 'c' || g % 700, g % 90 FROM generate_series(1, 3000) g; COMMIT",
        "DELETE FROM t WHERE id % 50 = 0", "REFRESH MATERIALIZED VIEW v0"}) {
    Do(text);
    EXPECT_EQ(Differences(), "") << text;
  }
  EXPECT_EQ(db_.Line("SELECT n FROM v1"), "2940");
  EXPECT_EQ(db_.Line("SELECT count(*) FROM pg_matviews"), "3");
  Do("DROP MATERIALIZED VIEW v0");
  Do("UPDATE t SET paid = 1 WHERE id = 1");
  Do("DROP TABLE t CASCADE");
  EXPECT_EQ(db_.Line("SELECT count(*) FROM pg_class WHERE relname LIKE 'v_'"), "0");
  db_.sim().RunFor(10s);
  EXPECT_EQ(db_.ranges().CountOf("\1t"), 0u) << "no row of any of them is left";
}

TEST_F(Inline, RefusesWhatWouldMakeItAnother) {
  constexpr std::string_view kMake = "CREATE MATERIALIZED VIEW w WITH (inline) AS ";
  for (const auto& [text, state] : std::initializer_list<std::pair<std::string, std::string>>{
           {"INSERT INTO v1 VALUES (1)", "42809"},
           {"DELETE FROM v2", "42809"},
           {"TRUNCATE v2", "42809"},
           {"ALTER TABLE v2 DROP twice", "42809"},
           {"DROP TABLE v2", "42809"},
           {"DROP TABLE t", "2BP01"},
           {"ALTER TABLE t DROP paid", "2BP01"},
           {"ALTER TABLE t ALTER paid TYPE bigint", "2BP01"},
           {"ALTER TABLE t RENAME city TO town", "2BP01"},
           {"ALTER TABLE t RENAME TO u", "2BP01"},
           {"UPDATE t SET paid = 2000000000", "22003"},
           {"CREATE MATERIALIZED VIEW w WITH (inline = off) AS TABLE t", "0A000"},
           {fmt::format("{}SELECT id, now() FROM t", kMake), "0A000"},
           {fmt::format("{}SELECT t.id FROM t JOIN v2 USING (id)", kMake), "0A000"},
           {fmt::format("{}SELECT n FROM v1", kMake), "42809"},
           {fmt::format("{}SELECT 1 / (id - 1) FROM t", kMake), "22012"}}) {
    EXPECT_EQ(db_.Ask(text).state, state) << text;
  }
  EXPECT_EQ(Differences(), "");
}

TEST_F(Inline, MissesNobodyWhoWritesWhileItIsMade) {
  db_.shares_table_locks = false;
  const auto writer = db_.ConnectElsewhere();
  db_.Ask(*writer, "BEGIN; INSERT INTO t (id) VALUES (50)");
  Do("CREATE MATERIALIZED VIEW late WITH (inline) AS SELECT count(*) FROM t");
  EXPECT_EQ(db_.Ask(*writer, "COMMIT").state, "40001");
  db_.Ask(*writer, "INSERT INTO t (id) VALUES (50)");
  EXPECT_EQ(db_.Line("TABLE late"), "9");
}

TEST_F(Inline, GivesTheSameWhateverItsWriterHasSet) {
  Do("CREATE TYPE mood AS ENUM ('sad', 'glad')");
  Do("CREATE TABLE days (at timestamptz, how mood)");
  Do("CREATE MATERIALIZED VIEW daily WITH (inline) AS SELECT at::date AS day, count(*) FROM days "
     "WHERE how > 'sad' GROUP BY 1");
  Do("INSERT INTO days VALUES ('2026-01-01 23:00+00', 'glad'), ('2026-01-01 23:00+00', 'sad')");
  Do("SET TIME ZONE 9");
  Do("INSERT INTO days VALUES ('2026-01-01 23:00+00', 'glad')");
  EXPECT_EQ(db_.Line("TABLE daily"), "2026-01-01,2");
}

}  // namespace
}  // namespace coterie::sql
