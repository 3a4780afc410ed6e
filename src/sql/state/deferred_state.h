#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>

#include "sql/types/datum.h"

namespace coterie::sql {

class DeferredLog;

/// The constraint checks and triggers that a transaction has put off
/// (run/constraints/deferred_keys.h). A savepoint keeps a copy and assigns it back, and the end of
/// the transaction assigns `{}`.
struct DeferredState {
  // What SET CONSTRAINTS has said; true: DEFERRED.
  std::optional<bool> all{};
  std::map<Oid, bool> named{};

  /// The events, which are only appended. Those from `end` on were rolled back.
  std::shared_ptr<DeferredLog> log{};
  std::size_t end = 0;
  struct Pending {
    Oid table = 0;
    std::size_t first = 0;  ///< the constraint's events before this one have been handled
  };
  std::map<Oid, Pending> pending{};  ///< by constraint
};

}  // namespace coterie::sql
