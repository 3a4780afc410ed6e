// The store's parts by themselves: records, cache, range index, command codec; and how much work
// requests are.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>

#include "base/coding.h"
#include "model/kv/key_cache.h"
#include "model/kv/layout.h"
#include "model/kv/range_index.h"
#include "model/kv/test_support.h"

namespace coterie::kv {
namespace {

using testing::AddCompare;
using testing::AddDelete;
using testing::AddPut;
using testing::Drain;
using testing::kAll;
using testing::Kv;

std::string RandomKey(Random& random) {
  std::string key;
  for (auto n = random.Below(5) + 1; n > 0; --n) {
    static constexpr char kBytes[] = {'\x00', '\x01', '\x02', 'a', '\xfe', '\xff'};
    key.push_back(kBytes[random.Below(sizeof(kBytes))]);
  }
  return key;
}

// Records sort by key as unsigned bytes, then newest first, for arbitrary keys; and read back.
TEST(Layout, KeyRecordsSortAndParse) {
  Random random(1);
  for (int i = 0; i < 5000; ++i) {
    const std::string a = RandomKey(random), b = RandomKey(random);
    const auto ra = static_cast<Revision>(random.Below(300)),
               rb = static_cast<Revision>(random.Below(300));
    const std::string record_a = layout::KeyRecord(a, ra), record_b = layout::KeyRecord(b, rb);
    ASSERT_EQ(record_a < record_b, a < b || (a == b && ra > rb));
    if (a < b) ASSERT_LT(layout::AfterVersions(layout::KeyPrefix(a)), layout::KeyPrefix(b));
    if (a <= b) ASSERT_LE(layout::KeyPrefix(a), record_b);
    const auto parsed = layout::ParseKeyRecord(record_a);
    ASSERT_TRUE(parsed);
    ASSERT_EQ(parsed->revision, ra);
    std::string scratch;
    ASSERT_EQ(layout::UserKey(parsed->prefix, scratch), std::string_view(a));
  }
}

// The worked example of README.md.
TEST(Layout, WorkedExample) {
  Kv kv;
  kv.Grant(5, 60);
  kv.Put("a", "x");
  kv.Put("a", "y", 5);
  kv.Delete("a");
  std::string dump;
  for (const auto& [key, value] : kv.engine.content()) dump += Hex(key) + " " + Hex(value) + "\n";
  EXPECT_EQ(dump,
            "65000000000000000200000000 010061\n"
            "65000000000000000300000000 010161\n"
            "65000000000000000400000000 000161\n"
            "6b610001fffffffffffffffb 00\n"
            "6b610001fffffffffffffffc 0101020579\n"
            "6b610001fffffffffffffffd 0100010078\n"
            "6c0000000000000005 3c01\n"
            "6d7374617465 0104010400\n");
}

// Damaged records are refused, whatever they are cut down to.
TEST(Layout, DamageIsFound) {
  const std::string version =
      layout::EncodeVersion({.mod = 900, .create = 300, .version = 300}, "v");
  for (std::size_t n = 0; n < 5; ++n) EXPECT_FALSE(layout::ParseVersion(900, version.substr(0, n)));
  EXPECT_TRUE(layout::ParseVersion(900, version));
  EXPECT_FALSE(layout::ParseVersion(500, version));  // created before revision 1
  EXPECT_FALSE(layout::ParseVersion(900, "\x02"));
  EXPECT_FALSE(layout::ParseEvent(3, ""));
  EXPECT_FALSE(layout::ParseEvent(3, "\x07"));
  EXPECT_EQ(layout::ParseMeta("\x63").error().code, ErrorCode::kNewerData);
  EXPECT_EQ(layout::ParseMeta("").error().code, ErrorCode::kCorruptState);
  Kv kv;
  kv.Put("a", "1");
  kv.engine.mutable_content()[layout::KeyRecord("a", 2)] = "\x09";
  kv.Reload();
  EXPECT_EQ(kv.Range("a").error().code, ErrorCode::kCorruptState);
  EXPECT_EQ(kv.Range(kAll, kAll).error().code, ErrorCode::kCorruptState);
  EXPECT_EQ(kv.store.HashKv(0).error().code, ErrorCode::kCorruptState);
}

std::shared_ptr<KeyCacheMemory> KeysOf(std::size_t bytes_max) {
  return std::make_shared<KeyCacheMemory>(bytes_max);
}

// The cache forgets the least recently used first, and only in Trim.
TEST(KeyCache, LeastRecentlyUsedGoesFirst) {
  const auto probed = KeysOf(1 << 20);
  KeyCache probe(probed);
  probe.Set("a", {}, {});
  const std::size_t one = probed->bytes();
  const auto memory = KeysOf(2 * one);
  KeyCache cache(memory);
  for (const auto* key : {"a", "b", "c"}) cache.Set(key, {.mod = key[0]}, {});
  ASSERT_NE(cache.Find("a"), nullptr);
  cache.Trim();
  EXPECT_EQ(cache.Find("a")->head.mod, 'a');
  EXPECT_EQ(cache.Find("b"), nullptr);
  EXPECT_EQ(cache.Find("c")->head.mod, 'c');
  cache.Set("a", {.mod = 9}, {});
  EXPECT_EQ(cache.Find("a")->head.mod, 9);
  EXPECT_EQ(memory->bytes(), 2 * one);
  cache.Clear();
  EXPECT_EQ(cache.Find("a"), nullptr);
  cache.Set("d", {}, {});
  cache.Trim();
  EXPECT_NE(cache.Find("d"), nullptr);
}

// Caches with one memory forget the key that is oldest among all of them.
TEST(KeyCache, SharedMemoryForgetsTheOldestOfAll) {
  const auto memory = KeysOf(1100);  // for the last two rows, and not for all three
  KeyCache first(memory);
  KeyCache second(memory);
  first.Set("old", {}, {});
  second.Set("kept", {}, std::string(600, 'x'));
  first.Set("new", {}, std::string(200, 'y'));
  second.Trim();
  EXPECT_EQ(first.Find("old"), nullptr);
  EXPECT_NE(second.Find("kept"), nullptr);
  EXPECT_EQ(first.Find("new")->value(), std::string(200, 'y'));
}

// What others change keeps its value only if somebody here used it.
TEST(KeyCache, KeepsTheValuesThatAreUsedHere) {
  KeyCache cache(KeysOf(1 << 20));
  cache.Follow("k", {.mod = 1}, "one");
  EXPECT_FALSE(cache.Find("k")->has_value());
  cache.Set("k", {.mod = 1}, "one");
  cache.Follow("k", {.mod = 2}, "longer than before");
  EXPECT_EQ(cache.Find("k")->value(), "longer than before");
  cache.Follow("k", {.mod = 3}, std::string(KeyCache::kValueBytesMax + 1, 'x'));
  EXPECT_FALSE(cache.Find("k")->has_value());
  EXPECT_EQ(cache.Find("k")->head.mod, 3);
}

// Whatever comes and goes, a key is found as it was put last.
TEST(KeyCache, EqualsAMap) {
  Random random(5);
  const auto memory = KeysOf(1 << 20);
  KeyCache cache(memory);
  std::map<std::string, std::pair<Revision, std::string>> model;
  for (Revision i = 1; i < 20'000; ++i) {
    const std::string key = std::to_string(random.Below(3000));
    const std::string value(random.Below(40), static_cast<char>('a' + i % 26));
    cache.Set(key, {.mod = i}, value);
    model[key] = {i, value};
    if (i % 7000 != 0) continue;
    cache.Clear();
    model.clear();
    EXPECT_EQ(memory->bytes(), 0u);
  }
  for (int i = 0; i < 3000; ++i) {
    const std::string key = std::to_string(i);
    const KeyCache::Row* const row = cache.Find(key);
    const auto expected = model.find(key);
    ASSERT_EQ(row != nullptr, expected != model.end()) << key;
    if (row == nullptr) continue;
    EXPECT_EQ(row->head.mod, expected->second.first);
    EXPECT_EQ(row->value(), expected->second.second);
  }
}

// The range index finds what looking at every range finds.
TEST(RangeIndex, EqualsLookingAtAll) {
  Random random(3);
  RangeIndex index;
  struct Range {
    std::string begin, end;
    std::uint64_t id;
  };
  std::vector<Range> ranges;
  const auto watcher_of = [](std::uint64_t id) { return reinterpret_cast<WatchCursor*>(id * 16); };
  for (std::uint64_t id = 1; id < 3000; ++id) {
    if (ranges.size() > 100 || (!ranges.empty() && random.Chance(0.4))) {
      const auto at = ranges.begin() + static_cast<std::ptrdiff_t>(random.Below(ranges.size()));
      index.Remove(at->begin, at->id);
      ranges.erase(at);
    } else {
      ranges.push_back({RandomKey(random), random.Chance(0.1) ? kAll : RandomKey(random), id});
      index.Insert(ranges.back().begin, ranges.back().end, id, watcher_of(id));
    }
    const std::string key = RandomKey(random);
    std::set<WatchCursor*> expected, found;
    for (const auto& range : ranges) {
      if (range.begin <= key && (range.end == kAll || key < range.end))
        expected.insert(watcher_of(range.id));
    }
    index.Stab(key, [&](WatchCursor* watcher) { ASSERT_TRUE(found.insert(watcher).second); });
    ASSERT_EQ(found, expected);
  }
}

// Embedding a request's bytes gives what serialising the Command gives, and the quick reader of
// puts reads what the general one does, or nothing.
TEST(CommandCodec, EqualsProtobuf) {
  Random random(4);
  for (int i = 0; i < 500; ++i) {
    Command command;
    auto* put = command.mutable_put();
    put->set_key(RandomKey(random));
    put->set_value(std::string(random.Below(300), 'v'));
    put->set_lease(random.Chance(0.5) ? 0 : static_cast<std::int64_t>(random.Next()));
    put->set_prev_kv(random.Chance(0.5));
    put->set_ignore_value(random.Chance(0.5));
    put->set_ignore_lease(random.Chance(0.5));
    const std::string bytes = command.SerializeAsString();
    ASSERT_EQ(EncodePut(put->SerializeAsString()), bytes);
    const auto view = DecodePut(bytes);
    ASSERT_TRUE(view);
    ASSERT_EQ(view->key, put->key());
    ASSERT_EQ(view->value, put->value());
    ASSERT_EQ(view->lease, put->lease());
    ASSERT_EQ(view->prev_kv, put->prev_kv());
    ASSERT_EQ(view->ignore_value, put->ignore_value());
    ASSERT_EQ(view->ignore_lease, put->ignore_lease());
    std::string damaged = bytes;
    damaged.resize(random.Below(bytes.size()));
    Command parsed;
    if (DecodePut(damaged)) ASSERT_TRUE(parsed.ParseFromString(damaged));
  }
  Command command;
  command.mutable_lease_grant()->set_id(-3);
  command.mutable_lease_grant()->set_ttl(60);
  EXPECT_EQ(EncodeLeaseGrant(-3, 60), command.SerializeAsString());
  command.mutable_lease_revoke()->set_id(-3);
  EXPECT_EQ(EncodeLeaseRevoke(-3), command.SerializeAsString());
  EXPECT_FALSE(DecodePut(command.SerializeAsString()));
}

// Bytes that are no command are refused and change nothing; a command of a newer version stops the
// replica.
TEST(Commands, MalformedAndUnknown) {
  Kv kv;
  for (const std::string& payload :
       {std::string("\x0a\x05zz", 4), std::string(), std::string("\xff\xff")}) {
    EXPECT_EQ(kv.Apply(payload).error().code, ErrorCode::kMalformed);
  }
  EXPECT_EQ(kv.store.revision(), 1);
  EXPECT_EQ(kv.store.applied(), LogIndex(3));
  const std::string newer("\xf2\x03\x00", 3);  // field 62
  const model::StateMachine::Command command{LogIndex(4), Term(1), newer, true};
  EXPECT_EQ(kv.store.Apply(std::span(&command, 1), LogIndex(4), Term(1)).error().code,
            ErrorCode::kNewerData);
}

// Overwriting a key that the cache knows reads nothing from the engine, and writes two records and
// the state record in one batch; without the cache it costs one seek.
TEST(Work, OverwriteReadsNothing) {
  Kv kv;
  kv.Put("k", "v");
  const auto steps = kv.engine.steps, gets = kv.engine.gets, records = kv.engine.content().size();
  kv.Put("k", "w");
  EXPECT_EQ(kv.engine.steps, steps);
  EXPECT_EQ(kv.engine.gets, gets);
  EXPECT_EQ(kv.engine.content().size(), records + 2);
  kv.Reload();
  const auto before = kv.engine.steps;
  kv.Put("k", "x");
  EXPECT_EQ(kv.engine.steps, before + 1);
}

// A range read is one scan, and a key with many versions costs it a constant number of steps.
TEST(Work, OldVersionsAreSkipped) {
  Kv kv;
  kv.Put("a", "v");
  for (int i = 0; i < 500; ++i) kv.Put("b", "v");
  kv.Put("c", "v");
  for (const Revision at : {Revision{0}, Revision{100}}) {
    const auto before = kv.engine.steps;
    ASSERT_TRUE(kv.Range("a", "z", at));
    EXPECT_LT(kv.engine.steps - before, 25u);
  }
}

// Reading page by page costs the first page a scan, which counts, and every other one its own
// length.
TEST(Work, PagesCostTheirLength) {
  Kv kv;
  for (int i = 0; i < 1000; ++i) kv.Put("k" + std::to_string(1000 + i), "v");
  const auto first = kv.Range("k", "l", 0, 10);
  std::string last = first->kvs(9).key();
  for (int page = 1; page < 20; ++page) {
    const auto before = kv.engine.steps;
    const auto response = kv.Range(last + '\0', "l", first->header().revision(), 10);
    EXPECT_EQ(response->count(), 1000 - 10 * page);
    EXPECT_LT(kv.engine.steps - before, 15u);
    kv.Delete(last);
    last = response->kvs(9).key();
  }
}

// Purging is work in proportion to garbage: live keys are not looked at.
TEST(Work, PurgeIsProportionalToGarbage) {
  Kv kv;
  for (int i = 0; i < 500; ++i) kv.Put("live" + std::to_string(i), "v");
  kv.Compact(kv.store.revision());
  kv.PurgeAll();
  for (int i = 0; i < 10; ++i) kv.Put("live7", "v");
  kv.Compact(kv.store.revision());
  const auto before = kv.engine.steps;
  kv.PurgeAll();
  EXPECT_LT(kv.engine.steps - before, 30u);
}

// The purge job's figures: the backlog falls to 0, and the garbage is estimated in bytes.
TEST(Work, PurgeReportsItsProgress) {
  Kv kv;
  for (int i = 0; i < 500; ++i) kv.Put("k", std::string(999, 'v'));
  EXPECT_EQ(kv.store.written_bytes(), 500'000U);
  EXPECT_EQ(kv.store.purge_progress().backlog, 0U);
  kv.Compact(kv.store.revision());
  EXPECT_GE(kv.store.purge_progress().backlog, 500U);
  kv.PurgeAll(100);
  const Store::PurgeProgress progress = kv.store.purge_progress();
  EXPECT_EQ(progress.backlog, 0U);
  EXPECT_EQ(progress.changes, 500U);
  EXPECT_NEAR(static_cast<double>(progress.bytes), 499'000, 5'000);
}

// Ten thousand watchers of other keys: a put makes none of them pending, and none has lost
// anything.
TEST(Work, ManyWatchers) {
  Kv kv;
  std::vector<std::unique_ptr<Watcher>> watchers;
  for (int i = 0; i < 10000; ++i) {
    const std::string key = "k" + std::to_string(i);
    watchers.push_back(i % 2 == 0 ? kv.Watch(key) : kv.Watch(key, key + '\0'));
  }
  for (int i = 0; i < 200; ++i) kv.Put("k4", std::to_string(i));
  kv.Put("k7", "v");
  EXPECT_EQ(std::count_if(watchers.begin(), watchers.end(), [](auto& w) { return w->pending(); }),
            2);
  EXPECT_EQ(Drain(*watchers[7]), "PUT k7=v@202");
  EXPECT_EQ(watchers[8]->synced_to(), 202);
}

}  // namespace
}  // namespace coterie::kv
