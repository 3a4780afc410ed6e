#include "model/ranges/version_walk.h"

#include <utility>

namespace coterie::ranges {

namespace {
constexpr std::size_t kBytesOfStep = 512;
}  // namespace

void VersionWalk::Open(const txn::Span& span) {
  Close();
  const std::string_view end = span.end();
  last_.clear();
  if (!reverse_ && end.ends_with('\0'))
    kv::layout::AppendKeyPrefix(last_, end.substr(0, end.size() - 1));
  skipped_.Take();
  at_ = engine_.Iterate(kv::layout::KeyPrefix(span.begin()), layout::VersionsEnd(end));
  reverse_ ? at_->SeekToLast() : at_->SeekToFirst();
  NoteRecord();
  Settle();
}

void VersionWalk::Close() {
  at_.reset();
  previous_.clear();
  valid_ = false;
}

Status VersionWalk::status() const {
  return sound_ ? at_->status() : Fail(ErrorCode::kCorruptState, "ranges: version");
}

std::string_view VersionWalk::KeyOf(std::string_view prefix) const {
  return kv::layout::UserKey(prefix, scratch_).value_or("");
}

std::string_view VersionWalk::KeyIn(const storage::PackedBlock& block, std::size_t index) {
  std::string_view suffix = block.suffix(index);
  suffix.remove_suffix(storage::Engine::kVersionBytes);
  return KeyOf(prefix_.assign(block.prefix()).append(suffix));
}

void VersionWalk::NoteRecord() {
  record_ = at_->Valid() ? at_->key() : std::string_view();
  markers_of_move_ = skipped_.Take();
}

void VersionWalk::Step(bool back) {
  back ? at_->Prev() : at_->Next();
  NoteRecord();
}

void VersionWalk::Seek(std::string_view record, bool back) {
  back ? at_->SeekForPrev(record) : at_->Seek(record);
  NoteRecord();
}

bool VersionWalk::IsAtSameKey() const {
  return record_.size() == prefix_.size() + storage::Engine::kVersionBytes &&
         record_.starts_with(prefix_);
}

void VersionWalk::Next() {
  if (reverse_) {
    if (std::exchange(turned_, false) || IsAtSameKey()) Seek(prefix_, /*back=*/true);
  } else if (prefix_ == last_) {
    record_ = {};
    markers_of_move_ = 0;
  } else {
    for (std::size_t steps = 0; IsAtSameKey(); ++steps)
      steps <= kStepsBeforeSeek.value() ? Step(/*back=*/false)
                                        : Seek(kv::layout::AfterVersions(prefix_));
  }
  previous_.swap(prefix_);
  Settle();
}

void VersionWalk::Settle() {
  markers_before_ = markers_of_move_;
  valid_ = false;
  if (record_.empty()) return;
  const auto record = kv::layout::ParseKeyRecord(record_);
  sound_ = record.has_value();
  if (!sound_) return;
  prefix_ = record->prefix;
  found_ = {};
  reverse_ ? ReadFromOldest() : ReadFromNewest();
  // An iterator that has failed may have more versions of this key.
  valid_ = sound_ && (!record_.empty() || at_->status());
}

void VersionWalk::TakeVersion(std::string_view bytes) {
  const auto version = layout::ParseVersion(bytes);
  sound_ = version.has_value();
  if (!sound_) return;
  found_.has_value = !version->removed;
  found_.value = version->value;
}

void VersionWalk::ReadFromNewest() {
  do {
    const HybridTime time = TimeOf(record_);
    const std::string_view bytes = at_->value();
    found_.steps += 1 + ((record_.size() + (time <= times_.at ? 0 : bytes.size())) / kBytesOfStep);
    if (time <= times_.at) {
      found_.time = time;
      return TakeVersion(bytes);
    }
    // Most keys have only one later version, and a step costs far less than a seek.
    if (std::exchange(found_.has_later, true) && time > times_.upto) {
      std::string record = prefix_;
      PutBigEndian64(record, ~times_.upto.value);
      Seek(record);
      continue;
    }
    if (time <= times_.upto) {
      const auto version = layout::ParseVersion(bytes);
      sound_ = version.has_value();
      if (!sound_ || time.value - version->moved <= times_.seen.value) {
        found_.conflict = time;
        return;
      }
    }
    Step(/*back=*/false);
  } while (IsAtSameKey());
}

// Only the record before a version shows whether it is the one to read. Copying each candidate
// costs far less than turning the iterator around.
void VersionWalk::ReadFromOldest() {
  do {
    const HybridTime time = TimeOf(record_);
    found_.has_later = time > times_.upto;
    if (!found_.has_later && (time > times_.at || found_.steps > kStepsBeforeSeek.value())) {
      turned_ = true;
      found_.time = {};
      Seek(prefix_);
      if (IsAtSameKey()) ReadFromNewest();
      return;
    }
    found_.steps += 1 + ((record_.size() + at_->value().size()) / kBytesOfStep);
    if (!found_.has_later) {
      found_.time = time;
      copy_ = at_->value();
    }
    Step(/*back=*/true);
  } while (!found_.has_later && IsAtSameKey());
  if (found_.time != HybridTime()) TakeVersion(copy_);
}

}  // namespace coterie::ranges
