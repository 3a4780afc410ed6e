#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "check/trace.h"
#include "keyspace/promise.h"
#include "verify/run/fault.h"
#include "verify/run/workload.h"

// Which nodes had to serve during a fault and after it, and whether they did. Pure.
namespace coterie::verify {

/// A node that keeps failing for this long is in violation. The bounds are far above the declared
/// failover times, so that a slow machine raises no alarm; the report has the measured times.
inline constexpr Duration kFailoverBound = 30s;
inline constexpr Duration kRecoveryBound = 60s;
/// A refusal within this time is the server's, and not the client's timeout.
inline constexpr Duration kPromptRefusal = 1800ms;

/// Where a keyspace's replicas were when a fault began. Nodes are given by name.
struct Placement {
  using Replicas = std::vector<std::string>;
  keyspace::Promise promise{};
  std::vector<Replicas> shards{};
  std::vector<Replicas> control{};               ///< the Raft groups with the cluster's metadata
  std::map<std::string, std::string> domains{};  ///< the failure domain of every node
  std::set<std::string> leaders{};               ///< of some of the shards
  /// No replica was joining, leaving or out of sync. Otherwise the quorums are not known.
  bool settled = false;
};

/// The times of a fault, on the trace's clock.
struct FaultPeriod {
  Fault fault{};
  std::int64_t begun_ns = 0;                ///< it was fully in force from here
  std::int64_t healing_ns = check::kNever;  ///< until here; kNever while it lasts
  /// The end of the observation: now, or the start of the next fault.
  std::int64_t until_ns = 0;
};

/// What a workload's calls show about the node that they were sent to.
struct ServiceClaim {
  Service service{};
  std::map<std::string, std::string> nodes{};  ///< the node of each endpoint
  /// The driver follows no redirection, and each successful write changes the keyspace.
  bool direct = false;
  /// The protocol reports a missing quorum at once, instead of retrying until a deadline.
  bool prompt = false;
  /// Its transactions lock whole tables. A node that reaches only some of the leaders keeps its
  /// locks until its requests time out, so in a bridge or a ring it can block all other nodes.
  bool locks_tables = false;
};

/// What one node did about one of its duties in one fault.
struct Observation {
  enum class Duty : std::uint8_t {
    kServe,     ///< it reaches a quorum
    kWithhold,  ///< it reaches none, so it must acknowledge no write
    kRefuse,    ///< it reaches none, and must say so promptly
    kMeasure,   ///< the links are slow, so its fastest call shows its round trips
    kRecover,   ///< the fault has ended
  };
  Duty duty = Duty::kServe;
  Fault fault{};
  std::string node{};
  bool writes = false;
  std::size_t reachable = 0;  ///< replicas; of the shard that decides the duty
  bool leader_lost = false;   ///< the node had lost contact with a leader
  /// nullopt: too few calls have ended to tell.
  std::optional<check::Answer> answer{};
  bool failing = false;          ///< without an answer: all calls so far were against the duty
  std::int64_t delay_ns = 0;     ///< from the start or the end of the fault until it met the duty
  std::int64_t round_trips = 0;  ///< of kMeasure
  std::string violation{};       ///< a sentence
};

/// The duties during the fault.
std::vector<Observation> ObserveFault(const check::Trace& trace, const ServiceClaim& claim,
                                      const Placement& placement, const FaultPeriod& period);
/// The duties after it.
std::vector<Observation> ObserveRecovery(const check::Trace& trace, const ServiceClaim& claim,
                                         const FaultPeriod& period);

}  // namespace coterie::verify
