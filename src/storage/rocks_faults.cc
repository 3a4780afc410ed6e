#include "storage/rocks_faults.h"

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "runtime/real/disk_faults.h"

namespace coterie::storage {
namespace {

using rocksdb::DataVerificationInfo;
using rocksdb::FSWritableFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;
using runtime::DiskOperation;

IOStatus FinishOperation(DiskOperation& operation, IOStatus status) {
  if (status.ok()) operation.Succeeded();
  return status;
}

/// RocksDB does not rename a file that it is writing, so the name is looked up once.
class FaultyRocksFile final : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  FaultyRocksFile(std::unique_ptr<FSWritableFile> file, std::string name, std::uint64_t size)
      : FSWritableFileOwnerWrapper(std::move(file)), name_(std::move(name)), size_(size) {}

  IOStatus Append(const Slice& data, const IOOptions& options, IODebugContext* debug) override {
    return Write(size_, data, [&] { return target()->Append(data, options, debug); });
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const DataVerificationInfo&,
                  IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  IOStatus PositionedAppend(const Slice& data, std::uint64_t offset, const IOOptions& options,
                            IODebugContext* debug) override {
    return Write(offset, data,
                 [&] { return target()->PositionedAppend(data, offset, options, debug); });
  }
  IOStatus PositionedAppend(const Slice& data, std::uint64_t offset, const IOOptions& options,
                            const DataVerificationInfo&, IODebugContext* debug) override {
    return PositionedAppend(data, offset, options, debug);
  }
  IOStatus Truncate(std::uint64_t size, const IOOptions& options, IODebugContext* debug) override {
    DiskOperation operation;
    operation.Truncate(name_, size);
    size_ = size;
    return FinishOperation(operation, target()->Truncate(size, options, debug));
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    DiskOperation operation;
    operation.Sync(name_);
    return FinishOperation(operation, target()->Sync(options, debug));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    DiskOperation operation;
    operation.Sync(name_);
    return FinishOperation(operation, target()->Fsync(options, debug));
  }

 private:
  IOStatus Write(std::uint64_t offset, const Slice& data, const auto& write) {
    DiskOperation operation;
    if (!operation.Write(name_, offset, data.size())) return IOStatus::NoSpace(name_);
    IOStatus status = write();
    if (status.ok()) size_ = std::max<std::uint64_t>(size_, offset + data.size());
    return FinishOperation(operation, std::move(status));
  }

  const std::string name_;
  std::uint64_t size_;
};

class FaultyRocksDirectory final : public rocksdb::FSDirectoryWrapper {
 public:
  FaultyRocksDirectory(std::unique_ptr<rocksdb::FSDirectory> directory, std::string path)
      : FSDirectoryWrapper(std::move(directory)), path_(std::move(path)) {}

  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return FsyncWithDirOptions(options, debug, rocksdb::DirFsyncOptions());
  }
  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& reason) override {
    DiskOperation operation;
    operation.SyncDirectory(path_);
    return FinishOperation(operation,
                           FSDirectoryWrapper::FsyncWithDirOptions(options, debug, reason));
  }

 private:
  const std::string path_;
};

class FaultyRocksFiles final : public rocksdb::FileSystemWrapper {
 public:
  FaultyRocksFiles() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "coterie.FaultyRocksFiles"; }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<FSWritableFile>* file, IODebugContext* debug) override {
    DiskOperation operation;
    std::string name = operation.NameOf(path);
    if (target()->FileExists(path, IOOptions(), debug).ok()) {
      operation.Truncate(name, 0);
    } else {
      operation.Create(path);
    }
    IOStatus status = target()->NewWritableFile(path, options, file, debug);
    if (status.ok()) *file = std::make_unique<FaultyRocksFile>(std::move(*file), name, 0);
    return FinishOperation(operation, std::move(status));
  }
  IOStatus ReopenWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                              std::unique_ptr<FSWritableFile>* file,
                              IODebugContext* debug) override {
    DiskOperation operation;
    operation.Create(path);
    std::uint64_t size = 0;
    IOStatus status = target()->ReopenWritableFile(path, options, file, debug);
    if (status.ok()) status = target()->GetFileSize(path, IOOptions(), &size, debug);
    if (status.ok()) {
      *file = std::make_unique<FaultyRocksFile>(std::move(*file), operation.NameOf(path), size);
    }
    return FinishOperation(operation, std::move(status));
  }
  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* directory,
                        IODebugContext* debug) override {
    IOStatus status = target()->NewDirectory(path, options, directory, debug);
    if (status.ok()) {
      *directory = std::make_unique<FaultyRocksDirectory>(std::move(*directory), path);
    }
    return status;
  }
  IOStatus CreateDir(const std::string& path, const IOOptions& options,
                     IODebugContext* debug) override {
    DiskOperation operation;
    operation.Create(path);
    return FinishOperation(operation, target()->CreateDir(path, options, debug));
  }
  IOStatus CreateDirIfMissing(const std::string& path, const IOOptions& options,
                              IODebugContext* debug) override {
    DiskOperation operation;
    operation.Create(path);
    return FinishOperation(operation, target()->CreateDirIfMissing(path, options, debug));
  }
  IOStatus LinkFile(const std::string& from, const std::string& to, const IOOptions& options,
                    IODebugContext* debug) override {
    DiskOperation operation;
    operation.Create(to);
    return FinishOperation(operation, target()->LinkFile(from, to, options, debug));
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    DiskOperation operation;
    operation.Rename(from, to);
    return FinishOperation(operation, target()->RenameFile(from, to, options, debug));
  }
  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* debug) override {
    DiskOperation operation;
    operation.Remove(path);
    return FinishOperation(operation, target()->DeleteFile(path, options, debug));
  }
  IOStatus DeleteDir(const std::string& path, const IOOptions& options,
                     IODebugContext* debug) override {
    DiskOperation operation;
    operation.Remove(path);
    return FinishOperation(operation, target()->DeleteDir(path, options, debug));
  }
};

}  // namespace

rocksdb::Env* BaseRocksEnv() {
  if (runtime::DiskFaults::Active() == nullptr) return rocksdb::Env::Default();
  // Never destroyed, because RocksDB's threads may still use it while the process exits.
  static rocksdb::Env* const faulty =
      rocksdb::NewCompositeEnv(std::make_shared<FaultyRocksFiles>()).release();
  return faulty;
}

}  // namespace coterie::storage
