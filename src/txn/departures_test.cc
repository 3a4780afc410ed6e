#include "txn/departures.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "txn/testing/leader_pair.h"

namespace coterie::txn {
namespace {

/// Transactions that insert, delete and move rows. A row's value is its identity.
class MovingRows {
 public:
  using Rows = std::map<std::string, std::string>;

  explicit MovingRows(std::uint64_t seed) : random_(seed) {}

  /// Returns the time of the commit.
  std::uint64_t CommitSome() {
    Transaction& transaction = leaders.Begin();
    for (const char key : kKeys) leaders.Lock(transaction, {key});
    const bool flushes = random_.Chance(0.5);
    const auto change = [&] {
      for (std::uint64_t left = 1 + random_.Below(6); left > 0; --left) {
        ChangeOne(transaction);
        if (!flushes || random_.Chance(0.5)) continue;
        transaction.Flush({}, leaders.Tick());
        leaders.Deliver(transaction);
        const std::size_t shard = leaders.last_write.write().mutations(0).key() < "m" ? 0 : 1;
        leaders.Serve(shard, leaders.last_write);  // a duplicate
      }
    };
    change();
    const Rows marked = rows;
    const std::uint64_t savepoint = transaction.Mark();
    change();
    EXPECT_TRUE(transaction.GoBackSome(savepoint, SIZE_MAX));
    if (transaction.streams()) transaction.UndoFlushed(savepoint);
    leaders.Deliver(transaction);
    rows = marked;
    change();
    EXPECT_EQ(leaders.Commit(transaction), Fate::kCommitted);
    if (random_.Chance(0.5)) leaders.CleanUp(transaction);
    if (random_.Chance(0.3)) leaders.ChangeLeader(random_.Below(2));
    EXPECT_TRUE(leaders.store(random_.Below(2)).ConvertSome(2).has_value());
    return transaction.at().value;
  }

  /// The key that the row has now, or the name of its last departure.
  std::string Follow(const std::string& key, std::uint64_t at) {
    Transaction& transaction = leaders.Begin();
    RowOrigin origin;
    origin.set_key(key);
    origin.set_at(at);
    std::optional<Departure> departure;
    for (;; ++hops) {
      const auto tracked = std::make_shared<TrackedRows>();
      tracked->rows[origin.key()].origin = origin;
      transaction.TrackRows(tracked);
      leaders.Lock(transaction, origin.key());
      departure = tracked->rows[origin.key()].departure;
      if (!departure) break;
      if (departure->kind() == Departure::MOVED) {
        origin.set_key(departure->destination());
      } else if (departure->kind() != Departure::UNFINISHED) {
        break;
      }
      origin.set_at(departure->at());
      origin.set_number(departure->number());
    }
    EXPECT_EQ(transaction.locked_keys(), departure ? 0U : 1U);
    transaction.Abandon();
    leaders.Deliver(transaction);
    return departure ? Departure::Kind_Name(departure->kind()) : origin.key();
  }

  testing::LeaderPair leaders;
  Rows rows;
  int hops = 0;

 private:
  static constexpr std::string_view kKeys = "abcxyz";

  void ChangeOne(Transaction& transaction) {
    std::string key(1, kKeys[random_.Below(kKeys.size())]);
    const std::string destination(1, kKeys[random_.Below(kKeys.size())]);
    if (!rows.contains(key)) {
      rows[key] = std::to_string(++inserted_);
    } else if (!rows.contains(destination)) {
      EXPECT_TRUE(transaction.RemoveRow(key, Departure::MOVED, destination).has_value());
      rows[destination] = rows.extract(key).mapped();
      key = destination;
    } else if (random_.Chance(0.7)) {
      EXPECT_TRUE(transaction.RemoveRow(key, Departure::DELETED, {}).has_value());
      rows.erase(key);
      return;
    }
    EXPECT_TRUE(transaction.Put(key, rows[key]).has_value());
  }

  Random random_;
  int inserted_ = 0;
};

// Claim: a lock finds the row of any earlier snapshot, and locks only its present key, whatever was
// flushed, repeated, rolled back or left unresolved.
TEST(Departures, LeadToTheSameRow) {
  int hops = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    MovingRows world(seed);
    std::map<std::uint64_t, MovingRows::Rows> snapshots;
    for (int commit = 0; commit < 5; ++commit) {
      const std::uint64_t committed_at = world.CommitSome();
      MovingRows::Rows keys;
      for (const auto& [key, row] : world.rows) keys[row] = key;
      for (const auto& [at, rows] : snapshots) {
        for (const auto& [key, row] : rows)
          ASSERT_EQ(world.Follow(key, at), keys.contains(row) ? keys[row] : "DELETED") << seed;
      }
      snapshots[committed_at] = world.rows;
    }
    hops += world.hops;
  }
  EXPECT_GT(hops, 200);
}

// Claim: the history of a busy row is searched in several requests.
TEST(Departures, AreSearchedInPages) {
  MovingRows world(1);
  const std::uint64_t at = world.leaders.Append({"a"}, "row").at().value;
  for (int i = 0; i < 2100; ++i) world.leaders.Append({"a"}, "");
  EXPECT_EQ(world.Follow("a", at), "a");
  EXPECT_EQ(world.hops, 1);
}

// Claim: a move is purged with its version, and a statement that is older than that is told so.
TEST(Departures, ArePurged) {
  MovingRows world(1);
  const std::uint64_t at = world.leaders.Append({"a"}, "row").at().value;
  Transaction& mover = world.leaders.Begin();
  ASSERT_TRUE(mover.RemoveRow("a", Departure::MOVED, "b") && mover.Put("b", "row"));
  ASSERT_EQ(world.leaders.Commit(mover), Fate::kCommitted);
  EXPECT_EQ(world.Follow("a", at), "b");
  for (std::uint64_t ms = 0; ms < ranges::kHistoryMs; ms += ranges::kLifetimeMs)
    world.leaders.Pause();
  world.leaders.Append({"c"}, "");
  while (world.leaders.store(0).PurgeSome(100).value()) {
  }
  EXPECT_EQ(world.leaders.store(0).LastWritten("a").value(), 1U);
  EXPECT_EQ(world.Follow("a", at), "UNKNOWN");
}

// Claim: a list is bounded, and never gives a later departure in place of one that it has dropped.
TEST(Departures, AreBounded) {
  std::string list;
  for (std::uint64_t number = 1; number <= 200; ++number)
    AppendDepartures(EncodeDeparture(Departure::MOVED, number, std::string(1000, 'k')), list);
  EXPECT_LT(list.size(), kDeparturesBytesMax + 100);
  EXPECT_EQ(FirstDeparture(list, 0)->number(), 1U);
  EXPECT_EQ(FirstDeparture(list, 50)->kind(), Departure::UNKNOWN);
  EXPECT_EQ(FirstDeparture(list, 195)->number(), 196U);
  UndoDepartures(100, list);
  EXPECT_EQ(FirstDeparture(list, 50)->kind(), Departure::UNKNOWN);
  EXPECT_FALSE(FirstDeparture(list, 99));
}

}  // namespace
}  // namespace coterie::txn
