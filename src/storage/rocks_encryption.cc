// RocksDB's threads must never wait for a reactor, which may itself be waiting for them. Its files
// therefore do not use encryption::FileLocks, but mutexes that only blocking code holds.

#include "storage/rocks_encryption.h"

#include <fcntl.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>

#include <algorithm>
#include <cerrno>
#include <cstdarg>
#include <map>
#include <mutex>
#include <utility>

#include "storage/rocks_faults.h"
#include "storage/rocks_stored_file.h"
#include "storage/rocks_table_file.h"

namespace coterie::storage {
namespace {

using encryption::RewriteResult;
using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;
using rocksdb::Slice;
using StoredFilePtr = std::unique_ptr<RocksStoredFile>;

constexpr std::size_t kRocksCopyStepBytes = std::size_t{1} << 20U;
/// A sync of much more would hold up the syncs of the write-ahead log.
constexpr std::uint64_t kRocksCopySyncBytes = 8 * kRocksCopyStepBytes;

IOStatus ToIoStatus(const Error& error) {
  if (error.code == ErrorCode::kDiskFull) return IOStatus::NoSpace(error.message);
  if (error.code == ErrorCode::kNotFound) return IOStatus::PathNotFound(error.message);
  return IOStatus::IOError(error.message);
}
IOStatus ToIoStatus(const Status& status) {
  return status ? IOStatus::OK() : ToIoStatus(status.error());
}
Status FromIoStatus(const IOStatus& status) {
  if (status.ok()) return Ok();
  return FailUnknown(status.IsNoSpace() ? ErrorCode::kDiskFull : ErrorCode::kIo, status.ToString());
}

IOStatus ReadSlice(const RocksStoredFile& file, const std::string& path, std::uint64_t offset,
                   std::size_t bytes, Slice* result, char* scratch) {
  const std::int64_t read = file.Read(offset, bytes, scratch);
  *result = Slice(scratch, read < 0 ? 0 : static_cast<std::size_t>(read));
  return read < 0 ? ToIoStatus(SystemError(static_cast<int>(-read), "pread", path))
                  : IOStatus::OK();
}

class DecryptingSequentialFile final : public rocksdb::FSSequentialFile {
 public:
  DecryptingSequentialFile(StoredFilePtr file, std::string path)
      : file_(std::move(file)), path_(std::move(path)) {}
  IOStatus Read(std::size_t bytes, const IOOptions&, Slice* result, char* scratch,
                IODebugContext*) override {
    IOStatus status = ReadSlice(*file_, path_, offset_, bytes, result, scratch);
    offset_ += result->size();
    return status;
  }
  IOStatus Skip(std::uint64_t bytes) override {
    offset_ += bytes;
    return IOStatus::OK();
  }

 private:
  const StoredFilePtr file_;
  const std::string path_;
  std::uint64_t offset_ = 0;
};

class DecryptingRandomAccessFile final : public rocksdb::FSRandomAccessFile {
 public:
  DecryptingRandomAccessFile(StoredFilePtr file, std::string path)
      : file_(std::move(file)), path_(std::move(path)) {}
  IOStatus Read(std::uint64_t offset, std::size_t bytes, const IOOptions&, Slice* result,
                char* scratch, IODebugContext*) const override {
    return ReadSlice(*file_, path_, offset, bytes, result, scratch);
  }

