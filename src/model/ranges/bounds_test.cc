// Where a shard ends, and what it has to do: a split leaves on each side what is its own, a merge
// brings it together again, and whoever is asked for the middle finds it.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>

#include "base/random.h"
#include "model/kv/test_support.h"
#include "model/ranges/gate.h"
#include "model/ranges/layout.h"
#include "model/ranges/load.h"
#include "model/ranges/store.h"
#include "storage/testing/shared_engine.h"
#include "txn/range_removal.h"

namespace coterie::ranges {
namespace {

using kv::testing::MapEngine;
using txn::Reply;
using txn::Request;

std::string KeyAt(std::uint64_t n) { return fmt::format("key{:03}", n); }

class Shard {
 public:
  explicit Shard(MapEngine& engine, std::string end = {}) : store(16, {}, std::move(end)) {
    EXPECT_TRUE(store.Load(engine).has_value());
  }
  Reply Apply(Request request) {
    request.set_clock(now += 1u << 16);
    const std::string bytes = request.SerializeAsString();
    const LogIndex index = store.applied() + 1;
    const Store::Command command{index, Term(1), bytes, true};
    for (;;) {
      const auto answers = store.Apply({&command, 1}, index, Term(1));
      EXPECT_TRUE(answers.has_value());
      if (!answers->empty()) return static_cast<const Answer&>(*answers->front()).reply;
    }
  }
  Reply Put(const std::string& key, const std::string& value, bool final = true) {
    Request request;
    txn::Write& write = *request.mutable_write();
    write.set_at(now + (1u << 16));
    write.set_final(final);
    write.mutable_owner()->mutable_id()->set_number(7);
    write.mutable_owner()->set_anchor(key);
    write.mutable_owner()->set_alive(now);
    write.add_mutations()->set_key(key);
    write.mutable_mutations(0)->set_value(value);
    return Apply(std::move(request));
  }
  std::map<std::string, std::string> All() const {
    std::map<std::string, std::string> all;
    txn::Read read;
    read.set_at(~0ull >> 1);
    read.set_seen(read.at());
    read.mutable_id()->set_number(7);
    for (std::string from = store.begin();;) {
      read.mutable_span()->set_begin(from);
      read.mutable_span()->set_end(store.end());
      const auto page = store.Read(read);
      EXPECT_TRUE(page.has_value() && page->result() == Reply::DONE);
      for (const txn::Item& item : page->items()) all[item.key()] = item.value();
      if (page->next().empty()) return all;
      from = page->next();
    }
  }

