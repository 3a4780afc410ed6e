#include "model/tables/cursor.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/prefix_end.h"
#include "crdt/lww_map.h"

namespace coterie::tables {

Cursor::Cursor(const storage::Engine& engine, std::string shard, std::string_view from,
               std::string_view to)
    : shard_(std::move(shard)),
      iterator_(engine.Iterate(shard_ + std::string(from),
                               to.empty() ? PrefixEnd(shard_) : shard_ + std::string(to))) {
  iterator_->SeekToFirst();
  Parse();
}

void Cursor::Parse() {
  record_.reset();
  if (corrupt_ || !iterator_->Valid()) return;
  ++steps_;
  record_ = ParseRecordKey(key());
  corrupt_ = !record_;
}

Status Cursor::status() const {
  if (corrupt_) return Fail(ErrorCode::kCorruptState, "a record of a table");
  return iterator_->status();
}

void Cursor::SetCorrupt() {
  corrupt_ = true;
  record_.reset();
}

void Cursor::Next() {
  if (!Valid()) return;
  iterator_->Next();
  Parse();
}

void Cursor::Prev() {
  if (!Valid()) return;
  iterator_->Prev();
  Parse();
}

void Cursor::Seek(std::string_view key) {
  if (!status()) return;
  iterator_->Seek(shard_ + std::string(key));
  Parse();
}

void Cursor::SeekForPrev(std::string_view key) {
  if (!status()) return;
  iterator_->SeekForPrev(shard_ + std::string(key));
  Parse();
}

void Cursor::SkipTo(std::string_view key) {
  if (Valid() && this->key() < key) Seek(key);
}

Deletions::Deletions(Cursor& cursor, std::string_view first_row,
                     const clock::VersionVector* stable) {
  if (cursor.record().kind > RecordKind::kRangeDeletion) return;
  const std::string partition(cursor.record().partition);
  // Range deletions sort by their end, so those that end before the first row are skipped.
  const std::string relevant =
      RangeDeletionKey(cursor.record().table, partition, {"", std::string(first_row)});
  std::vector<std::pair<Timestamp, Slice>> ranges;
  while (cursor.Valid() && cursor.record().kind <= RecordKind::kRangeDeletion &&
         cursor.record().partition == partition) {
    const bool of_range = cursor.record().kind == RecordKind::kRangeDeletion;
    if (of_range && cursor.key() < relevant) {
      cursor.Seek(relevant);
      continue;
    }
    crdt::LwwField field;
    const auto cell =
        crdt::LwwReader(cursor.fields()).Next(field) ? DecodeCell(field.value) : std::nullopt;
    if (!cell) {
      cursor.SetCorrupt();
    } else if (stable == nullptr || stable->Covers(field.dot)) {
      if (of_range) ranges.emplace_back(cell->timestamp, DeletedSlice(cursor.record()));
      if (!of_range) partition_ = cell->timestamp;
    }
    cursor.Next();
  }
  std::ranges::sort(ranges, {}, &std::pair<Timestamp, Slice>::first);
  for (const auto& [timestamp, slice] : ranges) Cover(slice, timestamp);
}

// Called in the order of timestamps, so each range replaces what it overlaps.
void Deletions::Cover(const Slice& slice, Timestamp timestamp) {
  if (slice.empty()) return;
  const auto end = from_.emplace(slice.end, Covering(slice.end)).first;
  from_.erase(from_.lower_bound(slice.begin), end);
  from_.emplace(slice.begin, timestamp);
}

Timestamp Deletions::Covering(std::string_view clustering) const {
  const auto after = from_.upper_bound(clustering);
  return after == from_.begin() ? partition_ : std::max(partition_, std::prev(after)->second);
}

}  // namespace coterie::tables
