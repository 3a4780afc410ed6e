// SQL sessions on three simulated servers wait for each other's locks. Each table has a shard. The
// expected results of the stories are those of PostgreSQL 15.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>

#include "server/testing/data_center_cluster.h"
#include "sql/mutants.h"
#include "sql/scoped_assign.h"
#include "sql/state/table_shards.h"
#include "txn/mutants.h"
#include "verify/protocols/postgres_client.h"

namespace coterie::sim {
namespace {

// A story has one step a line: "a: SQL => result". Without SQL, it is the result of the session's
// earlier statement. A result is the values, a SQLSTATE, or "waits for" and the sessions that
// pg_blocking_pids names. A step without a result must succeed.

constexpr std::string_view kLockTables = R"(
a: CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, n int)
a: CREATE TABLE child (id int REFERENCES t)
a: INSERT INTO t VALUES (1, 'one', 0), (2, 'two', 0), (3, 'three', 0))";

constexpr std::string_view kDoNothingStory = R"(
a: BEGIN; INSERT INTO t VALUES (1, 'x'), (9, 'two') ON CONFLICT DO NOTHING
b: BEGIN; SELECT id FROM t ORDER BY id FOR UPDATE NOWAIT => 1,2,3
b: INSERT INTO t VALUES (9, 'x')
a: INSERT INTO t VALUES (3, 'three') ON CONFLICT DO NOTHING
c: BEGIN; INSERT INTO t VALUES (3, 'y') => 23505
b: DELETE FROM t WHERE id = 2
a: INSERT INTO t VALUES (2, 'new') ON CONFLICT DO NOTHING RETURNING name => waits for b
b: COMMIT
a: => new
b: BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO t VALUES (2) => waits for a
d: BEGIN ISOLATION LEVEL REPEATABLE READ
d: INSERT INTO t VALUES (2) ON CONFLICT DO NOTHING => waits for a
a: COMMIT
b: => 23505
d: => 40001)";

constexpr std::string_view kWaitingInsertStory = R"(
a: BEGIN; INSERT INTO t VALUES (9, 'nine')
b: BEGIN; INSERT INTO t VALUES (7, 'nine') ON CONFLICT DO NOTHING => waits for a
c: BEGIN; INSERT INTO t VALUES (9), (8), (6) ON CONFLICT DO NOTHING RETURNING id => waits for a
a: INSERT INTO t VALUES (8), (7); COMMIT
b:
c: => 6)";

constexpr std::string_view kExclusionStory = R"(
a: CREATE TABLE booked (r int4range, EXCLUDE USING gist (r WITH &&))
a: INSERT INTO booked VALUES ('[1,5)')
a: BEGIN; INSERT INTO booked VALUES ('[2,3)') ON CONFLICT DO NOTHING
b: BEGIN; INSERT INTO booked VALUES ('[2,3)') ON CONFLICT DO NOTHING; DELETE FROM booked
a: INSERT INTO booked VALUES ('[2,3)') ON CONFLICT DO NOTHING RETURNING r => waits for b
b: COMMIT
a: => [2,3))";

constexpr std::string_view kDoUpdateStory = R"(
a: BEGIN; INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 1
a: INSERT INTO t VALUES (8, 'two') ON CONFLICT (name) DO UPDATE SET n = 1
a: INSERT INTO t VALUES (3) ON CONFLICT (id) DO UPDATE SET name = t.name
b: SELECT id FROM t ORDER BY id FOR KEY SHARE SKIP LOCKED => 1,2
a: COMMIT; BEGIN; SELECT FROM t WHERE id = 2 FOR UPDATE
b: BEGIN; INSERT INTO t VALUES (8, 'two') ON CONFLICT (name) DO UPDATE SET n = 5 => waits for a
a: UPDATE t SET name = 'other' WHERE id = 2; COMMIT
b:
b: COMMIT; SELECT id FROM t WHERE name = 'two' OR n = 5 => 8)";

