#include <fmt/format.h>
#include <gtest/gtest.h>

#include "base/knob.h"
#include "base/random.h"
#include "sql/catalog/layout.h"
#include "sql/mutants.h"
#include "sql/state/work.h"
#include "sql/testing/bed.h"

namespace coterie::sql {

namespace {

/// shifted(v) is declared immutable, but adds a setting to its argument.
class DriftingTable {
 public:
  explicit DriftingTable(std::string_view index) {
    Run("CREATE TABLE t (id int PRIMARY KEY, v int, w int); SET enable_seqscan = off;"
        "CREATE FUNCTION shifted(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS "
        "$$BEGIN RETURN $1 + current_setting('my.shift')::int; END$$");
    Run(index);
    Run("CREATE EXTENSION amcheck");
  }
  std::string With(std::uint64_t shift, std::string_view text) {
    db.Ask(fmt::format("SET my.shift = {}", shift));
    const testing::Seen seen = db.Ask(text);
    return seen.state.empty() ? LineOf(seen) : seen.state;
  }
  void Run(std::string_view text, std::uint64_t shift = 0) {
    EXPECT_EQ(With(shift, text), "") << text;
  }
  std::string Check() { return With(0, "SELECT bt_index_check('i')"); }
  std::string IndexPrefix() {
    const auto& indexes = db.database().catalog()->Find(kPublic, "t")->stored.indexes();
    return StorageKey(indexes.rbegin()->storage());
  }

  testing::Bed db;
};

class IndexEntries : public ::testing::Test {
 protected:
  void TearDown() override {
    active_mutant = Mutant::kNone;
    knob_seed = 0;
  }

  static constexpr std::string_view kBtree = "CREATE INDEX i ON t (shifted(v))";
  static constexpr std::string_view kUnique = "CREATE UNIQUE INDEX i ON t (shifted(v))";
  static constexpr std::string_view kPartial =
      "CREATE UNIQUE INDEX i ON t (v) INCLUDE (w) WHERE shifted(v) < 20";
  static constexpr std::string_view kInverted =
      "CREATE INDEX i ON t USING gin ((ARRAY[shifted(v), w]))";
  static constexpr std::string_view kExclusion =
      "ALTER TABLE t ADD CONSTRAINT i EXCLUDE USING gist (int4range(shifted(v), shifted(v) + 1) "
      "WITH &&)";

