#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include "base/status.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// Remembers spans in which no key has a version later than some time. Where a range tombstone
/// hides all versions up to that time, a scan passes such a span without reading it, and so does a
/// refresh of reads from that time on. Only a cache: whatever adds versions to the Engine must call
/// OnRecord, Forget or Clear.
class QuietSpans {
 public:
  using HybridTime = clock::HybridTime;

  void Clear() { spans_.clear(); }
  /// The record of a version is written.
  void OnRecord(std::string_view record) {
    if (!spans_.empty()) Disturb(record);
  }
  /// No version in `span`, whose end is not "", is later than `since`.
  void Add(const txn::Span& span, HybridTime since);
  /// Forgets what is known of [begin, end).
  void Forget(const std::string& begin, const std::string& end);

  /// Shortens `span` from its beginning, or from its end, by the keys that have no version later
  /// than `since`. It reads at most `records` and lowers that number. So if `records` stays above
  /// 0, the span is now empty or begins with a key that has such a version. Requires: its end is
  /// not
  /// "". Errors: kCorruptState, kIo.
  Status Trim(const storage::Engine& engine, HybridTime since, bool reverse, txn::Span& span,
              std::size_t& records);
  /// The part of Trim that needs no Engine. Returns what may be read next: up to a known span.
  txn::Span TrimKnown(HybridTime since, bool reverse, txn::Span& span) const;

 private:
  struct Quiet {
    std::string end;
    HybridTime since;
  };
  void Disturb(std::string_view record);

  std::map<std::string, Quiet, std::less<>> spans_;  // by their begin; they do not overlap
};

}  // namespace coterie::ranges
