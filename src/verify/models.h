#pragma once

#include <cstddef>
#include <string>
#include "check/trace.h"
#include "verify/run/workload.h"

namespace coterie::verify {

/// A run is evidence only with this many successful writes, and if at least one in
/// kCallsPerSuccessMax of its writes, and of all its calls, succeeded. If it has migrations, one
/// of them must have succeeded.
inline constexpr std::size_t kSuccessfulWritesMin = 10;
inline constexpr std::size_t kCallsPerSuccessMax = 10;

/// Such a call is no progress, because it succeeds without the database that is tested.
bool IsInputOfPipeline(const check::Call& call);

/// Why too few calls succeeded. Empty if enough did.
std::string LackOfProgress(const check::Trace& trace);
/// Whether the trace has too few writes only because it is short: its calls do succeed.
bool NeedsMoreTime(const check::Trace& trace);

/// Runs the model's checker. A trace with too few successful calls is undecided, unless it has an
/// anomaly. Error kInvalidArgument: there is no such checker or level.
Result<check::Findings> CheckTrace(const check::Trace& trace, const Model& model,
                                   const check::Expired& expired);

/// The same for a history that another tool recorded, which may be as short as its author likes.
Result<check::Findings> CheckStoredTrace(const check::Trace& trace, const Model& model,
                                         const check::Expired& expired);

bool IsKnownModel(const Model& model);

}  // namespace coterie::verify