 private:
  const StoredFilePtr file_;
  const std::string path_;
};

/// A file that RocksDB has open for writing. Its mutex is taken before that of the directory.
struct OpenRocksFile {
  std::string name;
  std::mutex mutex;
  StoredFilePtr file;  // null once it is closed
  Status failure;      // of a rewrite, after which its writes may not be durable
};

/// The files of one database, which are all in one directory.
class EncryptedRocksFiles final : public rocksdb::FileSystemWrapper,
                                  public encryption::DirectoryRewriter {
 public:
  EncryptedRocksFiles(std::shared_ptr<encryption::NodeFiles> files, std::string dir,
                      std::shared_ptr<DescriptorCache> descriptors)
      : FileSystemWrapper(BaseRocksEnv()->GetFileSystem()),
        files_(std::move(files)),
        dir_(std::move(dir)),
        descriptors_(std::move(descriptors)) {}
  const char* Name() const override { return "coterie.EncryptedRocksFiles"; }

  IOStatus NewSequentialFile(const std::string& path, const FileOptions&,
                             std::unique_ptr<rocksdb::FSSequentialFile>* out,
                             IODebugContext*) override {
    return OpenReader<DecryptingSequentialFile>(path, out);
  }
  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions&,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                               IODebugContext*) override {
    return OpenReader<DecryptingRandomAccessFile>(path, out);
  }
  IOStatus NewWritableFile(const std::string& path, const FileOptions&,
                           std::unique_ptr<rocksdb::FSWritableFile>* out,
                           IODebugContext*) override {
    return OpenWriter(path, O_TRUNC, out);
  }
  IOStatus ReopenWritableFile(const std::string& path, const FileOptions&,
                              std::unique_ptr<rocksdb::FSWritableFile>* out,
                              IODebugContext*) override {
    return OpenWriter(path, 0, out);
  }
  IOStatus ReuseWritableFile(const std::string& path, const std::string&, const FileOptions&,
                             std::unique_ptr<rocksdb::FSWritableFile>*, IODebugContext*) override {
    return IOStatus::NotSupported(path, "an encrypted file cannot be overwritten");
  }
  IOStatus NewRandomRWFile(const std::string& path, const FileOptions&,
                           std::unique_ptr<rocksdb::FSRandomRWFile>*, IODebugContext*) override {
    return IOStatus::NotSupported(path, "an encrypted file cannot be overwritten");
  }
  IOStatus GetFileSize(const std::string& path, const IOOptions& options, std::uint64_t* size,
                       IODebugContext* debug) override {
    if (!files_->keys.Covers(encryption::NormalPath(path))) {
      return target()->GetFileSize(path, options, size, debug);
    }
    const Result<StoredFilePtr> file = RocksStoredFile::Open(&files_->keys, path, O_RDONLY);
    *size = file ? (*file)->size() : 0;
    return file ? IOStatus::OK() : ToIoStatus(file.error());
  }
  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* debug) override {
    const std::scoped_lock lock(mutex_);
    OnNameChange(path);
    return target()->DeleteFile(path, options, debug);
  }
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    const std::scoped_lock lock(mutex_);
    OnNameChange(from);
    OnNameChange(to);
    return target()->RenameFile(from, to, options, debug);
  }

  Result<RewriteResult> Rewrite(const std::string& name) override;
  void RemoveAbandonedCopy(const std::string& name) override {
    const std::scoped_lock lock(mutex_);
    if (!rewrites_.contains(name)) RemoveCopy(name);
  }

  /// These require the file's mutex.
  Status Append(OpenRocksFile& open, std::string_view data);
  void Close(OpenRocksFile& open);

 private:
  template <class Reader, class Base>
  IOStatus OpenReader(const std::string& path, std::unique_ptr<Base>* out) const {
    Result<StoredFilePtr> file = RocksStoredFile::Open(&files_->keys, path, O_RDONLY);
    if (!file) return ToIoStatus(file.error());
    *out = std::make_unique<Reader>(std::move(*file), path);
    return IOStatus::OK();
  }
  IOStatus OpenWriter(const std::string& path, int flags,
                      std::unique_ptr<rocksdb::FSWritableFile>* out);
  void OnNameChange(const std::string& path);
  Result<RewriteResult> Replace(const std::string& name, OpenRocksFile* open);
  Result<RewriteResult> CopyAndRename(const std::string& name, OpenRocksFile* open);
  Result<StoredFilePtr> Copy(const RocksStoredFile& source, const std::string& path) const;
  void RemoveCopy(const std::string& name) const;
  Status SyncDirectory() const;

  const std::shared_ptr<encryption::NodeFiles> files_;
  const std::string dir_;
  const std::shared_ptr<DescriptorCache> descriptors_;
  std::mutex mutex_;  // for the maps, and held across each change of a name
  std::map<std::string, std::shared_ptr<OpenRocksFile>> writers_;
  std::map<std::string, bool> rewrites_;  // true: it is cancelled
};

class EncryptingWritableFile final : public rocksdb::FSWritableFile {
 public:
  EncryptingWritableFile(EncryptedRocksFiles& files, std::shared_ptr<OpenRocksFile> open)
      : files_(files), open_(std::move(open)), size_(open_->file->size()) {}
  ~EncryptingWritableFile() override {
    const std::scoped_lock lock(open_->mutex);
    files_.Close(*open_);
  }

