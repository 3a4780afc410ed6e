// Scans of a KvTransaction: the stored records, merged with its own writes.
#include <algorithm>
#include <iterator>
#include <utility>

#include "base/knob.h"
#include "model/kv/undo_list.h"
#include "model/redis/commands/kv.h"
#include "model/redis/commands/mutants.h"

namespace coterie::redis::ordered {

template <class Visit>
void KvTransaction::Pass(const KeyRange& range, From from, std::size_t max, Visit visit) {
  KeyRange passed = range;
  const auto pass = [&](std::string_view record, std::string_view value, auto revision) {
    ++visited_;
    // What is beyond the bound is refused: its revision need not be known.
    if (guards_scans_ && !large() && compares() <= kTransactionComparesMax)
      Guard(At(std::string(record)), revision);
    const bool more = visit(record, value);
    if (more) return true;
    if (from == From::kFirst) {
      passed.end = std::string(record) + '\0';
    } else {
      passed.begin = record;
    }
    return false;
  };
  Note(from == From::kFirst ? records_.VisitRange(range.begin, range.end, max, pass)
                            : records_.VisitBackwards(range.begin, range.end, max, pass));
  if (guards_scans_ && !COT_ORDERED_MUTANT(kScanUnguarded)) passed_.push_back(std::move(passed));
}

/// What the transaction has written in a range, in the order of a scan. Others may be buffered
/// meanwhile that it has only read.
template <class Map>
class KvTransaction::Written {
 public:
  Written(const Map& buffer, const KeyRange& range, From from, bool values)
      : first_(buffer.lower_bound(range.begin)),
        last_(IsOpen(range) ? buffer.end() : buffer.lower_bound(range.end)),
        from_(from),
        values_(values) {}
  /// Appends the next ones to `out`, which may hold `max` (0: any number), up to `record` (nullopt:
  /// all). Whether that is one of them.
  bool Take(std::optional<std::string_view> record, std::size_t max, std::vector<Entry>& out) {
    while (first_ != last_ && (max == 0 || out.size() < max)) {
      const bool forwards = from_ == From::kFirst;
      const auto at = forwards ? first_ : std::prev(last_);
      const int order = record ? at->first.compare(*record) : 0;
      if (forwards ? order > 0 : order < 0) return false;
      if (const std::string* const value = PutBy(at->second)) {
        out.push_back({std::string(at->first), values_ ? *value : std::string()});
      }
      forwards ? ++first_ : --last_;
      if (record && order == 0) return IsWrite(at->second);
    }
    return false;
  }

 private:
  static bool IsWrite(const Buffered& buffered) { return buffered.written; }
  static bool IsWrite(const Buffered*) { return true; }
  static bool IsWrite(const kv::Draft*) { return true; }
  static const std::string* PutBy(const Buffered& buffered) {
    return buffered.written && buffered.value ? &*buffered.value : nullptr;
  }
  static const std::string* PutBy(const Buffered* buffered) { return PutBy(*buffered); }
  static const std::string* PutBy(const kv::Draft* draft) {
    return draft->live ? &draft->value : nullptr;
  }

