// How often the keyspace is asked: that is what a statement costs over a network.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <array>
#include <map>

#include "base/status.h"
#include "sql/mutants.h"
#include "sql/state/catalog_lease.h"
#include "sql/testing/bed.h"
#include "sql/types/type.h"

namespace coterie::sql {
namespace {

using runtime::Task;
using testing::Bed;

struct Ran {
  std::string text;  ///< of the first row, or the error's state
  std::string tag;
};

Task<SqlResult<Ran>> Execute(Session* session, std::shared_ptr<const Prepared> statement,
                             Row values, bool alone) {
  COT_CO_ASSIGN(const std::unique_ptr<Portal> portal,
                co_await session->Bind(statement, std::move(values)));
  if (alone) session->Alone();
  Ran out;
  for (bool done = false; !done;) {
    COT_CO_ASSIGN(Portal::Rows some, co_await portal->Fetch(0));
    for (const Datum& value : some.rows.empty() ? Row() : some.rows[0])
      out.text += std::to_string(value.integer());
    done = some.done;
    out.tag = std::move(some.tag);
  }
  co_return out;
}

Task<Ran> ExecuteAll(Session* session, std::shared_ptr<const Prepared> statement, Row values) {
  const bool alone = session->transaction() == Session::Transaction::kIdle;
  auto run = co_await Execute(session, std::move(statement), std::move(values), alone);
  if (!run) session->Fail();
  const SqlStatus ended = co_await session->EndImplicit();
  if (!run) co_return Ran{.text = std::string(run.error().state)};
  co_return ended ? std::move(*run) : Ran{.text = std::string(ended.error().state)};
}

/// A client that prepares each statement once, as pgbench -M prepared does.
class Requests : public ::testing::Test {
 protected:
  Requests() : client_(db_.Connect()), other_(db_.ConnectElsewhere()) {
    db_.Ask("CREATE TABLE account (id int PRIMARY KEY, balance int)");
    db_.Ask("CREATE TABLE teller (id int PRIMARY KEY, balance int)");
    db_.Ask("CREATE TABLE history (account int, teller int, delta int)");
    db_.Ask("INSERT INTO account VALUES (1, 10), (2, 20)");
    db_.Ask("INSERT INTO teller VALUES (1, 0), (2, 0)");
  }

  std::shared_ptr<const Prepared> Prepare(std::string text) {
    auto out = db_.sim().BlockOn(client_->Prepare(std::move(text), {}));
    EXPECT_TRUE(out.has_value());
    EXPECT_TRUE(db_.sim().BlockOn(client_->EndImplicit()).has_value());
    return *out;
  }
  /// Also how often it has asked.
  Ran Do(const std::shared_ptr<const Prepared>& statement, Row values = {}) {
    const std::size_t before = db_.ranges().scans + db_.ranges().locks;
    Ran run = db_.sim().BlockOn(ExecuteAll(client_.get(), statement, std::move(values)));
    asked_ = db_.ranges().scans + db_.ranges().locks - before;
    return run;
  }

