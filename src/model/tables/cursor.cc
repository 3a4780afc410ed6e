#include "model/tables/cursor.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/prefix_end.h"
#include "crdt/lww_map.h"

namespace coterie::tables {

Cursor::Cursor(const storage::Engine& engine, std::string shard, std::string_view from,
               std::string_view to, DeadRuns* dead, std::uint64_t now_s)
    : shard_(std::move(shard)),
      upper_(to.empty() ? PrefixEnd(shard_) : shard_ + std::string(to)),
      iterator_(engine.Iterate(shard_ + std::string(from), upper_)),
      finds_runs_(dead != nullptr),
      dead_(dead),
      now_s_(now_s) {
  std::string lower = shard_ + std::string(from);
  if (dead_ != nullptr && !dead_->Touches(lower, upper_)) dead_ = nullptr;
  SeekInEngine(lower);
  if (finds_runs_) run_.begin = std::move(lower);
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

void Cursor::LeaveRunsForward() {
  while (dead_ != nullptr && iterator_->Valid()) {
    const std::string* const end = dead_->EndOfRunAt(iterator_->key(), now_s_);
    if (end == nullptr) break;
    iterator_->Seek(*end);
  }
  Parse();
}

void Cursor::LeaveRunsBackward() {
  while (dead_ != nullptr && iterator_->Valid() &&
         dead_->EndOfRunAt(iterator_->key(), now_s_) != nullptr) {
    const std::string* const begin = dead_->BeginOfRunBelow(iterator_->key(), now_s_);
    if (begin == nullptr) {
      iterator_->Prev();
    } else {
      iterator_->SeekForPrev(*begin);
    }
  }
  Parse();
}

// Runs are looked up before the iterator moves, since it would step over the engine's tombstones.
void Cursor::SeekInEngine(const std::string& key) {
  const std::string* const end = dead_ == nullptr ? nullptr : dead_->EndOfRunAt(key, now_s_);
  iterator_->Seek(end == nullptr ? key : *end);
  LeaveRunsForward();
}

void Cursor::Advance() {
  const std::string* end = nullptr;
  if (dead_ != nullptr) {
    after_.assign(iterator_->key()).push_back('\0');
    end = dead_->EndOfRunAt(after_, now_s_);
  }
  if (end == nullptr) {
    iterator_->Next();
  } else {
    iterator_->Seek(*end);
  }
  LeaveRunsForward();
}

// A run that touches a known one is noted even if it is short, so that the two become one.
void Cursor::NoteRun(std::string_view end) {
  if (run_.begin.empty() || (run_records_ == 0 && dead_ == nullptr) || run_.begin >= end) return;
  if (run_records_ < DeadRuns::RecordsMin()) {
    if (dead_ == nullptr || !dead_->Touches(run_.begin, end)) return;
    const std::string* const known = dead_->EndOfRunAt(run_.begin, now_s_);
    if (known != nullptr && *known >= end) return;
  }
  found_.push_back({.begin = run_.begin, .end = std::string(end), .from_s = run_.from_s});
}

void Cursor::CloseRun() {
  if (Valid()) {
    NoteRun(iterator_->key());
  } else if (status()) {
    NoteRun(upper_);
  }
  run_.begin.clear();
  run_.from_s = 0;
  run_records_ = 0;
}

void Cursor::Next() {
  if (!Valid()) return;
  if (finds_runs_) {
    CloseRun();
    run_.begin.assign(iterator_->key()).push_back('\0');
  }
  Advance();
}

void Cursor::NextFromDead(std::uint64_t from_s) {
  if (!Valid()) return;
  // A deletion of a partition or a range also hides the rows that are written later.
  COT_ASSERT(record_->kind >= RecordKind::kStaticRow);
  ++run_records_;
  run_.from_s = std::max(run_.from_s, from_s);
  Advance();
}

void Cursor::Revive(std::string_view key) {
  if (run_.begin.empty()) return;
  std::string revived = shard_ + std::string(key);
  COT_ASSERT(run_.begin <= revived);
  NoteRun(revived);
  run_.begin = std::move(revived) + '\0';
}

std::vector<DeadRun> Cursor::TakeDeadRuns() {
  CloseRun();
  return std::move(found_);
}

void Cursor::Prev() {
  if (!Valid()) return;
  CloseRun();
  const std::string* const begin =
      dead_ == nullptr ? nullptr : dead_->BeginOfRunBelow(iterator_->key(), now_s_);
  if (begin == nullptr) {
    iterator_->Prev();
  } else {
    iterator_->SeekForPrev(*begin);
  }
  LeaveRunsBackward();
}

void Cursor::Seek(std::string_view key) {
  if (!status()) return;
  CloseRun();
  std::string target = shard_ + std::string(key);
  SeekInEngine(target);
  if (finds_runs_) run_.begin = std::move(target);
}

void Cursor::SeekForPrev(std::string_view key) {
  if (!status()) return;
  CloseRun();
  const std::string target = shard_ + std::string(key);
  const std::string* const begin =
      dead_ == nullptr ? nullptr : dead_->BeginOfRunBelow(target, now_s_);
  iterator_->SeekForPrev(begin == nullptr ? target : *begin);
  LeaveRunsBackward();
}

void Cursor::SkipTo(std::string_view key) {
  if (Valid() && this->key() < key) Seek(key);
}

std::optional<std::pair<Timestamp, clock::Dot>> DeletionAt(Cursor& cursor) {
  crdt::LwwField field;
  const auto cell =
      crdt::LwwReader(cursor.fields()).Next(field) ? DecodeCell(field.value) : std::nullopt;
  if (cell) return std::pair(cell->timestamp, field.dot);
  cursor.SetCorrupt();
  return std::nullopt;
}

Deletions::Deletions(Cursor& cursor, std::string_view first_row, const clock::VersionVector* stable,
                     const RangeDeletions* cached)
    : cached_(cached) {
  COT_ASSERT(cursor.Valid());
  COT_ASSERT(stable == nullptr || cached == nullptr);
  if (cursor.record().kind > RecordKind::kRangeDeletion) return;
  const std::string partition(cursor.record().partition);
  // Range deletions sort by their end, so those that end before the first row are skipped.
  const std::string relevant =
      cached != nullptr
          ? KindPrefix(cursor.record().table, partition, RecordKind::kStaticRow)
          : RangeDeletionKey(cursor.record().table, partition, {"", std::string(first_row)});
  std::vector<std::pair<Timestamp, Slice>> ranges;
  while (cursor.Valid() && cursor.record().kind <= RecordKind::kRangeDeletion &&
         cursor.record().partition == partition) {
    const bool of_range = cursor.record().kind == RecordKind::kRangeDeletion;
    if (of_range && cursor.key() < relevant) {
      cursor.Seek(relevant);
      continue;
    }
    const auto deletion = DeletionAt(cursor);
    if (deletion && (stable == nullptr || stable->Covers(deletion->second))) {
      if (of_range) ranges.emplace_back(deletion->first, DeletedSlice(cursor.record()));
      if (!of_range) partition_ = deletion->first;
    }
    cursor.Next();
  }
  std::ranges::sort(ranges, {}, &std::pair<Timestamp, Slice>::first);
  for (const auto& [timestamp, slice] : ranges) ranges_.Add(slice, timestamp);
}

Timestamp Deletions::Covering(std::string_view clustering) const {
  return std::max(partition_, (cached_ != nullptr ? *cached_ : ranges_).Covering(clustering));
}

}  // namespace coterie::tables