constexpr std::string_view kSortedUpsertStory = R"(
a: BEGIN; UPDATE t SET n = 1 WHERE name = 'one'
c: CREATE VIEW batch AS VALUES (7, 'one'), (8, 'six'), (9, 'two')
b: BEGIN; INSERT INTO t TABLE batch ON CONFLICT (name) DO UPDATE SET n = t.n + 10 => waits for a
a: INSERT INTO t VALUES (6, 'six', 2), (5, 'two', 0) ON CONFLICT (name) DO UPDATE SET n = 3; COMMIT
b:
b: SELECT n FROM t ORDER BY id => 11,13,0,12)";

constexpr std::string_view kReferenceStory = R"(
a: BEGIN; INSERT INTO child VALUES (1)
b: BEGIN; SELECT n FROM t WHERE id = 1 FOR UPDATE => waits for a
c: INSERT INTO child VALUES (1)
a: UPDATE t SET n = 1 WHERE id = 1; COMMIT
b: => 1)";

// Rows 1 and 2 are granted before the request waits for row 3, which is free soon after the error.
constexpr std::string_view kTimeoutStory = R"(
b: BEGIN; INSERT INTO t VALUES (4); SAVEPOINT s
a: BEGIN; UPDATE t SET n = 1 WHERE id = 3
b: SET LOCAL lock_timeout = 10; UPDATE t SET n = 2 => 55P03
a: COMMIT
a: BEGIN; SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED => 1,2,3
b: ROLLBACK TO s; SET LOCAL statement_timeout = 300; DELETE FROM t => 57014
b: ROLLBACK TO s; SELECT FROM t FOR SHARE NOWAIT => 55P03
b: ROLLBACK TO s; UPDATE t SET n = 2 => waits for a
c: SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE application_name = 'b' => t
b: => 57014
b: ROLLBACK TO s
b: DO 'BEGIN DELETE FROM t; EXCEPTION WHEN query_canceled THEN END' => waits for a
c: SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE application_name = 'b' => t
b:
b: SET lock_timeout = 1; DO 'BEGIN DELETE FROM t; EXCEPTION WHEN lock_not_available THEN END'
a: COMMIT; SELECT id FROM t ORDER BY id FOR UPDATE => 1,2,3
b: UPDATE t SET n = 7 WHERE id = 4; INSERT INTO t VALUES (5, 'five', 8); COMMIT
c: SELECT n FROM t ORDER BY id => 0,0,1,7,8)";

constexpr std::string_view kRollbackStory = R"(
a: BEGIN ISOLATION LEVEL REPEATABLE READ
a: SELECT pg_advisory_xact_lock(1) FROM t WHERE id = 1 FOR UPDATE; SAVEPOINT s
a: SELECT pg_advisory_xact_lock(id), pg_advisory_lock(3) FROM t FOR UPDATE; SELECT 1 / 0 => 22012
b: SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED => 2,3
b: SELECT pg_try_advisory_xact_lock(id) FROM t ORDER BY id => f,t,f
b: UPDATE t SET n = 1 WHERE id = 2
a: ROLLBACK TO s; UPDATE t SET n = 2 WHERE id = 2 => 40001
b: SELECT n FROM t WHERE id = 2 FOR UPDATE NOWAIT => 1
a: ROLLBACK TO s; SELECT n FROM t WHERE id = 2 => 0
a: ROLLBACK TO s; RELEASE s; SELECT 1 / 0 => 22012
b: SELECT pg_try_advisory_xact_lock(id) FROM t ORDER BY id => t,t,f
c: BEGIN ISOLATION LEVEL SERIALIZABLE; SAVEPOINT s; DELETE FROM t; ROLLBACK TO s
b: SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED => 1,2,3)";

