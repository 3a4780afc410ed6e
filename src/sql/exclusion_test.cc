#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <random>

#include "base/feature.h"
#include "sql/mutants.h"
#include "sql/scoped_assign.h"
#include "sql/testing/bed.h"

namespace coterie::sql {
namespace {

using testing::Bed;
using testing::LineOf;
using testing::Seen;

constexpr std::array<std::string_view, 3> kExclusionLevels = {"READ COMMITTED", "REPEATABLE READ",
                                                              "SERIALIZABLE"};

std::string BookingTable(std::string_view options = "") {
  return fmt::format(
      "CREATE EXTENSION btree_gist; CREATE TABLE t (id int PRIMARY KEY, room int, during "
      "int4range, "
      "EXCLUDE USING gist (during WITH &&, room WITH =) {})",
      options);
}

/// Two clients at different nodes.
class Exclusion : public ::testing::Test {
 protected:
  Exclusion() : clients_{db_.Connect(), db_.ConnectElsewhere()} { db_.Ask(BookingTable()); }

  /// The rows or the SQLSTATE; "..." while it waits. Without a text: of the client's last
  /// statement.
  std::string Do(std::size_t client, std::string_view text = "") {
    if (!text.empty()) last_[client] = db_.Start(*clients_[client], text);
    db_.sim().RunFor(100ms);
    const std::optional<Seen>& seen = *last_[client];
    return !seen ? "..." : seen->state.empty() ? LineOf(*seen) : seen->state;
  }

