#pragma once

// Checks the invariants that connect the records of a store of the Redis model.

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "model/kv/redis_model.h"
#include "model/redis/commands/layout.h"
#include "model/redis/keys/pack.h"

namespace coterie::redis::ordered {

/// Reads a store whose conversion is complete.
class RecordAudit {
 public:
  /// The first fault, or "".
  static std::string Of(const kv::Store& store) {
    RecordAudit audit;
    const std::string all(1, '\0');
    const Status read = store.VisitRange(all, all, [&audit](auto record, auto value, auto) {
      audit.records_.emplace(record, value);
      return true;
    });
    if (!read) return read.error().message;
    const auto stored = audit.records_;
    std::int64_t keys = 0;
    for (const auto& [record, value] : stored) {
      if (const auto owner = ParseDroppedRecord(record)) audit.TakeGarbage(record, *owner);
      if (record.starts_with(Garbage().begin)) {
        audit.TakeGarbage(record, Identity::OfName(record.substr(Garbage().begin.size())));
      }
    }
    for (const auto& [record, value] : stored) {
      const auto key = KeyOfString(record);
      if (!key) continue;
      ++keys;
      audit.records_.erase(record);
      const std::string fault = audit.TakeKey(*key, value);
      if (!fault.empty()) return fmt::format("key '{}': {}", *key, fault);
    }
    for (const KeyRange& range : KeptByFlush()) audit.Take(range);
    if (!audit.records_.empty()) {
      return "a record belongs to no key: " + audit.records_.begin()->first.substr(1, 60);
    }
    const kv::RecordTotals* const totals = kv::TotalsOf(store);
    const bool counted = totals == nullptr ||
                         (totals->keys() == keys && totals->all().records == std::ssize(stored));
    return counted ? "" : "the store's totals are wrong";
  }

 private:
  /// Removes the records of `range` from those that are left, and returns their number.
  std::size_t Take(const KeyRange& range) {
    const std::size_t before = records_.size();
    records_.erase(records_.lower_bound(range.begin), records_.lower_bound(range.end));
    return before - records_.size();
  }
  void TakeGarbage(const std::string& record, const Identity& owner) {
    records_.erase(record);
    owners_.insert(owner.bytes());
    for (const KeyRange& range : OwnedRanges(owner)) Take(range);
  }
  std::string TakeKey(const std::string& key, const std::string& value) {
    const auto record = DecodeKeyRecord(value);
    if (!record) return "it has no key record";
    if (record->due_ms() != 0) {
      const auto indexed = records_.extract(DeadlineIndexRecord(record->due_ms(), key));
      if (indexed.empty() || DecodePosition(indexed.mapped()) != record->expires_at_ms) {
        return "its deadline is not in the index";
      }
    }
    const auto owner = Identity::Parse(record->identity);
    if (!owner) return "";
    if (!owners_.insert(owner->bytes()).second) return "its identity is dropped or shared";
    if (record->is_string()) {
      const std::size_t last = (record->chunked_bytes - 1) >> record->chunk_shift;
      Take({ChunkRecord(*owner, 0), ChunkRecord(*owner, last + 1)});
      return "";
    }
    const auto header = DecodeHeader(record->body);
    if (!header) return "it has no header";
    if (record->packing != Packing::kNone) {
      std::string fault = record->packing == Packing::kInline
                              ? Unpack(*owner, *header, record->pack)
                              : UnpackChunks(*owner, *header, record->pack);
      if (!fault.empty()) return fault;
    }
    TakeChunks(*owner, *header);
    if (Take(Elements(*owner)) != header->count) return "its count is wrong";
    return TakeOthers(*owner, *header);
  }
  /// Adds the records that a pack stands for.
  std::string Unpack(const Identity& owner, const Header& header, std::string_view pack) {
    std::string previous;
    std::size_t end = 0;
    for (PackReader in(pack); in.Next(); end = in.end()) {
      const std::string record = ElementRecord(owner, in.name());
      if (record <= previous) return "a pack is out of order";
      if (!records_.emplace(record, in.value()).second) return "an element is stored twice";
      if (header.type == ObjectType::kSortedSet) {
        records_.emplace(ScoreRecord(owner, DecodeScore(in.value()), in.name()), "");
      }
      previous = record;
    }
    return end == pack.size() ? "" : "a pack is malformed";
  }
  std::string UnpackChunks(const Identity& owner, const Header& header, std::string_view ends) {
    const KeyRange range = Elements(owner);
    std::string all, first, last, reached;
    std::map<std::string, std::uint64_t> counts;
    const auto end = records_.lower_bound(range.end);
    for (auto at = records_.lower_bound(range.begin); at != end; at = records_.erase(at)) {
      last = ElementOf(owner, at->first);
      if (first.empty()) first = last;
      if (last <= reached || FirstPackedName(at->second) <= reached)
        return "a chunk is empty or misplaced";
      for (PackReader in(at->second); in.Next();)
        reached = std::max<std::string_view>(last, in.name());
      all += at->second;
      if (header.type != ObjectType::kList || last == first || std::next(at) == end) continue;
      for (const unsigned shift : {19U, 26U}) {
        counts[Scores(owner).begin + 'n' + static_cast<char>(shift) +
               EncodePosition(DecodePosition(last) >> shift << shift)] += CountPacked(at->second);
      }
    }
    if (first + last != ends) return "its first or last chunk is another";
    for (const auto& [record, count] : counts) {
      std::string_view stored = records_[record];
      if (GetVarint(stored) != count) return "a count of its chunks is wrong";
      records_.erase(record);
    }
    return Unpack(owner, header, all);
  }
  void TakeChunks(const Identity& owner, const Header& header) {
    const KeyRange range = Elements(owner);
    for (auto at = records_.lower_bound(range.begin); at != records_.end() && at->first < range.end;
         ++at) {
      const std::string_view name = ElementOf(owner, at->first);
      if (header.long_values && at->second.empty()) {
        Take(WithPrefix(ValueChunksPrefix(owner, name)));
      }
      if (IsLongName(owner, name)) Take(WithPrefix(NameChunksPrefix(owner, name)));
    }
  }
  std::string TakeOthers(const Identity& owner, const Header& header) {
    const auto take = [&](char kind) { return Take(WithPrefix(Scores(owner).begin + kind)); };
    if (header.type == ObjectType::kSortedSet) {
      return Take(Scores(owner)) == header.count ? "" : "its scores are not those of its members";
    }
    if (header.type == ObjectType::kHash && take('d') != take('t')) {
      return "the deadlines of its fields disagree";
    }
    if (header.type != ObjectType::kStream && header.type != ObjectType::kArray) return "";
    if (take('v') != 0) return "chunks belong to no element";
    Take(Scores(owner));
    return "";
  }

  std::map<std::string, std::string> records_;  // that are not accounted for yet
  std::set<std::string> owners_;
};

}  // namespace coterie::redis::ordered