  IOStatus Append(const Slice& data, const IOOptions&, IODebugContext*) override {
    const std::scoped_lock lock(open_->mutex);
    const Status written = files_.Append(*open_, data.ToStringView());
    if (written) size_ += data.size();
    return ToIoStatus(written);
  }
  IOStatus Append(const Slice& data, const IOOptions& options, const rocksdb::DataVerificationInfo&,
                  IODebugContext* debug) override {
    return Append(data, options, debug);
  }
  IOStatus PositionedAppend(const Slice& data, std::uint64_t offset, const IOOptions& options,
                            IODebugContext* debug) override {
    return offset == size_ ? Append(data, options, debug) : OnlyAppends();
  }
  IOStatus PositionedAppend(const Slice& data, std::uint64_t offset, const IOOptions& options,
                            const rocksdb::DataVerificationInfo&, IODebugContext* debug) override {
    return PositionedAppend(data, offset, options, debug);
  }
  IOStatus Truncate(std::uint64_t size, const IOOptions&, IODebugContext*) override {
    return size == size_ ? IOStatus::OK() : OnlyAppends();
  }
  IOStatus Flush(const IOOptions&, IODebugContext*) override { return IOStatus::OK(); }
  IOStatus Sync(const IOOptions&, IODebugContext*) override {
    const std::scoped_lock lock(open_->mutex);
    if (!open_->failure || open_->file == nullptr) return ToIoStatus(open_->failure);
    return ToIoStatus(open_->file->Sync());
  }
  IOStatus Close(const IOOptions&, IODebugContext*) override {
    const std::scoped_lock lock(open_->mutex);
    files_.Close(*open_);
    return IOStatus::OK();
  }
  std::uint64_t GetFileSize(const IOOptions&, IODebugContext*) override { return size_; }

 private:
  IOStatus OnlyAppends() const {
    return IOStatus::NotSupported(open_->name, "an encrypted file can only be appended to");
  }

  EncryptedRocksFiles& files_;
  const std::shared_ptr<OpenRocksFile> open_;
  std::uint64_t size_;
};

IOStatus EncryptedRocksFiles::OpenWriter(const std::string& path, int flags,
                                         std::unique_ptr<rocksdb::FSWritableFile>* out) {
  const auto open = std::make_shared<OpenRocksFile>();
  open->name = encryption::BaseNameOf(path);
  std::unique_ptr<rocksdb::FSWritableFile> writable;
  {
    const std::scoped_lock lock(mutex_);
    OnNameChange(path);
    Result<StoredFilePtr> file =
        RocksStoredFile::Open(&files_->keys, path, O_RDWR | O_CREAT | flags);
    if (!file) return ToIoStatus(file.error());
    open->file = std::move(*file);
    writable = std::make_unique<EncryptingWritableFile>(*this, open);
    writers_[open->name] = open;
  }
  *out = std::move(writable);  // which may close an earlier file, and so take the mutex
  return IOStatus::OK();
}

/// Requires the mutex.
void EncryptedRocksFiles::OnNameChange(const std::string& path) {
  const std::string name(encryption::BaseNameOf(path));
  writers_.erase(name);
  if (const auto rewrite = rewrites_.find(name); rewrite != rewrites_.end()) rewrite->second = true;
}

Status EncryptedRocksFiles::Append(OpenRocksFile& open, std::string_view data) {
  if (!open.failure) return open.failure;
  if (open.file == nullptr) return Fail(ErrorCode::kIo, open.name + " is closed");
  if (files_->keys.encrypting() && open.file->cipher() == nullptr) {
    if (open.file->blank()) {
      COT_TRY(open.file->WriteHeader(files_->keys.NewCipher(open.name)));
    } else {
      COT_TRY(Replace(open.name, &open));
    }
  }
  return open.file->Append(data);
}

void EncryptedRocksFiles::Close(OpenRocksFile& open) {
  if (open.file == nullptr) return;
  open.file.reset();
  const std::scoped_lock lock(mutex_);
  const auto found = writers_.find(open.name);
  if (found != writers_.end() && found->second.get() == &open) writers_.erase(found);
}

Result<RewriteResult> EncryptedRocksFiles::Rewrite(const std::string& name) {
  std::shared_ptr<OpenRocksFile> open;
  {
    const std::scoped_lock lock(mutex_);
    if (const auto found = writers_.find(name); found != writers_.end()) open = found->second;
  }
  if (open == nullptr) return Replace(name, nullptr);
  const std::scoped_lock lock(open->mutex);
  return Replace(name, open.get());
}