  Bed db_;
  const std::array<std::unique_ptr<Session>, 2> clients_;
  std::array<std::shared_ptr<std::optional<Seen>>, 2> last_;
};

// Claim: at every level, the second writer of overlapping ranges waits, and fails if the first
// commits.
TEST_F(Exclusion, TheLaterWriterWaitsForTheOutcome) {
  for (const std::string_view level : kExclusionLevels) {
    for (const bool commits : {true, false}) {
      const std::string begin = fmt::format("BEGIN ISOLATION LEVEL {}; ", level);
      ASSERT_EQ(Do(0, "DELETE FROM t"), "");
      ASSERT_EQ(Do(0, begin + "INSERT INTO t VALUES (1, 1, '[10,20)')"), "");
      ASSERT_EQ(Do(1, begin + "INSERT INTO t VALUES (2, 1, '[19,30)')"), "...") << level;
      ASSERT_EQ(Do(0, commits ? "COMMIT" : "ROLLBACK"), "");
      EXPECT_EQ(Do(1), commits ? "23P01" : "") << level;
      ASSERT_EQ(Do(1, "COMMIT"), "");
      EXPECT_EQ(Do(0, "SELECT id FROM t"), commits ? "1" : "2");
    }
  }
}

// Claim: writers of adjacent ranges, or of other rooms, neither wait nor fail.
TEST_F(Exclusion, OthersDoNotWait) {
  for (const std::string_view level : {"READ COMMITTED", "REPEATABLE READ"}) {
    const std::string begin = fmt::format("BEGIN ISOLATION LEVEL {}; ", level);
    ASSERT_EQ(Do(0, "DELETE FROM t"), "");
    ASSERT_EQ(Do(0, begin + "INSERT INTO t VALUES (1, 1, '[11,21)')"), "");
    EXPECT_EQ(Do(1, begin + "INSERT INTO t VALUES (2, 1, '[21,)'), (3, 1, '(,11)'), (4, 2, '(,)')"),
              "");
    EXPECT_EQ(Do(0, "COMMIT"), "");
    EXPECT_EQ(Do(1, "COMMIT; SELECT count(*) FROM t"), "4");
  }
}

// Claim: a check waits for a transaction that is deleting or moving the other row.
TEST_F(Exclusion, WaitsForADeleter) {
  ASSERT_EQ(Do(0, "INSERT INTO t VALUES (1, 1, '[10,20)'), (2, 1, '[20,30)')"), "");
  ASSERT_EQ(Do(0, "BEGIN; DELETE FROM t WHERE id = 1; UPDATE t SET room = 2"), "");
  ASSERT_EQ(Do(1, "INSERT INTO t VALUES (3, 1, '[15,25)')"), "...");
  ASSERT_EQ(Do(0, "COMMIT"), "");
  EXPECT_EQ(Do(1), "");
  EXPECT_EQ(Do(1, "SELECT id FROM t ORDER BY id"), "2;3");
}

// Claim: DO NOTHING skips a row that another transaction commits meanwhile. Above read committed,
// where that row cannot be seen, it fails instead.
TEST_F(Exclusion, DoNothingWaits) {
  for (const std::string_view level : kExclusionLevels) {
    ASSERT_EQ(Do(0, "DELETE FROM t"), "");
    ASSERT_EQ(Do(0, "BEGIN; INSERT INTO t VALUES (1, 1, '[10,20)')"), "");
    ASSERT_EQ(Do(1, fmt::format("BEGIN ISOLATION LEVEL {}; INSERT INTO t VALUES (2, 1, '[0,11)') "
                                "ON CONFLICT DO NOTHING",
                                level)),
              "...");
    ASSERT_EQ(Do(0, "COMMIT"), "");
    EXPECT_EQ(Do(1), level == "READ COMMITTED" ? "" : "40001");
    ASSERT_EQ(Do(1, "COMMIT"), "");
    EXPECT_EQ(Do(1, "SELECT id FROM t"), "1");
  }
}

// Claim: a statement of many rows, which locks whole rooms, excludes one that locks only its range.
TEST_F(Exclusion, ALargeWriterLocksItsGroups) {
  ASSERT_EQ(
      Do(0, "BEGIN; INSERT INTO t SELECT g, 1, int4range(g, g + 1) FROM generate_series(1, 100) g"),
      "");
  EXPECT_EQ(Do(1, "INSERT INTO t VALUES (200, 2, '[50,51)')"), "");
  ASSERT_EQ(Do(1, "INSERT INTO t VALUES (201, 1, '[50,51)')"), "...");
  ASSERT_EQ(Do(0, "COMMIT"), "");
  EXPECT_EQ(Do(1), "23P01");
}

/// Three clients change their own bookings in drawn transactions, beside a model of the table.
class BookingModel {
 public:
  BookingModel(unsigned seed, std::string_view options) : random_(seed) {
    db_.Ask(BookingTable(options));
    for (std::size_t i = 0; i < clients_.size(); ++i)
      clients_[i].session = i % 2 == 0 ? db_.Connect() : db_.ConnectElsewhere();
  }

  /// "", or the first difference from the model.
  std::string Run(int steps) {
    for (int step = 0; step < steps; ++step) {
      const std::size_t at = random_() % clients_.size();
      if (clients_[at].running == nullptr) Start(at);
      db_.sim().RunFor(20ms);
      for (const bool commits : {true, false}) {
        for (Client& client : clients_) {
          if (client.running == nullptr || !*client.running || client.commits != commits) continue;
          if (std::string wrong = Finish(client); !wrong.empty()) return wrong;
        }
      }
      if (std::string wrong = CompareTable(); !wrong.empty()) return wrong;
    }
    return "";
  }
  int refused() const { return refused_; }
  int committed() const { return committed_; }

 private:
  struct Booking {
    unsigned room, from, to;
    bool Meets(const Booking& other) const {
      return room == other.room && from < other.to && other.from < to;
    }
  };
  using Bookings = std::map<std::size_t, Booking>;
  struct Client {
    std::unique_ptr<Session> session;
    std::shared_ptr<std::optional<Seen>> running;
    std::string_view level;  // "": it is in no transaction
    bool commits = false;
    Bookings committed, current;
  };

  unsigned Draw(unsigned count) { return static_cast<unsigned>(random_() % count); }