  Bed db_;
  const std::unique_ptr<Session> client_;
  const std::unique_ptr<Session> other_;
  std::size_t asked_ = 0;
};

Datum Int(std::int64_t value) { return Datum(value); }

// Claim: a prepared statement reads the table that has replaced its own. A mutant does not.
TEST_F(Requests, NoticeAnOldCatalog) {
  db_.shares_table_locks = false;
  const auto read = Prepare("SELECT balance FROM account WHERE id = 1");
  EXPECT_EQ(Do(read).text, "10");
  db_.Ask(*other_,
          "DROP TABLE account; CREATE TABLE account (id int PRIMARY KEY, balance int); "
          "INSERT INTO account VALUES (1, 30)");
  active_mutant = Mutant::kOldCatalog;
  EXPECT_NE(Do(read).text, "30");
  active_mutant = Mutant::kNone;
  EXPECT_EQ(Do(read).text, "30");
}

// Claim: a row is read by its key with one look at it and one at the catalog, also after tables
// have changed; what was planned before is planned anew.
TEST_F(Requests, TwoForARow) {
  const auto read = Prepare("SELECT balance FROM account WHERE id = $1");
  EXPECT_EQ(Do(read, {Int(2)}).text, "20");
  EXPECT_EQ(asked_, 1u);
  db_.Ask(*other_, "CREATE TABLE unrelated (id int)");
  EXPECT_EQ(Do(read, {Int(2)}).text, "20");
  db_.Ask(*other_, "DROP TABLE account");
  EXPECT_EQ(Do(read, {Int(2)}).text, "42P01");
  db_.Ask(*other_, "CREATE TABLE account (id int PRIMARY KEY, more int, balance int)");
  db_.Ask(*other_, "INSERT INTO account VALUES (2, 1, 22)");
  EXPECT_EQ(Do(read, {Int(2)}).text, "22");
  EXPECT_EQ(Do(read, {Int(2)}).text, "22");
  EXPECT_EQ(asked_, 1u);
}

// Claim: a transaction of five statements, as TPC-B has them, asks five times before it writes.
TEST_F(Requests, FiveForATransaction) {
  const auto account = Prepare("UPDATE account SET balance = balance + $1 WHERE id = $2");
  const auto read = Prepare("SELECT balance FROM account WHERE id = $1");
  const auto teller = Prepare("UPDATE teller SET balance = balance + $1 WHERE id = $2");
  const auto history = Prepare("INSERT INTO history VALUES ($1, $2, $3)");
  const auto begin = Prepare("BEGIN"), commit = Prepare("COMMIT");
  std::size_t all = 0;
  const auto next = [&](const auto& statement, Row values = {}) {
    Ran run = Do(statement, std::move(values));
    all += asked_;
    return run;
  };
  EXPECT_EQ(next(begin).tag, "BEGIN");
  EXPECT_EQ(next(account, {Int(5), Int(1)}).tag, "UPDATE 1");
  EXPECT_EQ(next(read, {Int(1)}).text, "15");
  EXPECT_EQ(next(teller, {Int(5), Int(1)}).tag, "UPDATE 1");
  EXPECT_EQ(next(teller, {Int(5), Int(2)}).tag, "UPDATE 1");
  EXPECT_EQ(next(history, {Int(1), Int(1), Int(5)}).tag, "INSERT 0 1");
  EXPECT_EQ(next(commit).tag, "COMMIT");
  EXPECT_EQ(all, 5u);
  EXPECT_EQ(db_.Line("SELECT * FROM teller"), "1,5;2,5");
  EXPECT_EQ(db_.Line("SELECT * FROM history"), "1,1,5");
}

// Claim: a statement that stands alone locks nothing, at any level: it is run again if others were
// faster.
TEST_F(Requests, NoLocksForAStatementThatStandsAlone) {
  for (const char* const level : {"read committed", "serializable"}) {
    db_.Ask(*client_, std::string("SET default_transaction_isolation = '") + level + "'");
    const auto account = Prepare("UPDATE account SET balance = balance + $1 WHERE id = $2");
    const std::size_t before = db_.ranges().locks;
    EXPECT_EQ(Do(account, {Int(5), Int(1)}).tag, "UPDATE 1");
    EXPECT_EQ(db_.ranges().locks, before);
  }
  EXPECT_EQ(db_.Line("SELECT balance FROM account WHERE id = 1"), "20");
}

// Claim: a join asks for the rows that it finds by their keys together, and gives what it would one
// by one.
TEST_F(Requests, OneForTheRowsOfAJoin) {
  db_.Ask("CREATE TABLE item (id int PRIMARY KEY, price int)");
  db_.Ask("INSERT INTO item SELECT n, n % 10 FROM generate_series(1, 900) n");
  db_.Ask("CREATE TABLE entry (id int PRIMARY KEY, item int)");
  db_.Ask("INSERT INTO entry SELECT n, nullif(n % 50, 0) FROM generate_series(1, 100) n");
  db_.Ask("ANALYZE item; ANALYZE entry; SET enable_hashjoin = off");
  for (const auto& [join, all] : {std::pair("JOIN", "48"), std::pair("LEFT JOIN", "100")}) {
    const std::string text = std::string("SELECT count(coalesce(i.id, 0)) FROM entry e ") + join +
                             " item i ON i.id = e.item AND i.price < 5 WHERE e.id < 101";
    EXPECT_EQ(Do(Prepare(text)).text, all);
    EXPECT_LT(asked_, 10u);  // one by one: over a hundred
    EXPECT_NE(db_.Line("EXPLAIN " + text).find("Nested Loop"), std::string::npos);
  }
  EXPECT_EQ(db_.Line("SELECT e.id, i.price FROM entry e LEFT JOIN item i ON i.id = e.item AND "
                     "i.price > 1 WHERE e.id IN (1, 2, 3, 50) ORDER BY e.id"),
            "1,NULL;2,2;3,3;50,NULL");
}

// Claim: a table that is changed while a transaction is under way is not written as it was before.
TEST_F(Requests, TablesThatAreTrustedAreLookedAt) {
  db_.shares_table_locks = false;
  const auto account = Prepare("UPDATE account SET balance = balance + $1 WHERE id = $2");
  const auto teller = Prepare("UPDATE teller SET balance = balance + $1 WHERE id = $2");
  EXPECT_EQ(Do(Prepare("BEGIN")).tag, "BEGIN");
  EXPECT_EQ(Do(account, {Int(5), Int(1)}).tag, "UPDATE 1");
  db_.Ask(*other_, "TRUNCATE teller");
  db_.sim().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(Do(teller, {Int(5), Int(1)}).tag, "UPDATE 0");
  EXPECT_EQ(Do(Prepare("COMMIT")).text, "40001");
  EXPECT_EQ(db_.Line("SELECT balance FROM account"), "10;20");
}

// Claim: what a statement looks at beside the row that it changes it looks up as it is now.
TEST_F(Requests, OtherTablesAreNotTrusted) {
  const auto account = Prepare("UPDATE account SET balance = balance + $1 WHERE id = $2");
  const auto empty = Prepare(
      "UPDATE account SET balance = 0 WHERE id = $1 AND EXISTS (SELECT 1 FROM teller WHERE balance "
      "= 7)");
  EXPECT_EQ(Do(Prepare("BEGIN")).tag, "BEGIN");
  EXPECT_EQ(Do(account, {Int(5), Int(1)}).tag, "UPDATE 1");
  db_.Ask(*other_, "TRUNCATE teller");
  db_.Ask(*other_, "INSERT INTO teller VALUES (1, 7)");
  EXPECT_EQ(Do(empty, {Int(1)}).tag, "UPDATE 1");
  EXPECT_EQ(Do(Prepare("COMMIT")).tag, "COMMIT");
  EXPECT_EQ(db_.Line("SELECT balance FROM account"), "0;20");
}

// Claim: the rows that an index finds are asked for together, not one by one.
TEST_F(Requests, FewForManyRows) {
  db_.Ask("CREATE TABLE staff (id int PRIMARY KEY, dept int, pay int)");
  db_.Ask("INSERT INTO staff SELECT g, g % 10, g FROM generate_series(1, 900) g");
  db_.Ask("CREATE INDEX ON staff (dept)");
  EXPECT_EQ(Do(Prepare("SELECT pay FROM staff WHERE dept = $1"), {Int(3)}).tag, "SELECT 90");
  EXPECT_LT(asked_, 10u);
  EXPECT_EQ(db_.Line("SELECT sum(pay) FROM staff WHERE dept = 3"), "40320");
  EXPECT_EQ(db_.Line("SELECT pay FROM staff WHERE id = ANY (ARRAY[900, 3, 1000, 3])"), "3;900");
}

/// The same on a busy node, which has a lease on the catalog.
class LeasedRequests : public Requests {
 protected:
  enum class Protocol : std::uint8_t { kSimple, kExtended, kPrepared };

