#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::LineOf;
using testing::Seen;

/// A database with some rows, and two clients whose transactions are open.
class Locking : public ::testing::Test {
 protected:
  using Pending = std::shared_ptr<std::optional<Seen>>;

  Locking() : a_(db_.Connect()), b_(db_.Connect()) {
    db_.Ask("CREATE TABLE t (id int PRIMARY KEY, n int, state text, UNIQUE (n))");
    db_.Ask("CREATE INDEX ON t (state)");
    db_.Ask("INSERT INTO t VALUES (1, 10, 'new'), (2, 20, 'new'), (3, 30, 'new')");
    db_.Ask(*a_, "BEGIN");
    db_.Ask(*b_, "BEGIN");
  }

  /// What it came to, once nobody keeps it from its end.
  std::string After(const Pending& pending) {
    db_.sim().RunFor(100ms);
    if (!pending->has_value()) return "(waits)";
    return (*pending)->state.empty() && (*pending)->rows.empty() ? (*pending)->tag
                                                                 : LineOf(**pending);
  }
  /// Runs a schema change at another node, which does not hear of the table locks here.
  Seen ChangePastLocks(std::string_view text) {
    db_.shares_table_locks = false;
    return db_.Ask(*db_.ConnectElsewhere(), text);
  }
  std::string All() { return db_.Line("SELECT * FROM t ORDER BY id"); }

  Bed db_;
  const std::unique_ptr<Session> a_;
  const std::unique_ptr<Session> b_;
};

// Claim: a row that moves to another storage while a statement waits for it, however briefly, is
// not reported as missing by a transaction that commits.
TEST_F(Locking, ARowThatMovesDuringAShortWaitIsNotMissed) {
  for (const char* statement :
       {"UPDATE t SET state = 'x' WHERE id = 2", "SELECT n FROM t WHERE id = 2 FOR UPDATE",
        "SELECT n FROM t WHERE id + 0 = 2 FOR SHARE"}) {
    db_.Ask(*a_, "SELECT FROM t WHERE id = 2 FOR UPDATE");
    const Pending waiting = db_.Start(*b_, statement);
    db_.sim().RunFor(5ms);
    EXPECT_EQ(ChangePastLocks("TRUNCATE t; INSERT INTO t VALUES (2, 20, 'new')").tag, "INSERT 0 1");
    db_.sim().RunFor(20ms);
    db_.Ask(*a_, "ROLLBACK; BEGIN");
    EXPECT_NE(After(waiting), "(waits)");
    EXPECT_EQ(db_.Ask(*b_, "COMMIT").state, "40001") << statement;
    db_.Ask(*b_, "BEGIN");
  }
}

// Claim: a schema change that commits while a node loads the catalog does not fail LOCK TABLE.
TEST_F(Locking, LockTableSurvivesAChangeWhileTheCatalogLoads) {
  const auto other = db_.ConnectElsewhere();
  db_.Ask(*other, "SELECT FROM t");
  db_.Ask(*other, "BEGIN");
  db_.Ask("CREATE TABLE first ()");
  db_.ranges().next_scan_delay = 50ms;
  const Pending locking = db_.Start(*other, "LOCK t IN EXCLUSIVE MODE");
  ASSERT_FALSE(locking->has_value());
  db_.Ask("CREATE TABLE second ()");
  EXPECT_EQ(After(locking), "LOCK TABLE");
}

// Claim: at read committed, such a change is not cached under the version before it.
TEST_F(Locking, ACatalogHasTheVersionOfItsEntries) {
  const auto other = db_.ConnectElsewhere();
  db_.Ask(*a_, "SELECT FROM t");
  db_.Ask(*other, "CREATE TABLE first ()");
  db_.ranges().next_scan_delay = 50ms;
  const Pending reading = db_.Start(*a_, "SELECT FROM t WHERE id = 0");
  ASSERT_FALSE(reading->has_value());
  db_.Ask(*other, "CREATE TABLE second ()");
  EXPECT_EQ(After(reading), "SELECT 0");
  const CatalogPtr cached = db_.database().catalog();
  db_.Ask("SELECT FROM second");
  EXPECT_EQ(cached->tables().size(), db_.database().catalog()->tables().size());
  EXPECT_EQ(cached->version(), db_.database().catalog()->version());
}

