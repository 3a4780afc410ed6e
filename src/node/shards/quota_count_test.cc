// What is counted from events is what is there, and a full keyspace takes nothing that adds.

#include "node/shards/quota_count.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "base/random.h"

namespace coterie::node {
namespace {

/// Keys and values, and the events that a watcher is told of them.
class NaiveKeyspace {
 public:
  mvccpb::Event Put(const std::string& key, const std::string& value) {
    mvccpb::Event event = EventOf(key);
    event.set_type(mvccpb::Event::PUT);
    const auto [at, made] = records_.insert_or_assign(key, value);
    created_.try_emplace(key, revision_);
    event.mutable_kv()->set_create_revision(created_.at(key));
    event.mutable_kv()->set_value(at->second);
    return event;
  }
  mvccpb::Event Delete(const std::string& key) {
    mvccpb::Event event = EventOf(key);
    event.set_type(mvccpb::Event::DELETE);
    records_.erase(key);
    created_.erase(key);
    return event;
  }
  QuotaUse use() const {
    QuotaUse use{.keys = records_.size()};
    for (const auto& [key, value] : records_) use.bytes += key.size() + value.size();
    return use;
  }
  const std::map<std::string, std::string>& records() const { return records_; }

 private:
  mvccpb::Event EventOf(const std::string& key) {
    mvccpb::Event event;
    event.mutable_kv()->set_key(key);
    event.mutable_kv()->set_mod_revision(++revision_);
    if (const auto before = records_.find(key); before != records_.end()) {
      event.mutable_prev_kv()->set_key(key);
      event.mutable_prev_kv()->set_value(before->second);
    }
    return event;
  }

  std::map<std::string, std::string> records_;
  std::map<std::string, std::int64_t> created_;
  std::int64_t revision_ = 1;
};

TEST(QuotaCount, CountsWhatIsThere) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    NaiveKeyspace keyspace;
    const auto some = [&] { return std::string(1, static_cast<char>('a' + random.Below(9))); };
    for (std::uint64_t i = random.Below(20); i > 0; --i) {
      keyspace.Put(some(), std::string(random.Below(50), 'x'));
    }
    QuotaCount count;
    for (const auto& [key, value] : keyspace.records()) count.Add(key, value);
    for (int i = 0; i < 200; ++i) {
      const std::string key = some();
      const bool removes = random.Below(3) == 0;
      if (removes && !keyspace.records().contains(key)) continue;
      const mvccpb::Event event =
          removes ? keyspace.Delete(key) : keyspace.Put(key, std::string(random.Below(50), 'y'));
      ASSERT_TRUE(count.OnEvent(event, Instant()));
      ASSERT_EQ(count.use(), keyspace.use());
    }
  }
}

TEST(QuotaCount, AsksToBeginAnewWhenThePastIsGone) {
  NaiveKeyspace keyspace;
  QuotaCount count;
  EXPECT_TRUE(count.OnEvent(keyspace.Put("a", "1"), Instant()));
  mvccpb::Event second = keyspace.Put("a", "2");
  second.clear_prev_kv();
  EXPECT_FALSE(count.OnEvent(second, Instant()));
}

TEST(QuotaCount, RefusesWhenFull) {
  QuotaCount count;
  count.Set({.bytes = 10, .keys = 2});
  EXPECT_TRUE(count.Check(Instant()).has_value());
  count.Add("a", "1");
  EXPECT_TRUE(count.Check(Instant()).has_value());
  count.Add("b", "1");
  EXPECT_EQ(count.Check(Instant()).error().code, ErrorCode::kQuota);
  count.Set({.bytes = 10, .keys = 3});
  EXPECT_TRUE(count.Check(Instant()).has_value());
  count.Add("c", "12345");
  EXPECT_EQ(count.Check(Instant()).error().code, ErrorCode::kQuota);
  count.Set({});
  EXPECT_TRUE(count.Check(Instant()).has_value());
}

// Over ten seconds as many as ten seconds allow, and the first second's at once.
TEST(QuotaCount, BoundsWrites) {
  NaiveKeyspace keyspace;
  QuotaCount count;
  count.Set({.writes_per_second = 5});
  Instant now{};
  int taken = 0;
  for (int i = 0; i < 1000; ++i, now += 10ms) {
    if (!count.Check(now)) continue;
    ASSERT_TRUE(count.OnEvent(keyspace.Put("a", "x"), now));
    ++taken;
  }
  EXPECT_GE(taken, 5 * 10);
  EXPECT_LE(taken, 5 * 11 + 1);
}

}  // namespace
}  // namespace coterie::node
