#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>
#include "base/time.h"
#include "mesh/xds/resource_cache.h"

namespace coterie::xds {

/// The server's side of one ADS stream, in the state-of-the-world variant. At most one response of
/// each type is unacknowledged, so a client that does not read costs a bounded amount of memory.
/// README.md explains the order of updates.
class Subscriber {
 public:
  static constexpr int kNamesMax = 4096;
  static constexpr std::size_t kNameBytesMax = 256;
  static constexpr std::size_t kResponseBytesMax = 16u << 20;
  /// A cluster outlives its last route by this much, for the retries of requests in progress.
  static constexpr Duration kClusterGrace = 30s;

  /// `cache` outlives it.
  Subscriber(ResourceCache& cache, Workload workload);

  /// Errors, which end the stream: kInvalidArgument, kPermissionDenied.
  Status OnRequest(const DiscoveryRequest& request);
  void SetSecret(Resource secret);
  /// Whether the client may read a service. Empty: it may read all.
  using Readable = std::function<bool(const std::string& service)>;
  /// The responses that are due, in the order to send them. A service that the client may not read
  /// appears to have no policy and no instances. Error kTooLarge. A response for whose bytes
  /// `reserve` returns false is left for a later call.
  using Reserve = std::function<bool(std::size_t bytes)>;
  Result<std::vector<DiscoveryResponse>> Poll(Instant now, const Readable& readable = {},
                                              const Reserve& reserve = {});
  /// The registry's topics on which the last Poll depends, beside the CallersPrefix of a sidecar.
  std::set<std::string> Topics() const;
  /// Whether a later Poll can have responses although nothing has changed.
  bool has_timers() const { return has_unused_clusters_ || !rejection().empty(); }

  const Workload& workload() const { return workload_; }
  bool wants_secrets() const { return !types_[kSecret].names.empty(); }
  /// The number of names and resources that it holds.
  std::size_t size() const;
  /// Those that the client has named in its bootstrap and its subscriptions.
  std::set<std::string> Services() const;
  /// Those that it has clusters of, as of the last Poll.
  std::set<std::string> Destinations() const;
  /// Those that the last Poll withheld.
  const std::set<std::string>& hidden() const { return hidden_; }
  /// Those of Services that are hidden, or route to one that is.
  std::set<std::string> Incomplete() const;
  /// The registry's index that the client had reached on an earlier stream.
  std::uint64_t resumed_from() const { return resumed_from_; }
  /// The client has accepted all that concerns it up to this index.
  std::uint64_t acknowledged() const { return acknowledged_; }
  /// Whether nothing was outstanding at the last Poll.
  bool current() const { return current_; }
  /// The client's reason for rejecting a resource that has not been replaced yet; or empty.
  std::string rejection() const;

 private:
  struct Subscription {
    bool requested = false;
    bool responded = false;
    std::set<std::string> names;
    Resources sent;
    Resources accepted;
    Resources in_flight;  // of the response with `nonce`
    std::string nonce;    // empty: no response awaits an acknowledgement
    std::string rejection;
    Instant sent_at;
  };

  bool is_envoy() const { return workload_.dialect == Dialect::kEnvoy; }
  void Resume(Type type, std::string_view version);
  bool Hides(const std::string& service);
  void RebuildOwn();
  ResourcePtr Find(Type type, const std::string& name);
  Result<Resources> FindAll(Type type, const std::set<std::string>& names);
  std::set<std::string> ClustersToHave(const Resources& listeners, const Resources& routes,
                                       Instant now);
  bool HasAccepted(Type type, const Resources& resources) const;
  bool HasCluster(const std::string& name) const;
  void HoldBack(Resources& resources) const;
  void Respond(Type type, const Resources& wanted, Instant now, const Reserve& reserve,
               std::vector<DiscoveryResponse>& responses);

  ResourceCache& cache_;
  const Workload workload_;
  std::set<std::string> upstreams_;  // the services that an Envoy's bootstrap names
  std::array<Subscription, kTypes.size()> types_;
  std::array<Resources, kTypes.size()> own_;     // those that no other subscriber shares
  std::array<Resources, kTypes.size()> wanted_;  // as of the last Poll
  std::uint64_t own_index_ = 0;
  Readable readable_;  // of the last Poll
  std::set<std::string> hidden_;
  std::set<std::string> hidden_upstreams_;    // when `own_` was built
  std::set<std::string> inherited_;           // clusters that routes of an earlier stream may name
  std::map<std::string, Instant> last_used_;  // by cluster
  std::uint64_t next_nonce_ = 1;
  std::uint64_t resumed_from_ = 0;
  std::uint64_t acknowledged_ = 0;
  std::uint64_t polled_ = 0;  // the index of `wanted_`
  bool current_ = false;
  bool has_unused_clusters_ = false;  // in `last_used_`
};

}  // namespace coterie::xds
