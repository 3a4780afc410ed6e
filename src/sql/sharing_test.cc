// What sessions share beside tables: parse trees, advisory locks and notifications.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "access/rights.h"
#include "door/common/testing/fake_access.h"
#include "runtime/lane.h"
#include "sql/serve/notifier.h"
#include "sql/serve/sql_session.h"
#include "sql/state/advisory_locks.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using runtime::Task;
using testing::Bed;
using testing::Seen;

std::string Told(Session& session) {
  std::string out;
  for (const auto& batch : session.TakeTold().notifications)
    for (const auto& one : batch->all)
      out += fmt::format("{}{}:{}", out.empty() ? "" : " ", one.channel, one.payload);
  return out;
}

TEST(SharedTrees, ParseATextOnceAndKeepNothingAlive) {
  SharedTrees trees;
  std::vector<Parsed> held;
  std::set<const Node*> distinct;
  // There are more texts than slots, so some must displace others.
  for (int n = 0; n < 3000; ++n) {
    for (int session = 0; session < 3; ++session) {
      held.push_back(trees.FindOrParse(fmt::format("SELECT $1 + {}", n)).value());
      distinct.insert(held.back().statement);
    }
  }
  EXPECT_EQ(distinct.size(), 3000);
  const std::weak_ptr last = held.back().tree;
  held.clear();
  EXPECT_TRUE(last.expired());
  EXPECT_EQ(trees.FindOrParse("SELECT $1 +").error().state, "42601");
  EXPECT_EQ(trees.FindOrParse("-- $1").value().statement, nullptr);
}

// Claim: a lock is one session's, whichever nodes they are at, as often as that has taken it, and
// shared with those who want to share it.
TEST(Advisory, LocksHoldAtAllNodes) {
  Bed db;
  const auto other = db.ConnectElsewhere();
  EXPECT_EQ(db.Line("SELECT pg_advisory_lock(1), pg_try_advisory_lock(1)"), ",t");
  EXPECT_EQ(db.Line(*other, "SELECT pg_try_advisory_lock(1), pg_try_advisory_lock_shared(1)"),
            "f,f");
  EXPECT_EQ(db.Line(*other, "SELECT pg_try_advisory_lock(0, 1), pg_try_advisory_lock(2)"), "t,t");
  EXPECT_EQ(db.Line("SELECT pg_advisory_unlock(1)"), "t");
  EXPECT_EQ(db.Line(*other, "SELECT pg_try_advisory_lock(1)"), "f");
  const auto waits = db.Start(*other, "SELECT pg_advisory_lock_shared(1)");
  EXPECT_FALSE(waits->has_value());
  EXPECT_EQ(db.Line("SELECT pg_advisory_unlock(1), pg_advisory_unlock(1)"), "t,f");
  db.sim().RunFor(1s);
  ASSERT_TRUE(waits->has_value());
  EXPECT_EQ((*waits)->state, "");
  EXPECT_EQ(db.Line("SELECT pg_try_advisory_lock(1), pg_try_advisory_lock_shared(1)"), "f,t");
  db.Ask("SET lock_timeout = '50ms'");
  EXPECT_EQ(db.Ask("SELECT pg_advisory_lock(2)").state, "55P03");
}

// Claim: what is locked for a transaction is free when that has ended, however it did.
TEST(Advisory, TransactionsLetGo) {
  Bed db;
  const auto other = db.ConnectElsewhere();
  for (const std::string_view end : {"COMMIT", "ROLLBACK"}) {
    db.Ask("BEGIN");
    db.Ask("SELECT pg_advisory_xact_lock(1)");
    EXPECT_EQ(db.Line(*other, "SELECT pg_try_advisory_xact_lock(1)"), "f");
    db.Ask(end);
    EXPECT_EQ(db.Line(*other, "SELECT pg_try_advisory_xact_lock(1)"), "t");
  }
}

