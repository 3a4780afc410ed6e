#pragma once

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "base/time.h"
#include "runtime/jobs.h"

namespace coterie::redis::ordered {

/// How often an idle job of a keyspace checks whether it has work. The check reads nothing.
inline constexpr Duration kIdleCheckInterval = 1s;
/// Of one transaction of a job.
inline constexpr Duration kJobWriteTimeout = 5s;

/// Decides when to scan a keyspace for expired keys. Deadlines are stored in the order of their
/// keys, so a pass reads them all. Passes follow each other at once while they find much, and take
/// a few percent of the time while they find little. Pure.
class ExpiryPasses {
 public:
  static constexpr std::int64_t kNever = INT64_MAX;

  /// A pass is followed by `pause_per_record` for each record that it has read in vain.
  explicit ExpiryPasses(Duration pause_per_record) : pause_per_record_(pause_per_record) {}

  bool running() const { return running_; }
  /// Something may expire at `due_ms`; 0: at any time.
  void Expect(std::int64_t due_ms) { earliest_ms_ = std::min(earliest_ms_, due_ms); }
  /// Begins a pass if one is worth it, and returns whether it did.
  bool Begin(Instant now, std::int64_t now_ms);
  /// Counts a record of the pass, and returns whether it is due.
  bool Note(std::int64_t due_ms, std::int64_t now_ms);
  void NotePage() { ++pages_; }
  void End(Instant now);
  /// `pending`: keys that were found and are not yet removed.
  runtime::JobProgress Progress(std::uint64_t done, std::uint64_t pending) const;

 private:
  Duration pause_per_record_;
  bool running_ = false;
  std::int64_t earliest_ms_ = 0;
  Instant next_at_ = Instant::min();
  std::uint64_t number_ = 0;
  // Of the present pass.
  std::uint64_t pages_ = 0;
  std::int64_t due_ = 0;
  std::int64_t kept_ = 0;
};

/// The description of the expiry job of a keyspace.
runtime::JobSpec ExpiryJobOf(std::string_view keyspace);

}  // namespace coterie::redis::ordered
