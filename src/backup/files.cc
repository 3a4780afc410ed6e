#include "backup/files.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "backup/block_patch.h"
#include "backup/event_keys.h"
#include "base/json_quote.h"
#include "base/utf8.h"
#include "keyspace/events.h"
#include "security/authority.h"

namespace coterie::cli {

namespace {

constexpr std::size_t kWindowBytes = 1u << 20;
/// Below its patches, a block may be like one that is like another, and no more.
constexpr int kDepthMax = static_cast<int>(kPatchLayersMax) + 4;

std::unexpected<Error> DamagedFile(std::string message) {
  return Fail(ErrorCode::kDamagedBackup, std::move(message));
}

/// And not that nothing can be read now.
bool IsDamage(const Error& error) {
  return error.code == ErrorCode::kDamagedBackup || error.code == ErrorCode::kNotFound ||
         error.code == ErrorCode::kIo;
}

/// A key as people read it: at most 60 bytes of it.
std::string KeyText(std::string_view key) {
  return key.size() <= 60 ? Quote(key) : Quote(utf8::Prefix(key, 60)) + "...";
}

/// They differ at most in where they are in their files.
bool HaveTheSame(std::string_view one, std::string_view other) {
  const auto a = storage::ReadBackupBlock(one);
  const auto b = storage::ReadBackupBlock(other);
  return a && b && a->records == b->records;
}

}  // namespace

std::string SegmentName(const std::string& file, std::uint64_t segment) {
  return segment == 1 ? file : fmt::format("{}.{}", file, segment);
}

OpenBackup::OpenBackup(BackupPlaces& places, std::string dir, BackupKey key, BackupManifest of)
    : manifest(std::move(of)),
      places_(places),
      dir_(std::move(dir)),
      key_(std::move(key)),
      seal_(key_.SealOf(manifest.salt)) {}
OpenBackup::~OpenBackup() = default;

Result<std::unique_ptr<OpenBackup>> OpenBackup::Open(BackupPlaces& places, const std::string& dir,
                                                     const BackupKey& key) {
  COT_ASSIGN(BackupManifest manifest, ReadManifest(places, dir, key));
  return std::make_unique<OpenBackup>(places, dir, key, std::move(manifest));
}

std::string OpenBackup::About(const std::string& file) const {
  return fmt::format("{:016x}/{}", manifest.id, file);
}

Result<std::string> OpenBackup::Read(const std::string& file, std::uint64_t offset,
                                     std::size_t size) {
  if (files_.size() >= kOpenMax && !files_.contains(file)) files_.clear();
  auto& open = files_[file];
  if (open == nullptr) {
    const std::string path = dir_ + "/" + file;
    auto found = places_.Open(path);
    if (!found && !IsDamage(found.error())) return std::unexpected(std::move(found.error()));
    if (!found) return DamagedFile(fmt::format("{} cannot be read", path));
    open = std::move(*found);
  }
  return open->Read(offset, size);
}

Result<OpenBackup*> OpenBackup::Earlier(std::uint64_t id) {
  if (id == manifest.id) return this;
  auto& open = earlier_[id];
  if (open != nullptr) return open.get();
  const auto known = std::ranges::find(manifest.since, id, &BackupManifest::Earlier::id);
  if (known == manifest.since.end())
    return DamagedFile("a block refers to a base backup that the manifest does not list");
  std::string dir = known->dir;
  const auto id_in = [this](const std::string& one) { return BackupIdIn(places_, one); };
  if (id_in(dir) != id) {
    COT_ASSIGN(const std::vector<std::string> beside, places_.List(ParentOf(dir_)));
    const auto found = std::ranges::find(beside, id, id_in);
    if (found == beside.end()) {
      return Fail(ErrorCode::kNotFound,
                  fmt::format("{} needs the base backup from {}, last seen in {}. Put it in the "
                              "same parent directory.",
                              dir_, security::DateText(known->begun_s), known->dir));
    }
    dir = *found;
  }
  COT_ASSIGN(auto found, Open(places_, dir, key_));
  if (found->manifest.salt.empty() != manifest.salt.empty()) {
    return DamagedFile(fmt::format("{} is not the base backup of {}", dir, dir_));
  }
  open = std::move(found);
  return open.get();
}

Result<StoredBlock> OpenBackup::Load(const BlockPlace& place, int depth) {
  COT_ASSIGN(OpenBackup* const owner, Earlier(place.backup));
  const auto in_file = [&](Error error) {
    if (depth > 0 && error.code == ErrorCode::kDamagedBackup) {
      error.message = fmt::format("{}/{}: {}", owner->dir_, place.file, error.message);
    }
    return std::unexpected(std::move(error));
  };
  COT_ASSIGN(std::string bytes, owner->Read(place.file, place.offset, storage::kBackupHeadBytes));
  StoredBlock block{.bytes = {}, .place = place, .whole = place};
  if (bytes.empty()) return block;
  // Among what is sealed anybody may have put a block that is not.
  const auto plain = owner->seal() == nullptr ? storage::BackupBlockLength(bytes) : std::nullopt;
  const auto length = plain ? plain : FrameLength(bytes);
  if (!length)
    return in_file({ErrorCode::kDamagedBackup, Outcome::kNotApplied, "invalid block header"});
  block.stored = *length;
  COT_ASSIGN(bytes, owner->Read(place.file, place.offset, *length));
  if (plain) {
    block.bytes = std::move(bytes);
  } else {
    auto frame = OpenFrame(bytes, owner->seal(), owner->About(place.file));
    if (!frame) return in_file(std::move(frame.error()));
    StoredBlock like;
    if (frame->like.backup != 0) {
      if (depth == kDepthMax) return DamagedFile("blocks refer to each other in a cycle");
      // If each base opened its own bases, a long chain would be open many times over.
      OpenBackup* const opener = Earlier(frame->like.backup) ? this : owner;
      COT_ASSIGN(like, opener->Load(frame->like, depth + 1));
      block.whole = like.whole;
    }
    auto unpacked = Unpack(*frame, like.bytes);
    const bool patched = unpacked && IsBlockPatch(*unpacked);
    if (patched) unpacked = ApplyBlockPatch(*unpacked, like.bytes);
    if (!unpacked) return in_file(std::move(unpacked.error()));
    block.bytes = std::move(*unpacked);
    if (!patched && !like.bytes.empty() && HaveTheSame(block.bytes, like.bytes))
      block.place = like.place;
  }
  const auto sound = storage::ReadBackupBlock(block.bytes);
  if (!sound) return in_file(sound.error());
  block.last = sound->last;
  return block;
}

Result<StoredBlock> BackupReader::Next() {
  if (backup_.places().between_blocks) backup_.places().between_blocks();
  for (;;) {
    COT_ASSIGN(StoredBlock block,
               backup_.Load({backup_.manifest.id, SegmentName(file_, segment_), offset_}));
    offset_ += block.stored;
    ended_ = ended_ || block.last;
    if (!block.bytes.empty() || ended_) return block;
    COT_ASSIGN(const bool more, NextSegment());
    if (!more) return block;
  }
}

Result<bool> BackupReader::NextSegment() {
  const Result<std::string> first = backup_.Read(SegmentName(file_, segment_ + 1), 0, 1);
  if (!first && !IsDamage(first.error())) return std::unexpected(first.error());
  if (!first) return false;
  ++segment_;
  offset_ = 0;
  return true;
}

Result<bool> BackupReader::Skip() {
  for (std::uint64_t from = offset_;;) {
    COT_ASSIGN(const std::string window,
               backup_.Read(SegmentName(file_, segment_), from, kWindowBytes));
    const std::size_t at = std::min(storage::FindBackupBlock(window), FindFrame(window));
    if (at == std::string::npos) {
      if (window.size() < kWindowBytes) return NextSegment();
      from += window.size() - 4;  // one may begin in the last bytes
      continue;
    }
    from += at;
    offset_ = from;
    if (Next()) {
      offset_ = from;
      return true;
    }
  }
}

Result<std::vector<std::string>> DamageOf(OpenBackup& backup, const std::string& keyspace,
                                          const BackupPart& part) {
  std::vector<std::string> damage;
  BackupReader reader(backup, part.file);
  storage::BackupDigest digest;
  std::string last_key, why;
  std::uint64_t next = 0;
  bool ended = false, erased = false;
  const auto note = [&](const std::string& before) {
    damage.push_back(fmt::format("{}: keyspace {}: keys {} {} are damaged or missing{}", part.file,
                                 keyspace,
                                 last_key.empty() ? "from the first" : "after " + KeyText(last_key),
                                 before, why.empty() ? "" : " (" + std::exchange(why, "") + ")"));
  };
  for (;;) {
    const Result<StoredBlock> stored = reader.Next();
    if (stored && stored->bytes.empty()) break;
    if (!stored && !IsDamage(stored.error())) return std::unexpected(stored.error());
    if (!stored) {
      if (why.empty()) why = stored.error().message;
      const Result<bool> more = reader.Skip();
      if (!more || !*more) break;
      continue;
    }
    const storage::BackupBlock block = *storage::ReadBackupBlock(stored->bytes);
    if (block.number != next) note("up to " + KeyText(block.first_key));
    next = block.number + 1;
    ended = block.last;
    if (!block.last_key.empty()) last_key = block.last_key;
    std::string_view records = block.records;
    while (const auto record = storage::NextRecord(records)) {
      digest.Add(*record);
      erased = erased || (keyspace == keyspace::kEventKeys && IsErasedKey(*record));
    }
  }
  if (!ended) note("up to the last");
  if (erased) digest.sum = part.digest.sum;  // the manifest has the sum from before the erasure
  if (damage.empty() && !digest.SameAs(part.digest)) {
    damage.push_back(fmt::format("{}: keyspace {}: digest mismatch: found {}, expected {}",
                                 part.file, keyspace, digest.ToText(), part.digest.ToText()));
  }
  return damage;
}

Result<std::vector<std::string>> DamageOf(OpenBackup& backup) {
  std::vector<std::string> damage = OmissionsOf(backup.manifest);
  for (const auto& earlier : backup.manifest.since) {
    const auto found = backup.Earlier(earlier.id);
    if (found) continue;
    damage.push_back(found.error().message);
    return damage;
  }
  for (const BackedUpKeyspace& keyspace : backup.manifest.keyspaces) {
    std::vector<BackupPart> parts = keyspace.parts;
    parts.insert(parts.end(), keyspace.changes.begin(), keyspace.changes.end());
    for (const BackupPart& part : parts) {
      COT_ASSIGN(std::vector<std::string> more, DamageOf(backup, keyspace.name, part));
      std::ranges::move(more, std::back_inserter(damage));
    }
  }
  return damage;
}

}  // namespace coterie::cli
