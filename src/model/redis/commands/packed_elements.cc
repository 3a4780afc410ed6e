// The packed forms of ElementRecords: scans over packs, and the change from one form to the next.
#include <algorithm>
#include <limits>
#include <utility>

#include "model/redis/commands/element_records.h"
#include "model/redis/commands/pack_chunks.h"

namespace coterie::redis::ordered {
namespace {

/// An element of a pack as the record that it stands for, whose name ends with `score` and `name`.
struct PackedRecord {
  std::string_view score;  ///< empty in Elements(owner)
  std::string_view name;
  std::string_view value;

  bool operator<(const PackedRecord& other) const {
    const int order = score.compare(other.score);
    return order != 0 ? order < 0 : name < other.name;
  }
  bool IsBefore(std::string_view bound) const {
    const int order = score.compare(bound.substr(0, score.size()));
    return order != 0 ? order < 0 : name < bound.substr(score.size());
  }
};

/// A range of Elements(owner) or Scores(owner), which must outlive it.
class PackedRange {
 public:
  /// Requires: the range is not empty.
  PackedRange(const Identity& owner, const KeyRange& range)
      : prefix_(std::string_view(range.begin).substr(0, OwnedPrefixBytes(owner))),
        begin_(std::string_view(range.begin).substr(prefix_.size())),
        by_score_(kv::SectionOf(prefix_) == 's') {
    if (range.end.starts_with(prefix_)) end_ = std::string_view(range.end).substr(prefix_.size());
  }

  /// The name at which a scan of chunks starts.
  std::string_view Start(KvTransaction::From from) const {
    static const std::string behind_all(2 * sizeof(std::uint64_t), '\xff');
    return from == KvTransaction::From::kFirst ? begin_ : end_.value_or(behind_all);
  }

  std::int64_t Count(std::string_view pack) const {
    std::int64_t count = 0;
    for (PackReader in(pack); in.Next();) {
      const PackedRecord record = RecordAt(in);
      count += !record.IsBefore(begin_) && (!end_ || record.IsBefore(*end_)) ? 1 : 0;
    }
    return count;
  }

  struct Selection {
    std::vector<PackedRecord> records;  ///< in the pack's order
    bool passed_begin = false, passed_end = false;
  };
  /// It may stop after the first `max`.
  Selection Select(std::string_view pack, std::size_t max = std::string_view::npos) const {
    constexpr std::size_t kUsual = 32;
    Selection out;
    out.records.reserve(std::min(max, kUsual));
    for (PackReader in(pack); in.Next();) {
      const PackedRecord record = RecordAt(in);
      if (record.IsBefore(begin_)) {
        out.passed_begin = true;
      } else if (end_ && !record.IsBefore(*end_)) {
        out.passed_end = true;
      } else {
        out.records.push_back(record);
      }
      if (!by_score_ && (out.passed_end || out.records.size() == max)) break;
    }
    return out;
  }

  /// Appends up to `max` of `records` to `out`, from the `skipped`-th on, as seen from that end.
  void Take(std::vector<PackedRecord> records, std::size_t skipped, std::size_t max,
            KvTransaction::From from, std::vector<KvTransaction::Entry>& out) const {
    if (skipped >= records.size()) return;
    max = std::min(max, records.size() - skipped);
    const bool forwards = from == KvTransaction::From::kFirst;
    const std::size_t offset = forwards ? skipped : records.size() - skipped - max;
    const auto begin = records.begin() + static_cast<std::ptrdiff_t>(offset);
    const auto end = begin + static_cast<std::ptrdiff_t>(max);
    if (by_score_) {
      if (offset != 0) std::ranges::nth_element(records, begin, std::less());
      std::partial_sort(begin, end, records.end());
    }
    if (!forwards) std::reverse(begin, end);
    for (auto at = begin; at != end; ++at) {
      std::string record;
      record.reserve(prefix_.size() + at->score.size() + at->name.size());
      record.append(prefix_).append(at->score).append(at->name);
      out.push_back({std::move(record), std::string(at->value)});
    }
  }

 private:
  PackedRecord RecordAt(const PackReader& in) const {
    return by_score_ ? PackedRecord{in.value(), in.name(), {}}
                     : PackedRecord{{}, in.name(), in.value()};
  }