// Claim: locks are free when their session ends; if its node dies with it, some seconds later.
TEST(Advisory, LocksDieWithTheirNode) {
  Bed db;
  for (const bool dies : {false, true}) {
    auto other = db.ConnectElsewhere();
    EXPECT_EQ(db.Line(*other, "SELECT pg_try_advisory_lock(1)"), "t");
    db.sim().RunFor(30s);
    EXPECT_EQ(db.Line("SELECT pg_try_advisory_lock(1)"), "f") << "it lives";
    other.reset();
    if (dies) db.KillElsewhere();
    db.sim().RunFor(dies ? AdvisoryLocks::kTenure : 100ms);
    EXPECT_EQ(db.Line("SELECT pg_try_advisory_lock(1)"), "t") << dies;
    EXPECT_EQ(db.Line("SELECT pg_advisory_unlock(1)"), "t");
  }
}

// Claim: a node that cannot say any more that it lives ends the sessions whose locks others may
// have soon.
TEST(Advisory, NodesThatReachNobodyLetGo) {
  Bed db;
  EXPECT_EQ(db.Line("SELECT pg_try_advisory_lock(1)"), "t");
  db.ranges().down = true;
  db.sim().RunFor(AdvisoryLocks::kTenure);
  EXPECT_EQ(db.Ask("SELECT 1").state, "57P01");
  const Session::Told told = db.session().TakeTold();
  ASSERT_TRUE(told.end.has_value());
  EXPECT_EQ(told.end->state, "57P01");
}

// Claim: who listens hears what transactions have said that were committed, each thing once and in
// their order, and nothing else.
TEST(Notifications, FollowCommits) {
  Bed db;
  const auto other = db.Connect();
  db.Ask("LISTEN news");
  db.Ask("BEGIN; NOTIFY news, 'lost'; ROLLBACK");
  EXPECT_EQ(Told(db.session()), "");
  db.Ask(*other, "BEGIN");
  db.Ask(*other, "NOTIFY news, 'a'");
  db.Ask(*other, "NOTIFY news");
  db.Ask(*other, "SAVEPOINT s");
  db.Ask(*other, "NOTIFY news, 'taken back'");
  db.Ask(*other, "ROLLBACK TO s");
  db.Ask(*other, "SELECT pg_notify('news', 'a'), pg_notify('others', 'x'), pg_notify('news', 'b')");
  EXPECT_EQ(Told(db.session()), "");
  db.Ask(*other, "COMMIT");
  EXPECT_EQ(Told(db.session()), "news:a news: news:b");
  db.Ask("BEGIN; LISTEN others; ROLLBACK");
  db.Ask("UNLISTEN news; NOTIFY news, 'late'; NOTIFY others, 'x'");
  EXPECT_EQ(Told(db.session()), "");
  EXPECT_EQ(db.Ask("SELECT pg_notify('', 'x')").state, "22023");
}

// Claim: operators see that somebody does not take what it is told.
TEST(Notifications, FillAQueue) {
  Bed db;
  const auto other = db.Connect();
  db.Ask("LISTEN news");
  EXPECT_EQ(db.Line(*other, "SELECT pg_notification_queue_usage()"), "0");
  db.Ask(*other, "NOTIFY news, 'a'");
  EXPECT_EQ(db.Line(*other, "SELECT pg_notification_queue_usage() > 0"), "t");
  EXPECT_EQ(Told(db.session()), "news:a");
  EXPECT_EQ(db.Line(*other, "SELECT pg_notification_queue_usage()"), "0");
}

