#include "storage/rocks_read_pool.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>

#include "runtime/real/offload_pool.h"
#include "runtime/real/reactor.h"
#include "storage/rocks_stored_file.h"

namespace coterie::storage {
namespace {

// A scan's extents grow fourfold from the first size to the second.
constexpr std::size_t kReadAheadMin = 64u << 10;
constexpr std::size_t kReadAheadMax = 1u << 20;
// Consecutive extents overlap, so that a block on their border is whole in one.
constexpr std::size_t kExtentOverlap = 16u << 10;
constexpr std::size_t kKeptExtentBytes = 8u << 20;
// Where the page cache cannot be asked, a read that takes this long came from a slow disk.
constexpr Duration kSlowRead = 1ms;

struct ExtentBytes {
  std::string bytes;  // fewer than asked for after an error
  Duration took;
};

ExtentBytes ReadExtent(const TableFile& file, std::uint64_t offset, std::size_t size) {
  const auto began = std::chrono::steady_clock::now();
  std::string bytes(size, '\0');
  const std::int64_t read = file.Read(offset, size, bytes.data());
  bytes.resize(static_cast<std::size_t>(std::max<std::int64_t>(read, 0)));
  return {std::move(bytes), std::chrono::steady_clock::now() - began};
}

}  // namespace

struct ReadPool::Extent : DiskRead {
  Extent(runtime::Executor& executor, std::uint64_t from, std::uint64_t to)
      : DiskRead(executor, to - from), begin(from), end(to) {}

  /// False if the fetch has failed.
  bool CopyTo(char* out, std::uint64_t offset, std::size_t count) const {
    if (offset - begin + count > bytes.size()) return false;
    std::memcpy(out, bytes.data() + (offset - begin), count);
    return true;
  }