constexpr std::string_view kRowDeadlockStory = R"(
a: BEGIN; SET deadlock_timeout = '100s'; SELECT FROM t WHERE id = 1 FOR SHARE
b: BEGIN; INSERT INTO t VALUES (4); SAVEPOINT s; UPDATE t SET n = 1 WHERE id = 2
a: UPDATE t SET n = n + 10 WHERE id = 2 RETURNING n => waits for b
b: UPDATE t SET n = 1 WHERE id = 1 => 40P01
a: => 10
b: ROLLBACK TO s
a: INSERT INTO t VALUES (4) => waits for b
b: DO 'BEGIN DELETE FROM t; EXCEPTION WHEN deadlock_detected THEN END'
b: COMMIT; SELECT count(*) FROM t => 4
a: => 23505)";

constexpr std::string_view kMixedDeadlockStory = R"(
a: SET deadlock_timeout = '100s'; SELECT pg_advisory_lock(1)
b: BEGIN; SET deadlock_timeout = '100s'; LOCK child
c: BEGIN; SET deadlock_timeout = '100s'; SELECT pg_advisory_xact_lock(2)
d: BEGIN; UPDATE t SET n = 1 WHERE id = 1
a: SELECT count(*) FROM child => waits for b
b: SELECT pg_advisory_xact_lock_shared(2) => waits for c
c: UPDATE t SET n = n + 10 WHERE id = 1 RETURNING n => waits for d
d: DO 'BEGIN PERFORM pg_advisory_lock(1); EXCEPTION WHEN deadlock_detected THEN END'; COMMIT
c: => 11
c: COMMIT
b:
b: COMMIT
a: => 0
b: SELECT pg_advisory_lock(3)
b: SELECT pg_advisory_lock(1) => waits for a
a: RESET deadlock_timeout
a: SELECT pg_advisory_lock(3) => 40P01
a: SELECT pg_advisory_unlock(1) => t
b:)";

// Session c waits only because b is ahead of it, so no statement has to fail.
constexpr std::string_view kQueueStory = R"(
a: BEGIN; SELECT pg_advisory_xact_lock_shared(1)
c: BEGIN; UPDATE t SET n = 1 WHERE id = 1
b: BEGIN; SELECT pg_advisory_xact_lock(1) => waits for a
c: SELECT pg_advisory_xact_lock_shared(1) => waits for b
a: UPDATE t SET n = n + 10 WHERE id = 1 RETURNING n => waits for c
c:
b: => waits for ac
c: COMMIT
a: => 11
a: COMMIT
b:)";

/// Sessions a to d on nodes 1, 2, 3 and 1, and an observer on node 2.
class LockStage {
 public:
  LockStage() {
    sim().Start(cluster_.client(), [](runtime::World& world) { return Stay(&world); });
    target_.world = &sim().world(cluster_.client());
    for (const char* host : {"10.0.0.1", "10.0.0.2", "10.0.0.3"})
      target_.endpoints.push_back({host, 5432});
    for (std::size_t i = 0; i < clients_.size(); ++i) {
      clients_[i].session = sim().BlockOn(verify::PostgresClient::Connect(&target_, i % 3)).value();
      EXPECT_EQ(Play(fmt::format("{0}: SET application_name = {0}", static_cast<char>('a' + i))),
                "");
    }
    EXPECT_EQ(Play(kLockTables), "");
  }

  /// The first step that has another result; "": none has.
  std::string Play(std::string_view story) {
    for (const auto part : std::views::split(story, '\n')) {
      const std::string_view line(part.begin(), part.end());
      if (line.empty()) continue;
      const std::size_t arrow = std::min(line.find(" => "), line.size());
      const std::string_view expected = line.substr(std::min(arrow + 4, line.size()));
      Client& client = clients_.at(line[0] - 'a');
      if (arrow > 2) scope_.Spawn(Send(&client, std::string(line.substr(2, arrow - 2))));
      sim().RunUntil([&] { return client.result.has_value(); },
                     expected.starts_with("waits") ? 600ms : 5s);
      const std::string seen = client.result ? *client.result : "waits for " + BlockersOf(line[0]);
      if (expected.empty() ? !client.succeeded : seen != expected)
        return fmt::format("{}, but: {}", line, seen);
    }
    return "";
  }
  server::testing::Cluster& cluster() { return cluster_; }
  runtime::Simulation& sim() { return cluster_.sim(); }

