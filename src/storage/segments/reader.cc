#include "storage/segments/reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <span>
#include <utility>

#include "base/buffer_allocator.h"
#include "base/coding.h"

namespace coterie::storage::segments {
namespace {

using Loaded = std::vector<Result<Buffer>>;
using Extents = std::span<const Extent>;

/// The reactor's other threads stay free for the syncs of the log and of segments.
constexpr std::size_t kReadThreads = 2;
constexpr std::size_t kGatheredBytesMax = 2u << 20;
constexpr std::size_t kPlacesBetweenSweeps = 1024;
constexpr Duration kReopenPause = 100ms;
/// For so long, what was read ahead is safe from eviction. Many readers would otherwise evict each
/// other's bytes, and read everything twice.
constexpr Duration kReadAheadLease = 1s;
/// Such a run is read in whole blocks, which lets the file bypass the page cache.
constexpr std::size_t kLargeRunBytesMin = 256u << 10;

/// Splits `extents` between all neighbors for which `joined` is false.
std::vector<Extents> SplitExtents(Extents extents, bool (*joined)(const Extent&, const Extent&)) {
  std::vector<Extents> parts;
  while (!extents.empty()) {
    std::size_t count = 1;
    while (count < extents.size() && joined(extents[count - 1], extents[count])) ++count;
    parts.push_back(extents.first(count));
    extents = extents.subspan(count);
  }
  return parts;
}

std::size_t BytesOfRun(Extents run) { return run.back().end() - run.front().offset; }

/// After an error, `out` lacks the results of the remaining extents.
Status ReadFromFile(const runtime::FileOpener& opener, const std::string& path, Extents extents,
                    Loaded& out) {
  COT_ASSIGN(const auto file, opener(path));
  const auto runs =
      SplitExtents(extents, [](const Extent& a, const Extent& b) { return a.end() == b.offset; });
  if (runs.size() > 1) {
    for (const Extents run : runs) {
      if (BytesOfRun(run) < kLargeRunBytesMin) file->WillRead(run.front().offset, BytesOfRun(run));
    }
  }
  for (const Extents run : runs) {
    const std::size_t unit = BytesOfRun(run) < kLargeRunBytesMin ? 1 : kBlockAlignment;
    const std::uint64_t begin = run.front().offset / unit * unit;
    const std::size_t wanted = (run.back().end() - begin + unit - 1) / unit * unit;
    MutableBuffer memory(wanted);
    COT_ASSIGN(const std::size_t size, file->Read(begin, memory.spare().first(wanted)));
    memory.Commit(size);
    const Buffer bytes = memory.Freeze();
    for (const Extent& extent : run) {
      const std::size_t at = extent.offset - begin;
      if (at + extent.size <= size && Crc32c(bytes.view().substr(at, extent.size)) == extent.crc) {
        out.emplace_back(bytes.Slice(at, extent.size));
      } else {
        out.emplace_back(
            Fail(ErrorCode::kCorruptState,
                 fmt::format("{}: checksum mismatch at offset {}", path, extent.offset)));
      }
    }
  }
  return Ok();
}

Loaded ReadExtents(const runtime::FileOpener& opener, const std::string& dir, Extents extents) {
  Loaded out;
  out.reserve(extents.size());
  for (const Extents part :
       SplitExtents(extents, [](const Extent& a, const Extent& b) { return a.file == b.file; })) {
    const std::size_t end = out.size() + part.size();
    const std::string path = FilePath(dir, part.front().file);
    Status read = ReadFromFile(opener, path, part, out);
    if (read) continue;
    if (read.error().code == ErrorCode::kNotFound) {
      read = Fail(ErrorCode::kCorruptState, path + " is missing");
    } else if (read.error().code == ErrorCode::kEncryptionKey) {
      read.error().code = ErrorCode::kCorruptState;  // a node never drops a key that it has used
    }
    out.resize(end, std::unexpected(read.error()));
  }
  return out;
}

}  // namespace

struct Reader::Fetch final : DiskRead {
  Fetch(runtime::Executor& executor, const ReadAttempts* by) : DiskRead(executor, 0), request(by) {}
  using DiskRead::Grow;