// Claim: who has a grant on a table may do that with it, and nothing with others; whoever has made
// roles and grants sees them as PostgreSQL tells them.
TEST(Rights, AreTheClustersGrants) {
  Bed db;
  door::FakeAccess users(db.database().world());
  db.database().host.access = &users.access;
  db.Ask("CREATE TABLE t (id serial PRIMARY KEY, n int)");
  db.Ask("CREATE TABLE other (n int)");
  EXPECT_EQ(db.Ask("CREATE USER reader PASSWORD 'x'").tag, "CREATE ROLE");
  EXPECT_EQ(db.Ask("CREATE ROLE staff").tag, "CREATE ROLE");
  EXPECT_EQ(db.Ask("CREATE USER reader").state, "42710");
  EXPECT_EQ(db.Ask("GRANT staff TO reader").tag, "GRANT ROLE");
  EXPECT_EQ(db.Ask("GRANT SELECT ON t TO staff").tag, "GRANT");
  EXPECT_EQ(db.Ask("GRANT SELECT ON t TO nobody").state, "42704");
  db.Ask("BEGIN; CREATE USER gone; ROLLBACK");
  EXPECT_EQ(db.Line("SELECT rolname, rolcanlogin FROM pg_roles WHERE rolname !~ '^pg_' ORDER BY 1"),
            "postgres,t;reader,t;staff,f");
  EXPECT_EQ(db.Line("SELECT relacl FROM pg_class WHERE relname = 't'"),
            "{postgres=arwdDxt/postgres,staff=r/postgres}");

  std::optional<access::Rights> rights;
  SqlSession reader(db.database(), {.user = "reader", .database = "postgres", .rights = [&] {
                                      const access::Users& all = users.access.users();
                                      return &rights.emplace(all, *all.Find("reader"));
                                    }});
  EXPECT_EQ(db.Line(reader, "SELECT count(*) FROM t"), "0");
  EXPECT_EQ(db.Line(reader, "SELECT count(*) FROM other"),
            "42501 permission denied for table other");
  EXPECT_EQ(db.Ask(reader, "INSERT INTO t (n) VALUES (1)").state, "42501");
  EXPECT_EQ(db.Ask(reader, "SELECT nextval('t_id_seq')").state, "42501");
  EXPECT_EQ(db.Ask(reader, "CREATE TABLE own (n int)").state, "42501");
  EXPECT_EQ(db.Ask(reader, "CREATE USER more").state, "42501");
  EXPECT_EQ(db.Ask(reader, "CREATE TEMP TABLE own AS SELECT * FROM t").tag, "SELECT 0");
  EXPECT_EQ(db.Ask(reader, "CREATE TEMP VIEW mine AS SELECT * FROM other").state, "");
  EXPECT_EQ(db.Line(reader, "TABLE mine"), "42501 permission denied for table other");
  db.Ask(reader, "PREPARE p (bigint) AS SELECT $1");
  EXPECT_EQ(db.Ask(reader, "EXECUTE p((SELECT count(*) FROM other))").state, "42501");
  db.Ask("CREATE VIEW v AS SELECT * FROM t");
  db.Ask("GRANT SELECT ON v TO staff");
  db.Ask("CREATE SCHEMA hidden; GRANT USAGE ON SCHEMA hidden TO PUBLIC");
  db.Ask("CREATE TABLE hidden.t (id int, n int)");
  EXPECT_EQ(db.Line(reader, "SELECT count(*) FROM v"), "0");
  db.Ask(reader, "SET search_path = hidden, public");
  db.Ask("INSERT INTO hidden.t VALUES (1, 1)");
  EXPECT_EQ(db.Line(reader, "SELECT count(*) FROM v"), "0");
  db.Ask(reader, "RESET search_path");
  EXPECT_EQ(db.Line(reader,
                    "SELECT has_table_privilege('t', 'select'), "
                    "has_table_privilege('t', 'insert')"),
            "t,f");
  db.Ask("GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO reader");
  EXPECT_EQ(db.Ask(reader, "INSERT INTO t (n) VALUES (1)").state, "42501");
  db.Ask("GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO reader");
  EXPECT_EQ(db.Line(reader, "INSERT INTO t (n) VALUES (1) RETURNING id"), "1");
  db.Ask("REVOKE ALL ON t, other FROM reader");
  EXPECT_EQ(db.Ask(reader, "DELETE FROM t").state, "42501");
  EXPECT_EQ(db.Ask("DROP ROLE staff, reader").tag, "DROP ROLE");
  EXPECT_EQ(db.Ask("DROP ROLE staff").state, "42704");
}