  Store store;
  std::uint64_t now = std::uint64_t{1'000'000'000} << 16;
};

// A refresh of a whole shard in one turn would keep the leader from its heartbeats.
TEST(RangeBounds, ARefreshReadsALargeSpanInPages) {
  MapEngine engine;
  Shard shard(engine);
  for (std::uint64_t n = 0; n < 6000; ++n) shard.Put(KeyAt(n), "v");
  txn::Refresh refresh;
  refresh.mutable_span()->set_begin("key");
  refresh.mutable_span()->set_end("kez");
  refresh.set_after(shard.now);
  refresh.set_upto(~0ull >> 1);
  EXPECT_EQ(shard.store.Refresh(refresh)->next(), "");  // nothing in the shard is newer
  shard.Put("other", "v");
  const auto first = shard.store.Refresh(refresh);
  ASSERT_NE(first->next(), "");
  refresh.mutable_span()->set_begin(first->next());
  EXPECT_EQ(shard.store.Refresh(refresh)->result(), Reply::DONE);
  shard.Put(KeyAt(999), "w");
  EXPECT_EQ(shard.store.Refresh(refresh)->result(), Reply::CHANGED);
}

TEST(RangeBounds, ASplitAndAMergeLoseNothing) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    Random random(seed);
    MapEngine left_engine;
    const auto right_engine = std::make_shared<MapEngine>();
    Shard left(left_engine);
    left.store.SetNeighbours({.new_engine = [&right_engine](const txn::Split&)
                                  -> Result<std::unique_ptr<storage::Engine>> {
                                return std::make_unique<storage::SharedEngine>(right_engine);
                              },
                              .complete = {},
                              .moved = {}});
    std::map<std::string, std::string> expected;
    const auto put = [&] {
      const std::string key = KeyAt(random.Below(200)), value = std::to_string(random.Next());
      ASSERT_EQ(left.Put(key, value).result(), Reply::DONE);
      expected[key] = value;
    };
    const auto remove = [&] {  // on both sides of the border, perhaps
      txn::Span span;
      span.set_begin(KeyAt(random.Below(140)));
      span.set_end(KeyAt(random.Below(150)));
      if (span.end() <= span.begin()) return;
      expected.erase(expected.lower_bound(span.begin()), expected.lower_bound(span.end()));
      Request request;
      *request.mutable_write() = txn::RemovalOf(std::move(span));
      request.mutable_write()->set_at(left.now + (1u << 16));
      ASSERT_EQ(left.Apply(std::move(request)).result(), Reply::DONE);
    };
    for (int n = 0; n < 300; ++n) put();
    remove();
    for (int n = 0; n < 50; ++n) put();
    ASSERT_EQ(left.Put("key150a", "intent", /*final=*/false).result(), Reply::DONE);
    Request split;
    split.mutable_split()->set_at(KeyAt(1 + random.Below(150)));
    const std::string& at = split.split().at();
    // Copied in turns, while writes go on.
    for (std::uint64_t turn = random.Below(40); turn > 0; --turn) {
      ASSERT_TRUE(left.store.PrepareSplit(split.split()).has_value());
      random.Chance(0.1) ? remove() : put();
    }
    ASSERT_EQ(left.Apply(split).result(), Reply::DONE);
    const HybridTime split_at(left.now);
    EXPECT_EQ(left.store.end(), at);
    EXPECT_EQ(left.Put(at, "").result(), Reply::MOVED);

    Shard right(*right_engine);
    right.now = left.now;
    EXPECT_EQ(right.store.begin(), at);
    EXPECT_EQ(right.store.applied(), kSplitIndex);
    EXPECT_GE(right.store.newest(), split_at);  // nobody writes before what was read
    std::map<std::string, std::string> both = left.All();
    both.merge(right.All());
    ASSERT_EQ(both, expected) << "seed " << seed;
    // The intent went with its key: somebody else's write meets it.
    Request other;
    other.mutable_write()->set_at(right.now + (2u << 16));
    other.mutable_write()->add_mutations()->set_key("key150a");
    EXPECT_EQ(right.Apply(other).result(), Reply::BLOCKED);