  const ReadAttempts* const request;  // only compared
  std::vector<Extent> extents;
  Loaded results;                    // empty until they are read
  std::optional<Instant> lease_end;  // set while it is in ahead_
};

Reader::Reader(runtime::World& world, std::string dir, std::size_t cache_bytes)
    : world_(world),
      dir_(std::move(dir)),
      cache_bytes_(cache_bytes),
      threads_(world.executor(), kReadThreads) {}

Result<Buffer> Reader::Read(const Extent& extent) {
  if (extent.size == 0) return Buffer();
  const auto found = places_.find(extent);
  FetchPtr fetch = found == places_.end() ? nullptr : found->second.fetch.lock();
  if (ReadAheadCall* const call = ReadAheadCall::Current()) {
    if (fetch == nullptr && !ReadAhead(*call, extent)) return CacheMiss();
    return Buffer();
  }
  std::size_t index = 0;
  if (fetch != nullptr && !fetch->results.empty()) {
    index = found->second.index;
    if (fetch->lease_end && index + 1 == fetch->extents.size()) EndReadAhead(fetch);
  } else if (ReadAttempts* const attempts = ReadAttempts::Current()) {
    if (fetch == nullptr && attempts->may_fetch()) fetch = Enqueue(*attempts, extent);
    attempts->Miss((extent.file << 32) ^ extent.offset, std::move(fetch));
    return CacheMiss();
  } else {
    fetch = std::make_shared<Fetch>(world_.executor(), nullptr);
    Add(fetch, extent);
    fetch->results = ReadExtents(world_.disk().BlockingOpener(), dir_, fetch->extents);
    OnLoaded(fetch);
  }
  // A fetch may find its file removed. Its error counts only here, where the extent is still in
  // use.
  const Result<Buffer>& result = fetch->results[index];
  if (result) return result;
  places_.erase(extent);
  if (result.error().code == ErrorCode::kCorruptState || result.error().code == ErrorCode::kIo) {
    world_.Raise(ConditionKind::kStateDamaged, dir_, result.error().message);
  }
  return result;
}

void Reader::Add(const FetchPtr& fetch, const Extent& extent) {
  if (places_.size() >= sweep_at_) {
    std::erase_if(places_, [](const auto& place) { return place.second.fetch.expired(); });
    sweep_at_ = 2 * places_.size() + kPlacesBetweenSweeps;
  }
  places_[extent] = {fetch, fetch->extents.size()};
  fetch->extents.push_back(extent);
  fetch->Grow(extent.size);
}

Reader::FetchPtr Reader::Enqueue(const ReadAttempts& attempts, const Extent& extent) {
  if (gathering_ == nullptr || gathering_->request != &attempts ||
      gathering_->size() + extent.size > kGatheredBytesMax) {
    gathering_ = std::make_shared<Fetch>(world_.executor(), &attempts);
    scope_.Spawn(Run(gathering_));
  }
  Add(gathering_, extent);
  return gathering_;
}

bool Reader::ReadAhead(ReadAheadCall& call, const Extent& extent) {
  while (ahead_bytes_ + extent.size > cache_bytes_) {
    if (ahead_.empty() || !ahead_.front()->done() || ahead_.front()->lease_end > world_.Now())
      return false;
    EndReadAhead(ahead_.front());
  }
  if (call.fetch == nullptr) {
    const auto fetch = std::make_shared<Fetch>(world_.executor(), nullptr);
    fetch->lease_end = world_.Now() + kReadAheadLease;
    ahead_.push_back(fetch);
    call.fetch = fetch;
    scope_.Spawn(Run(fetch));
  }
  Add(std::static_pointer_cast<Fetch>(call.fetch), extent);
  ahead_bytes_ += extent.size;
  return true;
}

void Reader::EndReadAhead(FetchPtr fetch) {
  fetch->lease_end.reset();
  ahead_bytes_ -= fetch->size();
  std::erase(ahead_, fetch);
  Cache(std::move(fetch));
}

runtime::Task<void> Reader::Run(FetchPtr fetch) {
  const DiskRead::Completion completion{*fetch};
  co_await runtime::Yield(world_.executor());
  if (gathering_ == fetch) gathering_.reset();
  fetch->results = co_await Load(fetch->extents);
  OnLoaded(fetch);
}

runtime::Task<Loaded> Reader::Load(std::vector<Extent> extents) {
  const runtime::Semaphore::Permit permit = co_await threads_.Acquire(1);
  const auto loaded = std::make_shared<Loaded>();
  std::function<void()> work = [loaded, opener = world_.disk().BlockingOpener(), dir = dir_,
                                extents = std::move(extents)] {
    *loaded = ReadExtents(opener, dir, extents);
  };
  const auto lacks_descriptor = [](const Result<Buffer>& result) {
    return !result && result.error().code == ErrorCode::kNoDescriptors;
  };
  for (;;) {
    co_await world_.Offload(work);
    if (std::ranges::none_of(*loaded, lacks_descriptor)) co_return std::move(*loaded);
    co_await runtime::Sleep(world_.executor(), kReopenPause);
  }
}

void Reader::OnLoaded(FetchPtr fetch) {
  world_.metrics().counter(Metric::kSegmentRead).Add(fetch->size());
  if (!fetch->lease_end) Cache(std::move(fetch));
}

void Reader::Cache(FetchPtr fetch) {
  cached_bytes_ += fetch->size();
  cached_.push_back(std::move(fetch));
  for (; cached_bytes_ > cache_bytes_; cached_.pop_front())
    cached_bytes_ -= cached_.front()->size();
}

}  // namespace coterie::storage::segments