  void Start(std::size_t at) {
    Client& client = clients_[at];
    const std::size_t id = (at * 10) + Draw(3);
    const unsigned from = Draw(24);
    const Booking next{.room = Draw(2), .from = from, .to = from + 1 + Draw(8)};
    const std::string values = fmt::format("{}, int4range({}, {})", next.room, next.from, next.to);
    client.commits = !client.level.empty() && Draw(3) == 0;
    std::string text = "COMMIT";
    if (client.level.empty()) {
      client.level = kExclusionLevels[Draw(3)];
      client.current = client.committed;
      text = fmt::format("BEGIN ISOLATION LEVEL {}; SELECT FROM t WHERE id = -1", client.level);
    } else if (!client.commits && client.current.contains(id) && Draw(2) == 0) {
      client.current.erase(id);
      text = fmt::format("DELETE FROM t WHERE id = {}", id);
    } else if (!client.commits) {
      text = client.current.insert_or_assign(id, next).second
                 ? fmt::format("INSERT INTO t VALUES ({}, {})", id, values)
                 : fmt::format("UPDATE t SET (room, during) = ({}) WHERE id = {}", values, id);
    }
    client.running = db_.Start(*client.session, text);
  }

  /// The committed rows, or those that `viewer` has in place of its own.
  Bookings Table(const Client* viewer) const {
    Bookings all;
    for (const Client& client : clients_)
      all.merge(Bookings(&client == viewer ? client.current : client.committed));
    return all;
  }

  static bool HasConflict(const Bookings& all) {
    return std::ranges::any_of(all, [&](const auto& a) {
      return std::ranges::any_of(
          all, [&](const auto& b) { return a.first < b.first && a.second.Meets(b.second); });
    });
  }

  std::string Finish(Client& client) {
    const Seen seen = **std::exchange(client.running, nullptr);
    if (seen.state == "23P01") {
      ++refused_;
      if (client.level == "READ COMMITTED" && !HasConflict(Table(&client)))
        return "refused without a conflict: " + seen.detail;
    } else if (!seen.state.empty() && seen.state != "40001") {
      return LineOf(seen);
    }
    if (seen.state.empty() && client.commits) {
      client.committed = client.current;
      ++committed_;
    }
    if (!seen.state.empty()) db_.Ask(*client.session, "ROLLBACK");
    if (!seen.state.empty() || client.commits) client.level = "";
    return "";
  }

  std::string CompareTable() {
    // The ROLLBACK of a failed client may have let another commit.
    if (std::ranges::any_of(
            clients_, [](const Client& one) { return one.running != nullptr && one.commits; }))
      return "";
    const Bookings all = Table(nullptr);
    std::string wanted;
    for (const auto& [id, one] : all)
      wanted +=
          fmt::format("{}{},{},[{},{})", wanted.empty() ? "" : ";", id, one.room, one.from, one.to);
    const std::string got = db_.Line("SELECT * FROM t ORDER BY id");
    if (got != wanted) return fmt::format("the table has {}, not {}", got, wanted);
    return HasConflict(all) ? "rows overlap: " + got : "";
  }

  Bed db_;
  std::mt19937 random_;
  std::array<Client, 3> clients_;
  int refused_ = 0;
  int committed_ = 0;
};

// Claim: concurrent writers at all levels never commit overlapping rows, and are refused only for a
// real conflict. A check without its locks, or without its read of the present, breaks that.
TEST(ExclusionModel, HoldsBesideConcurrentWriters) {
  for (const std::string_view options : {"", "INITIALLY DEFERRED"}) {
    BookingModel model(1, options);
    EXPECT_EQ(model.Run(800), "") << options;
    EXPECT_GT(model.refused(), 10);
    EXPECT_GT(model.committed(), 40);
  }
  for (const Mutant mutant : {Mutant::kExclusionWithoutLocks, Mutant::kExclusionInSnapshot}) {
    const ScopedAssign planted(active_mutant, mutant);
    EXPECT_TRUE(BookingModel(1, "").Run(3000).starts_with("rows overlap"));
  }
}

}  // namespace
}  // namespace coterie::sql