    EXPECT_FALSE(right.store.PageBehind("")->has_value());  // it still serves
    Request freeze;
    freeze.mutable_freeze();
    ASSERT_EQ(right.Apply(freeze).result(), Reply::DONE);
    EXPECT_EQ(right.Put(at, "").result(), Reply::MOVED);
    left.now = right.now;
    std::string after;
    for (std::uint32_t page = 0; left.store.end() == at; ++page) {
      Request absorb;
      *absorb.mutable_absorb() = **right.store.PageBehind(after);
      absorb.mutable_absorb()->set_page(page);
      if (absorb.absorb().records_size() > 0) after = absorb.absorb().records().rbegin()->key();
      ASSERT_EQ(left.Apply(absorb).result(), Reply::DONE);
    }
    EXPECT_EQ(left.All(), expected);
    EXPECT_EQ(left.Apply(other).result(), Reply::BLOCKED);
    left.now += (kHistoryMs + 1) << 16;
    ASSERT_EQ(left.Put("last", "").result(), Reply::DONE);
    for (int turn = 0; *left.store.PurgeSome(100); ++turn) ASSERT_LT(turn, 100);
    EXPECT_TRUE(left.store.tombstones().empty());
    expected["last"] = "";
    EXPECT_EQ(left.All(), expected);
  }
}

/// A shard of the keys before "t", with the engines that its splits create.
class RepeatedBorder : public ::testing::Test {
 protected:
  RepeatedBorder() {
    const auto new_engine = [this](const txn::Split& split) -> std::unique_ptr<storage::Engine> {
      std::shared_ptr<MapEngine>& engine = created[split.shard()];
      if (engine != nullptr && engine->content().contains(std::string(kMetaRecord))) return nullptr;
      engine = std::make_shared<MapEngine>();
      return std::make_unique<storage::SharedEngine>(engine);
    };
    left.store.SetNeighbours({.new_engine = new_engine, .complete = {}, .moved = {}});
  }
  /// The shard's number is also the version of the map.
  static Request SplitInto(std::uint64_t shard, const std::string& at = "n") {
    Request request;
    request.mutable_split()->set_at(at);
    request.mutable_split()->set_shard(shard);
    request.mutable_split()->set_map(shard);
    return request;
  }
  /// Freezes the shard, and returns its first page.
  Request PageOf(std::uint64_t shard) {
    Shard right(*created.at(shard));
    Request request;
    request.mutable_freeze()->set_map(shard + 1);
    right.Apply(request);
    *request.mutable_absorb() = right.store.PageBehind("").value().value();
    return request;
  }

