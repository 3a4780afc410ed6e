#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "model/kv/test_support.h"
#include "model/ranges/gate.h"
#include "model/ranges/layout.h"
#include "txn/transaction.h"

namespace coterie::txn::testing {

/// Shard 0 has the keys before "m", and shard 1 the rest. Every request is answered at once.
class LeaderPair {
 public:
  LeaderPair() {
    for (Shard& shard : shards_) {
      EXPECT_TRUE(shard.store.Load(shard.engine).has_value());
      shard.gate.Lead(Tick());
    }
  }

  clock::HybridTime Tick() { return clock::HybridTime(now_ += 16); }
  /// Long enough for a silent coordinator to be presumed dead.
  void Pause() { now_ += clock::MakeHybridTime(2 * ranges::kLifetimeMs, 0).value; }
  void ChangeLeader(std::size_t shard) { shards_.at(shard).gate.Lead(Tick()); }

  Transaction& Begin(Isolation isolation = Isolation::kReadCommitted) {
    Id id;
    id.set_began(Tick().value);
    id.set_number(transactions_.size() + 1);
    return transactions_.emplace_back(id, Routes{{{"", ShardId(0)}, {"m", ShardId(1)}}},
                                      Options{.isolation = isolation, .coordinator = 1});
  }
  std::string Lock(Transaction& transaction, const std::string& key) {
    EXPECT_TRUE(transaction.Lock({key}, LockMode::kExclusive, IfLocked::kWait).has_value());
    Deliver(transaction);
    const auto locked = transaction.TakeLocked();
    return locked && !locked->empty() ? locked->front().value.value_or("") : "not locked";
  }
  std::string Get(const std::string& key) {
    Transaction& reader = Begin();
    reader.Read({.begin = key, .end = key + '\0'});
    Deliver(reader);
    const ScanPage page = reader.TakePage();
    return page.items.empty() ? "" : page.items.front().value();
  }
  Fate Commit(Transaction& transaction) {
    transaction.Commit(Tick());
    Deliver(transaction);
    return transaction.fate();
  }
  void CleanUp(Transaction& transaction) {
    transaction.Settle();
    Deliver(transaction);
  }
  /// Locks the keys, appends `element` to each, and commits without the cleanup.
  Transaction& Append(const std::vector<std::string>& keys, const std::string& element) {
    Transaction& transaction = Begin();
    for (const std::string& key : keys) {
      EXPECT_TRUE(transaction.Put(key, Lock(transaction, key) + element).has_value());
    }
    EXPECT_EQ(Commit(transaction), Fate::kCommitted);
    return transaction;
  }

  void Deliver(Transaction& transaction) {
    for (int round = 0; round < 100; ++round) {
      const std::vector<Transaction::Call> calls = transaction.TakeCalls();
      if (calls.empty()) return;
      for (const Transaction::Call& call : calls) {
        ASSERT_EQ(call.coordinator, 0U);
        if (call.request.has_write()) last_write = call.request;
        transaction.Step(call.number, Serve(call.shard.value, call.request));
      }
    }
    FAIL() << "the transaction waits for ever";
  }
  Reply Serve(std::size_t number, const Request& request) {
    Shard& shard = shards_.at(number);
    const auto decision = shard.gate.Decide(request, Tick());
    COT_ASSERT(decision.has_value());
    if (decision->what != ranges::Gate::Decision::Do::kPropose) {
      waits += decision->what == ranges::Gate::Decision::Do::kWait ? 1 : 0;
      return decision->reply;
    }
    ++entries;
    const std::string command = decision->command.SerializeAsString();
    const LogIndex index = shard.store.applied() + 1;
    const model::StateMachine::Command one{index, Term(1), command, true};
    const auto answers = shard.store.Apply({&one, 1}, index, Term(1));
    COT_ASSERT(answers.has_value() && !answers->empty());
    shard.gate.Settle(decision->write);
    if (request.write().final()) std::ignore = shard.gate.Unlock(request.write().owner().id());
    return static_cast<ranges::Answer&>(*answers->front()).reply;
  }
  /// Intents, transaction records and commit markers.
  std::ptrdiff_t Leftovers() const {
    std::ptrdiff_t count = 0;
    for (const Shard& shard : shards_) {
      count += std::ranges::count_if(shard.engine.content(), [](const auto& record) {
        const char space = record.first.front();
        return space == ranges::layout::kIntents || space == ranges::layout::kRecords;
      });
    }
    return count;
  }

  ranges::Store& store(std::size_t shard) { return shards_.at(shard).store; }

  int entries = 0;
  int waits = 0;
  Request last_write;

 private:
  struct Shard {
    Shard(std::string begin, std::string end) : store(100, std::move(begin), std::move(end)) {}
    kv::testing::MapEngine engine;
    ranges::Store store;
    ranges::Gate gate{store};
  };

  std::uint64_t now_ = clock::MakeHybridTime(1'700'000'000'000, 0).value;
  std::array<Shard, 2> shards_{Shard("", "m"), Shard("m", "")};
  std::deque<Transaction> transactions_;
};

}  // namespace coterie::txn::testing