Task<void> AskForUsers(node::AccessControl* access) {
  const auto changed = co_await access->Change(
      [](access::Users& all) {
        all.enabled = true;
        all.kept_s = 10;
        return access::Refusal::kNone;
      },
      Instant::max());
  EXPECT_TRUE(changed.has_value());
}

// Claim: the functions that test privileges answer as the grants say, for any user or role.
TEST(Rights, AreWhatPrivilegeFunctionsAnswer) {
  Bed db;
  door::FakeAccess users(db.database().world());
  db.database().host.access = &users.access;
  db.Ask("CREATE TABLE t (n int); CREATE SEQUENCE s");
  db.Ask("CREATE USER ann; CREATE USER bob; CREATE USER cy; CREATE ROLE staff");
  db.Ask("GRANT staff TO ann; GRANT SELECT ON t TO staff; GRANT USAGE ON SEQUENCE s TO ann");
  db.Ask("GRANT ALL ON DATABASE postgres TO cy");
  const std::pair<std::string_view, std::string_view> kAnswers[] = {
      {"pg_has_role(rolname, 'staff', 'MEMBER')", "t;f;f;t;t"},
      {"pg_has_role(oid, 'postgres', 'usage')", "f;f;f;t;f"},
      {"pg_has_role('ann', oid, 'usage')", "t;f;f;f;t"},
      {"has_database_privilege(rolname, 'postgres', 'connect')", "t;t;t;t;t"},
      {"has_database_privilege(oid, 5, 'create')", "f;f;t;t;f"},
      {"has_schema_privilege(rolname, 'public', 'create')", "f;f;f;t;f"},
      {"has_schema_privilege(rolname, 'public', 'create, usage')", "t;t;t;t;t"},
      {"has_column_privilege(rolname, 't', 'n', 'select')", "t;f;f;t;t"},
      {"has_any_column_privilege(oid, 't'::regclass, 'update')", "f;f;f;t;f"},
      {"has_sequence_privilege(rolname, 's', 'usage')", "t;f;f;t;f"},
      {"has_table_privilege(rolname, 't', 'select with grant option')", "f;f;f;t;f"},
      {"has_table_privilege(rolname, 'pg_class', 'select')", "t;t;t;t;t"}};
  for (const auto& [call, answer] : kAnswers)
    EXPECT_EQ(db.Line(fmt::format(
                  "SELECT {} FROM pg_roles WHERE rolname !~ '^pg_' ORDER BY rolname", call)),
              answer)
        << call;
  db.Ask("SET ROLE ann");
  EXPECT_EQ(db.Line("SELECT pg_has_role('staff', 'member'), pg_has_role('bob', 'member'), "
                    "has_schema_privilege('public', 'create'), "
                    "has_column_privilege('t', 1::int2, 'insert')"),
            "t,f,f,f");
}

// Claim: a node that has been cut off for too long to know who may change what lets its users read.
TEST(Rights, ToChangeEndWhereCutOff) {
  Bed db;
  door::FakeAccess users(db.database().world());
  db.database().host.access = &users.access;
  db.Ask("CREATE TABLE t (id serial, n int)");
  runtime::Scope scope;
  scope.Spawn(AskForUsers(&users.access));
  db.sim().RunFor(1s);
  EXPECT_EQ(db.Ask("INSERT INTO t (n) VALUES (1)").tag, "INSERT 0 1");
  users.store.cut_off = true;
  db.sim().RunFor(20s);
  EXPECT_EQ(db.Line("SELECT n FROM t"), "1");
  for (const char* change :
       {"INSERT INTO t (n) VALUES (2)", "DELETE FROM t", "CREATE TABLE u (n int)",
        "SELECT n FROM t FOR UPDATE", "SELECT nextval('t_id_seq')", "TRUNCATE t"}) {
    EXPECT_EQ(db.Ask(change).state, "57P03") << change;
  }
  EXPECT_EQ(db.Ask("CREATE TEMP TABLE own AS SELECT * FROM t").tag, "SELECT 1");
  EXPECT_EQ(db.Ask("DELETE FROM own").tag, "DELETE 1");
}

