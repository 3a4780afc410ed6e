#include "model/ranges/version_sweep.h"

#include <utility>

#include "base/knob.h"
#include "model/ranges/layout.h"

namespace coterie::ranges {

namespace {
// Each range deletion slows the engine's reads down until it is compacted.
constexpr Knob kLongStretch("ranges.long_stretch", 200, 2);
constexpr std::size_t kSweepStepsBeforeSeek = 8;
}  // namespace

bool VersionSweep::in_long_stretch() const { return stretch_records_ >= kLongStretch.value(); }

void VersionSweep::Delete(const storage::Iterator& at) {
  bytes_ += at.key().size() + at.value().size();
  if (!in_long_stretch()) stretch_.emplace_back();
  stretch_.back() = at.key();
  ++stretch_records_;
}

void VersionSweep::EndStretch() {
  if (in_long_stretch()) {
    batch_.DeleteRange(stretch_.front(), stretch_.back() + '\0');
    writes_saved_ += stretch_records_ - 1;
  } else {
    for (std::string& record : stretch_) batch_.Delete(std::move(record));
  }
  stretch_.clear();
  stretch_records_ = 0;
}

Status VersionSweep::DeleteReplaced(const storage::Engine& engine,
                                    const std::vector<std::string>& keys, clock::HybridTime at) {
  if (keys.empty()) return Ok();
  const auto versions =
      engine.Iterate(layout::VersionKey(keys.front(), at),
                     kv::layout::AfterVersions(kv::layout::KeyPrefix(keys.back())));
  versions->SeekToFirst();
  for (const std::string& key : keys) {
    const std::string own = layout::VersionKey(key, at);
    const std::string_view prefix(own.data(), own.size() - storage::Engine::kVersionBytes);
    for (std::size_t steps = 0; versions->Valid() && versions->key() < own; ++steps) {
      EndStretch();
      steps < kSweepStepsBeforeSeek ? versions->Next() : versions->Seek(own);
    }
    for (; versions->Valid() && versions->key().starts_with(prefix); versions->Next()) {
      const auto version = layout::ParseVersion(versions->value());
      if (!version) return Fail(ErrorCode::kCorruptState, "ranges: version");
      version->removed || versions->key() != own ? Delete(*versions) : EndStretch();
    }
  }
  EndStretch();
  return versions->status();
}

}  // namespace coterie::ranges
