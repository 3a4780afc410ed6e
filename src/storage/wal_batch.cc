#include <utility>

#include "storage/wal.h"
#include "storage/wal_format.h"

namespace coterie::storage {

void WalBatch::Begin(ShardId shard, std::uint8_t type, LogIndex index, Term term) {
  if (frame_.empty()) frame_.inline_bytes().resize(wal::kHeaderBytes);
  notes_.push_back({shard, type, index, term, frame_.inline_bytes().size()});
}

void WalBatch::BeginEntry(ShardId shard, LogIndex index, Term term, std::uint8_t kind,
                          std::size_t bytes) {
  constexpr auto kEntry = static_cast<std::uint8_t>(wal::RecordType::kEntry);
  const bool goes_on = !notes_.empty() && notes_.back().type == kEntry;
  Begin(shard, kEntry, index, term);
  if (!goes_on) entries_at_ = frame_.size();
  wal::PutEntryHead(frame_.inline_bytes(), shard, index, term, kind, bytes);
}

void WalBatch::AppendLastEntriesTo(BufferChain& out) const {
  if (entries_at_ != 0) out.Append(frame_, entries_at_);
}

void WalBatch::Reserve(std::size_t bytes) {
  frame_.inline_bytes().reserve(frame_.inline_bytes().size() + bytes);
}

void WalBatch::PutEntry(ShardId shard, LogIndex index, Term term, std::uint8_t kind,
                        std::string_view payload) {
  BeginEntry(shard, index, term, kind, payload.size());
  frame_.Append(payload);
}

void WalBatch::PutEntry(ShardId shard, LogIndex index, Term term, std::uint8_t kind,
                        const Buffer& payload) {
  BeginEntry(shard, index, term, kind, payload.size());
  frame_.Append(payload);
}

void WalBatch::PutHardState(ShardId shard, std::string_view hard_state) {
  Begin(shard, static_cast<std::uint8_t>(wal::RecordType::kHardState), {}, {});
  wal::PutHardState(frame_.inline_bytes(), shard, hard_state);
}

void WalBatch::PutCompaction(ShardId shard, LogIndex index, Term term) {
  Begin(shard, static_cast<std::uint8_t>(wal::RecordType::kCompaction), index, term);
  wal::PutCompaction(frame_.inline_bytes(), shard, index, term);
}

void WalBatch::PutReset(ShardId shard) {
  Begin(shard, static_cast<std::uint8_t>(wal::RecordType::kReset), {}, {});
  wal::PutReset(frame_.inline_bytes(), shard, {}, {});
}

void WalBatch::Add(WalBatch other) {
  if (empty()) {
    *this = std::move(other);
    return;
  }
  if (other.empty()) return;
  const std::size_t moved = frame_.inline_bytes().size() - wal::kHeaderBytes;
  for (Note& note : other.notes_) {
    note.at += moved;
    notes_.push_back(note);
  }
  frame_.Append(other.frame_, wal::kHeaderBytes);
}

}  // namespace coterie::storage
