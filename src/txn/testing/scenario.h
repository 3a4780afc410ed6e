#pragma once

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>

#include "txn/transaction.h"

namespace coterie::txn::testing {

inline std::string Joined(const google::protobuf::RepeatedPtrField<std::string>& keys) {
  std::string text;
  for (const std::string& key : keys) text += " " + key;
  return text;
}

inline std::string TextOf(const Request& request) {
  switch (request.ask_case()) {
    case Request::kRead:
      return fmt::format("read {} at {}", request.read().span().begin(), request.read().at());
    case Request::kRefresh:
      return fmt::format("refresh {} from {} to {}", request.refresh().span().begin(),
                         request.refresh().after(), request.refresh().upto());
    case Request::kWrite: {
      std::string text = request.write().final() ? "write" : "intend";
      for (const Mutation& mutation : request.write().mutations()) text += " " + mutation.key();
      text += fmt::format(" at {}", request.write().at());
      return request.write().staged_at() == 0
                 ? text
                 : text + ", promising" + Joined(request.write().promised());
    }
    case Request::kCommit:
      return fmt::format("commit{} at {}{}", Joined(request.commit().keys()), request.commit().at(),
                         request.commit().proven() ? ", as promised" : "");
    case Request::kProve:
      return fmt::format("prove{} at {}{}", Joined(request.prove().keys()), request.prove().at(),
                         request.prove().bars() ? ", or never" : "");
    case Request::kPush:
      return fmt::format("push {}{}{}", request.push().owner().id().number(),
                         request.push().abort() ? " to its end" : "",
                         request.push().refuted() != 0 ? ", refuted" : "");
    case Request::kResolve:
      return fmt::format("resolve {}{} {}", request.resolve().id().number(),
                         Joined(request.resolve().keys()),
                         request.resolve().committed() ? "committed" : "aborted");
    case Request::kForget:
      return "forget";
    case Request::kLock:
      return fmt::format("lock{} at {}", Joined(request.lock().keys()), request.lock().at());
    case Request::kUnlock: {
      std::string text = fmt::format("unlock {}", request.unlock().id().number());
      for (const Unlock::Kept& kept : request.unlock().kept())
        text += fmt::format(" {} to {}", kept.key(), kept.mode());
      return text;
    }
    case Request::kWaits:
      return fmt::format("{} {}", request.waits().end() ? "end" : "whom awaits",
                         request.waits().owner().id().number());
    case Request::kCheck: {
      std::string text = "check";
      for (const Item& item : request.check().keys()) text += " " + item.key();
      return text + fmt::format(" at {}", request.check().at());
    }
    default:
      return "?";
  }
}

/// A transaction over two shards: shard 1 has the keys before "m", shard 2 the rest. Calls are told
/// by what they say; times are small numbers.
class Scenario : public ::testing::Test {
 protected:
  explicit Scenario(Options options = {.coordinator = 1})
      : transaction_(NewId(10, 7),
                     Routes(std::vector<Routes::Part>{{"", ShardId(1)}, {"m", ShardId(2)}}),
                     options) {}

  static Id NewId(std::uint64_t began, std::uint64_t number) {
    Id id;
    id.set_began(began);
    id.set_number(number);
    return id;
  }

  /// The calls that go out now, by what they say; they wait for their answers.
  std::string Calls() {
    std::string text;
    for (const Transaction::Call& call : transaction_.TakeCalls()) {
      const std::string to = call.coordinator == 0 ? fmt::format("{}", call.shard.value)
                                                   : fmt::format("node {}", call.coordinator);
      const std::string one = fmt::format("{}: {}", to, TextOf(call.request));
      calls_[one] = call.number;
      text += (text.empty() ? "" : "; ") + one;
    }
    return text;
  }
  void Answer(const std::string& call, const Reply& reply) {
    ASSERT_TRUE(calls_.contains(call)) << call;
    transaction_.Step(calls_.at(call), reply);
  }
  static Reply At(std::uint64_t at, Reply::Result result = Reply::DONE) {
    Reply reply;
    reply.set_result(result);
    reply.set_at(at);
    reply.set_seen(at);
    return reply;
  }
  static Reply Is(State state, std::uint64_t at = 0) {
    Reply reply = At(at);
    reply.set_state(state);
    return reply;
  }
  static Reply BlockedBy(Id id, const std::string& key) {
    Reply reply = At(0, Reply::BLOCKED);
    *reply.mutable_blocker()->mutable_id() = std::move(id);
    reply.mutable_blocker()->set_anchor(key);
    reply.add_keys(key);
    return reply;
  }
  void ReadAndPut(const std::string& key) {
    transaction_.Read({.begin = key, .end = key + '\0'});
    const std::string read = Calls();
    Answer(read, At(20));
    ASSERT_FALSE(transaction_.busy());
    ASSERT_TRUE(transaction_.Put(key, "v").has_value());
  }

  Transaction transaction_;
  std::map<std::string, std::uint64_t> calls_;
};

/// With the replies to locks.
struct Locking : Scenario {
  explicit Locking(Options options = {.coordinator = 1}) : Scenario(options) {}
  static Reply Took(const std::string& key, std::uint64_t since, std::uint64_t at) {
    Reply reply = At(at);
    Item& item = *reply.add_items();
    item.set_key(key);
    item.set_since(since);
    item.set_value("was");
    return reply;
  }
  static Reply LockedBy(Id id, const std::string& key) {
    Reply reply = BlockedBy(std::move(id), key);
    reply.mutable_blocker()->set_coordinator(2);
    reply.set_locked(true);
    return reply;
  }
  static Reply WaitsFor(Id id) {
    Reply reply = At(0);
    *reply.add_waits()->mutable_id() = std::move(id);
    reply.mutable_waits(0)->set_coordinator(3);
    return reply;
  }
  void Lock(const std::string& key, LockMode mode = LockMode::kExclusive) {
    ASSERT_TRUE(transaction_.Lock({key}, mode, IfLocked::kWait).has_value());
  }
};

}  // namespace coterie::txn::testing