  std::string_view prefix_;
  std::string_view begin_;
  std::optional<std::string_view> end_;
  bool by_score_;
};

/// An element that was copied out of a pack costs what a scanned record does.
void ChargeUnpacked(KvTransaction& kv, std::span<const KvTransaction::Entry> entries,
                    bool with_values) {
  kv.AddWork(entries.size());
  for (const KvTransaction::Entry& entry : entries) {
    kv.Charge(sizeof entry + entry.record.size() + (with_values ? entry.value.size() : 0));
  }
}

}  // namespace

PackChunks ElementRecords::chunks() const { return {kv_, object_, type() == ObjectType::kList}; }

void ElementRecords::AddPackWork() const {
  constexpr std::size_t kElementsPerRecord = 128;  // by what they cost
  const bool whole = object_.packing == Packing::kInline;
  kv_.AddWork(1 + (whole ? static_cast<std::size_t>(object_.count) / kElementsPerRecord : 0));
}

std::vector<KvTransaction::Entry> ElementRecords::ScanPacked(const KeyRange& range, std::size_t max,
                                                             KvTransaction::From from) const {
  std::vector<KvTransaction::Entry> out;
  if (range.end <= range.begin) return out;
  if (max == 0) max = std::numeric_limits<std::size_t>::max();
  const PackedRange packed(owner(), range);
  const bool forwards = from == KvTransaction::From::kFirst;
  bool first_pack = true;  // the others stay charged by their scan, unless the transaction is large
  const auto take = [&](std::string_view pack) -> std::size_t {
    const std::size_t before = out.size();
    auto selected = forwards ? packed.Select(pack, max - before) : packed.Select(pack);
    packed.Take(std::move(selected.records), 0, max - before, from, out);
    ChargeUnpacked(kv_, std::span(out).subspan(before),
                   std::exchange(first_pack, false) || kv_.large());
    return (forwards ? selected.passed_end : selected.passed_begin) ? 0 : max - out.size();
  };
  if (object_.packing == Packing::kInline) {
    take(object_.pack);
  } else {
    chunks().Scan(packed.Start(from), from, std::cref(take));
  }
  return out;
}

std::vector<KvTransaction::Entry> ElementRecords::At(const KeyRange& all, std::int64_t first,
                                                     std::int64_t max) const {
  std::vector<KvTransaction::Entry> out;
  if (first < 0 || first >= object_.count || max <= 0) return out;
  const auto index = static_cast<std::size_t>(first);
  constexpr auto kForwards = KvTransaction::From::kFirst;
  if (object_.packing == Packing::kChunks) {
    return ScanPacked({ElementRecord(owner(), chunks().NameAt(index)), all.end},
                      static_cast<std::size_t>(max), kForwards);
  }
  const PackedRange packed(owner(), all);
  packed.Take(packed.Select(object_.pack).records, index, static_cast<std::size_t>(max), kForwards,
              out);
  ChargeUnpacked(kv_, out, /*with_values=*/true);
  return out;
}

std::int64_t ElementRecords::Count(const KeyRange& range) const {
  if (range.end <= range.begin) return 0;
  AddPackWork();
  kv_.Charge(0);
  return PackedRange(owner(), range).Count(object_.pack);
}

void ElementRecords::MakeRoomFor(std::string_view name, std::string_view value) {
  if (object_.pack.size() + PackedBytes(name, value) > PackBytesMax(kv_, object_)) LeaveKeyRecord();
}

void ElementRecords::LeaveKeyRecord() {
  if (object_.packing != Packing::kInline) return;
  const std::string pack = std::exchange(object_.pack, {});
  if (type() == ObjectType::kList || type() == ObjectType::kStream) {
    object_.packing = Packing::kChunks;
    return chunks().AddChunks(pack);
  }
  object_.packing = Packing::kNone;
  for (PackReader in(pack); in.Next();) {
    kv_.PutNew(ElementRecord(owner(), in.name()), std::string(in.value()));
    if (type() != ObjectType::kSortedSet) continue;
    kv_.PutNew(ScoreRecord(owner(), DecodeScore(in.value()), in.name()), "");
  }
}

bool ElementRecords::PutPacked(std::string_view name, std::string_view value, bool last) {
  if (object_.packed()) AddPackWork();
  if (object_.packing == Packing::kInline) {
    std::string& pack = object_.pack;
    const PackSpan span = last ? PackSpan{.offset = pack.size()} : SpanOfPacked(pack, name, name);
    const std::size_t bytes = PackedBytes(name, value);
    if (bytes <= span.bytes || pack.size() - span.bytes + bytes <= PackBytesMax(kv_, object_)) {
      pack.replace(span.offset, span.bytes, PackOf(name, value));
      return true;
    }
    LeaveKeyRecord();
  }
  if (object_.packing == Packing::kNone) return false;
  chunks().Put(name, ChunkIfLong(name, value), last);
  return true;
}

void ElementRecords::ErasePacked(std::string_view first, std::string_view last) {
  AddPackWork();
  if (object_.packing == Packing::kChunks) return chunks().EraseBetween(first, last);
  const PackSpan span = SpanOfPacked(object_.pack, first, last);
  object_.pack.erase(span.offset, span.bytes);
}

}  // namespace coterie::redis::ordered
