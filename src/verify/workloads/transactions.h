#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "verify/run/workload.h"

namespace coterie::verify {

/// Half of the keys sort before this one, and half after it.
inline constexpr std::string_view kMiddleListKey = "y";

struct TransactionOptions {
  std::string level{};           ///< as check::CheckListAppend takes it
  bool writes_at_first = false;  ///< the other endpoints are read-only replicas
  /// Half of the transactions end with a snapshot of all current lists.
  bool snapshots = false;
  /// The driver's methods of migration. One migration runs at a time.
  std::vector<std::string> migrations{};
};

/// The transactions of check/list_append.h. Their keys have only lower-case letters and digits.
Workload TransactionWorkload(std::unique_ptr<Driver> driver, const TransactionOptions& options);

}  // namespace coterie::verify
