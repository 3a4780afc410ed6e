#include "sim/keyspace_setup.h"

#include <chrono>
#include <string>

#include "keyspace/pbft.h"
#include "keyspace/redis_database.h"
#include "keyspace/sites.h"
#include "keyspace/traits.h"
#include "node/control/alter_keyspace.h"
#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "node/settings/leader_leases.h"
#include "sim/redis_workload.h"

namespace coterie::sim {

bool IsMadeLater(const keyspace::Promise& promise) {
  return keyspace::TraitsOf(promise).appointed || keyspace::IsByzantine(promise) ||
         keyspace::HasSites(promise) ||
         (promise.partition != keyspace::Partition::kUsual && !keyspace::HoldsRedis(promise));
}

std::vector<keyspace::Promise> FirstKeyspaces() {
  return {{.name = "cart",
           .replication = keyspace::Replication::kLeaderless,
           .read = 1,
           .write = 1,
           .conflict = keyspace::Conflict::kCrdt,
           .redis_database = kCartDatabase},
          {.name = "lock",
           .replication = keyspace::Replication::kPaxos,
           .redis_database = kLockDatabase}};
}

runtime::Task<void> CreateKeyspaces(node::Node* node, std::vector<keyspace::Promise> keyspaces) {
  for (const keyspace::Promise& promise : keyspaces) {
    while (node->control().map()->Find(promise.name) == nullptr) {
      const Instant deadline = node->world().Now() + 2s;
      (void)co_await node->control().CreateKeyspace(promise, deadline);
      co_await runtime::Sleep(node->world().executor(), 200ms);
    }
  }
}

runtime::Task<void> ConvertToRedisModel(node::Node* node, std::vector<std::string> keyspaces) {
  runtime::World& world = node->world();
  for (const std::string& name : keyspaces) {
    for (;;) {
      co_await runtime::Sleep(world.executor(),
                              std::chrono::milliseconds(world.random().Between(200, 8000)));
      const placement::ClusterMapPtr map = node->control().map();
      const placement::Keyspace* const found = map->Find(name);
      if (found == nullptr) continue;
      if (keyspace::HoldsRedis(found->promise)) break;
      keyspace::Promise converted = found->promise;
      converted.partition = keyspace::Partition::kBySlot;
      (void)co_await node::AlterKeyspace(&node->control(), &node->operators(), converted,
                                         world.Now() + 2s);
    }
  }
}

runtime::Task<void> ToggleLeaderLeases(node::Node* node) {
  runtime::World& world = node->world();
  while (node->control().map()->version == 0) co_await runtime::Sleep(world.executor(), 100ms);
  for (const bool enabled : {true, false, true}) {
    const std::chrono::milliseconds pause(world.random().Below(enabled ? 500 : 5000));
    co_await runtime::Sleep(world.executor(), pause);
    const placement::ClusterMapPtr map = node->control().map();
    for (const auto& [name, keyspace] : map->keyspaces) {
      const auto value = node::CheckedLeaderLeases(keyspace.promise, enabled ? "yes" : "no");
      if (!value) continue;
      const node::SettingName setting{name, std::string(node::kLeaderLeasesSetting)};
      (void)co_await node->operators().Set(setting, *value, world.Now() + 2s);
    }
  }
}

}  // namespace coterie::sim