  LeasedRequests() {
    db_.Ask("CREATE TABLE branch (id int PRIMARY KEY, balance int CHECK (balance < 1000))");
    db_.Ask("INSERT INTO branch VALUES (1, 0)");
    db_.AllowLeases();
    TakeLease();
  }
  void TakeLease() {
    for (int tries = 0; tries < 100; ++tries) {
      for (int n = 0; n < 10; ++n) db_.Ask(*client_, "SELECT 1");
      db_.sim().RunFor(std::chrono::milliseconds(50));
      if (db_.database().lease().Use() != nullptr) break;
    }
    db_.Ask(*client_, "SELECT 1");
  }
  /// The requests of `run`: r is a read, L a lock, l a lock without a round of heartbeats, c a
  /// confirmation of such locks, and w a commit that writes.
  template <class Run>
  std::string RequestsOf(Run run) {
    const auto counts = [&all = db_.ranges()] {
      return std::array{all.scans, all.locks - all.unconfirmed_locks, all.unconfirmed_locks,
                        all.confirmations, all.commits};
    };
    const auto before = counts();
    run();
    std::string out;
    for (std::size_t i = 0; i < before.size(); ++i) out.append(counts()[i] - before[i], "rLlcw"[i]);
    return out;
  }
  std::string RequestsOfText(const std::string& text, std::string_view line) {
    return RequestsOf([&] { EXPECT_EQ(db_.Line(*client_, text).substr(0, 5), line) << text; });
  }
  /// Of each statement, whose $1 is 1.
  std::string RequestsOfScript(const std::vector<std::string>& script, Protocol protocol) {
    std::string out;
    for (std::string text : script) {
      const std::size_t parameter = text.find("$1");
      const Row values = parameter == std::string::npos ? Row() : Row{Int(1)};
      if (protocol == Protocol::kSimple && !values.empty()) text.replace(parameter, 2, "1");
      if (protocol == Protocol::kPrepared && !prepared_.contains(text))
        prepared_[text] = Prepare(text);
      out += RequestsOf([&] {
        if (protocol == Protocol::kSimple) {
          EXPECT_EQ(db_.Ask(*client_, text).error, "");
          return;
        }
        const auto statement = protocol == Protocol::kPrepared
                                   ? prepared_[text]
                                   : db_.sim().BlockOn(client_->Prepare(text, {})).value();
        EXPECT_NE(Do(statement, values).tag, "") << text;
      });
      out += ';';
    }
    return out;
  }