  /// Changes rows under drawn settings. Returns the first fault; "": there is none.
  static std::string ChangeRows(std::string_view index, std::uint64_t seed) {
    constexpr std::string_view kChanges[] = {
        ("INSERT INTO t SELECT g, g + {1}, 0 FROM generate_series({0}, {0} + 9) g ON CONFLICT DO "
         "NOTHING"),
        "INSERT INTO t VALUES ({0}, {1}, 0) ON CONFLICT (id) DO UPDATE SET v = {1}",
        "UPDATE t SET v = {1} WHERE id = {0}",
        "UPDATE t SET w = {1} WHERE id > {0}",
        "UPDATE t SET id = {1} WHERE id = {0}",
        "DELETE FROM t WHERE id > {0} AND v > {1}",
        "MERGE INTO t USING (SELECT) s ON id = {0} WHEN MATCHED THEN UPDATE SET v = {1}"};
    DriftingTable t(index);
    Random random(seed);
    for (int step = 0; step < 50; ++step) {
      const std::uint64_t id = random.Next() % 20, value = random.Next() % 20;
      std::string change =
          fmt::format(fmt::runtime(kChanges[random.Next() % std::size(kChanges)]), id, value);
      if (step % 20 == 19) change = step < 20 ? "REINDEX TABLE t" : "REINDEX TABLE CONCURRENTLY t";
      std::string state = t.With(random.Next() % 3 * 7, change);
      if (state.empty() || state.starts_with("23")) state = t.Check();
      if (!state.empty()) return fmt::format("{}: {}", change, state);
    }
    t.Run("DELETE FROM t WHERE w >= 0", 100);
    return t.db.ranges().CountOf(t.IndexPrefix()) == 0 ? "" : "keys remain";
  }
};

// Claim: every kind of index loses a row's entries with the row, whatever its expression gives
// then.
TEST_F(IndexEntries, FollowTheirRows) {
  for (const std::string_view index : {kBtree, kUnique, kPartial, kInverted, kExclusion}) {
    active_mutant = Mutant::kNone;
    for (knob_seed = 0; knob_seed < 2; ++knob_seed)
      EXPECT_EQ(ChangeRows(index, knob_seed), "") << index;
    active_mutant = Mutant::kRecomputesOldEntries;
    EXPECT_NE(ChangeRows(index, 1), "") << index;
  }
}

// Claim: only an index that can drift has value records.
TEST_F(IndexEntries, AreRecordedOnlyWhereNeeded) {
  const auto keys_of_a_row = [](std::string_view index) {
    DriftingTable t(index);
    t.Run("INSERT INTO t VALUES (1, 1, 1)");
    return t.db.ranges().CountOf(t.IndexPrefix());
  };
  EXPECT_EQ(keys_of_a_row("CREATE INDEX CONCURRENTLY i ON t (v)"), 1U);
  EXPECT_EQ(keys_of_a_row("CREATE INDEX i ON t (lower(v::text)) WHERE w IN (1, 2)"), 1U);
  EXPECT_EQ(keys_of_a_row(kBtree), 2U);
}

TEST_F(IndexEntries, RecordsAreReadInBatches) {
  DriftingTable t(kBtree);
  t.Run("INSERT INTO t SELECT g, g, 0 FROM generate_series(1, 200) g");
  const std::size_t before = t.db.ranges().scans;
  t.Run("DELETE FROM t WHERE w = 0");
  EXPECT_LT(t.db.ranges().scans - before, 10U);
}

// Claim: after a lock wait, a writer removes the entries that the other transaction has written.
TEST_F(IndexEntries, FollowARowThatWasWaitedFor) {
  DriftingTable t(kUnique);
  t.Run("INSERT INTO t VALUES (1, 1, 0), (2, 2, 0)");
  t.Run("BEGIN; UPDATE t SET v = 5 WHERE id = 2", 100);
  const auto other = t.db.ConnectElsewhere();
  const auto deleted = t.db.Start(*other, "BEGIN; DELETE FROM t; COMMIT");
  t.db.sim().RunFor(100ms);
  EXPECT_FALSE(deleted->has_value());
  t.Run("COMMIT");
  t.db.sim().RunFor(1s);
  EXPECT_EQ(t.db.ranges().CountOf(t.IndexPrefix()), 0U);
}

// Claim: amcheck notices the loss or change of any key of an index, and any further key.
TEST_F(IndexEntries, AmcheckFindsEachDamage) {
  for (const std::string_view index :
       {std::string_view("CREATE INDEX i ON t (v DESC)"), kPartial, kInverted, kExclusion}) {
    DriftingTable t(index);
    t.Run("INSERT INTO t VALUES (1, 1, 0), (2, 2, 0)");
    const auto exchange = [&t](const std::string& key, const std::optional<std::string>& value) {
      Work work(t.db.database());
      std::optional<std::string> old = t.db.sim().BlockOn(work.Get(key)).value();
      EXPECT_TRUE(value ? work.Put(key, *value) : work.Remove(key));
      EXPECT_TRUE(t.db.sim().BlockOn(work.Commit()));
      return old;
    };
    int damaged = 0;
    for (const std::string& key : t.db.ranges().Keys()) {
      const auto value = key.starts_with(t.IndexPrefix()) ? exchange(key, {}) : std::nullopt;
      if (!value) continue;
      EXPECT_TRUE(t.Check().starts_with("XX00")) << index;
      exchange(key, EncodeEntry("another row", ""));
      EXPECT_TRUE(t.Check().starts_with("XX00")) << index;
      exchange(key, value);
      exchange(key + 'x', value);
      EXPECT_EQ(t.Check(), "XX002") << index;
      exchange(key + 'x', {});
      ++damaged;
    }
    EXPECT_GE(damaged, 2);
    EXPECT_EQ(t.Check(), "");
  }
}

TEST_F(IndexEntries, AmcheckKeepsTheCallersSettings) {
  DriftingTable t(kBtree);
  t.Run(
      "INSERT INTO t VALUES (1, 1, 0); CREATE OR REPLACE FUNCTION shifted(int) RETURNS int "
      "IMMUTABLE LANGUAGE plpgsql AS $$BEGIN RETURN set_config('my.shift', '1', false); END$$");
  EXPECT_EQ(t.With(0, "SELECT bt_index_check('i', true); SHOW my.shift"), "0");
}

}  // namespace

}  // namespace coterie::sql