// Claim: a reader whose rows or index entries are removed with their storage fails, and does not
// end early.
TEST_F(Locking, AReaderOfARetiredStorageFails) {
  db_.Ask("CREATE TABLE big (id int PRIMARY KEY, n int); CREATE INDEX by_n ON big (n)");
  db_.Ask("INSERT INTO big SELECT g, g FROM generate_series(1, 5) g");
  const auto fetch_after = [&](const char* change) {
    db_.Ask(*a_,
            "ROLLBACK; BEGIN; DECLARE c CURSOR FOR SELECT 0 FROM generate_series(1, 5000) "
            "UNION ALL SELECT id FROM big WHERE n = 3; FETCH c");
    EXPECT_EQ(ChangePastLocks(change).state, "");
    db_.sim().RunFor(20ms);
    // The first statement moves the transaction to the present, where it may have lost its lock.
    const Seen rest = db_.Ask(*a_, "SELECT FROM t; MOVE ALL c");
    return rest.state.empty() ? rest.tag : rest.state;
  };
  EXPECT_EQ(fetch_after("TRUNCATE t"), "MOVE 5000");
  EXPECT_EQ(fetch_after("DROP INDEX by_n"), "40001");
  EXPECT_EQ(fetch_after("ALTER TABLE big ALTER n TYPE numeric"), "40001");
}