/// Two nodes, and what is between them.
class Link final : public node::Peers {
 public:
  void OnMessage(node::FrameType, MessageHandler) override {}
  void OnCall(node::Method, CallHandler handler) override { handler_ = std::move(handler); }
  void Send(NodeId, node::FrameType, std::string_view, std::string_view) override {}
  Task<Result<std::string>> Call(NodeId, node::Method, std::string body, Instant deadline,
                                 ShardId) override {
    ++calls;
    if (cut) co_return FailUnknown(ErrorCode::kTimedOut);
    auto answer = co_await other->handler_(NodeId(1), std::move(body), deadline);
    if (loses_answers && calls % 3 == 0) co_return FailUnknown(ErrorCode::kTimedOut);
    co_return answer;
  }
  bool connected(NodeId) const override { return !cut; }

  Link* other = nullptr;
  bool cut = false;
  bool loses_answers = true;
  int calls = 0;

 private:
  CallHandler handler_;
};

// Claim: another node is told everything once and in order, as long as it is not away for too much;
// then it is told that it has missed some.
TEST(Notifications, ReachOtherNodes) {
  runtime::Simulation sim{runtime::SimOptions{}};
  const runtime::NodeHandle node = sim.AddNode("node", "10.0.0.1");
  const auto idle = [](runtime::World* world) -> Task<void> {
    for (;;) co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
  };
  sim.Start(node, [&](runtime::World& world) { return idle(&world); });
  runtime::World& world = sim.world(node);
  Link here, there;
  here.other = &there;
  there.other = &here;
  std::vector<std::string> heard;
  int missed = 0;
  const auto others = [] { return std::vector{NodeId(2)}; };
  const auto deliver = [&](std::string_view database, std::span<const Notifier::Notification> all) {
    for (const auto& one : all) heard.push_back(fmt::format("{} {}", database, one.payload));
  };
  Notifier from(
      {.world = world, .peers = here, .others = others, .deliver = deliver, .missed = [&] {
         ++missed;
       }});
  Notifier to({.world = world, .peers = there, .others = others, .deliver = deliver, .missed = [&] {
                 ++missed;
               }});
  std::vector<std::string> said;
  const auto say = [&](std::string payload) {
    said.push_back("db " + payload);
    const Notifier::Notification one{.process = 1, .channel = "c", .payload = std::move(payload)};
    from.Tell("db", {&one, 1});
  };
  for (int i = 0; i < 50; ++i) {
    here.cut = i % 20 > 10;
    say(std::to_string(i));
    sim.RunFor(30ms);
  }
  here.cut = false;
  sim.RunFor(5s);
  EXPECT_EQ(heard, said);
  EXPECT_EQ(missed, 0);
  here.cut = true;
  for (int i = 0; i < 5; ++i) say(std::string(Notifier::kKeptBytesMax / 4, 'x'));
  here.cut = false;
  sim.RunFor(5s);
  EXPECT_EQ(missed, 1);
  EXPECT_EQ(heard.back(), said.back());
}