 private:
  struct Client {
    std::unique_ptr<verify::PostgresClient> session;
    std::optional<std::string> result;
    bool succeeded = false;
  };

  static runtime::Task<void> Stay(runtime::World* world) {
    co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
  }
  runtime::Task<void> Send(Client* client, std::string text) const {
    client->result.reset();
    client->succeeded = false;
    const auto response =
        co_await client->session->Query(std::move(text), target_.world->Now() + 60s);
    client->succeeded = response && response->state.empty();
    client->result = response ? response->state : "disconnected";
    if (!client->succeeded) co_return;
    for (const auto& row : response->rows)
      *client->result +=
          fmt::format("{}{}", client->result->empty() ? "" : ",", fmt::join(row, ","));
  }
  std::string BlockersOf(char name) {
    sim().BlockOn(Send(
        &clients_.back(),
        fmt::format("SELECT string_agg(h.application_name, '' ORDER BY h.application_name) "
                    "FROM pg_stat_activity w, pg_stat_activity h "
                    "WHERE w.application_name = '{}' AND h.pid = ANY (pg_blocking_pids(w.pid))",
                    name)));
    return *clients_.back().result;
  }

  const sql::ScopedAssign<std::uint32_t> table_shards_{sql::table_shards_max, 1000};
  server::testing::DataCenterCluster cluster_{1, "111", 0s};
  verify::Target target_{.login = {"postgres", ""}, .database = "postgres"};
  std::array<Client, 5> clients_;
  runtime::Scope scope_;
};

TEST(SqlLocksSim, UniqueChecksLockNoExistingRow) {
  EXPECT_EQ(LockStage().Play(kDoNothingStory), "");
}
TEST(SqlLocksSim, DoNothingWaitsWithoutItsOtherKeys) {
  EXPECT_EQ(LockStage().Play(kWaitingInsertStory), "");
}
TEST(SqlLocksSim, ExclusionChecksLockNoExistingRow) {
  EXPECT_EQ(LockStage().Play(kExclusionStory), "");
}
TEST(SqlLocksSim, DoUpdateLocksOnlyItsRow) { EXPECT_EQ(LockStage().Play(kDoUpdateStory), ""); }
TEST(SqlLocksSim, SortedUpsertsDoNotDeadlock) {
  EXPECT_EQ(LockStage().Play(kSortedUpsertStory), "");
}
TEST(SqlLocksSim, AWaiterHoldsNoPartOfItsRow) { EXPECT_EQ(LockStage().Play(kReferenceStory), ""); }
TEST(SqlLocksSim, TimeoutsEndOnlyTheStatement) { EXPECT_EQ(LockStage().Play(kTimeoutStory), ""); }
TEST(SqlLocksSim, ErrorsAndRollbacksReleaseLocks) {
  EXPECT_EQ(LockStage().Play(kRollbackStory), "");
}
TEST(SqlLocksSim, ADeadlockEndsOnlyTheStatement) {
  EXPECT_EQ(LockStage().Play(kRowDeadlockStory), "");
}
TEST(SqlLocksSim, DeadlocksSpanAllKindsOfLocks) {
  EXPECT_EQ(LockStage().Play(kMixedDeadlockStory), "");
}
TEST(SqlLocksSim, AWaiterPassesTheQueueToBreakACycle) {
  EXPECT_EQ(LockStage().Play(kQueueStory), "");
}

