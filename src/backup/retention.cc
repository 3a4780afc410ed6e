#include "backup/retention.h"

#include <algorithm>

namespace coterie::cli {

std::vector<std::string> ExpiredBackups(const std::vector<StoredRun>& runs,
                                        const Retention& retention, std::set<std::string> needed) {
  using enum StoredRun::State;
  const bool succeeded = std::ranges::any_of(runs, [&retention](const StoredRun& run) {
    return run.number == retention.run && run.state == kGood;
  });
  std::vector<std::string> expired;
  std::uint32_t good = 0;  // of those that are newer
  std::uint32_t partial = 0;
  bool has_good = false;
  bool reaches_back = retention.keep_for_ms == 0;
  for (const StoredRun& run : runs) {
    bool kept = run.number >= retention.run + (run.state == kUnfinished ? 1 : 0) ||
                needed.contains(run.name);
    if (run.state == kGood) {
      kept = kept || !succeeded || good < retention.keep || !reaches_back;
      has_good = true;
      good += run.extra ? 0 : 1;
      reaches_back = reaches_back || run.begun_ms + retention.keep_for_ms <= retention.now_ms;
    } else if (run.state == kPartial) {
      // It may have the only copy of recent data.
      kept = kept || (!has_good && partial < retention.keep);
      ++partial;
    }
    if (kept) needed.insert(run.bases.begin(), run.bases.end());
    if (!kept) expired.push_back(run.name);
  }
  return expired;
}

}  // namespace coterie::cli
