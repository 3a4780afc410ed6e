#include "encryption/rewrite_pass.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "encryption/file_rewrite.h"
#include "encryption/stored_file.h"

namespace coterie::encryption {

using runtime::Task;

namespace {

constexpr std::uint64_t kVisitsPerStep = 32;

/// The size of a file that needs a rewrite; nullopt if it needs none.
Task<Result<std::optional<std::uint64_t>>> PendingBytesOf(EncryptedDisk* disk, std::string path) {
  const FileKeys& keys = disk->files()->keys;
  COT_CO_ASSIGN(const auto stored, co_await StoredFile::Open(&disk->raw(), &keys, std::move(path),
                                                             runtime::Disk::Mode::kOpenExisting));
  if (stored->blank || keys.IsCurrent(stored->cipher)) co_return std::nullopt;
  COT_CO_ASSIGN(const std::uint64_t bytes, co_await stored->Size());
  co_return std::optional(bytes);
}

bool IsFailure(const Status& status) {
  return !status && status.error().code != ErrorCode::kNotFound;
}

}  // namespace

RewritePass::RewritePass(Host host)
    : host_(std::move(host)), key_id_(host_.disk.files()->keys.ring()->keys.back().id) {}

bool RewritePass::superseded() const {
  return host_.disk.files()->keys.ring()->keys.back().id != key_id_;
}

Task<Status> RewritePass::Count() {
  rewriting_ = false;
  const Status walked = co_await Walk();
  if (superseded()) co_return walked;
  host_.progress.pending_files = counted_.pending_files;
  host_.progress.pending_bytes = counted_.pending_bytes;
  co_return walked;
}

Task<Status> RewritePass::Rewrite() {
  rewriting_ = true;
  return Walk();
}

// Depth first and from the last name on, so that the log comes first and the chunks come late.
Task<Status> RewritePass::Walk() {
  directories_ = host_.disk.files()->keys.roots();
  std::ranges::reverse(directories_);
  visited_ = 0;
  counted_ = {};
  outcome_ = Ok();
  while (!directories_.empty() && !superseded()) {
    std::string directory = std::move(directories_.back());
    directories_.pop_back();
    const Status visited = co_await VisitDirectory(std::move(directory));
    if (IsFailure(visited)) outcome_ = visited;
  }
  co_return outcome_;
}

Task<Status> RewritePass::VisitDirectory(std::string directory) {
  EncryptedDisk& disk = host_.disk;
  COT_CO_ASSIGN(const std::vector<std::string> names, co_await disk.raw().List(directory));
  // A crash may have left a rename that is visible and not durable, and its file counts as done.
  if (rewriting_) COT_CO_TRY(co_await disk.raw().SyncDir(directory));
  for (const std::string& name : names) {
    if (superseded()) break;
    const bool copy = name.starts_with(kCopyPrefix);
    const std::string path =
        NormalPath(fmt::format("{}/{}", directory, name.substr(copy ? kCopyPrefix.size() : 0)));
    if (!disk.files()->keys.Covers(path)) continue;
    Task<Status> visit = copy ? RemoveAbandonedCopy(&disk, path) : VisitEntry(path);
    const Status visited = co_await std::move(visit);
    if (IsFailure(visited)) outcome_ = visited;
    if (++visited_ % kVisitsPerStep == 0) co_await EndStep(0);
  }
  co_return Ok();
}

Task<Status> RewritePass::VisitEntry(std::string path) {
  auto pending = co_await PendingBytesOf(&host_.disk, path);
  if (!pending) {
    // A Disk cannot tell what an entry is, except that only a directory can be listed.
    const auto listed = co_await host_.disk.raw().List(path);
    if (!listed) co_return std::unexpected(std::move(pending.error()));
    directories_.push_back(std::move(path));
    co_return Ok();
  }
  if (!*pending) co_return Ok();
  if (rewriting_) co_return co_await RewritePending(std::move(path), **pending);
  ++counted_.pending_files;
  counted_.pending_bytes += **pending;
  co_return Ok();
}

Task<Status> RewritePass::RewritePending(std::string path, std::uint64_t bytes) {
  runtime::World& world = host_.disk.world();
  COT_CO_ASSIGN(const runtime::DiskSpace space, co_await host_.disk.Space(DirectoryOf(path)));
  // The copy must not take the reserve that keeps a node working on a full disk.
  if (world.conditions().Holds(ConditionKind::kDiskFull) || space.free / 2 < bytes) {
    co_return Fail(ErrorCode::kDiskFull, fmt::format("There is no space to rewrite {}.", path));
  }
  const Instant began = world.Now();
  COT_CO_ASSIGN(const RewriteResult result, co_await RewriteFile(&host_.disk, path));
  if (result == RewriteResult::kBusy || superseded()) co_return Ok();  // the next count finds it
  RewriteProgress& progress = host_.progress;
  progress.pending_files -= std::min<std::uint64_t>(progress.pending_files, 1);
  progress.pending_bytes -= std::min(progress.pending_bytes, bytes);
  progress.rewritten_bytes += bytes;
  const std::chrono::duration<double> share(static_cast<double>(bytes) /
                                            static_cast<double>(host_.bytes_per_second()));
  co_await EndStep(1);
  const Duration early = began + std::chrono::duration_cast<Duration>(share) - world.Now();
  if (early > Duration::zero()) co_await runtime::Sleep(world.executor(), early);
  co_return Ok();
}

Task<void> RewritePass::EndStep(std::uint64_t rewritten) {
  std::string position = fmt::format("{} file {}", rewriting_ ? "rewriting" : "counting", visited_);
  return host_.job.Pace({.done = rewritten,
                         .backlog = std::max(host_.progress.pending_files, counted_.pending_files),
                         .position = std::move(position)});
}

}  // namespace coterie::encryption
