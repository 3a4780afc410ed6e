#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>
#include "check/sets.h"
#include "verify/run/workload.h"

// Sets and counters, whose drivers implement the actions of check/sets.h. All clients update the
// same few keys at once. Keys are "x", "y" or "z" and a number.
namespace coterie::verify {

struct SetOptions {
  std::string level = "linearizable";  ///< see levels.h
  /// The driver implements "remove". A client removes only an element that it has just read.
  bool removes = false;
  bool writes_at_first = false;  ///< the other endpoints are read-only replicas
  std::size_t additions_per_key = 40;
  /// The driver's functions that start with "update". With any, all clients work on one key, and
  /// update and remove its newest element at the same time.
  std::vector<std::string> updates{};
};

Workload SetWorkload(std::unique_ptr<Driver> driver, SetOptions options);
/// It ignores `removes` and `additions_per_key`.
Workload CounterWorkload(std::unique_ptr<Driver> driver, SetOptions options);

/// Error kInvalidArgument: there is no such level.
Result<check::Findings> CheckSetTrace(const check::Trace& trace, std::string_view level,
                                      const check::Expired& expired);
Result<check::Findings> CheckCounterTrace(const check::Trace& trace, std::string_view level,
                                          const check::Expired& expired);

}  // namespace coterie::verify