/// `open`: the file's writer, whose mutex the caller holds; null if it has none.
Result<RewriteResult> EncryptedRocksFiles::Replace(const std::string& name, OpenRocksFile* open) {
  {
    const std::scoped_lock lock(mutex_);
    const auto writer = writers_.find(name);
    const bool same = (writer == writers_.end() ? nullptr : writer->second.get()) == open;
    if (!same || !rewrites_.emplace(name, false).second) return RewriteResult::kBusy;
  }
  Result<RewriteResult> result = CopyAndRename(name, open);
  if (result != RewriteResult::kRewritten) RemoveCopy(name);
  const std::scoped_lock lock(mutex_);
  rewrites_.erase(name);
  return result;
}

Result<RewriteResult> EncryptedRocksFiles::CopyAndRename(const std::string& name,
                                                         OpenRocksFile* open) {
  const std::string path = dir_ + "/" + name;
  Result<StoredFilePtr> opened = RocksStoredFile::Open(&files_->keys, path, O_RDONLY);
  if (!opened && opened.error().code == ErrorCode::kNotFound) return RewriteResult::kUnneeded;
  COT_ASSIGN(const StoredFilePtr source, std::move(opened));
  if (source->blank() || files_->keys.IsCurrent(source->cipher())) return RewriteResult::kUnneeded;
  // A failed append may have left bytes behind the end that its writer knows.
  COT_ASSIGN(StoredFilePtr copy, Copy(open != nullptr ? *open->file : *source, path));
  {
    const std::scoped_lock lock(mutex_);
    if (rewrites_.at(name)) return RewriteResult::kBusy;
    COT_TRY(FromIoStatus(
        target()->RenameFile(encryption::CopyPathOf(path), path, IOOptions(), nullptr)));
  }
  descriptors_->Evict(source->inode());
  const Status synced = SyncDirectory();
  if (open != nullptr) {
    open->file = std::move(copy);
    if (!synced) open->failure = FailUnknown(ErrorCode::kSyncFailed, synced.error().message);
  }
  COT_TRY(Status(synced));
  return RewriteResult::kRewritten;
}

Result<StoredFilePtr> EncryptedRocksFiles::Copy(const RocksStoredFile& source,
                                                const std::string& path) const {
  COT_ASSIGN(StoredFilePtr copy, RocksStoredFile::Open(nullptr, encryption::CopyPathOf(path),
                                                       O_RDWR | O_CREAT | O_TRUNC));
  COT_TRY(copy->WriteHeader(files_->keys.NewCipher(path)));
  std::string buffer;
  while (copy->size() < source.size()) {
    buffer.resize(std::min<std::uint64_t>(source.size() - copy->size(), kRocksCopyStepBytes));
    const std::int64_t read = source.Read(copy->size(), buffer.size(), buffer.data());
    if (std::cmp_not_equal(read, buffer.size())) {
      return std::unexpected(SystemError(read < 0 ? static_cast<int>(-read) : EIO, "pread", path));
    }
    COT_TRY(copy->Append(buffer));
    if (copy->size() % kRocksCopySyncBytes == 0) COT_TRY(copy->Sync());
  }
  COT_TRY(copy->Sync());
  return copy;
}

void EncryptedRocksFiles::RemoveCopy(const std::string& name) const {
  const std::string path = encryption::CopyPathOf(dir_ + "/" + name);
  target()->DeleteFile(path, IOOptions(), nullptr).PermitUncheckedError();
}

Status EncryptedRocksFiles::SyncDirectory() const {
  std::unique_ptr<rocksdb::FSDirectory> directory;
  COT_TRY(FromIoStatus(target()->NewDirectory(dir_, IOOptions(), &directory, nullptr)));
  return FromIoStatus(directory->Fsync(IOOptions(), nullptr));
}

class SilentRocksLogger final : public rocksdb::Logger {
 public:
  void Logv(const char*, va_list) override {}
  void Logv(const rocksdb::InfoLogLevel, const char*, va_list) override {}
};

}  // namespace

RocksEncryption EncryptRocksFiles(std::shared_ptr<encryption::NodeFiles> files, std::string dir,
                                  std::shared_ptr<DescriptorCache> descriptors) {
  const auto system = std::make_shared<EncryptedRocksFiles>(std::move(files), std::move(dir),
                                                            std::move(descriptors));
  return {.env = rocksdb::NewCompositeEnv(system), .rewriter = system};
}

void DisableInfoLog(rocksdb::Options& options) {
  options.info_log = std::make_shared<SilentRocksLogger>();
}

}  // namespace coterie::storage