  const std::uint64_t begin;
  const std::uint64_t end;
  std::string bytes;
  bool forward = false;  // read for a forward scan, and the next extent is not asked for yet
};

std::shared_ptr<ReadPool> ReadPool::Of(runtime::World& world) {
  thread_local std::weak_ptr<ReadPool> last;
  std::shared_ptr<ReadPool> pool = last.lock();
  if (pool == nullptr || &pool->world_ != &world) last = pool = std::make_shared<ReadPool>(world);
  return pool;
}

ReadPool::ReadPool(runtime::World& world) : world_(world), pressure_(world) {}
ReadPool::~ReadPool() = default;

std::int64_t ReadPool::Read(const std::shared_ptr<TableFile>& file, std::uint64_t offset,
                            std::size_t bytes, char* out) {
  if (offset >= file->size || bytes == 0) return 0;
  bytes = std::min<std::uint64_t>(bytes, file->size - offset);
  ExtentPtr extent = Find(*file, offset, bytes);
  if (extent != nullptr && extent->done()) {
    // After a failed fetch the read is repeated here, to report the error.
    if (!extent->CopyTo(out, offset, bytes)) return file->Read(offset, bytes, out);
    ReadAhead(file, *extent, offset);
    return static_cast<std::int64_t>(bytes);
  }
  if (ReadPageCache(*file, offset, bytes, out)) return static_cast<std::int64_t>(bytes);
  ReadAttempts* const attempts = ReadAttempts::Current();
  if (attempts == nullptr || opening_ || !DiskIsCold(world_) || !StartThreads()) {
    return ReadBlocking(*file, offset, bytes, out);
  }
  if (!attempts->may_fetch()) {
    extent = nullptr;
  } else if (extent == nullptr) {
    extent = Plan(*file, offset, bytes);
    scope_.Spawn(Fetch(file, extent));
  }
  attempts->Miss(file->id << 40 ^ offset, std::move(extent));
  missed_ = true;
  return kMissed;
}

ReadPool::ExtentPtr ReadPool::Find(const TableFile& file, std::uint64_t offset,
                                   std::size_t bytes) const {
  ExtentPtr pending;
  auto at = extents_.upper_bound({file.id, offset});
  // Extents overlap, so the nearest one need not be the one that has the block.
  for (int looked = 0; looked < 4 && at != extents_.begin(); ++looked) {
    --at;
    if (at->first.first != file.id) break;
    ExtentPtr extent = at->second.lock();
    if (extent == nullptr || extent->end < offset + bytes) continue;
    if (extent->done()) return extent;
    pending = std::move(extent);
  }
  return pending;
}

bool ReadPool::ReadPageCache(const TableFile& file, std::uint64_t offset, std::size_t bytes,
                             char* out) {
  if (!nowait_) return false;
  const TableFile::DescriptorPtr descriptor = file.Pin();
  if (descriptor == nullptr) return false;
  const std::int64_t read = descriptor->ReadWithoutWaiting(offset, bytes, out);
  if (read == static_cast<std::int64_t>(bytes)) return true;
  if (read >= 0 || read == -EAGAIN) {
    pressure_.NoteDiskRead();
  } else if (read == -EOPNOTSUPP || read == -ENOSYS || read == -EINVAL || read == -EPERM) {
    nowait_ = false;
  }
  return false;
}

// Scans that cannot wait get read-ahead too: after one blocking read, the pool stays ahead of them.
std::int64_t ReadPool::ReadBlocking(TableFile& file, std::uint64_t offset, std::size_t bytes,
                                    char* out) {
  if (DiskIsCold(world_)) {
    const ExtentPtr extent = Plan(file, offset, bytes);
    ExtentBytes read = ReadExtent(file, extent->begin, extent->size());
    extent->bytes = std::move(read.bytes);
    const DiskRead::Completion completion{*extent};
    Keep(extent, read.took);
    if (extent->CopyTo(out, offset, bytes)) return static_cast<std::int64_t>(bytes);
  }
  const auto began = std::chrono::steady_clock::now();
  const std::int64_t read = file.Read(offset, bytes, out);
  if (!nowait_ && std::chrono::steady_clock::now() - began >= kSlowRead) pressure_.NoteDiskRead();
  return read;
}

ReadPool::ExtentPtr ReadPool::Plan(TableFile& file, std::uint64_t offset, std::size_t bytes) {
  const auto grown = [bytes](const ExtentPtr& last) {
    const std::size_t before = last == nullptr ? bytes : last->size();
    return std::max(bytes, std::clamp(4 * before, kReadAheadMin, kReadAheadMax));
  };
  const ExtentPtr before = offset == 0 ? nullptr : Find(file, offset - 1, 1);
  // Blob records have a header between them, which is not always read.
  const bool forward = before != nullptr ||
                       (offset >= file.last_end && offset - file.last_end <= kExtentOverlap / 16);
  std::uint64_t begin = offset;
  std::uint64_t end = offset + bytes;
  if (forward) {
    end = std::min<std::uint64_t>(file.size, offset + grown(before));
  } else if (const ExtentPtr after = Find(file, end, 1)) {
    begin = end - std::min<std::uint64_t>(end, grown(after));
  }
  file.last_end = end;
  ExtentPtr extent = NewExtent(file, begin, end);
  extent->forward = forward;
  return extent;
}

ReadPool::ExtentPtr ReadPool::NewExtent(const TableFile& file, std::uint64_t begin,
                                        std::uint64_t end) {
  if (extents_.size() >= sweep_at_) {
    std::erase_if(extents_, [](const auto& one) { return one.second.expired(); });
    sweep_at_ = extents_.size() + extents_.size() / 4 + 16;
  }
  auto extent = std::make_shared<Extent>(world_.executor(), begin, end);
  extents_[{file.id, begin}] = extent;
  return extent;
}

void ReadPool::ReadAhead(const std::shared_ptr<TableFile>& file, Extent& extent,
                         std::uint64_t offset) {
  if (!extent.forward || offset - extent.begin < extent.size() / 2) return;
  extent.forward = false;
  if (extent.end == file->size || Find(*file, extent.end, 1) != nullptr || !StartThreads()) return;
  const std::uint64_t begin = extent.end - kExtentOverlap;
  const std::size_t size = std::min(4 * extent.size(), kReadAheadMax);
  const ExtentPtr next = NewExtent(*file, begin, std::min<std::uint64_t>(file->size, begin + size));
  next->forward = true;
  scope_.Spawn(Fetch(file, next));
}

// Without threads reads block: in a test's World, or at the process's limit of threads.
bool ReadPool::StartThreads() {
  if (threads_ != nullptr || threads_failed_) return !threads_failed_;
  auto* const reactor = dynamic_cast<runtime::Reactor*>(&world_.executor());
  if (reactor != nullptr) threads_ = std::make_unique<runtime::OffloadPool>(*reactor, kThreads);
  threads_failed_ = reactor == nullptr || reactor->failure().has_value();
  if (threads_failed_) {
    threads_.reset();
    world_.log().Warn("storage", "cannot start the read pool; cache misses will block");
  }
  return !threads_failed_;
}

runtime::Task<void> ReadPool::Fetch(std::shared_ptr<TableFile> file, ExtentPtr extent) {
  const DiskRead::Completion completion{*extent};
  auto work = [file = std::move(file), begin = extent->begin, size = extent->size()] {
    return ReadExtent(*file, begin, size);
  };
  ExtentBytes read = co_await threads_->Run(std::move(work));
  extent->bytes = std::move(read.bytes);
  Keep(extent, read.took);
}

void ReadPool::Keep(ExtentPtr extent, Duration took) {
  if (took >= kSlowRead) pressure_.NoteDiskRead();
  kept_bytes_ += extent->size();
  kept_.push_back(std::move(extent));
  while (kept_bytes_ > kKeptExtentBytes) {
    kept_bytes_ -= kept_.front()->size();
    kept_.pop_front();
  }
}

}  // namespace coterie::storage
