#include "encryption/file_rewrite.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <tuple>
#include <utility>

#include "base/knob.h"
#include "encryption/mutants.h"
#include "encryption/stored_file.h"

namespace coterie::encryption {
namespace {

using runtime::Task;

constexpr Knob kCopiedSectorsPerStep("encryption.copied_sectors", 512, 8);
/// A sync of much more would hold up the syncs of the write-ahead log.
constexpr std::uint64_t kCopyUnsyncedBytesMax = std::uint64_t{4} << 20U;
/// Each round has less to copy than the one before, and only the last makes the writer wait.
constexpr int kCatchUpRounds = 2;

class Rewrite {
 public:
  Rewrite(EncryptedDisk& disk, std::string path, FileLocks::File& claim, const StoredFile& source)
      : disk_(disk), path_(std::move(path)), claim_(claim), source_(source) {}

  Task<Result<RewriteResult>> Run();

 private:
  Task<Status> CopyAndSync(ByteRange range);
  Task<Status> CopyWritten();
  Task<Status> Replace();

  EncryptedDisk& disk_;
  const std::string path_;
  FileLocks::File& claim_;
  const StoredFile& source_;
  std::shared_ptr<StoredFile> copy_;
};

/// Stops early if the rewrite is cancelled.
Task<Status> Rewrite::CopyAndSync(ByteRange range) {
  const std::size_t unit = copy_->cipher->alignment();
  range = {range.begin / unit * unit, (range.end + unit - 1) / unit * unit};
  std::uint64_t unsynced = 0;
  while (!range.empty() && !claim_.cancelled()) {
    const std::size_t wanted = std::min<std::uint64_t>(
        range.end - range.begin, kCopiedSectorsPerStep.value() * kSectorBytes);
    COT_CO_ASSIGN(std::string bytes, co_await source_.Read(range.begin, wanted));
    const bool ended = bytes.size() < wanted;
    COT_CO_TRY(co_await copy_->Write(range.begin, BufferChain(std::move(bytes)), /*sync=*/false));
    if (ended) break;
    range.begin += wanted;
    unsynced += wanted;
    if (unsynced < kCopyUnsyncedBytesMax) continue;
    unsynced = 0;
    COT_CO_TRY(co_await copy_->file->Sync());
  }
  if (claim_.cancelled() || COT_ENCRYPTION_MUTANT(kRenamesUnsyncedCopy)) co_return Ok();
  co_return co_await copy_->file->Sync();
}

Task<Status> Rewrite::CopyWritten() {
  const ByteRange written = claim_.TakeWritten();
  if (written.empty() || COT_ENCRYPTION_MUTANT(kIgnoresConcurrentWrites)) co_return Ok();
  co_return co_await CopyAndSync(written);
}

Task<Status> Rewrite::Replace() {
  COT_CO_TRY(co_await disk_.raw().Rename(CopyPathOf(path_), path_));
  if (COT_ENCRYPTION_MUTANT(kSkipsDirectorySync)) co_return Ok();
  const Status synced = co_await disk_.raw().SyncDir(DirectoryOf(path_));
  // The log, or a segment file of streams, would rely on writes that a power failure may take back.
  if (!synced &&
      (copy_->cipher->header().mode == CipherMode::kSectors || path_.ends_with(".seg"))) {
    disk_.world().Crash(Describe(synced.error()));
  }
  co_return synced;
}

Task<Result<RewriteResult>> Rewrite::Run() {
  const FileKeys& keys = disk_.files()->keys;
  COT_CO_TRY(co_await disk_.raw().Remove(CopyPathOf(path_)));
  COT_CO_ASSIGN(copy_, co_await StoredFile::Open(&disk_.raw(), &keys, CopyPathOf(path_),
                                                 runtime::Disk::Mode::kCreate));
  COT_CO_TRY(co_await copy_->WriteHeader(keys.NewCipher(path_)));
  COT_CO_ASSIGN(const std::uint64_t size, co_await source_.Size());
  COT_CO_TRY(co_await CopyAndSync({0, size}));
  for (int round = 0; round < kCatchUpRounds; ++round) COT_CO_TRY(co_await CopyWritten());
  if (claim_.cancelled()) co_return RewriteResult::kBusy;
  while (!claim_.Freeze()) co_await runtime::Sleep(disk_.world().executor(), kLockPollInterval);
  COT_CO_TRY(co_await CopyWritten());
  if (claim_.cancelled()) co_return RewriteResult::kBusy;
  COT_CO_TRY(co_await Replace());
  co_return RewriteResult::kRewritten;
}

Task<Result<RewriteResult>> RewriteOffReactor(runtime::World* world,
                                              std::shared_ptr<DirectoryRewriter> rewriter,
                                              std::string name) {
  const auto result = std::make_shared<Result<RewriteResult>>(RewriteResult::kBusy);
  std::function<void()> work = [result, rewriter, name] { *result = rewriter->Rewrite(name); };
  co_await world->Offload(std::move(work));
  co_return std::move(*result);
}

}  // namespace

Task<Result<RewriteResult>> RewriteFile(EncryptedDisk* disk, std::string path, RewriteWhen when) {
  NodeFiles& files = *disk->files();
  FileLocks::File claim(files.locks, path);
  if (!claim.TryClaim()) co_return RewriteResult::kBusy;
  if (auto rewriter = files.locks.RewriterOf(DirectoryOf(path))) {
    co_return co_await RewriteOffReactor(&disk->world(), std::move(rewriter),
                                         std::string(BaseNameOf(path)));
  }
  auto source = co_await StoredFile::Open(&disk->raw(), &files.keys, path,
                                          runtime::Disk::Mode::kOpenExisting);
  if (!source && source.error().code == ErrorCode::kNotFound) co_return RewriteResult::kUnneeded;
  if (!source) co_return std::unexpected(std::move(source.error()));
  const StoredFile& stored = **source;
  if (stored.blank || (when == RewriteWhen::kKeyIsOld && files.keys.IsCurrent(stored.cipher)))
    co_return RewriteResult::kUnneeded;
  Rewrite rewrite(*disk, path, claim, stored);
  const Result<RewriteResult> result = co_await rewrite.Run();
  if (result != RewriteResult::kRewritten) {
    std::ignore = co_await disk->raw().Remove(CopyPathOf(path));
  }
  co_return result;
}

Task<Status> RemoveAbandonedCopy(EncryptedDisk* disk, std::string path) {
  FileLocks& locks = disk->files()->locks;
  FileLocks::File claim(locks, path);
  if (!claim.TryClaim()) co_return Ok();
  const std::shared_ptr<DirectoryRewriter> rewriter = locks.RewriterOf(DirectoryOf(path));
  if (rewriter == nullptr) co_return co_await disk->raw().Remove(CopyPathOf(path));
  std::function<void()> work = [rewriter, name = std::string(BaseNameOf(path))] {
    rewriter->RemoveAbandonedCopy(name);
  };
  co_await disk->world().Offload(std::move(work));
  co_return Ok();
}

}  // namespace coterie::encryption
