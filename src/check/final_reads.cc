#include "check/final_reads.h"

#include <fmt/format.h>

namespace coterie::check {

bool IsSingleAction(const Call& call) {
  if (call.actions.size() != 1 || call.invoke_ns < 0 || call.return_ns < call.invoke_ns)
    return false;
  return call.actions[0].f == "read" || call.actions[0].value.value_or(0) > 0;
}

FinalReads::FinalReads(const Trace& trace) : trace_(trace) {
  for (std::size_t i = 0; i < trace.size(); ++i) {
    const Call& call = trace[i];
    endpoints_.insert(call.endpoint);
    if (call.final && call.actions[0].f == "read") reads_[call.actions[0].key][call.endpoint] = i;
  }
}

std::vector<std::size_t> FinalReads::Of(std::string_view key, Findings& findings) const {
  std::vector<std::size_t> reads;
  std::string failure;
  if (const auto found = reads_.find(key); found != reads_.end()) {
    for (const auto& [endpoint, read] : found->second) {
      reads.push_back(read);
      if (!trace_[read].ok())
        failure = fmt::format("The final read at {} failed: {}", endpoint, trace_[read].error);
    }
  }
  if (failure.empty() && reads.size() == endpoints_.size()) return reads;
  // The generator stops at a read that keeps failing, so that is the cause of the missing ones.
  if (!failure.empty()) {
    findings.undecided = failure;
  } else if (findings.undecided.empty()) {
    findings.undecided = fmt::format("Key {} was not read at every endpoint in the end.", key);
  }
  return {};
}

void RequireObservedUpdates(std::size_t observed, std::size_t acknowledged, Findings& findings) {
  if (!findings.undecided.empty() || (observed > 0 && 2 * observed >= acknowledged)) return;
  findings.undecided =
      fmt::format("Reads returned only {} of {} acknowledged writes.", observed, acknowledged);
}

}  // namespace coterie::check