// Claim: a loss is reported even if no notification of that sender has ever arrived.
TEST(Notifications, TheLossOfTheFirstIsReported) {
  runtime::Simulation sim{runtime::SimOptions{}};
  const runtime::NodeHandle node = sim.AddNode("node", "10.0.0.1");
  const auto idle = [](runtime::World* world) -> Task<void> {
    for (;;) co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
  };
  sim.Start(node, [&](runtime::World& world) { return idle(&world); });
  Link here, there;
  here.other = &there;
  there.other = &here;
  int missed = 0, warnings = 0;
  const auto around = [&](Link& link) {
    return Notifier::Surroundings{
        .world = sim.world(node),
        .peers = link,
        .others = [] { return std::vector{NodeId(1)}; },
        .deliver = [](std::string_view, std::span<const Notifier::Notification>) {},
        .missed = [&] { ++missed; },
        .sender_stopped = [&] { ++warnings; }};
  };
  std::optional<Notifier> from(around(here));
  Notifier to(around(there));
  to.WatchSenders();
  sim.RunFor(30s);
  EXPECT_EQ(warnings, 0);

  const Notifier::Notification large{
      .process = 1, .channel = "c", .payload = std::string(Notifier::kKeptBytesMax / 4, 'x')};
  here.cut = true;
  from->Tell("db", {&large, 1});
  from.emplace(around(here));
  sim.RunFor(15s);
  EXPECT_EQ(warnings, 1) << "the sender has restarted";

  for (int i = 0; i < 5; ++i) from->Tell("db", {&large, 1});
  here.cut = false;
  sim.RunFor(5s);
  EXPECT_EQ(missed, 1) << "the sender has dropped its first notifications";

  there.cut = true;
  sim.RunFor(15s);
  EXPECT_EQ(warnings, 2) << "the sender stays down";
}

/// A node with listeners that polls node 1, over a link that loses nothing.
class NotificationPolls : public ::testing::Test {
 protected:
  NotificationPolls() {
    const auto idle = [](runtime::World* world) -> Task<void> {
      for (;;) co_await runtime::Sleep(world->executor(), std::chrono::hours(1));
    };
    sim_.Start(node_, [idle](runtime::World& world) { return idle(&world); });
    sender_link_.other = &listener_link_;
    listener_link_.other = &sender_link_;
    listener_link_.loses_answers = false;
    StartSender();
    listener_.emplace(Around(listener_link_, known_to_listener_));
  }

  Notifier::Surroundings Around(Link& link, const std::vector<NodeId>& others) {
    return {.world = sim_.world(node_),
            .peers = link,
            .others = [&others] { return others; },
            .deliver = [](std::string_view, std::span<const Notifier::Notification>) {},
            .missed = [] { ADD_FAILURE() << "the listeners are disconnected"; },
            .sender_stopped = [this] { ++warnings_; },
            .next_node = [this] { return next_node_; }};
  }
  void StartSender() { sender_.emplace(Around(sender_link_, known_to_sender_)); }
  int WarningsWithin(Duration time) {
    listener_->WatchSenders();
    sim_.RunFor(time);
    return std::exchange(warnings_, 0);
  }

  runtime::Simulation sim_{runtime::SimOptions{}};
  const runtime::NodeHandle node_ = sim_.AddNode("node", "10.0.0.1");
  Link sender_link_, listener_link_;
  std::vector<NodeId> known_to_sender_{NodeId(1)}, known_to_listener_{NodeId(1)};
  std::uint64_t next_node_ = 2;
  int warnings_ = 0;
  std::optional<Notifier> sender_, listener_;
};

TEST_F(NotificationPolls, ReportARestartBeforeTheFirstReply) {
  known_to_listener_.clear();
  EXPECT_EQ(WarningsWithin(10s), 0);
  known_to_listener_ = {NodeId(1)};
  StartSender();
  EXPECT_EQ(WarningsWithin(10s), 1);
  EXPECT_EQ(WarningsWithin(200s), 0);
}

TEST_F(NotificationPolls, ReportANodeThatJoinedAndLeftBetweenTwoPolls) {
  EXPECT_EQ(WarningsWithin(10s), 0);
  ++next_node_;
  EXPECT_EQ(WarningsWithin(10s), 1);
  EXPECT_EQ(WarningsWithin(200s), 0);
}

TEST_F(NotificationPolls, ReportASenderThatDidNotKnowTheListenersNode) {
  known_to_sender_.clear();
  EXPECT_EQ(WarningsWithin(1s), 0);
  known_to_sender_ = {NodeId(1)};
  EXPECT_EQ(WarningsWithin(200s), 1);
}

}  // namespace
}  // namespace coterie::sql
