#include "encryption/file_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/contains.h"

namespace coterie::encryption {
namespace {

/// What a node creates at the top of its data directory, besides chunks, audit logs and spill
/// files. Operators keep their own files there too, such as certificates, which must stay as they
/// are. test/security/e2e_encryption.py fails if a node writes a file that is missing here.
constexpr std::string_view kNodeEntries[] = {
    "birth",       "births", "book",          "cells",        "chunk-dirs",  "damaged",   "groups",
    "identity",    "jobs",   "joining",       "lanes",        "log-archive", "lost",      "map",
    "node-key",    "pbft",   "peer-keys",     "rebuild-plan", "rebuilds",    "registers", "removed",
    "shard-table", "shards", "streams-large", "vouchers",     "wal"};

/// None of these has users' data. Opening RocksDB's lock file a second time would release the lock.
constexpr std::string_view kPlainNames[] = {"LOCK", "lost+found", "wal.end"};

std::string_view WithoutTmp(std::string_view name) {
  constexpr std::string_view kSuffix = ".tmp";
  if (name.ends_with(kSuffix)) name.remove_suffix(kSuffix.size());
  return name;
}

CipherMode ModeOf(std::string_view path) {
  const std::string_view name = BaseNameOf(path);
  const bool segment = name.starts_with("wal-") || name.starts_with("recycled-");
  return segment && name.ends_with(".log") ? CipherMode::kSectors : CipherMode::kStream;
}

}  // namespace

std::string NormalPath(std::string_view path) {
  std::string normal;
  normal.reserve(path.size());
  for (const char c : path) {
    if (c != '/' || !normal.ends_with('/')) normal.push_back(c);
  }
  if (normal.size() > 1 && normal.ends_with('/')) normal.pop_back();
  return normal;
}

bool IsWithin(std::string_view path, std::string_view directory) {
  return path.starts_with(directory) &&
         (path.size() == directory.size() || path[directory.size()] == '/' || directory == "/");
}

std::string_view BaseNameOf(std::string_view path) { return path.substr(path.rfind('/') + 1); }

std::string DirectoryOf(std::string_view path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string_view::npos) return ".";
  return std::string(path.substr(0, std::max<std::size_t>(slash, 1)));
}

std::string CopyPathOf(std::string_view path) {
  return fmt::format("{}/{}{}", DirectoryOf(path), kCopyPrefix, BaseNameOf(path));
}

FileKeys::FileKeys(std::string_view data_dir)
    : data_dir_(NormalPath(data_dir)),
      chunk_dirs_(std::make_shared<const Directories>(1, NormalPath(data_dir_ + "/chunks"))) {}

void FileKeys::AddChunkDirectory(std::string_view directory) {
  Directories all = *chunk_dirs_.load();
  std::string normal = NormalPath(directory);
  if (!RangeContains(all, normal)) all.push_back(std::move(normal));
  chunk_dirs_ = std::make_shared<const Directories>(std::move(all));
}

std::vector<std::string> FileKeys::roots() const {
  Directories all = *chunk_dirs_.load();
  all.front() = data_dir_;
  return all;
}

bool FileKeys::Covers(std::string_view path) const {
  const std::string_view name = BaseNameOf(path);
  if (RangeContains(kPlainNames, name)) return false;
  const std::shared_ptr<const Directories> chunk_dirs = chunk_dirs_.load();
  for (const std::string& directory : *chunk_dirs) {
    // Any node must be able to read whose disk it is.
    if (IsWithin(path, directory)) return WithoutTmp(name) != "owner";
  }
  if (!IsWithin(path, data_dir_)) return false;
  path.remove_prefix(data_dir_.size());
  if (path.starts_with('/')) path.remove_prefix(1);
  const std::string_view top = WithoutTmp(path.substr(0, path.find('/')));
  return RangeContains(kNodeEntries, top) || top.starts_with("audit.log") ||
         top.starts_with("spill-");
}

CipherPtr FileKeys::NewCipher(std::string_view path) const {
  const std::shared_ptr<const KeyRing> keys = ring();
  const DataKey& key = keys->keys.back();
  return std::make_shared<const FileCipher>(FileHeader::Create(ModeOf(path), key.id), key.secret);
}

Result<CipherPtr> FileKeys::CipherOf(std::string_view path, std::string_view head) const {
  std::optional<FileHeader> header = FileHeader::Parse(head);
  if (!header) return nullptr;
  const std::shared_ptr<const KeyRing> keys = ring();
  if (const DataKey* const key = keys == nullptr ? nullptr : keys->Find(header->key_id)) {
    return std::make_shared<const FileCipher>(std::move(*header), key->secret);
  }
  // A fragment from before encryption begins with a user's bytes, which may be an encrypted file.
  const std::shared_ptr<const Directories> chunk_dirs = chunk_dirs_.load();
  for (const std::string& directory : *chunk_dirs) {
    if (IsWithin(path, directory)) return nullptr;
  }
  return Fail(ErrorCode::kEncryptionKey,
              fmt::format("{} is encrypted with data key {:016x}, which is not in {}. Restore that "
                          "file, or replace the node.",
                          path, header->key_id, KeyRingPath(data_dir_)));
}

bool FileKeys::IsCurrent(const CipherPtr& cipher) const {
  return cipher != nullptr && cipher->header().key_id == ring()->keys.back().id;
}

}  // namespace coterie::encryption
