#pragma once

// For this room's tests: clients whose commands wait for keys.

#include <memory>
#include <string>

#include "model/redis/commands/layout.h"
#include "model/redis/commands/list.h"
#include "service/redis/blocked_client.h"
#include "service/redis/testing/fixture.h"

namespace coterie::redis {

class BlockedTest : public OrderedTest {
 protected:
  /// A connection whose command may wait.
  struct Patient {
    explicit Patient(runtime::Executor& executor) : blocked(executor) {}
    BlockedClient blocked;
    std::unique_ptr<Client> client;
    /// Its reply as text; "(none)": there is none yet.
    std::string reply() const {
      return client->reply ? ReplyText::Of(*client->reply) : std::string("(none)");
    }
  };
  std::unique_ptr<Patient> Wait(std::string_view line, int protocol = 2) {
    return WaitOn(commands, line, protocol);
  }
  std::unique_ptr<Patient> WaitOn(OrderedCommands& on, std::string_view line, int protocol = 2) {
    auto patient = std::make_unique<Patient>(world.executor());
    patient->client = Connect("main", protocol);
    patient->client->context.blocked = &patient->blocked;
    BeginOn(on, *patient->client, Split(line));
    world.executor().Settle();
    return patient;
  }

  /// A list of one element, as if another node had pushed it.
  void PushElsewhere(const std::string& key, const std::string& value) {
    if (kv::HasRedisModel(node.store())) {
      Commit([&](ordered::Objects& objects) {
        ordered::List(objects, key).Push(ordered::List::End::kTail, value);
      });
      world.executor().Settle();
      return;
    }
    constexpr std::uint64_t kAt = ordered::ListEnds::kMiddle;
    PutAsEtcd(ordered::ElementRecord(ordered::Identity::OfName(key), ordered::EncodePosition(kAt)),
              value);
    PutAsEtcd(ordered::HeaderRecord(key),
              ordered::EncodeHeader({ObjectType::kList, 1, {kAt, kAt, 0}}));
    world.executor().Settle();
  }
  /// Two wait; the first is gone when its turn has come, but before it could take anything: what
  /// the second answers.
  std::string ReplyOfTheNext() {
    auto first = Wait("BLPOP l 0");
    const auto second = Wait("BLPOP l 0");
    const auto busy = Connect();
    Expect(*busy, "MULTI -> OK\n LREM l 0 none -> QUEUED\n SET other 1 -> QUEUED");
    node.hold_proposals = true;
    Begin(*busy, {"EXEC"});
    world.executor().Settle();
    PushElsewhere("l", "a");
    first.reset();
    node.Release();
    world.executor().Settle();
    return second->reply();
  }
};

}  // namespace coterie::redis
