#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "encryption/file_keys.h"

namespace coterie::storage {

/// An open file of RocksDB that may be encrypted: the blocking counterpart of
/// encryption::StoredFile. Offsets and sizes are those of its content. Const calls are thread-safe.
/// After an error, errno is set as well.
class RocksStoredFile {
 public:
  /// `flags` are those of open(2). Without `keys`, the file counts as plain text.
  /// Errors: kNotFound, kDiskFull, kIo and the like; as FileKeys::CipherOf.
  static Result<std::unique_ptr<RocksStoredFile>> Open(const encryption::FileKeys* keys,
                                                       std::string path, int flags);
  RocksStoredFile(const RocksStoredFile&) = delete;
  RocksStoredFile& operator=(const RocksStoredFile&) = delete;
  ~RocksStoredFile();

  std::uint64_t inode() const { return inode_; }
  /// As of Open and this object's own writes.
  std::uint64_t size() const { return size_; }
  /// It has no bytes, and so no format yet.
  bool blank() const { return blank_; }
  const encryption::CipherPtr& cipher() const { return cipher_; }

  /// These return the bytes read, fewer at the file's end, or -errno.
  std::int64_t Read(std::uint64_t offset, std::size_t bytes, char* out) const;
  /// Reads only what the page cache has.
  std::int64_t ReadWithoutWaiting(std::uint64_t offset, std::size_t bytes, char* out) const;
  void ReadAhead(std::uint64_t offset, std::size_t bytes) const;
  /// As posix_fadvise for the whole file.
  void Advise(int advice) const;

  /// Requires: it is blank.
  Status WriteHeader(encryption::CipherPtr cipher);
  /// After an error, the same data may be appended again.
  Status Append(std::string_view data);
  Status Sync() const;

 private:
  RocksStoredFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  std::int64_t ReadStored(std::uint64_t offset, std::size_t bytes, char* out) const;
  Status WriteStored(std::uint64_t offset, std::string_view data) const;

  const int fd_;
  const std::string path_;
  std::uint64_t inode_ = 0;
  std::uint64_t size_ = 0;
  bool blank_ = true;
  encryption::CipherPtr cipher_;
};

/// The error of a system call on `path`.
Error SystemError(int error, std::string_view call, const std::string& path);

}  // namespace coterie::storage
