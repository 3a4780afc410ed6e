#pragma once

#include <map>
#include <memory>
#include <string>

#include "base/ids.h"
#include "base/metrics.h"
#include "base/status.h"
#include "coterie/effects.pb.h"
#include "placement/cluster_map.h"
#include "runtime/scope.h"
#include "service/relay/host.h"

namespace coterie::relay {
class Relay;
}

namespace coterie::node {

class Peers;
class ShardClient;

/// The relays of a node, on its first reactor. A keyspace's relay runs at the leader of its first
/// shard, which has the relay's rows unless the shard has split among them.
class Relays {
 public:
  /// All outlive it.
  Relays(relay::Host host, ShardClient& shards, Peers& peers);
  Relays(const Relays&) = delete;
  Relays& operator=(const Relays&) = delete;
  Relays(Relays&&) = delete;
  Relays& operator=(Relays&&) = delete;
  ~Relays() { Stop(); }

  void Start();
  void Stop();
  /// Any reactor may call it.
  std::uint64_t cluster_id() const { return host_.cluster_id; }
  /// As Relay::Wake, on whichever node runs it, with retries. Errors also: kNoKeyspace.
  runtime::Task<Result<effects::WakeReply>> Wake(effects::Wake wake, Instant deadline);

 private:
  struct Running {
    ShardId first_shard;
    std::shared_ptr<relay::Relay> relay;
  };

  runtime::Task<void> FollowLeaders();
  bool RunsHere(const placement::Keyspace& keyspace) const;
  std::shared_ptr<relay::Relay> RelayOf(const placement::Keyspace& keyspace);
  runtime::Task<Result<effects::WakeReply>> WakeOnce(effects::Wake wake, Instant deadline);
  runtime::Task<Result<std::string>> Answer(std::string body, Instant deadline);

  const relay::Host host_;
  ShardClient& shards_;
  bool started_ = false;
  std::map<std::string, Running> running_;  // by keyspace
  std::shared_ptr<const Metrics::Source> metrics_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