  typename Map::const_iterator first_, last_;
  const From from_;
  const bool values_;
};

std::vector<KvTransaction::Entry> KvTransaction::Scan(const KeyRange& range, std::size_t max,
                                                      From from) {
  return ScanEntries(range, max, from, /*values=*/true);
}

std::vector<std::string> KvTransaction::ScanNames(const KeyRange& range, std::size_t max,
                                                  From from) {
  std::vector<Entry> entries = ScanEntries(range, max, from, /*values=*/false);
  std::vector<std::string> names;
  names.reserve(entries.size());
  for (Entry& entry : entries) names.push_back(std::move(entry.record));
  return names;
}

std::vector<KvTransaction::Entry> KvTransaction::ScanEntries(const KeyRange& range, std::size_t max,
                                                             From from, bool values) {
  constexpr Knob kScansWithoutIndex{"redis.scans_without_index", 256};
  if (in_place()) return ScanWith(undo_->order(), range, max, from, values);
  if (!puts_ && ++scans_ > kScansWithoutIndex.value()) IndexPuts();
  auto entries = puts_ ? ScanWith(*puts_, range, max, from, values)
                       : ScanWith(buffer_, range, max, from, values);
  if (has_patches_ && values) ApplyPatches(entries);
  return entries;
}

void KvTransaction::IndexPuts() {
  decltype(puts_)::value_type puts;
  for (const auto& [record, buffered] : buffer_) {
    Tick();
    if (buffered.written && buffered.value) puts.emplace_hint(puts.end(), record, &buffered);
  }
  puts_ = std::move(puts);
}

bool KvTransaction::Wrote(std::string_view record) const {
  const auto found = buffer_.find(record);
  return found != buffer_.end() && found->second.written;
}

template <class Map>
std::vector<KvTransaction::Entry> KvTransaction::ScanWith(const Map& writes, const KeyRange& range,
                                                          std::size_t max, From from, bool values) {
  std::vector<Entry> out;
  if (!IsOpen(range) && range.end <= range.begin) return out;
  Written<Map> written(writes, range, from, values);
  // Otherwise each pop of a batch would step over all that it and the batches in flight have
  // popped.
  const bool forwards = from == From::kFirst;
  const bool resumes = !guards_scans_ && on_store();
  auto& known = unwritten_from_[forwards ? 0 : 1];
  const std::string& start = forwards ? range.begin : range.end;
  KeyRange rest = range;
  const auto found = resumes ? known.find(start) : known.end();
  if (found != known.end()) (forwards ? rest.begin : rest.end) = found->second;
  std::string reached;
  bool all_written = resumes;
  const auto take = [&](std::string_view record, std::string_view value) {
    const bool overwritten = written.Take(record, max, out) || (puts_ && Wrote(record));
    all_written = all_written && overwritten;
    if (all_written) reached = record;
    if (max != 0 && out.size() == max) return false;
    if (overwritten) return true;
    if (!values) value = {};
    Charge(kRecordOverheadBytes + record.size() + value.size());
    Entry entry{std::string(record), std::string(value)};
    if (!Erased(entry.record)) out.push_back(std::move(entry));
    return max == 0 || out.size() < max;
  };
  if (!ErasesAll(range) && (IsOpen(rest) || rest.begin < rest.end)) Pass(rest, from, max, take);
  if (!reached.empty()) known[start] = forwards ? reached + '\0' : reached;
  written.Take(std::nullopt, max, out);
  return out;
}

std::vector<KvTransaction::Entry> KvTransaction::ScanPage(const KeyRange& range, std::size_t max,
                                                          From from) {
  const Charges before = charges();
  auto page = Scan(range, max, from);
  Refund({.small = charges().small - before.small, .other = charges().other - before.other});
  return page;
}

std::size_t KvTransaction::Count(const KeyRange& range) {
  bool written = ErasesSome(range);
  for (auto at = buffer_.lower_bound(range.begin);
       !written && at != buffer_.end() && Contains(range, at->first); ++at) {
    written = at->second.written;
  }
  if (written) return ScanEntries(range, 0, From::kFirst, /*values=*/false).size();
  std::int64_t count = in_place() ? ChangesInPlace(range).more : 0;
  Pass(range, From::kFirst, 0, [&](auto, auto) {
    ++count;
    return true;
  });
  return static_cast<std::size_t>(std::max<std::int64_t>(count, 0));  // below 0 after a failed read
}

std::optional<KvTransaction::Changes> KvTransaction::ChangesIn(const KeyRange& range,
                                                               const ChangeVisitor& visit) {
  if (in_place()) return ChangesInPlace(range, visit);
  if (ErasesSome(range)) return std::nullopt;
  Changes changes;
  for (auto at = buffer_.lower_bound(range.begin);
       at != buffer_.end() && Contains(range, at->first); ++at) {
    if (!at->second.written) continue;
    const Buffered& buffered = Load(at->first);
    ++changes.records;
    const bool live = buffered.value.has_value();
    if (live == (buffered.revision != 0)) continue;
    changes.more += live ? 1 : -1;
    if (visit) visit(at->first, live);
  }
  return changes;
}

}  // namespace coterie::redis::ordered
