// What a range shard tells of what was written, against a list of all that ever was.
#include "model/ranges/changes.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "base/random.h"
#include "model/kv/test_support.h"
#include "txn/range_removal.h"

namespace coterie::ranges {
namespace {

struct Told {
  std::uint64_t at;
  std::string key;
  std::optional<std::string> before;
  std::optional<std::string> after;
  friend bool operator==(const Told&, const Told&) = default;
};

class ShardWithHistory {
 public:
  explicit ShardWithHistory(std::uint64_t seed) : random_(seed) {
    EXPECT_TRUE(store_.Load(engine_).has_value());
  }

  /// All from a key on go at once. Nobody is told, but that they held nothing afterwards.
  void DeleteRange() {
    txn::Span span;
    const std::string begin(1, static_cast<char>('a' + random_.Below(12)));
    span.set_begin(begin);
    span.set_end("z");
    txn::Request request;
    request.set_clock(++now_);
    *request.mutable_write() = txn::RemovalOf(std::move(span));
    request.mutable_write()->set_at(now_);
    for (auto at = values_.lower_bound(begin); at != values_.end(); ++at) at->second.reset();
    Apply(request);
  }

  /// One command that writes some keys at one time, and `long_keys` more of 64 KiB.
  void Write(std::uint64_t long_keys = 0) {
    now_ += 1 + random_.Below(3) + (random_.Chance(0.02) ? (kHistoryMs / 3) << 16 : 0);
    if (random_.Chance(0.05)) DeleteRange();
    txn::Request request;
    request.set_clock(++now_);
    txn::Write& write = *request.mutable_write();
    write.set_at(now_);
    write.set_final(true);
    std::map<std::string, std::optional<std::string>> changes;
    for (std::uint64_t n = 1 + random_.Below(4); n > 0; --n) {
      auto& value = changes[std::string(1, static_cast<char>('a' + random_.Below(12)))];
      if (random_.Chance(0.7)) value = std::to_string(random_.Below(1000));
    }
    for (std::uint64_t n = 0; n < long_keys; ++n)
      changes[static_cast<char>('a' + n % 12) + std::to_string(n) + std::string(64u << 10, 'k')] =
          "v";
    for (const auto& [key, value] : changes) {
      txn::Mutation& mutation = *write.add_mutations();
      mutation.set_key(key);
      mutation.set_removed(!value);
      mutation.set_value(value.value_or(""));
      if (values_[key] || value) all_.push_back({now_, key, values_[key], value});
      values_[key] = value;
    }
    Apply(request);
    if (random_.Chance(0.3)) ASSERT_TRUE(store_.PurgeSome(1 + random_.Below(20)).has_value());
  }

  /// All pages of what is wanted; nullopt: that is before the history.
  std::optional<std::vector<Told>> Read(Changes& changes, feed::Wanted wanted) {
    std::vector<Told> told;
    Changes::Walk walk;
    for (;;) {
      const auto found = changes.Read(wanted);
      if (!found) {
        EXPECT_EQ(found.error().code, ErrorCode::kFeedBehind);
        return std::nullopt;
      }
      if (!*found) {
        for (walk = {}; !*changes.Find(wanted, walk);) {
        }
        largest_window = std::max(largest_window, walk.found->bytes);
        continue;
      }
      for (const feed::Change& one : (*found)->changes()) {
        told.push_back({one.at(), one.key(), std::nullopt, std::nullopt});
        if (one.has_before()) told.back().before = one.before();
        if (one.has_after()) told.back().after = one.after();
      }
      if ((*found)->at() >= wanted.before()) return told;
      EXPECT_GT(std::pair((*found)->at(), (*found)->key()), std::pair(wanted.at(), wanted.key()));
      wanted.set_at((*found)->at());
      wanted.set_key((*found)->key());
    }
  }
  std::vector<Told> Expected(const feed::Wanted& wanted) const {
    std::vector<Told> expected;
    for (const Told& one : all_) {
      const bool inside =
          one.key >= wanted.begin() && (wanted.end().empty() || one.key < wanted.end());
      const bool behind = std::pair(one.at, one.key) > std::pair(wanted.at(), wanted.key());
      if (inside && behind && one.at < wanted.before()) expected.push_back(one);
    }
    return expected;
  }
  feed::Wanted Wish() {
    feed::Wanted wanted;
    const Told& from = all_[random_.Below(all_.size())];
    wanted.set_at(from.at);
    if (random_.Chance(0.5)) wanted.set_key(from.key);
    wanted.set_before(from.at + 1 + random_.Below(now_ + 1 - from.at));
    wanted.set_bytes(static_cast<std::uint32_t>(1 + random_.Below(40)));
    if (random_.Chance(0.5)) wanted.set_begin("d");
    if (random_.Chance(0.5)) wanted.set_end("i");
    return wanted;
  }
  bool has_history() const { return !all_.empty(); }
  Store& store() { return store_; }
  Random& random() { return random_; }
  std::size_t largest_window = 0;

 private:
  void Apply(const txn::Request& request) {
    const std::string bytes = request.SerializeAsString();
    const Store::Command command{++index_, Term(1), bytes, false};
    ASSERT_TRUE(store_.Apply({&command, 1}, index_, Term(1)).has_value());
  }