TEST(SqlLocksSim, DoNothingOutsideABlockWaitsForADelete) {
  LockStage stage;
  ASSERT_EQ(stage.Play(R"(
a: BEGIN; SELECT FROM t FOR UPDATE; DELETE FROM t WHERE id < 3
b: INSERT INTO t VALUES (3) ON CONFLICT DO NOTHING
b: INSERT INTO t VALUES (1) ON CONFLICT DO NOTHING RETURNING id => waits for a
c: INSERT INTO t VALUES (3, 'x'), (4, 'two') ON CONFLICT DO NOTHING RETURNING id => waits for a)"),
            "");
  stage.sim().RunFor(30s);
  EXPECT_EQ(stage.Play("a: COMMIT\nb: => 1\nc: => 4"), "");
}

// Claim: the cancellations of a transaction do not apply to the lock that commits it later.
TEST(SqlLocksSim, APreparedTransactionCommitsAfterARollbackToASavepoint) {
  LockStage stage;
  EXPECT_EQ(stage.Play(R"(
a: BEGIN; INSERT INTO t VALUES (4); SAVEPOINT s; DELETE FROM t; ROLLBACK TO s
a: PREPARE TRANSACTION 'p'
b: COMMIT PREPARED 'p'
b: SELECT count(*) FROM t => 4)"),
            "");
}

// Claim: without a majority, statement_timeout ends reads, and the transaction goes on afterwards.
TEST(SqlLocksSim, StatementTimeoutHoldsWithoutAMajority) {
  LockStage stage;
  ASSERT_EQ(stage.Play(R"(
a: CREATE SEQUENCE numbers; SET statement_timeout = 1000
d: SET statement_timeout = 1000; BEGIN; SELECT FROM t; SAVEPOINT s)"),
            "");
  const auto& nodes = stage.cluster().handles();
  stage.sim().Partition({{nodes.at(NodeId(1))}, {nodes.at(NodeId(2)), nodes.at(NodeId(3))}});
  EXPECT_EQ(stage.Play(R"(
a: SELECT n FROM t WHERE id = 1 => 57014
a: SELECT sum(n) FROM t => 57014
a: SELECT nextval('numbers') => 57014
d: SELECT FROM t WHERE id = 1 FOR UPDATE => 57014
d: ROLLBACK TO s; SELECT FROM t, child => 57014)"),
            "");
  stage.sim().HealAll();
  stage.sim().RunFor(5s);
  EXPECT_EQ(stage.Play("d: ROLLBACK TO s; SELECT count(*) FROM t => 3"), "");
}

// Claim: a deadlock between two nodes is found while the third one is down.
TEST(SqlLocksSim, ADeadlockIsFoundBesideAFailedNode) {
  LockStage stage;
  stage.cluster().Kill(NodeId(3));
  stage.sim().RunFor(5s);
  EXPECT_EQ(stage.Play(R"(
a: BEGIN; SET deadlock_timeout = '100s'; SELECT pg_advisory_xact_lock(1)
b: BEGIN; DELETE FROM t WHERE id = 1
a: SELECT name FROM t WHERE id = 1 FOR UPDATE => waits for b
b: SELECT pg_advisory_xact_lock(1) => 40P01
a: => one)"),
            "");
}

TEST(SqlLocksSim, MutantsDie) {
  using enum sql::Mutant;
  for (const auto& [mutant, story] : {std::pair(kLocksExistingRows, kDoNothingStory),
                                      {kTrustsUnlockedEntry, kDoUpdateStory},
                                      {kFailureKeepsLocks, kRollbackStory},
                                      {kMissesAdvisoryWaits, kMixedDeadlockStory},
                                      {kAbortsQueuedWaiter, kQueueStory}}) {
    const sql::ScopedAssign planted(sql::active_mutant, mutant);
    EXPECT_NE(LockStage().Play(story), "") << static_cast<int>(mutant);
  }
  const sql::ScopedAssign planted(txn::active_mutant, txn::Mutant::kGrantsCancelledLock);
  EXPECT_NE(LockStage().Play(kTimeoutStory), "");
}

}  // namespace
}  // namespace coterie::sim
