#include "encryption/encrypted_disk.h"

#include <optional>
#include <utility>

#include "encryption/file_rewrite.h"
#include "encryption/mutants.h"
#include "encryption/stored_file.h"

namespace coterie::encryption {
namespace {

using runtime::Task;
using StoredPtr = std::shared_ptr<StoredFile>;

/// An open file. Its operations share it, since they may outlive the runtime::File.
struct Handle {
  Handle(EncryptedDisk& of, std::string opened_as)
      : disk(of),
        files(of.files()),
        path(std::move(opened_as)),
        lock(files->locks, path),
        generation(lock.generation()) {}

  EncryptedDisk& disk;
  const std::shared_ptr<NodeFiles> files;
  const std::string path;
  FileLocks::File lock;
  std::uint64_t generation;  // of `stored`
  StoredPtr stored;
  std::optional<std::uint64_t> end;  // of a stream's content; unknown before the first write
  bool inherits_keystream = false;  // it was opened as an encrypted stream, and has not written yet
};
using HandlePtr = std::shared_ptr<Handle>;

struct WriteInProgress {
  ~WriteInProgress() { lock.EndWrite(range); }
  FileLocks::File& lock;
  ByteRange range;
};

std::unexpected<Error> RefuseChange(const Handle& handle, std::string_view what) {
  return Fail(ErrorCode::kUnimplemented, handle.path + ": an encrypted file " + std::string(what));
}

/// The file that has the handle's name now: a rewrite may have replaced the one that was opened.
Task<Result<StoredPtr>> CurrentFile(Handle* handle) {
  const std::uint64_t generation = handle->lock.generation();
  if (generation == handle->generation || COT_ENCRYPTION_MUTANT(kKeepsOldHandle)) {
    co_return handle->stored;
  }
  const std::string path = handle->lock.path();
  if (path.empty()) co_return handle->stored;
  COT_CO_ASSIGN(StoredPtr reopened,
                co_await StoredFile::Open(&handle->disk.raw(), &handle->files->keys, path,
                                          runtime::Disk::Mode::kOpenExisting));
  if (generation > handle->generation) {
    handle->stored = std::move(reopened);
    handle->generation = generation;
  }
  co_return handle->stored;
}

/// The same for reading: another handle may have written to a blank file since.
Task<Result<StoredPtr>> ReadableFile(Handle* handle) {
  COT_CO_ASSIGN(StoredPtr stored, co_await CurrentFile(handle));
  if (stored->blank) COT_CO_TRY(co_await stored->ReadHeader(&handle->files->keys, handle->path));
  co_return stored;
}

/// Gives a reopened file a new salt before it grows. The file may come from a disk snapshot or have
/// lost its end in a crash, so the keystream beyond its end may have been used.
Task<Status> RenewKeystream(Handle* handle, std::uint64_t offset) {
  COT_CO_ASSIGN(const StoredPtr stored, co_await CurrentFile(handle));
  COT_CO_ASSIGN(const std::uint64_t size, co_await stored->Size());
  if (offset < size) co_return Ok();  // PrepareHeader replaces the salt or refuses the write
  while (!handle->lock.path().empty()) {
    COT_CO_ASSIGN(const RewriteResult result,
                  co_await RewriteFile(&handle->disk, handle->lock.path(), RewriteWhen::kAlways));
    if (result != RewriteResult::kBusy) break;
    co_await runtime::Sleep(handle->disk.world().executor(), kLockPollInterval);
  }
  co_return Ok();
}

/// Encrypts the file first if it is in plain text, so that no new data is ever added to such a
/// file. After a success, the caller must end the write.
Task<Status> BeginWrite(Handle* handle) {
  runtime::Executor& executor = handle->disk.world().executor();
  while (handle->files->keys.encrypting() && !handle->stored->blank &&
         handle->stored->cipher == nullptr && !handle->lock.path().empty()) {
    COT_CO_ASSIGN(const RewriteResult result,
                  co_await RewriteFile(&handle->disk, handle->lock.path()));
    if (result != RewriteResult::kBusy) break;
    co_await runtime::Sleep(executor, kLockPollInterval);
  }
  while (!handle->lock.TryBeginWrite()) co_await runtime::Sleep(executor, kLockPollInterval);
  co_return Ok();
}

/// Writes the header if this write needs that, and refuses a write that the cipher does not allow.
Task<Status> PrepareHeader(Handle* handle, StoredFile* stored, ByteRange range) {
  const FileKeys& keys = handle->files->keys;
  const bool blank = stored->blank;
  if (blank) {
    handle->end = 0;
    if (keys.encrypting()) COT_CO_TRY(co_await stored->WriteHeader(keys.NewCipher(handle->path)));
  }
  if (stored->cipher == nullptr) co_return Ok();
  if (stored->cipher->header().mode == CipherMode::kSectors) {
    if (range.begin % kSectorBytes != 0 || range.end % kSectorBytes != 0) {
      co_return RefuseChange(*handle, "of the log is written in whole sectors");
    }
    // An earlier process may have left the header in the page cache, marked clean by a failed sync.
    if (!blank && range.begin == 0 && !stored->header_synced) {
      co_return co_await stored->WriteHeader(stored->cipher);
    }
    co_return Ok();
  }
  if (!handle->end) {
    COT_CO_ASSIGN(handle->end, co_await stored->Size());
  }
  if (range.begin >= *handle->end) co_return Ok();
  if (range.begin != 0 || range.end < *handle->end) {
    co_return RefuseChange(*handle, "cannot be overwritten in part");
  }
  const Status written = co_await stored->WriteHeader(keys.NewCipher(handle->path));
  handle->lock.CancelRewrite();
  co_return written;
}

Task<Status> WriteContent(HandlePtr handle, std::uint64_t offset, BufferChain data, bool sync) {
  if (handle->inherits_keystream) COT_CO_TRY(co_await RenewKeystream(handle.get(), offset));
  COT_CO_TRY(co_await BeginWrite(handle.get()));
  const WriteInProgress write{handle->lock, {offset, offset + data.size()}};
  COT_CO_ASSIGN(const StoredPtr stored, co_await CurrentFile(handle.get()));
  COT_CO_TRY(co_await PrepareHeader(handle.get(), stored.get(), write.range));
  handle->inherits_keystream = false;
  const Status written = co_await stored->Write(offset, std::move(data), sync);
  // After an error, an unknown part of the keystream is used, which only the file's size tells.
  handle->end.reset();
  if (written && stored->cipher != nullptr) handle->end = write.range.end;
  co_return written;
}

Task<Status> ResizeStored(Handle* handle, StoredFile* stored, std::uint64_t size, bool truncate) {
  if (truncate && size == 0) {
    COT_CO_TRY(co_await stored->file->Truncate(0));
    stored->cipher = nullptr;
    stored->blank = true;
    co_return Ok();
  }
  const FileKeys& keys = handle->files->keys;
  CipherPtr cipher = stored->cipher;
  if (stored->blank && keys.encrypting()) cipher = keys.NewCipher(handle->path);
  if (cipher != nullptr && cipher->header().mode != CipherMode::kSectors) {
    co_return RefuseChange(*handle, "cannot be resized");
  }
  if (cipher != stored->cipher) COT_CO_TRY(co_await stored->WriteHeader(cipher));
  stored->blank = false;
  size += ContentOffsetOf(cipher);
  if (truncate) co_return co_await stored->file->Truncate(size);
  co_return co_await stored->file->Preallocate(size);
}

Task<Status> ResizeContent(HandlePtr handle, std::uint64_t size, bool truncate) {
  COT_CO_TRY(co_await BeginWrite(handle.get()));
  const WriteInProgress write{handle->lock, {}};
  COT_CO_ASSIGN(const StoredPtr stored, co_await CurrentFile(handle.get()));
  const Status resized = co_await ResizeStored(handle.get(), stored.get(), size, truncate);
  handle->lock.CancelRewrite();
  co_return resized;
}

Task<Result<std::string>> ReadContent(HandlePtr handle, std::uint64_t offset, std::size_t size) {
  COT_CO_ASSIGN(const StoredPtr stored, co_await ReadableFile(handle.get()));
  co_return co_await stored->Read(offset, size);
}

Task<Result<std::uint64_t>> SizeOfContent(HandlePtr handle) {
  COT_CO_ASSIGN(const StoredPtr stored, co_await ReadableFile(handle.get()));
  co_return co_await stored->Size();
}

// A copy is synced before it replaces a file, so it does not matter which of the two this syncs.
Task<Status> SyncContent(HandlePtr handle) {
  COT_CO_ASSIGN(const StoredPtr stored, co_await CurrentFile(handle.get()));
  co_return co_await stored->file->Sync();
}

class EncryptedFile final : public runtime::File {
 public:
  explicit EncryptedFile(HandlePtr handle) : handle_(std::move(handle)) {}

