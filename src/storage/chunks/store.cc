#include "storage/chunks/store.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "runtime/log_syncs.h"
#include "runtime/writeback.h"
#include "storage/chunks/mutants.h"

#include "base/coding.h"

namespace coterie::chunks {
namespace {

using runtime::Task;
using Mode = runtime::Disk::Mode;

constexpr std::size_t kPoolThreadsMax = 3;
/// Small objects and ranges are small requests themselves.
constexpr std::uint32_t kUnpacedFrames = 2;
/// Of the transactions that record a chunk and its object. Uploads must not yield to those.
constexpr std::int64_t kLogSyncsOfChunk = 8;
/// More than the node's own reserve, so that uploads stop before the other keyspaces do.
constexpr std::uint64_t kReserveShare = 10;
constexpr std::uint64_t kReserveBytesMax = 4ull << 30;
/// An empty file beside a fragment. The fragment stays, since its other frames may be needed.
constexpr std::string_view kCorruptSuffix = ".corrupt";

}  // namespace

std::string FragmentName::FileName() const { return fmt::format("{}-{:016x}", Hex(chunk), id); }

Task<bool> FragmentFile::BeginFrame() {
  if (++frames_ <= kUnpacedFrames) co_return false;
  // Unlike a yield, a timer lets the event loop poll its sockets before it goes on. So an iteration
  // handles at most one frame of each transfer.
  co_await runtime::Sleep(store_.world_.executor(), Duration(1));
  co_return store_.pacer_.IsLogBusy(store_.world_.Now(), runtime::LogSyncs());
}

Task<Result<bool>> FragmentFile::Write(std::string bytes, std::size_t sync_every) {
  const auto permit = co_await store_.pool_.Acquire(1);
  const std::uint64_t offset = std::exchange(size_, size_ + bytes.size());
  store_.written_bytes_.Add(bytes.size());
  COT_CO_TRY(co_await file_->Write(offset, std::move(bytes)));
  if (size_ - synced_ < sync_every) co_return false;
  synced_ = size_;
  // The log's own syncs flush the device's cache during small steps, and Seal does at the end.
  const bool small = sync_every < IoPacer::kStepBytesMax;
  Task<Status> step = small ? runtime::WriteBackOrSync(*file_) : file_->Sync();
  COT_CO_TRY(co_await std::move(step));
  co_return true;
}

Task<Status> FragmentFile::Append(std::string frame) {
  if (const bool paced = co_await BeginFrame(); !paced) {
    COT_CO_TRY(co_await Write(std::move(frame), IoPacer::kStepBytesMax));
    co_return Ok();
  }
  runtime::World& world = store_.world_;
  const auto permit = co_await store_.paced_writes_.Acquire(1);
  for (std::string_view rest = frame; !rest.empty();) {
    const std::size_t step = store_.pacer_.step_bytes();
    // The checksums go with the last part.
    const std::size_t size = rest.size() <= step + kFrameTrailerBytes ? rest.size() : step;
    const Instant began = world.BootNow();
    COT_CO_ASSIGN(const bool synced, co_await Write(std::string(rest.substr(0, size)), step));
    rest.remove_prefix(size);
    if (synced)
      co_await runtime::Sleep(world.executor(), store_.pacer_.AfterSync(world.BootNow() - began));
  }
  co_return Ok();
}

Task<Status> FragmentFile::Seal() {
  if (COT_FILES_MUTANT(kSealWithoutSync)) co_return Ok();
  const auto permit = co_await store_.pool_.Acquire(1);
  COT_CO_TRY(co_await file_->Sync());
  co_return co_await store_.world_.disk().SyncDir(directory_);
}

Task<Result<std::string>> FragmentFile::Read(std::uint32_t frame) {
  if (const bool paced = co_await BeginFrame(); !paced) co_return co_await ReadChecked(frame);
  runtime::World& world = store_.world_;
  const auto permit = co_await store_.paced_reads_.Acquire(1);
  const Instant began = world.BootNow();
  Result<std::string> bytes = co_await ReadChecked(frame);
  co_await runtime::Sleep(world.executor(), IoPacer::AfterRead(world.BootNow() - began));
  co_return bytes;
}

Task<Result<std::string>> FragmentFile::ReadChecked(std::uint32_t frame) {
  const auto permit = co_await store_.pool_.Acquire(1);
  Result<std::string> bytes = co_await file_->Read(std::uint64_t{frame} * kFrameBytes, kFrameBytes);
  if (bytes &&
      (IsIntact(*bytes, {name_.chunk, name_.role, frame}) || COT_FILES_MUTANT(kTrustDisk))) {
    store_.read_bytes_.Add(bytes->size());
    co_return bytes;
  }
  runtime::World& world = store_.world_;
  const std::string path = directory_ + "/" + name_.FileName();
  if (const auto marked =
          co_await world.disk().Open(path + std::string(kCorruptSuffix), Mode::kCreate)) {
    world.metrics().counter(Metric::kChunkEvents, {"corrupt"}).Add();
    world.log().Warn("files", "{}: frame {} {}; the fragment will be rebuilt", path, frame,
                     bytes ? "fails its checksum" : "cannot be read");
  }
  co_return Fail(ErrorCode::kCorruptState, path);
}

Store::Store(runtime::World& world, const std::vector<std::string>& disks, std::uint64_t reserve,
             const std::vector<std::string>& former)
    : world_(world),
      disks_(disks),
      writable_(disks.size()),
      reserve_(reserve),
      pool_(world.executor(), kPoolThreadsMax),
      read_bytes_(world.metrics().counter(Metric::kChunkIoBytes, {"read"})),
      written_bytes_(world.metrics().counter(Metric::kChunkIoBytes, {"write"})) {
  disks_.insert(disks_.end(), former.begin(), former.end());
}

std::uint64_t Store::ReserveOf(std::uint64_t total) const {
  return reserve_ + std::min(total / kReserveShare, kReserveBytesMax);
}

std::string Store::DirectoryOf(std::size_t disk, std::uint64_t generation, char partition) const {
  return fmt::format("{}/{}/{}", disks_[disk], generation, partition);
}

/// Creates the directory, and returns the bytes that the disk can still take.
Task<Result<std::uint64_t>> Store::Prepare(std::size_t disk, std::string directory) {
  Result<runtime::DiskSpace> space = co_await world_.disk().Space(directory);
  if (!space || !durable_directories_.contains(directory)) {
    COT_CO_TRY(co_await world_.disk().MakeDir(directory));
    // Up to the parent of the configured directory, which may be new as well.
    std::string parent = directory;
    for (int level = 0; level < 4 && parent.rfind('/') + 1 > 1; ++level) {
      parent.resize(parent.rfind('/'));
      const Status synced = co_await world_.disk().SyncDir(parent);
      if (parent.size() >= disks_[disk].size()) COT_CO_TRY(synced);
    }
    COT_CO_ASSIGN(space, co_await world_.disk().Space(directory));
    durable_directories_.insert(std::move(directory));
  }
  const std::uint64_t reserve = ReserveOf(space->total);
  if (space->free <= reserve) co_return Fail(ErrorCode::kDiskFull, disks_[disk]);
  co_return space->free - reserve;
}

Task<Result<std::unique_ptr<FragmentFile>>> Store::Create(FragmentName name) {
  runtime::LogSyncs() -= kLogSyncsOfChunk;
  const auto permit = co_await pool_.Acquire(1);
  const std::string file_name = name.FileName();
  std::vector<std::string> usable;  // the drawn one first
  std::uint64_t free = 0;
  Error error;
  for (std::size_t disk = 0; disk < writable_; ++disk) {
    std::string directory = DirectoryOf(disk, name.generation, file_name.front());
    const Result<std::uint64_t> space = co_await Prepare(disk, directory);
    if (!space) {
      error = space.error();
      continue;
    }
    free += *space;
    usable.insert(world_.random().Below(free) < *space ? usable.begin() : usable.end(),
                  std::move(directory));
  }
  for (const std::string& directory : usable) {
    auto file =
        co_await world_.disk().Open(fmt::format("{}/{}", directory, file_name), Mode::kCreate);
    if (file) co_return std::make_unique<FragmentFile>(*this, name, directory, std::move(*file));
    durable_directories_.erase(directory);
    error = file.error();
  }
  co_return std::unexpected(error);
}

Task<Result<std::unique_ptr<FragmentFile>>> Store::Open(FragmentName name) {
  const std::string file_name = name.FileName();
  for (std::size_t disk = 0; disk < disks_.size(); ++disk) {
    const std::string directory = DirectoryOf(disk, name.generation, file_name.front());
    auto file = co_await world_.disk().Open(fmt::format("{}/{}", directory, file_name),
                                            Mode::kOpenExisting);
    if (file) co_return std::make_unique<FragmentFile>(*this, name, directory, std::move(*file));
    if (file.error().code == ErrorCode::kNoDescriptors) co_return std::unexpected(file.error());
  }
  co_return Fail(ErrorCode::kNotFound, file_name);
}

Task<Store::Listing> Store::List(std::uint64_t generation, unsigned partition) {
  Listing listing;
  for (std::size_t disk = 0; disk < disks_.size(); ++disk) {
    auto names =
        co_await world_.disk().List(DirectoryOf(disk, generation, "0123456789abcdef"[partition]));
    if (!names) continue;
    for (std::string& name : *names) {
      const bool corrupt = name.ends_with(kCorruptSuffix);  // sorts after its fragment
      name.resize(name.size() - (corrupt ? kCorruptSuffix.size() : 0));
      // Of a file that was copied to another disk, Open reads the first.
      Listed& listed = listing.try_emplace(std::move(name), Listed{disk}).first->second;
      if (listed.disk == disk) listed.corrupt = corrupt;
      if (listing.size() % 1024 == 0) co_await runtime::Yield(world_.executor());
    }
  }
  co_return listing;
}

Task<Status> Store::Remove(std::uint64_t generation, std::string file_name, Listed listed) {
  const auto permit = co_await pool_.Acquire(1);
  const std::string path = DirectoryOf(listed.disk, generation, file_name[0]) + "/" + file_name;
  COT_CO_TRY(co_await world_.disk().Remove(path));
  if (!listed.corrupt) co_return Ok();
  co_return co_await world_.disk().Remove(path + std::string(kCorruptSuffix));
}

Task<void> Store::RemoveGenerations(std::uint64_t before, std::uint64_t kept) {
  for (const std::string& disk : disks_) {
    const auto names = co_await world_.disk().List(disk);
    if (!names) continue;
    for (const std::string& name : *names) {
      const std::uint64_t generation = text::ParseUnsigned(name).value_or(kept);
      if (generation == kept || generation >= before) continue;
      world_.log().Info("files", "removing {}/{}, since its keyspace was dropped", disk, name);
      std::ignore = co_await world_.disk().Remove(fmt::format("{}/{}", disk, name));
    }
  }
}

}  // namespace coterie::chunks
