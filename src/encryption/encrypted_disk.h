#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "encryption/file_keys.h"
#include "encryption/file_locks.h"
#include "runtime/disk.h"
#include "runtime/world.h"

namespace coterie::encryption {

/// How often a task looks whether a lock of FileLocks is free.
inline constexpr Duration kLockPollInterval = 200us;

/// What all threads of a node share.
struct NodeFiles {
  explicit NodeFiles(std::string_view data_dir) : keys(data_dir) {}
  FileKeys keys;
  FileLocks locks;
};

/// A reactor's disk, on which the files that FileKeys covers are encrypted. Their users see only
/// the content, and do not notice rewrites.
///
/// Log segments are written in whole sectors. Any other file may only be appended to, replaced by
/// one write, or truncated to nothing, because overwriting it would reuse its keystream. Other
/// changes fail with kUnimplemented. The first append after reopening such a file copies it.
class EncryptedDisk final : public runtime::Disk {
 public:
  /// Makes it the disk of `world`, unless that has one for `files` already.
  static EncryptedDisk& Install(runtime::World& world, std::shared_ptr<NodeFiles> files);
  /// Null: the node has no key.
  static EncryptedDisk* Of(runtime::World& world);

  EncryptedDisk(runtime::World& world, runtime::Disk& raw, std::shared_ptr<NodeFiles> files)
      : world_(world), raw_(raw), files_(std::move(files)) {}

  runtime::World& world() const { return world_; }
  /// The underlying disk.
  runtime::Disk& raw() const { return raw_; }
  const std::shared_ptr<NodeFiles>& files() const { return files_; }

  /// Leaves the files of `directory` to `rewriter`. Call it before their owner opens them.
  runtime::Task<void> Delegate(std::string directory, std::weak_ptr<DirectoryRewriter> rewriter);

  runtime::Task<Result<std::unique_ptr<runtime::File>>> Open(std::string path, Mode mode) override;
  runtime::Task<Status> Rename(std::string from, std::string to) override;
  runtime::Task<Status> Remove(std::string path) override;
  runtime::Task<Result<std::vector<std::string>>> List(std::string path) override;
  runtime::Task<Status> MakeDir(std::string path) override { return raw_.MakeDir(std::move(path)); }
  runtime::Task<Status> SyncDir(std::string path) override { return raw_.SyncDir(std::move(path)); }
  runtime::Task<Result<bool>> Exists(std::string path) override {
    return raw_.Exists(std::move(path));
  }
  runtime::Task<Result<runtime::DiskSpace>> Space(std::string path) override {
    return raw_.Space(std::move(path));
  }
  runtime::Task<Result<std::uint32_t>> WriteUnit(std::string path) override {
    return raw_.WriteUnit(std::move(path));
  }
  runtime::Task<Result<std::unique_ptr<runtime::File>>> Lock(std::string path) override {
    return raw_.Lock(std::move(path));
  }
  runtime::FileOpener BlockingOpener() override;

 private:
  runtime::World& world_;
  runtime::Disk& raw_;
  const std::shared_ptr<NodeFiles> files_;
};

}  // namespace coterie::encryption
