#include "model/redis/commands/kv.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"

namespace coterie::redis::ordered {
namespace {

using Map = std::map<std::string, std::string, std::less<>>;
using Entries = std::vector<std::pair<std::string, std::string>>;

constexpr kv::Revision kStored = 5;

/// What is stored, as a map; counts what is looked at.
class MapRecords final : public Records {
 public:
  explicit MapRecords(Map map) : map_(std::move(map)) {}
  Status VisitRange(std::string_view begin, std::string_view end, std::size_t,
                    const Visit& visit) const override {
    const std::string behind = end.empty() ? std::string(begin) + '\0' : std::string(end);
    for (auto at = map_.lower_bound(begin); at != map_.end() && at->first < behind; ++at) {
      ++visited;
      if (!visit(at->first, at->second, kStored)) break;
    }
    return Ok();
  }
  Status VisitBackwards(std::string_view begin, std::string_view end, std::size_t,
                        const Visit& visit) const override {
    for (auto at = map_.lower_bound(end); at != map_.begin();) {
      --at;
      if (at->first < begin) break;
      ++visited;
      if (!visit(at->first, at->second, kStored)) break;
    }
    return Ok();
  }
  Result<kv::Revision> LastChange(std::string_view) const override { return kStored; }
  kv::Revision revision() const override { return kStored; }
  bool redis_model() const override { return true; }

  mutable std::size_t visited = 0;

 private:
  const Map map_;
};

std::string DrawRecord(Random& random) {
  std::string record;
  for (std::uint64_t i = 0; i <= random.Below(3); ++i) {
    record += static_cast<char>('a' + random.Below(4));
  }
  return record;
}

Entries First(const Map& map, const KeyRange& range, std::size_t max, KvTransaction::From from) {
  Entries all;
  if (range.begin < range.end) {
    all.assign(map.lower_bound(range.begin), map.lower_bound(range.end));
  }
  if (from == KvTransaction::From::kLast) std::ranges::reverse(all);
  if (max != 0 && all.size() > max) all.resize(max);
  return all;
}

// Whatever a transaction has put, erased and read, one by one and in ranges, it finds what a map
// would have that was changed alike, from either end of a range.
TEST(KvTransaction, FindsWhatItHasChangedAmongWhatIsStored) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    Map model;
    for (std::uint64_t i = random.Below(30); i > 0; --i) model[DrawRecord(random)] = "stored";
    const MapRecords stored(model);
    KvTransaction transaction(stored);
    for (int step = 0; step < 60; ++step) {
      const std::string record = DrawRecord(random);
      const KeyRange range{record, DrawRecord(random)};
      const std::string value = std::to_string(step);
      switch (random.Below(6)) {
        case 0:
          transaction.Put(record, value);
          model[record] = value;
          break;
        case 1:
          transaction.Erase(record);
          model.erase(record);
          break;
        case 2:
          ASSERT_EQ(transaction.Get(record).has_value(), model.contains(record));
          break;
        case 3:
          if (range.begin >= range.end || random.Chance(0.5)) break;
          transaction.Erase(range);
          model.erase(model.lower_bound(range.begin), model.lower_bound(range.end));
          break;
        default: {
          const auto from =
              random.Chance(0.5) ? KvTransaction::From::kFirst : KvTransaction::From::kLast;
          const std::size_t max = random.Below(5);
          transaction.GuardScans(random.Chance(0.3));
          Entries found;
          for (auto& entry : transaction.Scan(range, max, from)) {
            found.emplace_back(std::move(entry.record), std::move(entry.value));
          }
          transaction.GuardScans(false);
          ASSERT_EQ(found, First(model, range, max, from)) << "seed " << seed << " step " << step;
        }
      }
    }
  }
}

// Who adds to a range and takes from its other end, as the commands of a queue do that share a
// transaction, does not look at all that was added each time.
TEST(KvTransaction, LooksAtWhatItIsAskedFor) {
  const MapRecords stored(Map{{"a1", ""}, {"a2", ""}, {"a3", ""}});
  KvTransaction transaction(stored);
  for (int i = 100; i < 200; ++i) transaction.Put("b" + std::to_string(i), "");
  EXPECT_EQ(transaction.Scan({"a", "c"}, 1).front().record, "a1");
  EXPECT_EQ(stored.visited, 1u);
  EXPECT_EQ(transaction.Scan({"a", "c"}, 1, KvTransaction::From::kLast).front().record, "b199");
  EXPECT_EQ(stored.visited, 2u);
}

TEST(KvTransactionScans, APopDoesNotStepOverEarlierPops) {
  for (const auto from : {KvTransaction::From::kFirst, KvTransaction::From::kLast}) {
    Map stored;
    for (int i = 1000; i < 1500; ++i) stored[std::to_string(i)] = "v";
    const MapRecords records(stored);
    KvTransaction kv(records);
    for (int i = 0; i < 500; ++i) {
      const auto popped = kv.Scan({"1", "2"}, 1, from);
      ASSERT_EQ(popped.size(), 1U);
      ASSERT_EQ(popped[0].record,
                std::to_string(from == KvTransaction::From::kFirst ? 1000 + i : 1499 - i));
      kv.Erase(popped[0].record);
    }
    EXPECT_LE(records.visited, 3U * 500);
    kv.DropWrites({"1", "2"});
    EXPECT_EQ(kv.Scan({"1", "2"}, 500, from).size(), 500U);
  }
}

}  // namespace
}  // namespace coterie::redis::ordered
