#pragma once

#include <memory>
#include <string>
#include <string_view>
#include "check/registers.h"
#include "verify/report.h"
#include "verify/run/workload.h"

namespace coterie::verify {

struct RegisterOptions {
  std::string level = "linearizable";  ///< see levels.h
  /// The driver implements "cas". The expected value is always the one that the same connection
  /// has just read. It is used only at `linearizable`.
  bool cas = false;
  bool writes_at_first = false;  ///< the other endpoints are read-only replicas
};

/// Reads and writes of single keys. The driver implements the actions of check/registers.h. Keys
/// are "x", "y" or "z" and a number, and values ascend.
Workload RegisterWorkload(std::unique_ptr<Driver> driver, RegisterOptions options);

/// Fills the report's history, assessment and findings from its trace and its model's level.
/// `others_expired` is that of Assess. Error kInvalidArgument: there is no such level.
Status AssessRegisters(WorkloadReport& report, const check::Expired& expired,
                       const check::Expired& others_expired = {});
/// The findings alone.
Result<check::Findings> CheckRegisterTrace(const check::Trace& trace, std::string_view level,
                                           const check::Expired& expired);

}  // namespace coterie::verify
