#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>
#include "base/random.h"
#include "client/demo_state.h"
#include "keyspace/promise.h"
#include "verify/run/fault.h"

namespace coterie::cli {

enum class FaultKind : std::uint8_t {
  kIsolate,
  kKill,
  kPause,
  kPowerCut,      ///< of all nodes and of one, alternately
  kBridge,        ///< two halves that only one node connects
  kRing,          ///< every node reaches a majority, and no two reach the same one
  kLoseMajority,  ///< by a partition, or by killing a majority
  kClock,
  kDiskFull,
  kDelay,       ///< of all links
  kMembership,  ///< a new node joins, receives replicas and is drained
  kRemoveNode,  ///< a new node joins, receives replicas, is killed and is removed
};

/// The name that --faults uses.
std::string_view ToText(FaultKind kind);
/// "isolate, kill, pause, ...".
std::string FaultKindNames();

/// Parses "all", "default" or a list such as "kill,clock". The first two leave out the kinds that
/// `demo` is too small for. Error kInvalidArgument: a kind is unknown, or does not suit the demo.
Result<std::vector<FaultKind>> ParseFaultKinds(std::string_view text, const DemoState& demo);

/// Whether the keyspace's settings allow these faults to lose acknowledged writes.
bool MayLoseWrites(const keyspace::Promise& promise, const std::vector<FaultKind>& kinds);

/// Injects faults into a demo, one at a time. It takes the kinds in rotation, and over time applies
/// each to every node. Not thread-safe, but successive calls may come from different threads.
class Nemesis {
 public:
  struct Plan {
    verify::Fault fault{};
    std::function<Status(DemoState&)> begin{};
    std::function<Status(DemoState&)> heal{};
  };

  /// `kinds` is a result of ParseFaultKinds for `demo`.
  Nemesis(DemoState demo, std::vector<FaultKind> kinds, std::uint64_t seed);

  /// Chooses the next fault, and describes it without its times.
  verify::Fault Next();
  /// Injects it. Blocks, for a membership change until the new node has replicas.
  Status Begin();
  /// Ends it, and returns when every node is ready. Call it also after Begin failed. Blocks.
  Status Heal();

  /// The number of faults after which every kind has been injected.
  std::size_t cycle() const { return kinds_.size(); }

 private:
  DemoState demo_;
  const std::vector<FaultKind> kinds_;
  Random random_;
  const std::size_t first_node_;
  std::size_t count_ = 0;
  Plan plan_;
};

}  // namespace coterie::cli
