#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"

namespace coterie::runtime {
class RealWorld;
}

// Where backups lie: directories of this machine, or prefixes in a bucket of an S3-compatible
// store ("s3://bucket/prefix"). Paths are the same text for both. Everything here blocks.
namespace coterie::cli {

/// A file that is there.
class StoredFile {
 public:
  virtual ~StoredFile() = default;
  /// Up to `size` bytes; shorter at its end, "" past it.
  virtual Result<std::string> Read(std::uint64_t offset, std::size_t size) = 0;
};

/// A file that is being written, from its beginning on. Given up if it goes before its end.
class NewFile {
 public:
  virtual ~NewFile() = default;
  virtual Status Append(std::string bytes) = 0;
  /// All of it is durable.
  virtual Status End() = 0;
};

/// Errors of all: kIo, kDiskFull; of a bucket ErrorCode::kLeftAlone, kPermissionDenied, and those
/// of reaching it.
class BackupPlace {
 public:
  virtual ~BackupPlace() = default;
  /// Error kNotFound.
  virtual Result<std::unique_ptr<StoredFile>> Open(const std::string& path) = 0;
  /// In the place of what has that path.
  virtual Result<std::unique_ptr<NewFile>> Create(const std::string& path) = 0;
  /// The same with a small file, of which there is all the time the old content or the new one.
  virtual Status Replace(const std::string& path, std::string content) = 0;
  /// The paths of what is directly in a directory, in order; none: there is no such.
  virtual Result<std::vector<std::string>> List(const std::string& directory) = 0;
  /// Deletes a file. It is no error if there is none.
  virtual Status Remove(const std::string& path) = 0;
};

/// Both kinds, told apart by a path's beginning.
class BackupPlaces final : public BackupPlace {
 public:
  /// `world` outlives it. `endpoint`: where the store is, "https://store.example:9000"; "": as the
  /// environment says.
  explicit BackupPlaces(runtime::RealWorld& world, std::string endpoint = {});
  ~BackupPlaces() override;

  Result<std::unique_ptr<StoredFile>> Open(const std::string& path) override;
  Result<std::unique_ptr<NewFile>> Create(const std::string& path) override;
  Status Replace(const std::string& path, std::string content) override;
  Result<std::vector<std::string>> List(const std::string& directory) override;
  Status Remove(const std::string& path) override;
  /// All of a file.
  Result<std::string> ReadWhole(const std::string& path);

  /// If set, it is called before each block of a backup is read or written. It may write blocks.
  std::function<void()> between_blocks;

 private:
  Result<BackupPlace*> Of(const std::string& path);

  runtime::RealWorld& world_;
  const std::string endpoint_;
  const std::unique_ptr<BackupPlace> disk_;
  std::unique_ptr<BackupPlace> bucket_;  // once one is named
};

bool IsInBucket(const std::string& path);
/// The same from any working directory, without a '/' at its end.
std::string FullPath(const std::string& path);
/// The directory that a path is in; of a whole bucket that itself.
std::string ParentOf(const std::string& path);

}  // namespace coterie::cli
