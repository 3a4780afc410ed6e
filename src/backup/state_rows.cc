#include "backup/state_rows.h"

#include <xxhash.h>

#include <algorithm>

#include "base/coding.h"

namespace coterie::cli {

using storage::BackupKind;

std::string EncodeMoment(const ArchivedMoment& moment) {
  std::string bytes;
  PutFixed64(bytes, moment.before_ms);
  PutFixed64(bytes, moment.at.at_ms);
  PutFixed64(bytes, static_cast<std::uint64_t>(moment.at.revision));
  return bytes;
}

std::optional<ArchivedMoment> DecodeMoment(std::string_view bytes) {
  const auto before = GetFixed64(bytes);
  const auto at = before ? GetFixed64(bytes) : std::nullopt;
  const auto revision = at ? GetFixed64(bytes) : std::nullopt;
  if (!revision || !bytes.empty()) return std::nullopt;
  return ArchivedMoment{*before, {static_cast<std::int64_t>(*revision), *at}};
}

void StateDiff::Restart() {
  seen_.clear();
  changed_.clear();
}

// A kStateRow is the key behind its length and, unless the row is deleted, its kind and bytes.
void StateDiff::Add(std::string key, const storage::BackupRecord& record) {
  const std::uint64_t hash = XXH3_64bits(record.bytes.data(), record.bytes.size());
  if (written_ && written_->contains(key) && written_->at(key) == hash) {
    changed_.erase(key);
  } else {
    std::string bytes;
    PutLengthPrefixed(bytes, key);
    bytes += static_cast<char>(record.kind);
    changed_[key] = std::move(bytes.append(record.bytes));
  }
  seen_[std::move(key)] = hash;
}

Status StateDiff::Finish(const RecordSink& sink) {
  if (!written_) {
    COT_TRY(sink({.kind = BackupKind::kStateReset}));
    written_.emplace();
  }
  for (const auto& [key, hash] : *written_) {
    if (!seen_.contains(key)) PutLengthPrefixed(changed_[key], key);
  }
  for (const auto& [key, bytes] : changed_)
    COT_TRY(sink({.kind = BackupKind::kStateRow, .bytes = bytes}));
  written_->swap(seen_);
  Restart();
  return Ok();
}

void StateUntil::Apply(StateRows& rows) const {
  if (reset_) rows.clear();
  for (const auto& [key, row] : pending_) {
    if (row) {
      rows[key] = *row;
    } else {
      rows.erase(key);
    }
  }
}

Result<bool> StateUntil::Take(const storage::BackupRecord& record) {
  if (record.kind == BackupKind::kLogRow) return true;
  if (record.kind == BackupKind::kStateReset) {
    reset_ = true;
    pending_.clear();
    return true;
  }
  if (std::string_view in = record.bytes; record.kind == BackupKind::kStateRow) {
    const auto key = GetLengthPrefixed(in);
    if (!key) return Fail(ErrorCode::kMalformed, "a row of the archive");
    std::optional<StateRow>& row = pending_[std::string(*key)];
    row.reset();
    if (!in.empty()) row = StateRow{static_cast<BackupKind>(in.front()), std::string(in.substr(1))};
    return true;
  }
  const auto moment =
      record.kind == BackupKind::kMoment ? DecodeMoment(record.bytes) : std::nullopt;
  if (!moment)
    return Fail(ErrorCode::kMalformed, "The archive contains a record of another data model.");
  if (moment->at.at_ms > at_ms_) {
    at_ms_ = std::min(at_ms_, moment->before_ms);
    changes_next_ = !pending_.empty();
    if (reset_) {
      StateRows next;
      Apply(next);
      changes_next_ = next != rows_;
    }
    return false;
  }
  Apply(rows_);
  pending_.clear();
  reset_ = false;
  ++windows_;
  return true;
}

}  // namespace coterie::cli