  std::map<std::string, std::shared_ptr<const Prepared>> prepared_;
};

// Claim: with each protocol, pgbench's select needs one request and no transaction. TPC-B needs one
// for each UPDATE, of which only the first waits for a quorum, and one for its commit.
TEST_F(LeasedRequests, OfEachStatementOfPgbench) {
  const std::vector<std::string> select = {"SELECT balance FROM account WHERE id = $1"};
  const std::vector<std::string> tpcb = {"BEGIN",
                                         "UPDATE account SET balance = balance + 5 WHERE id = $1",
                                         select[0],
                                         "UPDATE teller SET balance = balance + 5 WHERE id = $1",
                                         "UPDATE branch SET balance = balance + 5 WHERE id = $1",
                                         "INSERT INTO history VALUES ($1, 1, 5)",
                                         "END"};
  for (const Protocol protocol : {Protocol::kSimple, Protocol::kExtended, Protocol::kPrepared}) {
    RequestsOfScript(tpcb, protocol);  // loads the statistics
    EXPECT_EQ(RequestsOfScript(tpcb, protocol), ";L;;l;l;;w;");
    const std::size_t single_reads = db_.ranges().single_reads;
    EXPECT_EQ(RequestsOfScript(select, protocol), "r;");
    EXPECT_EQ(db_.ranges().single_reads, single_reads + 1);
  }
  EXPECT_EQ(db_.Line("SELECT balance FROM branch"), "30");
}

// Claim: a point read returns what its plan does in a transaction block.
TEST_F(LeasedRequests, PointReadsAgreeWithTheirPlans) {
  db_.Ask("CREATE TABLE wide (a int, gone text, b text, c numeric, d int[], PRIMARY KEY (a, b))");
  db_.Ask("INSERT INTO wide VALUES (1, 'x', 'k', 1.50, '{1,2}'), (2, NULL, 'k', NULL, NULL)");
  db_.Ask("ALTER TABLE wide DROP gone, ADD e int DEFAULT 7");
  db_.Ask("INSERT INTO wide VALUES (3, 'k', 3, '{}', NULL)");
  TakeLease();
  for (const std::string_view columns : {"*", "e, a, e", "d", "5, c", ""}) {
    for (const std::string_view rest :
         {"a = 1 AND b = 'k'", "a = 2 AND b = 'k'", "a = 3 AND b = 'k' LIMIT 1",
          "a = 4 AND b = 'k'", "a = 1 AND b = 'k' LIMIT 0", "a = 1 AND b = 'k' OFFSET 1",
          "a = 1 AND b = NULL", "a = 1", "a = 5000000000 AND b = 'k'",
          "a = 1 AND b = 'k' AND c > 2"}) {
      const std::string query = fmt::format("SELECT {} FROM wide WHERE {}", columns, rest);
      const testing::Seen alone = db_.Ask(*client_, query);
      const testing::Seen within = db_.Ask(*client_, "SELECT 1; " + query);
      EXPECT_EQ(alone.error, "") << query;
      EXPECT_EQ(alone.rows, within.rows) << query;
      EXPECT_EQ(alone.tag, within.tag) << query;
    }
  }
  EXPECT_GE(db_.ranges().single_reads, 15U);
}

// Claim: a point read that a schema change overtakes reads the new table. A mutant does not.
TEST_F(LeasedRequests, APointReadNoticesTheEndOfItsLease) {
  db_.shares_table_locks = false;
  for (const Mutant mutant : {Mutant::kNone, Mutant::kPointReadOutlivesLease}) {
    db_.Ask(*client_, "UPDATE account SET balance = 10 WHERE id = 1");
    TakeLease();
    active_mutant = mutant;
    db_.ranges().next_single_read_delay = std::chrono::milliseconds(500);
    const auto answer = db_.Start(*client_, "SELECT balance FROM account WHERE id = 1");
    db_.Ask(*other_, "TRUNCATE account; INSERT INTO account VALUES (1, 30)");
    db_.sim().RunFor(std::chrono::seconds(2));
    active_mutant = Mutant::kNone;
    ASSERT_TRUE(answer->has_value());
    EXPECT_EQ(testing::LineOf(**answer) == "30", mutant == Mutant::kNone);
  }
}

// Claim: a lone INSERT needs only its commit, and still names the first duplicate. A mutant
// overwrites the row.
TEST_F(LeasedRequests, ALoneInsertIsAConditionalWrite) {
  db_.Ask("CREATE TABLE member (id serial PRIMARY KEY, mail text UNIQUE)");
  db_.Ask(*client_, "INSERT INTO member (mail) VALUES ('a')");
  TakeLease();
  EXPECT_EQ(RequestsOfText("INSERT INTO member VALUES (10, 'b'), (11, NULL), (12, NULL)", ""), "w");
  const auto detail = [&](const std::string& rest) {
    return db_.Ask(*client_, "INSERT INTO member " + rest).detail;
  };
  EXPECT_EQ(detail("VALUES (20, 'a'), (11, 'c'), (10, 'd')"), "Key (id)=(11) already exists.");
  EXPECT_EQ(detail("VALUES (20, 'c'), (21, 'c')"), "Key (mail)=(c) already exists.");
  EXPECT_EQ(detail("VALUES (10, 'c') RETURNING 1 / (id - 10)"), "Key (id)=(10) already exists.");
  EXPECT_EQ(detail("(mail) VALUES ('a')"), "Key (mail)=(a) already exists.");
  EXPECT_EQ(db_.Line(*client_, "INSERT INTO member (mail) VALUES ('e') RETURNING id"), "3");
  db_.ranges().contended = 1;
  EXPECT_EQ(db_.Ask(*client_, "INSERT INTO member VALUES (30, 'f')").tag, "INSERT 0 1");
  EXPECT_EQ(db_.Line("SELECT id FROM member"), "1;3;10;11;12;30");
  active_mutant = Mutant::kInsertsBlindly;
  EXPECT_EQ(detail("VALUES (10, 'g')"), "");
  active_mutant = Mutant::kNone;
}

// Claim: an INSERT whose commit may have taken effect does not take its own row for a duplicate.
TEST_F(LeasedRequests, AnInsertWhoseReplyIsLostIsNoDuplicate) {
  db_.ranges().loses_next_commit_reply = true;
  EXPECT_EQ(RequestsOfText("INSERT INTO account VALUES (3, 30)", "40003"), "w");
  EXPECT_EQ(db_.Line("SELECT balance FROM account WHERE id = 3"), "30");
}

// Claim: ON CONFLICT looks up the keys of its rows together, and none twice.
TEST_F(LeasedRequests, OnConflictLooksUpEachKeyOnce) {
  const auto upsert = [](std::string_view rows) {
    return fmt::format("INSERT INTO account {} ON CONFLICT (id) DO UPDATE SET balance = 1", rows);
  };
  db_.Ask(*client_, upsert("VALUES (1, 0)"));
  EXPECT_EQ(RequestsOfText(upsert("VALUES (1, 0)"), ""), "rw");
  EXPECT_EQ(RequestsOfText(upsert("VALUES (3, 0)"), ""), "rw");
  EXPECT_EQ(RequestsOfText(upsert("SELECT generate_series(1, 50), 0"), ""), "rw");
}

// Claim: a client sees nothing of a row that a deposed leader has returned with a lock, apart from
// "UPDATE 1". A mutant shows it.
TEST_F(LeasedRequests, UnconfirmedLocksShowNothing) {
  const std::string changes = "UPDATE branch SET balance = 7 WHERE id = 1";
  const std::vector<std::vector<std::string>> scripts = {
      {changes, "SELECT balance FROM branch WHERE id = 1"},
      {changes, "UPDATE branch SET balance = balance + 1 WHERE id = 1 RETURNING balance"},
      {"DECLARE c CURSOR FOR SELECT * FROM teller", changes, "FETCH c"},
      {"UPDATE branch SET balance = 7 WHERE id = 2"},
      {"UPDATE branch SET balance = balance + 1000 WHERE id = 1"},
      {"INSERT INTO branch VALUES (1, 0)"}};
  db_.ranges().deposed = true;
  for (const Mutant mutant : {Mutant::kNone, Mutant::kShowsUnconfirmed}) {
    active_mutant = mutant;
    for (const std::vector<std::string>& script : scripts) {
      db_.Ask(*client_, "BEGIN");
      db_.Ask(*client_, "UPDATE account SET balance = 0 WHERE id = 1");
      std::string state;
      for (const std::string& text : script) state = db_.Ask(*client_, text).state;
      EXPECT_EQ(state == "40001", mutant == Mutant::kNone) << script.back() << ": " << state;
      db_.Ask(*client_, "ROLLBACK");
    }
  }
  active_mutant = Mutant::kNone;
}

}  // namespace
}  // namespace coterie::sql