  Random random_;
  kv::testing::MapEngine engine_;
  Store store_{20};
  std::uint64_t now_ = std::uint64_t{1'000'000'000} << 16;
  LogIndex index_;
  std::map<std::string, std::optional<std::string>> values_;
  std::vector<Told> all_;
};

// Whoever asks, and whenever a replica began to listen: nothing is missing, nothing is told twice,
// and each change has what was there before it.
TEST(RangeChanges, AreAllThatWasWritten) {
  std::size_t told = 0, behind = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    ShardWithHistory shard(seed);
    std::optional<Changes> changes;
    for (int round = 0; round < 150; ++round) {
      shard.Write();
      if (!changes && shard.random().Chance(0.1)) changes.emplace(shard.store());
      if (!changes || !shard.has_history()) continue;
      const feed::Wanted wanted = shard.Wish();
      const auto read = shard.Read(*changes, wanted);
      const bool late = HybridTime(wanted.at()) < shard.store().history_begin();
      ASSERT_EQ(!read, late) << "seed " << seed << " round " << round;
      if (late) ++behind;
      if (read) ASSERT_EQ(*read, shard.Expected(wanted)) << "seed " << seed << " round " << round;
      if (read) told += read->size();
      if (shard.random().Chance(0.05)) changes.reset();
    }
  }
  EXPECT_GT(told, 5000u);
  EXPECT_GT(behind, 100u);
}

TEST(RangeChanges, OfALargeCommitAreFoundInParts) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    ShardWithHistory shard(seed);
    std::optional<Changes> changes;
    if (seed != 1) changes.emplace(shard.store());
    for (const std::uint64_t long_keys : {0, 160, 0, 100, 0}) shard.Write(long_keys);
    if (!changes) changes.emplace(shard.store());
    for (int round = 0; round < 8; ++round) {
      const feed::Wanted wanted = shard.Wish();
      const auto read = shard.Read(*changes, wanted);
      ASSERT_TRUE(read == shard.Expected(wanted)) << "seed " << seed << " round " << round;
    }
    EXPECT_GT(shard.largest_window, ChangeWindow::kBytesMax) << seed;
    EXPECT_LT(shard.largest_window, ChangeWindow::kBytesMax + (128u << 10)) << seed;
  }
}

// A transaction that is open while other keys are walked over is told of once it is committed.
TEST(RangeChanges, AreKnownOfKeysThatWereWantedOnly) {
  kv::testing::MapEngine engine;
  Store store;
  ASSERT_TRUE(store.Load(engine).has_value());
  const std::uint64_t now = std::uint64_t{1'000'000'000} << 16;
  const auto apply = [&](const txn::Request& request) {
    const std::string bytes = request.SerializeAsString();
    const LogIndex index = store.applied() + 1;
    const Store::Command command{index, Term(1), bytes, false};
    return store.Apply({&command, 1}, index, Term(1)).has_value();
  };
  txn::Request write;
  write.set_clock(now);
  write.mutable_write()->set_at(now);
  write.mutable_write()->mutable_owner()->mutable_id()->set_number(7);
  write.mutable_write()->add_mutations()->set_key("p");
  write.mutable_write()->mutable_mutations(0)->set_value("value");
  ASSERT_TRUE(apply(write));

  Changes changes(store);
  feed::Wanted wanted;
  wanted.set_at(now);
  wanted.set_before(now + 5);
  wanted.set_bytes(1000);
  const auto count = [&] {
    Changes::Walk walk;
    if (!*changes.Read(wanted)) {
      while (!*changes.Find(wanted, walk)) {
      }
    }
    return (*changes.Read(wanted))->changes_size();
  };
  wanted.set_end("m");
  EXPECT_EQ(count(), 0);
  txn::Request resolve;
  resolve.set_clock(now);
  resolve.mutable_resolve()->mutable_id()->set_number(7);
  resolve.mutable_resolve()->set_committed(true);
  resolve.mutable_resolve()->set_at(now);
  resolve.mutable_resolve()->add_keys("p");
  ASSERT_TRUE(apply(resolve));
  wanted.set_begin("m");
  wanted.clear_end();
  EXPECT_EQ(count(), 1);
}

// What there is no room for is not claimed.
TEST(RangeChanges, SayWhatTheyHaveRoomFor) {
  const std::string large(ChangeWindow::kBytesMax / 4, 'k');
  ChangeWindow latest{.from = HybridTime(10)};
  ChangeWindow earliest{.from = HybridTime(10), .to = HybridTime(100)};
  for (std::uint64_t at = 20; at < 30; ++at) {
    latest.Add(HybridTime(at), large);
    earliest.Add(HybridTime(at), large);
    earliest.Add(HybridTime(at), "b");
  }
  EXPECT_EQ(latest.from, HybridTime(27));
  EXPECT_EQ(latest.written.size(), 3u);
  EXPECT_EQ(earliest.to, HybridTime(23));
  EXPECT_EQ(earliest.written.size(), 6u);
}

}  // namespace
}  // namespace coterie::ranges
