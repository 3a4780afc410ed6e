#pragma once

#include "cli/verify/verify_options.h"
#include "verify/report.h"

namespace coterie::cli {

/// Runs the workloads and checks their histories, with progress on stderr. A signal ends the run
/// early with kCancelled, after the faults and the scratch data are gone. Blocks.
Result<verify::Report> RunVerify(const VerifyOptions& options, SignalWatch& signals);

}  // namespace coterie::cli
