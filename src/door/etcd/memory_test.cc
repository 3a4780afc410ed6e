// Large responses under memory pressure, and how many waiters one change wakes.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "door/etcd/errors.h"
#include "door/etcd/lock_fixture.h"

namespace coterie::door::etcd {
namespace {

class EtcdMemory : public LockDoor {
 protected:
  static constexpr std::size_t kBudget = std::size_t{1} << 20;

  EtcdMemory() {
    world.memory().pool()->SetLimit(kBudget);
    context.memory = &memory_;
    for (int i = 0; i < 8; ++i) Put("k" + std::to_string(i), std::string(100'000, 'v'));
    all_.set_key("k");
    all_.set_range_end("l");
    others_.Resize(kBudget * 3 / 4);
  }
  std::uint64_t Wakeups() { return world.metrics().counter(Metric::kWakeups, {"etcd"}).value(); }
  void Relieve() {
    others_.Resize(0);
    world.executor().Advance(100ms);
  }

  net::RequestMemory memory_{world, runtime::MemoryConsumer::kEtcd};
  runtime::Reservation others_{world, runtime::MemoryConsumer::kSql};
  etcdserverpb::RangeRequest all_;
};

// Reads of one large value and of many wait for memory, and are complete afterwards.
TEST_F(EtcdMemory, ReadsWait) {
  etcdserverpb::RangeRequest one;
  one.set_key("k1");
  for (const auto& [request, keys] : {std::pair(one, 1), std::pair(all_, 8)}) {
    others_.Resize(kBudget * 3 / 4);
    const auto call = Begin("/etcdserverpb.KV/Range", request.SerializeAsString());
    world.executor().Advance(100ms);
    EXPECT_FALSE(call->reply.has_value());
    Relieve();
    etcdserverpb::RangeResponse response;
    ASSERT_TRUE(call->reply && *call->reply && response.ParseFromString(**call->reply));
    EXPECT_EQ(response.kvs_size(), keys);
    EXPECT_EQ(memory_.account.bytes(), 0U);
  }
}

TEST_F(EtcdMemory, SortedRangeIsRefused) {
  all_.set_sort_order(etcdserverpb::RangeRequest::DESCEND);
  const auto response = Call<etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range", all_);
  ASSERT_FALSE(response.has_value());
  EXPECT_EQ(response.error().message, TextOf(EtcdError::kTooManyRequests));
}

// A write whose response does not fit in memory is refused before it has any effect.
TEST_F(EtcdMemory, RefusedWriteIsNotApplied) {
  etcdserverpb::TxnRequest txn;
  txn.add_success()->mutable_request_put()->set_key("written");
  *txn.add_success()->mutable_request_range() = all_;
  const auto refused = Begin("/etcdserverpb.KV/Txn", txn.SerializeAsString());
  world.executor().Advance(60s);
  ASSERT_TRUE(refused->reply && !*refused->reply);
  EXPECT_EQ(refused->reply->error().message, TextOf(EtcdError::kTooManyRequests));
  EXPECT_TRUE(KeysUnder("w").empty());

  const auto served = Begin("/etcdserverpb.KV/Txn", txn.SerializeAsString());
  Relieve();
  EXPECT_TRUE(served->reply && *served->reply);
  EXPECT_EQ(KeysUnder("w").size(), 1U);
}

// A watcher that had to drop a batch gets every event once, in order.
TEST_F(EtcdMemory, WatcherWaitsAndLosesNothing) {
  OpenStream open(world, methods, "/etcdserverpb.Watch/Watch");
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("k");
  request.mutable_create_request()->set_range_end("l");
  request.mutable_create_request()->set_start_revision(1);
  open.Send(request);
  EXPECT_TRUE(open.Take<etcdserverpb::WatchResponse>().created());
  world.executor().Advance(100ms);
  EXPECT_EQ(world.memory().waiting(), 1U);
  Relieve();
  std::string keys;
  for (int batches = 0; batches < 8 && keys.size() < 16; ++batches) {
    const auto response = open.Take<etcdserverpb::WatchResponse>();
    for (const mvccpb::Event& event : response.events()) keys += event.kv().key();
  }
  EXPECT_EQ(keys, "k0k1k2k3k4k5k6k7");
}

TEST_F(EtcdMemory, PutWakesOnlyItsWatcher) {
  OpenStream open(world, methods, "/etcdserverpb.Watch/Watch");
  for (int i = 0; i < 50; ++i) {
    etcdserverpb::WatchRequest request;
    request.mutable_create_request()->set_key("w" + std::to_string(i));
    open.Send(request);
    EXPECT_TRUE(open.Take<etcdserverpb::WatchResponse>().created());
  }
  Put("w7", "x");
  EXPECT_EQ(Wakeups(), 1U);
}

TEST_F(EtcdMemory, UnlockWakesOneContender) {
  std::vector<std::unique_ptr<OpenCall>> calls;
  for (std::int64_t lease = 1; lease <= 9; ++lease) {
    Grant(lease);
    calls.push_back(BeginLock("lock", lease));
  }
  Unlock("lock/1");
  EXPECT_TRUE(calls[1]->reply.has_value());
  EXPECT_EQ(Wakeups(), 1U);
}

}  // namespace
}  // namespace coterie::door::etcd
