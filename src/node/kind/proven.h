#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "model/proven/reads.h"
#include "model/proven/request.h"
#include "node/kind/registers.h"
#include "runtime/task.h"

namespace coterie::node {

/// Registers that also answer with proofs (model/proven/): a client signs what it asks, and checks
/// what it is told, so it need not trust this node.
class ProvenRegisters {
 public:
  virtual ~ProvenRegisters() = default;

  /// Has the request ordered, and answers proven::Answer, encoded: of a state in which it has been
  /// executed. Errors, not applied: kInvalidArgument (none, or for another keyspace),
  /// kPermissionDenied, kOverloaded, kNotReplica, kTooFewReplicas (it has not begun); unknown:
  /// kTimedOut.
  virtual runtime::Task<Result<std::string>> Ask(std::string request, Instant deadline) = 0;

  struct Report {
    std::string roster;   ///< proven::Roster, encoded: who orders now
    std::string lineage;  ///< proven::Lineage, encoded: how it came to that
    std::uint64_t view = 0;
    NodeId primary;
    std::uint64_t executed = 0;  ///< batches
    std::uint64_t proven = 0;    ///< of them, the last one after which a quorum signed the state
    /// pbft::Contradiction, encoded: what proves that a replica lies.
    std::vector<std::string> contradictions;
  };
  /// Errors: kNotReplica, kTooFewReplicas.
  virtual Result<Report> Tell() const = 0;

  // For users who sign nothing, and trust this node: it signs for them, and the keyspace's owner
  // has to allow that. Errors, not applied: kPermissionDenied, kOverloaded, kTooLarge, kNotReplica,
  // kTooFewReplicas; unknown: kTimedOut.

  /// Does all steps, or none: then the key that was not as expected; nullopt: they are done.
  virtual runtime::Task<Result<std::optional<std::string>>> Transact(
      std::vector<proven::Step> steps, Instant deadline) = 0;
  /// What keys from `from` on hold, and before `to` ("": all); linearizable.
  virtual runtime::Task<Result<proven::Listing>> List(std::string from, std::string to,
                                                      Instant deadline) = 0;
  /// What a key holds as far as this node knows: a Transact that expects it shows whether it is so.
  /// Errors: kNotReplica.
  virtual Result<std::optional<std::string>> Peek(std::string key) const = 0;

  /// Demo clusters: from now on this node's replica is `silent`, `slow`, does `equivocate`,
  /// `lie-state`, `bad-view-change`, `replay` or `censor`, or is `honest` again. Errors:
  /// kInvalidArgument, kNotReplica.
  virtual Status Misbehave(std::string_view behaviour) = 0;
};

/// The number of a behaviour that Misbehave takes. Error kInvalidArgument lists them.
inline Result<std::size_t> ParseMisbehaviour(std::string_view behaviour) {
  constexpr std::array<std::string_view, 8> kNames = {
      "honest", "silent", "equivocate", "slow", "lie-state", "bad-view-change", "replay", "censor"};
  const auto named = std::ranges::find(kNames, behaviour);
  if (named != kNames.end()) return static_cast<std::size_t>(named - kNames.begin());
  std::string all;
  for (const std::string_view name : kNames) all += (all.empty() ? "" : ", ") + std::string(name);
  return Fail(ErrorCode::kInvalidArgument, all);
}

/// Null: these do not.
inline ProvenRegisters* ProvenOf(Registers* registers) {
  return registers == nullptr ? nullptr : registers->proven();
}

}  // namespace coterie::node