  MapEngine left_engine;
  std::map<std::uint64_t, std::shared_ptr<MapEngine>> created;
  Shard left{left_engine, "t"};
};

TEST_F(RepeatedBorder, AReplayedSplitDoesNotCompleteALaterShard) {
  left.Put("oscar", "old");
  ASSERT_TRUE(left.store.PrepareSplit(SplitInto(20).split()).value());
  left.Apply(SplitInto(10));
  ASSERT_FALSE(created.at(20)->content().contains(std::string(kMetaRecord)));
  left.Apply(PageOf(10));
  left.Put("oscar", "new");
  left.Apply(SplitInto(20));
  EXPECT_EQ(Shard(*created.at(20)).All().at("oscar"), "new");
}

TEST_F(RepeatedBorder, PreparingALaterSplitDoesNotRestartAReplayedOne) {
  for (std::uint64_t n = 0; n < 100; ++n) left.Put(KeyAt(n), "v");
  const std::string bytes = SplitInto(10, "b").SerializeAsString();
  const Store::Command command{left.store.applied() + 1, Term(1), bytes, true};
  for (int turn = 0; left.store.Apply({&command, 1}, command.index, Term(1)).value().empty();
       ++turn) {
    ASSERT_LT(turn, 10);
    ASSERT_FALSE(left.store.PrepareSplit(SplitInto(20, "a").split()).value());
  }
  EXPECT_EQ(Shard(*created.at(10)).All().size(), 100U);
}

TEST_F(RepeatedBorder, APageOfAFinishedMergeIsRefused) {
  using Do = Gate::Decision::Do;
  left.Put("oscar", "intent", /*final=*/false);
  left.Apply(SplitInto(10));
  const Request page = PageOf(10);
  Request first_of_many = page;
  first_of_many.mutable_absorb()->clear_last();
  Gate gate(left.store);
  const auto decide = [&](const Request& request) {
    return gate.Decide(request, HybridTime(left.now)).value();
  };
  const Gate::Decision original = decide(page);
  EXPECT_EQ(decide(page).what, Do::kWait);
  ASSERT_EQ(left.Apply(original.command).result(), Reply::DONE);
  gate.Settle(original.write);
  EXPECT_EQ(decide(page).reply.result(), Reply::CHANGED);
  EXPECT_EQ(decide(first_of_many).reply.result(), Reply::CHANGED);
  left.Apply(SplitInto(20));
  EXPECT_EQ(decide(page).reply.result(), Reply::CHANGED);
  EXPECT_EQ(decide(PageOf(20)).what, Do::kPropose);
}

TEST_F(RepeatedBorder, ASplitIsNotRepeatedAfterItsMerge) {
  left.Apply(SplitInto(10));
  left.Apply(PageOf(10));
  EXPECT_FALSE(left.store.CanSplit(SplitInto(10).split()));
  EXPECT_TRUE(left.store.CanSplit(SplitInto(20).split()));
}

// Its garbage is here before the versions that it is about: these go all the same.
TEST(RangeBounds, AMergePurgesWhatComesWithIt) {
  MapEngine engine;
  Shard left(engine, "m");
  const HybridTime put(left.now - ((2 * kHistoryMs) << 16)), removed(put.value + 1);
  const layout::Needless needless{.before = put, .itself = true, .bytes = 20};
  const std::pair<std::string, std::string> records[] = {
      {layout::GarbageKey(removed, kv::layout::kKeys, "x"), layout::EncodeNeedless(needless)},
      {layout::VersionKey("x", removed), layout::EncodeVersion({.removed = true})},
      {layout::VersionKey("x", put), layout::EncodeVersion({.value = "value"})}};
  for (std::uint32_t page = 0; page < 3; ++page) {
    Request request;
    txn::Absorb& absorb = *request.mutable_absorb();
    absorb.set_page(page);
    txn::Item& record = *absorb.add_records();
    record.set_key(records[page].first);
    record.set_value(records[page].second);
    if (page == 2) absorb.mutable_last()->set_begin("m");
    ASSERT_EQ(left.Apply(std::move(request)).result(), Reply::DONE);
    ASSERT_TRUE(left.store.PurgeSome(10).has_value());
  }
  EXPECT_EQ(left.store.end(), "");
  EXPECT_EQ(engine.content().size(), 1u);  // how far the log is applied
}

TEST(RangeBounds, TheMiddleHasHalfOnEachSide) {
  MapEngine engine;
  Shard shard(engine);
  for (std::uint64_t n = 0; n < 100; ++n) {
    shard.Put(KeyAt(n), std::string(n < 50 ? 100 : 300, 'x'));
  }
  Store::Survey survey;
  while (!*shard.store.GoOn(survey)) {
  }
  EXPECT_EQ(survey.bytes, shard.store.bytes());
  const std::string middle = Store::MiddleOf(survey);
  EXPECT_GT(middle, KeyAt(60));
  EXPECT_LT(middle, KeyAt(70));
}

TEST(RangeLoad, KnowsWhereASplitWouldHelp) {
  Random random(1);
  Instant now{};
  now += std::chrono::hours(1);
  Load even, one, tail;
  for (std::uint64_t n = 0; n < 10'000; ++n) {
    now += std::chrono::microseconds(500);
    even.Note(KeyAt(random.Below(1000)), false, now);
    one.Note(KeyAt(7), true, now);
    tail.Note(fmt::format("{:06}", n), true, now);
  }
  txn::ShardLoad of_even, of_one, of_tail;
  even.Tell(now, of_even);
  one.Tell(now, of_one);
  tail.Tell(now, of_tail);
  EXPECT_NEAR(of_even.requests(), 2000, 100);
  EXPECT_GT(of_even.balanced(), KeyAt(300));
  EXPECT_LT(of_even.balanced(), KeyAt(700));
  EXPECT_FALSE(of_even.tail());
  EXPECT_EQ(of_one.balanced(), "");
  EXPECT_FALSE(of_one.tail());
  EXPECT_EQ(of_tail.balanced(), "");
  EXPECT_TRUE(of_tail.tail());
  now += std::chrono::minutes(1);
  txn::ShardLoad later;
  even.Tell(now, later);
  EXPECT_EQ(later.requests(), 0);
}

}  // namespace
}  // namespace coterie::ranges
