#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "sql/run/execution.h"
#include "sql/run/key_spans.h"

namespace coterie::sql {

/// A join keeps about so many bytes of what it has found, for later left rows with the same keys.
inline constexpr Knob kLookupCacheBytes{"sql.lookup_cache_bytes", 4U << 20, 512};

/// How much a cursor reads next. It begins with what is wanted and then doubles what it has read,
/// so it makes few requests and reads at most twice what it needs.
class PageSizes {
 public:
  /// `limited`: as in TableScan. `filtered`: not all that is read is given.
  PageSizes(bool limited, bool filtered) : limited_(limited), filtered_(filtered) {}
  std::size_t Next(std::size_t want);

 private:
  const bool limited_;
  const bool filtered_;
  std::size_t total_ = 0;
};

/// A row of a table, or an entry of a secondary index.
struct FoundRecord {
  std::size_t tag = 0;  ///< of its span
  std::string row_key;  ///< behind the table's prefix; only of a row, and if the scan wants that
  std::string value;
};

/// Reads the spans of one scan, many in each request, and holds a bounded number of records.
class SpanReader {
 public:
  enum class Mode : std::uint8_t {
    kScan,  ///< records come in the order of the spans
    kJoin,  ///< the same, and a span that is added again is not read again while it is cached
    /// A few records of each span come at a time, in the order of the tags, until Drop. Short
    /// spans are cached.
    kProbe,
  };
  static constexpr std::size_t kNoTag = SIZE_MAX;

  /// Both outlive it.
  SpanReader(const TableScan& plan, Execution& execution, Mode mode)
      : plan_(plan), x_(execution), mode_(mode), memory_(execution) {}

  /// Requires: tags do not decrease, and nothing was read since BeginBatch.
  void Add(KeySpan span, std::size_t tag);
  /// Forgets the spans that were added, but not the cache.
  void BeginBatch();
  /// How many spans were added.
  std::size_t size() const { return visits_.size(); }
  bool done() const { return next_ == visits_.size(); }
  /// The least tag that may have more records.
  std::size_t next_tag() const { return done() ? kNoTag : visits_[next_].tag; }

  /// Adds about `count` records at most, and perhaps none. Requires: !done(). Errors: as
  /// Work::ScanMany.
  runtime::Task<SqlStatus> Read(std::size_t count, std::vector<FoundRecord>* out);
  /// No more is read for the tags that are true. Requires: kProbe.
  void Drop(const std::vector<bool>& tags);

 private:
  struct Source {
    KeySpan span;
    std::string resume{};                ///< as ScanPage::next; "": nothing was read
    std::vector<FoundRecord> records{};  ///< that are held
    std::size_t bytes = 0;               ///< of those
    std::size_t given = 0;               ///< of those, to the current visits
    std::size_t read = 0;                ///< records so far
    std::size_t batch = 0;               ///< the last one that has added it
    std::size_t visits = 0;              ///< of that batch, which have not ended
    std::size_t request = 0;             ///< the last one for which it was considered
    bool ended = false;
    bool discarded = false;  ///< some records are gone, so the next visit reads it again
  };
  struct Visit {
    std::size_t source;
    std::size_t tag;
  };
  struct Request;

  Request PlanRequest(std::size_t count);
  runtime::Task<SqlStatus> Send(Request request);
  void Hold(Source& source, std::string_view key, std::string value);
  bool keeps_keys() const { return plan_.key_place >= 0 && !plan_.is_secondary(); }
  void End(Source& source);
  void Discard(Source& source);
  static void Rewind(Source& source);
  void TakeInOrder(std::size_t count, std::vector<FoundRecord>* out);
  bool has_room() const {
    return held_bytes_ <= 2 * kLookupCacheBytes.value() && !x_.IsPressed(held_bytes_);
  }
  void TakeOfEach(std::vector<FoundRecord>* out);

  const TableScan& plan_;
  Execution& x_;
  const Mode mode_;
  BufferMemory memory_;
  std::vector<Source> sources_;
  std::vector<Visit> visits_;
  std::unordered_map<std::string, std::size_t> sources_by_begin_;
  std::size_t next_ = 0;  // of the visits
  std::size_t batch_ = 0;
  std::size_t held_bytes_ = 0;
  std::size_t requests_ = 0;
  // Of all that have ended, to tell how long a span usually is.
  std::size_t ended_spans_ = 0;
  std::size_t ended_records_ = 0;
};

}  // namespace coterie::sql