  Task<Result<std::string>> Read(std::uint64_t offset, std::size_t size) override {
    return ReadContent(handle_, offset, size);
  }
  Task<Status> Write(std::uint64_t offset, std::string data) override {
    return WriteChain(offset, BufferChain(std::move(data)));
  }
  Task<Status> WriteChain(std::uint64_t offset, BufferChain data) override {
    return WriteContent(handle_, offset, std::move(data), /*sync=*/false);
  }
  Task<Status> Sync() override { return SyncContent(handle_); }
  Task<Status> WriteAndSync(std::uint64_t offset, std::string data) override {
    return WriteChainAndSync(offset, BufferChain(std::move(data)));
  }
  Task<Status> WriteChainAndSync(std::uint64_t offset, BufferChain data) override {
    return WriteContent(handle_, offset, std::move(data), /*sync=*/true);
  }
  Task<Status> Truncate(std::uint64_t size) override {
    return ResizeContent(handle_, size, /*truncate=*/true);
  }
  Task<Status> Preallocate(std::uint64_t size) override {
    return ResizeContent(handle_, size, /*truncate=*/false);
  }
  Task<Result<std::uint64_t>> Size() override { return SizeOfContent(handle_); }

 private:
  const HandlePtr handle_;
};

Task<void> AwaitRewrites(runtime::World* world, const FileLocks::NameChange* change) {
  while (!change->ready()) co_await runtime::Sleep(world->executor(), kLockPollInterval);
}

}  // namespace

EncryptedDisk& EncryptedDisk::Install(runtime::World& world, std::shared_ptr<NodeFiles> files) {
  EncryptedDisk* const before = Of(world);
  if (before != nullptr && before->files_ == files) return *before;
  runtime::Disk& raw = before != nullptr ? before->raw_ : world.disk();
  const auto disk = std::make_shared<EncryptedDisk>(world, raw, std::move(files));
  world.SetDiskLayer(disk);
  return *disk;
}

EncryptedDisk* EncryptedDisk::Of(runtime::World& world) {
  return dynamic_cast<EncryptedDisk*>(&world.disk());
}

Task<void> EncryptedDisk::Delegate(std::string directory,
                                   std::weak_ptr<DirectoryRewriter> rewriter) {
  directory = NormalPath(directory);
  const FileLocks::NameChange change(files_->locks, directory);
  co_await AwaitRewrites(&world_, &change);
  files_->locks.SetRewriter(directory, std::move(rewriter));
}

Task<Result<std::unique_ptr<runtime::File>>> EncryptedDisk::Open(std::string path, Mode mode) {
  path = NormalPath(path);
  if (!files_->keys.Covers(path)) co_return co_await raw_.Open(std::move(path), mode);
  auto handle = std::make_shared<Handle>(*this, path);
  COT_CO_ASSIGN(handle->stored, co_await StoredFile::Open(&raw_, &files_->keys, path, mode));
  const CipherPtr& cipher = handle->stored->cipher;
  handle->inherits_keystream = cipher != nullptr && cipher->header().mode == CipherMode::kStream;
  co_return std::make_unique<EncryptedFile>(std::move(handle));
}

Task<Status> EncryptedDisk::Rename(std::string from, std::string to) {
  from = NormalPath(from);
  to = NormalPath(to);
  FileLocks::NameChange source(files_->locks, from);
  FileLocks::NameChange target(files_->locks, to);
  co_await AwaitRewrites(&world_, &source);
  co_await AwaitRewrites(&world_, &target);
  COT_CO_TRY(co_await raw_.Rename(from, to));
  if (from == to) co_return Ok();
  target.OnRemoved();
  source.OnRenamed(to);
  co_return Ok();
}

Task<Status> EncryptedDisk::Remove(std::string path) {
  if (COT_ENCRYPTION_MUTANT(kResurrectsRemovedFile)) co_return co_await raw_.Remove(path);
  FileLocks::NameChange change(files_->locks, NormalPath(path));
  co_await AwaitRewrites(&world_, &change);
  COT_CO_TRY(co_await raw_.Remove(std::move(path)));
  change.OnRemoved();
  co_return Ok();
}

Task<Result<std::vector<std::string>>> EncryptedDisk::List(std::string path) {
  COT_CO_ASSIGN(std::vector<std::string> names, co_await raw_.List(std::move(path)));
  std::erase_if(names, [](const std::string& name) { return name.starts_with(kCopyPrefix); });
  co_return names;
}

}  // namespace coterie::encryption