// Claim: by default a statement sees what was committed before it began; at other levels the
// transaction sees one moment, and SHOW says which it is.
TEST_F(Locking, LevelsSeeWhatTheyPromise) {
  EXPECT_EQ(db_.Line(*a_, "SHOW transaction_isolation"), "read committed");
  const auto c = db_.Connect();
  db_.Ask(*c, "BEGIN ISOLATION LEVEL REPEATABLE READ");
  EXPECT_EQ(db_.Line(*c, "SHOW transaction_isolation"), "repeatable read");
  for (Session* one : {a_.get(), c.get()})
    EXPECT_EQ(db_.Line(*one, "SELECT n FROM t WHERE id = 1"), "10");
  db_.Ask("UPDATE t SET n = 11 WHERE id = 1");
  EXPECT_EQ(db_.Line(*a_, "SELECT n FROM t WHERE id = 1"), "11");
  EXPECT_EQ(db_.Line(*c, "SELECT n FROM t WHERE id = 1"), "10");
  EXPECT_EQ(db_.Ask(*c, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE").state, "25001");
  EXPECT_EQ(db_.Ask(*b_, "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE").tag, "SET");
  EXPECT_EQ(db_.Line(*b_, "SELECT n FROM t WHERE id = 1"), "11");
  db_.Ask("UPDATE t SET n = 12 WHERE id = 1");
  EXPECT_EQ(db_.Line(*b_, "SELECT n FROM t WHERE id = 1"), "11");
}

// Claim: who changes a row that another transaction has changed waits for it, and changes what that
// left behind, if the row is still wanted.
TEST_F(Locking, ChangesWaitAndLookAgain) {
  db_.Ask(*a_, "UPDATE t SET n = n + 1 WHERE id = 1");
  db_.Ask(*a_, "UPDATE t SET state = 'done' WHERE id = 2");
  db_.Ask(*a_, "DELETE FROM t WHERE id = 3");
  const Pending adds = db_.Start(*b_, "UPDATE t SET n = n + 100 WHERE state = 'new'");
  EXPECT_EQ(After(adds), "(waits)");
  db_.Ask(*a_, "COMMIT");
  EXPECT_EQ(After(adds), "UPDATE 1");
  EXPECT_EQ(db_.Ask(*b_, "COMMIT").tag, "COMMIT");
  EXPECT_EQ(All(), "1,111,new;2,20,done");
  EXPECT_EQ(db_.Line("SELECT id FROM t WHERE state = 'new'"), "1");
}

// Claim: a key is whose transaction is committed first; who wants it, too, waits until that is
// known.
TEST_F(Locking, KeysAreDecidedInOrder) {
  db_.Ask(*a_, "INSERT INTO t VALUES (4, 40, 'a')");
  const Pending same_id = db_.Start(*b_, "INSERT INTO t VALUES (4, 41, 'b')");
  const auto c = db_.Connect();
  db_.Ask(*c, "BEGIN");
  const Pending same_n = db_.Start(*c, "INSERT INTO t VALUES (5, 40, 'c')");
  EXPECT_EQ(After(same_id), "(waits)");
  EXPECT_EQ(After(same_n), "(waits)");
  db_.Ask(*a_, "COMMIT");
  EXPECT_EQ(After(same_id), "23505 duplicate key value violates unique constraint \"t_pkey\"");
  EXPECT_EQ(After(same_n), "23505 duplicate key value violates unique constraint \"t_n_key\"");
}

TEST_F(Locking, KeysAreFreeIfNothingCameOfIt) {
  db_.Ask(*a_, "INSERT INTO t VALUES (4, 40, 'a')");
  const Pending same = db_.Start(*b_, "INSERT INTO t VALUES (4, 40, 'b')");
  db_.Ask(*a_, "ROLLBACK");
  EXPECT_EQ(After(same), "INSERT 0 1");
  db_.Ask(*b_, "COMMIT");
  EXPECT_EQ(db_.Line("SELECT state FROM t WHERE n = 40"), "b");
}

// Claim: ON CONFLICT changes what is there when the key is its own.
TEST_F(Locking, ConflictsAreSettledWithWhatIsThere) {
  constexpr std::string_view kAdd =
      "INSERT INTO t VALUES (9, 1, 'x') ON CONFLICT (id) DO UPDATE SET n = t.n + 1, state = "
      "t.state || 'x'";
  db_.Ask(*a_, kAdd);
  const Pending second = db_.Start(*b_, kAdd);
  EXPECT_EQ(After(second), "(waits)");
  db_.Ask(*a_, "COMMIT");
  EXPECT_EQ(After(second), "INSERT 0 1");
  EXPECT_EQ(db_.Ask(*b_, "COMMIT").tag, "COMMIT");
  EXPECT_EQ(db_.Line("SELECT n, state FROM t WHERE id = 9"), "2,xx");
}

// Claim: FOR UPDATE gives each worker another row, or none, or says so.
TEST_F(Locking, QueuesAreSharedOut) {
  constexpr std::string_view kNext =
      "SELECT id FROM t WHERE state = 'new' ORDER BY n DESC LIMIT 1 FOR UPDATE SKIP LOCKED";
  EXPECT_EQ(db_.Line(*a_, kNext), "3");
  EXPECT_EQ(db_.Line(*b_, kNext), "2");
  const auto c = db_.Connect();
  EXPECT_EQ(db_.Line(*c, "SELECT id FROM t WHERE id = 3 FOR SHARE NOWAIT"),
            "55P03 could not obtain lock on row in relation \"t\"");
  EXPECT_EQ(db_.Ask(*a_, "UPDATE t SET state = 'done' WHERE id = 3").tag, "UPDATE 1");
  EXPECT_EQ(db_.Ask(*a_, "COMMIT").tag, "COMMIT");
  EXPECT_EQ(db_.Line(*c, kNext), "1");
  EXPECT_EQ(db_.Line(*c, "SELECT count(*) FROM t FOR UPDATE"),
            "0A000 FOR UPDATE is not allowed with aggregate functions");
  EXPECT_EQ(db_.Line(*c, "SELECT 1 FROM t a LEFT JOIN t b ON a.id = b.n FOR UPDATE"),
            "0A000 FOR UPDATE cannot be applied to the nullable side of an outer join");
  EXPECT_EQ(db_.Line(*c,
                     "SELECT b.id FROM t a LEFT JOIN t b ON a.id = b.id WHERE a.id = 1 FOR "
                     "UPDATE OF a"),
            "1");
}

// Claim: shared locks let others lock so, and read, but not write.
TEST_F(Locking, SharedLocksAreShared) {
  constexpr std::string_view kShare = "SELECT n FROM t WHERE id = 1 FOR SHARE";
  EXPECT_EQ(db_.Line(*a_, kShare), "10");
  EXPECT_EQ(db_.Line(*b_, kShare), "10");
  const auto c = db_.Connect();
  const Pending change = db_.Start(*c, "UPDATE t SET n = 0 WHERE id = 1");
  db_.Ask(*a_, "COMMIT");
  EXPECT_EQ(After(change), "(waits)");
  db_.Ask(*b_, "COMMIT");
  EXPECT_EQ(After(change), "UPDATE 1");
}

// Claim: of the four strengths each keeps out those that PostgreSQL's does [PG15 §13.3.2], and
// what a statement changes is locked as much as it needs.
TEST_F(Locking, StrengthsConflictAsInPostgres) {
  constexpr std::string_view kStrengths[] = {"KEY SHARE", "SHARE", "NO KEY UPDATE", "UPDATE"};
  const auto ask = [&](Session& session, std::string_view strength) {
    return db_.Ask(session, fmt::format("SELECT id FROM t WHERE id = 1 FOR {} NOWAIT", strength))
        .state;
  };
  for (std::size_t i = 0; i < 4; ++i) {
    for (std::size_t j = 0; j < 4; ++j) {
      EXPECT_EQ(ask(*a_, kStrengths[i]), "");
      EXPECT_EQ(ask(*b_, kStrengths[j]), i + j < 3 ? "" : "55P03") << i << j;
      for (Session* one : {a_.get(), b_.get()}) db_.Ask(*one, "ROLLBACK; BEGIN");
    }
  }
  EXPECT_EQ(db_.Ask(*a_, "UPDATE t SET state = 'old'").tag, "UPDATE 3");
  EXPECT_EQ(ask(*b_, "KEY SHARE"), "");
  db_.Ask(*a_, "ROLLBACK; BEGIN");
  EXPECT_EQ(db_.Ask("UPDATE t SET state = 'old'").tag, "UPDATE 3");  // alone, and without locks
  for (const std::string_view change : {"UPDATE t SET n = 0 WHERE id = 1", "DELETE FROM t"}) {
    const Pending waits = db_.Start(*a_, change);
    EXPECT_EQ(After(waits), "(waits)") << change;
    db_.Ask(*b_, "ROLLBACK; BEGIN");
    EXPECT_NE(After(waits), "(waits)") << change;
    EXPECT_EQ(ask(*b_, "KEY SHARE"), "55P03") << change;
    db_.Ask(*a_, "ROLLBACK; BEGIN");
    db_.Ask(*b_, "ROLLBACK; BEGIN");
    EXPECT_EQ(ask(*b_, "KEY SHARE"), "") << change;
  }
}

// Claim: ROLLBACK TO gives back what was locked since, and no more.
TEST_F(Locking, SavepointsGiveLocksBack) {
  db_.Ask(*a_, "SELECT * FROM t WHERE id = 1 FOR SHARE");
  db_.Ask(*a_, "SAVEPOINT s");
  db_.Ask(*a_, "DELETE FROM t");
  const Pending change = db_.Start(*b_, "UPDATE t SET state = 'b' WHERE id = 2");
  EXPECT_EQ(After(change), "(waits)");
  db_.Ask(*a_, "ROLLBACK TO s");
  EXPECT_EQ(After(change), "UPDATE 1");
  EXPECT_EQ(db_.Line(*b_, "SELECT id FROM t ORDER BY id FOR SHARE SKIP LOCKED"), "1;2;3");
  EXPECT_EQ(db_.Line(*b_, "SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED"), "2;3");
}

// Claim: who waits for a lock can be cancelled, or give up.
TEST_F(Locking, WaitingEnds) {
  db_.Ask(*a_, "UPDATE t SET n = 0 WHERE id = 1");
  const Pending change = db_.Start(*b_, "UPDATE t SET n = 1 WHERE id = 1");
  b_->Cancel();
  EXPECT_EQ(After(change), "57014 canceling statement due to user request");
  EXPECT_EQ(db_.Ask(*b_, "ROLLBACK").tag, "ROLLBACK");
  db_.Ask(*b_, "BEGIN");
  db_.Ask(*b_, "SET LOCAL statement_timeout = 50");
  EXPECT_EQ(db_.Ask(*b_, "UPDATE t SET n = 1 WHERE id = 1").state, "57014");
}

// Claim: a statement's time begins with it, also that of a command, or of one that is run again.
TEST_F(Locking, EachStatementHasItsTime) {
  const auto c = db_.Connect();
  db_.Ask(*c, "SET statement_timeout = 50");
  EXPECT_EQ(db_.Line(*c, "SELECT 1"), "1");
  db_.sim().RunFor(1s);
  EXPECT_EQ(db_.Ask(*c, "CREATE TABLE many AS SELECT g FROM generate_series(1, 9000) g").state, "");
}

// Claim: a transaction that has failed holds nobody up, whatever its client does then; unless it
// can go back to a savepoint, and go on.
TEST_F(Locking, WhoHasFailedHoldsNothing) {
  db_.Ask(*a_, "UPDATE t SET n = 0 WHERE id = 1");
  EXPECT_EQ(db_.Ask(*a_, "SELECT 1/0").state, "22012");
  EXPECT_EQ(db_.Ask(*b_, "UPDATE t SET n = 1 WHERE id = 1").tag, "UPDATE 1");
  EXPECT_EQ(db_.Ask(*b_, "COMMIT").tag, "COMMIT");
  EXPECT_EQ(db_.Ask(*a_, "SELECT 1").state, "25P02");
  EXPECT_EQ(db_.Ask(*a_, "COMMIT").tag, "ROLLBACK");
  db_.Ask(*a_, "BEGIN; UPDATE t SET n = 2 WHERE id = 1; SAVEPOINT before");
  EXPECT_EQ(db_.Ask(*a_, "SELECT 1/0").state, "22012");
  const Pending waits = db_.Start(*b_, "UPDATE t SET n = n + 100 WHERE id = 1");
  EXPECT_EQ(After(waits), "(waits)");
  EXPECT_EQ(db_.Ask(*a_, "ROLLBACK TO before; COMMIT").tag, "COMMIT");
  EXPECT_EQ(After(waits), "UPDATE 1");
  EXPECT_EQ(db_.Line("SELECT n FROM t WHERE id = 1"), "102");
}

// Claim: who locks a row FOR KEY SHARE sees it as its statement has found it, as long as its key is
// the same; who locks it otherwise sees what it has become.
TEST_F(Locking, KeysAreSharedAsTheyWereFound) {
  const auto c = db_.Connect();
  const auto found = [&](std::string_view lock, std::string_view change) {
    db_.Ask("UPDATE t SET n = 10, state = 'new' WHERE id = 1");
    db_.Ask(*c, "SELECT pg_advisory_lock(1)");
    const Pending sees = db_.Start(
        *a_, fmt::format("SELECT n, state FROM t WHERE id = 1 AND pg_advisory_lock_shared(1) IS "
                         "NOT NULL {}",
                         lock));
    EXPECT_EQ(After(sees), "(waits)");
    db_.Ask(change);
    db_.Ask(*c, "SELECT pg_advisory_unlock(1)");
    std::string out = After(sees);
    db_.Ask(*a_, "SELECT pg_advisory_unlock_all(); ROLLBACK; BEGIN");
    return out;
  };
  EXPECT_EQ(found("FOR KEY SHARE", "UPDATE t SET state = 'old' WHERE id = 1"), "10,new");
  EXPECT_EQ(found("FOR KEY SHARE", "UPDATE t SET n = 11 WHERE id = 1"), "11,new");
  EXPECT_EQ(found("FOR SHARE", "UPDATE t SET state = 'old' WHERE id = 1"), "10,old");
}

// Claim: a row stays as long as somebody refers to it, and may be changed otherwise.
TEST_F(Locking, RowsStayThatAreReferredTo) {
  db_.Ask("CREATE TABLE part (id int PRIMARY KEY, t int REFERENCES t)");
  db_.Ask(*a_, "INSERT INTO part VALUES (1, 1)");
  EXPECT_EQ(db_.Ask(*b_, "UPDATE t SET state = 'used' WHERE id = 1").tag, "UPDATE 1");
  EXPECT_EQ(db_.Ask(*b_, "COMMIT").tag, "COMMIT");
  db_.Ask(*b_, "BEGIN");
  const Pending gone = db_.Start(*b_, "DELETE FROM t WHERE id = 1");
  EXPECT_EQ(After(gone), "(waits)");
  EXPECT_EQ(db_.Ask(*a_, "COMMIT").tag, "COMMIT");
  EXPECT_TRUE(After(gone).starts_with("23503")) << After(gone);
  db_.Ask(*b_, "ROLLBACK; BEGIN");
  db_.Ask(*b_, "DELETE FROM t WHERE id = 2");
  const Pending late = db_.Start(*a_, "INSERT INTO part VALUES (2, 2)");
  EXPECT_EQ(After(late), "(waits)");
  db_.Ask(*b_, "COMMIT");
  EXPECT_TRUE(After(late).starts_with("23503")) << After(late);
}

// Claim: what is written goes with the tables as they are when it is committed.
TEST_F(Locking, TablesAreWhatTheyWere) {
  db_.Ask(*a_, "INSERT INTO t VALUES (4, 40, 'a')");
  db_.Ask("CREATE TABLE u (id int PRIMARY KEY)");
  EXPECT_EQ(db_.Line(*a_, "SELECT count(*) FROM u"), "0");
  EXPECT_EQ(db_.Ask(*a_, "COMMIT").tag, "COMMIT");
  db_.Ask(*b_, "INSERT INTO t VALUES (5, 50, 'b')");
  ChangePastLocks("CREATE INDEX late ON t (n, state)");
  EXPECT_EQ(db_.Ask(*b_, "COMMIT").state, "40001");
  EXPECT_EQ(db_.Line("SELECT max(id) FROM t WHERE n > 0 AND state > ''"), "4");
}

// Claim: an index can be built while others write: it has their rows and those that were there, and
// those who began after it are not sent back.
TEST_F(Locking, IndexesAreBuiltWhileOthersWrite) {
  for (int from = 4; from <= 1200; from += 200) {
    db_.Ask(fmt::format("INSERT INTO t SELECT g, g * 10, 'old' FROM generate_series({}, {}) g",
                        from, std::min(from + 199, 1200)));
  }
  db_.Ask(*a_, "SELECT FROM t WHERE id = 2 FOR UPDATE");
  const auto c = db_.Connect();
  const Pending built = db_.Start(*c, "CREATE INDEX CONCURRENTLY late ON t (lower(state))");
  EXPECT_EQ(After(built), "(waits)");
  EXPECT_EQ(db_.Line("SELECT indisvalid, pg_get_indexdef(indexrelid) LIKE '%WHERE%' FROM pg_index "
                     "WHERE indexrelid = 'late'::regclass"),
            "f,f");
  EXPECT_EQ(db_.Ask(*b_, "INSERT INTO t VALUES (2000, 1, 'NEW'), (2001, 2, 'x')").tag,
            "INSERT 0 2");
  EXPECT_EQ(db_.Line("SELECT id FROM t WHERE lower(state) = 'new' ORDER BY id"), "1;2;3");
  EXPECT_EQ(db_.Ask(*a_, "UPDATE t SET state = 'mine' WHERE id = 2").tag, "UPDATE 1");
  EXPECT_EQ(db_.Ask(*a_, "COMMIT").tag, "COMMIT");
  EXPECT_EQ(After(built), "CREATE INDEX");
  EXPECT_EQ(db_.Ask(*b_, "DELETE FROM t WHERE id = 2001").tag, "DELETE 1");
  EXPECT_EQ(db_.Ask(*b_, "COMMIT").tag, "COMMIT");
  const std::string plan = db_.Line("EXPLAIN SELECT id FROM t WHERE lower(state) = 'new'");
  EXPECT_TRUE(plan.starts_with("Index Only Scan using late on t")) << plan;
  EXPECT_EQ(db_.Line("SELECT id FROM t WHERE lower(state) = 'new' ORDER BY id"), "1;3;2000");
  EXPECT_EQ(db_.Line("SELECT count(*) FROM t WHERE lower(state) = 'old'"), "1197");
  EXPECT_EQ(db_.Line("SELECT id FROM t WHERE lower(state) IN ('mine', 'x')"), "2");
}

// Claim: an index that cannot be is not left behind, and what is there already is no reason.
TEST_F(Locking, UniqueIndexesAreBuiltOrNot) {
  EXPECT_EQ(db_.Ask("CREATE UNIQUE INDEX CONCURRENTLY one ON t (state)").state, "23505");
  EXPECT_EQ(db_.Line("SELECT count(*) FROM pg_indexes WHERE indexname = 'one'"), "0");
  EXPECT_EQ(db_.Ask("INSERT INTO t VALUES (4, 40, 'new')").tag, "INSERT 0 1");
  EXPECT_EQ(db_.Ask("CREATE UNIQUE INDEX CONCURRENTLY two ON t (state, id)").tag, "CREATE INDEX");
  EXPECT_EQ(db_.Ask("UPDATE t SET id = id").tag, "UPDATE 4");
  EXPECT_EQ(db_.Ask(*a_, "CREATE INDEX CONCURRENTLY three ON t (state)").state, "25001");
}

// Claim: many who change the same rows all get through, and nothing is lost.
TEST_F(Locking, NobodyBeginsAnew) {
  constexpr int kClients = 8, kRounds = 25;
  std::vector<std::unique_ptr<Session>> clients;
  for (int i = 0; i < kClients; ++i) clients.push_back(db_.Connect());
  db_.Ask("CREATE TABLE log (n int)");
  for (int round = 0; round < kRounds; ++round) {
    std::vector<Pending> all;
    for (int i = 0; i < kClients; ++i) {
      all.push_back(db_.Start(
          *clients[static_cast<std::size_t>(i)],
          fmt::format("BEGIN; UPDATE t SET n = n + 1000 WHERE id = {0}; UPDATE t SET state = "
                      "state || 'x' WHERE id = 3; INSERT INTO log VALUES ({0}); COMMIT",
                      1 + (i + round) % 2)));
    }
    for (const Pending& one : all) EXPECT_EQ(After(one), "COMMIT");
  }
  EXPECT_EQ(db_.Line("SELECT sum(n), max(length(state)) FROM t"),
            fmt::format("{},{}", 60 + 1000 * kClients * kRounds, 3 + kClients * kRounds));
  EXPECT_EQ(db_.Line("SELECT count(*) FROM log"), std::to_string(kClients * kRounds));
}

}  // namespace
}  // namespace coterie::sql
