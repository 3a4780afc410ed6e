#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "check/history.h"
#include "check/list_append.h"
#include "check/verdict.h"

namespace coterie::check {

/// One transaction of a list-append workload [Elle §4.1]: every key holds a list; an append adds an
/// element that nobody else ever adds to that key, a read shows the whole list.
struct ListTransaction {
  struct Step {
    std::string key;
    bool append = false;
    std::int64_t element = 0;        ///< of an append
    std::vector<std::int64_t> seen;  ///< of a read that was answered
  };
  std::uint64_t process = 0;
  std::int64_t invoke_ns = 0;
  std::int64_t return_ns = kNever;
  /// Reads of one whose outcome is unknown are not looked at.
  Operation::Outcome outcome = Operation::Outcome::kUnknown;
  std::vector<Step> steps;
};

/// CheckLists for the simulators, whose transactions read each key at one version at every level.
/// A violation's explanation begins with the kind of its first anomaly and a colon. kUnknown: an
/// element is appended to a key twice.
Verdict CheckSerializable(const std::vector<ListTransaction>& history, RealTime real_time,
                          Level level = Level::kSerializable);

}  // namespace coterie::check
