#pragma once

#include <functional>
#include <optional>
#include <utility>
#include <vector>
#include "check/history.h"
#include "check/verdict.h"
#include "keyspace/read_consistency.h"

namespace coterie::verify {

using Level = keyspace::ReadConsistency;
/// Is asked between steps of the work. True: the time is up.
using Expired = std::function<bool()>;

/// Whether a history satisfies one level. For `eventual`, only that every value read was written.
check::Verdict CheckLevel(const check::History& history, Level level);

struct Assessment {
  Level required;
  check::Verdict verdict;                                 ///< of `required`
  std::vector<std::pair<Level, check::Answer>> levels{};  ///< the strongest first
  check::History counterexample{};
  bool minimal = false;

  /// The strongest level that holds.
  std::optional<Level> observed() const;
};

/// `converged`: whether all endpoints agreed in the end, which every level needs. nullopt: that is
/// not known, so `eventual` is not listed. `others_expired`, if given, limits the time for the
/// other levels once the required one is decided.
Assessment Assess(const check::History& history, Level required,
                  const std::optional<check::Verdict>& converged, const Expired& expired,
                  const Expired& others_expired = {});

}  // namespace coterie::verify
