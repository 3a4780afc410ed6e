#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/knob.h"
#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "storage/engine.h"

namespace coterie::ranges {

/// Fewer dead records in a row cost less than the seek that would pass them.
inline constexpr Knob kDeadRecordsMin("ranges.dead_records", 32);

/// Sets the memory that all DeadSpans of the process share. Thread-safe.
void LimitDeadSpans(std::size_t bytes);

/// Remembers spans in which, from some time on, no key has a value or a later version (README.md,
/// "Dead spans"). It knows nothing of intents. Only a cache: whatever adds versions must call
/// OnRecord, OnRunCommitted, Forget or Clear. Single reactor.
class DeadSpans {
 public:
  using HybridTime = clock::HybridTime;

  struct Dead {
    std::string begin{};
    std::string end{};  ///< never ""
    HybridTime since{};
    std::size_t records = 0;  ///< that a scan would step over; an estimate
  };

  DeadSpans() = default;
  DeadSpans(const DeadSpans&) = delete;
  DeadSpans& operator=(const DeadSpans&) = delete;
  ~DeadSpans() { Clear(); }

  /// Replaces what is known of its keys. A span without keys or without an end is ignored.
  void Add(Dead dead);
  /// The adjacent spans that a read at `at` can pass at the beginning of `span`, or at its end if
  /// `reverse`. They may reach beyond it.
  std::optional<Dead> AtFront(const txn::Span& span, bool reverse, HybridTime at) const;
  /// Ends `span` where that read should call AtFront again. False: it is unchanged.
  bool EndAtNext(txn::Span& span, bool reverse, HybridTime at) const;

  /// The record of a version is written.
  void OnRecord(std::string_view record, std::string_view value) {
    if (!spans_.empty()) Disturb(record, value);
  }
  /// `stored` has the run's records.
  void OnRunCommitted(const storage::Engine& stored, const txn::Run& run);
  /// Forgets what is known of [begin, end).
  void Forget(const std::string& begin, const std::string& end);
  void Clear();

  std::size_t bytes() const { return bytes_; }

 private:
  struct Entry {
    std::string end;
    HybridTime since;
    std::size_t records = 0;
    bool was_cut = false;
  };
  using Map = std::map<std::string, Entry, std::less<>>;

  /// The first span that ends after `key`.
  Map::const_iterator From(std::string_view key) const;
  Map::iterator Insert(Map::const_iterator next, std::string begin, Entry entry);
  Map::node_type Extract(Map::const_iterator one);
  void Disturb(std::string_view record, std::string_view value);
  void JoinAround(Map::iterator one);
  void EvictIfFull();

  Map spans_;  // by their begin; they do not overlap
  std::size_t bytes_ = 0;
  std::string scratch_;
};

}  // namespace coterie::ranges
