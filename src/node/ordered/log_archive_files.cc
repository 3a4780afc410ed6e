// The archive's files. A name is "shard-index-term-index-term-bytes", with the positions of the
// entry before the first and of the last. The content is the entries' records, then a CRC32C of
// the name and the records.

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <span>
#include <utility>

#include "base/coding.h"
#include "node/host/disk_watch.h"
#include "node/host/mutants.h"
#include "node/ordered/log_archive.h"
#include "node/ordered/raft_codec.h"
#include "storage/wal_format.h"

namespace coterie::node {

namespace {
// Each has one file open. One writer would fall behind, since every step waits for the reactor.
constexpr int kArchiveWriters = 4;
constexpr int kArchiveReadersMax = 4;
constexpr std::size_t kArchiveFileBytesMax = std::size_t{256} << 20;
constexpr std::size_t kChecksumBytes = 4;
constexpr Duration kSpaceCheckInterval = 1s;
}  // namespace

std::string LogArchive::NameOf(const Block& block) {
  return fmt::format("{}-{}-{}-{}-{}-{}", block.shard.value, block.previous.index.value,
                     block.previous.term.value, block.last.index.value, block.last.term.value,
                     block.bytes);
}

LogArchive::BlockPtr LogArchive::ParseName(const std::string& name) {
  std::array<std::uint64_t, 6> fields{};
  const char* at = name.data();
  const char* const end = at + name.size();
  for (std::uint64_t& field : fields) {
    at = std::from_chars(at, end, field).ptr;
    if (at != end) ++at;
  }
  const Block block{.shard = ShardId(fields[0]),
                    .previous = {LogIndex(fields[1]), Term(fields[2])},
                    .last = {LogIndex(fields[3]), Term(fields[4])},
                    .bytes = fields[5],
                    .state = Block::State::kStored};
  const bool valid = NameOf(block) == name && block.previous.index < block.last.index &&
                     block.bytes <= kArchiveFileBytesMax;
  return valid ? std::make_shared<Block>(block) : nullptr;
}

runtime::Task<void> LogArchive::Open() {
  const auto names = co_await world_.disk().List(dir_);
  if (names) {
    for (const std::string& name : *names) {
      if (const BlockPtr block = ParseName(name)) unattached_[block->shard].push_back(block);
    }
  }
  for (int i = 0; i < kArchiveWriters; ++i) scope_.Spawn(Work());
}

runtime::Task<void> LogArchive::Work() {
  for (;;) {
    if (!to_remove_.empty()) {  // in turn with writes, so that neither starves
      std::string path = dir_ + "/" + to_remove_.front();
      to_remove_.pop_front();
      const Status removed = co_await world_.disk().Remove(std::move(path));
      if (!removed) world_.log().Warn("raft", "log archive: {}", Describe(removed.error()));
    }
    const bool uses_disk = disk_bytes_ > 0 || !to_write_.empty();
    if (uses_disk && world_.Now() >= next_space_check_) {
      co_await CheckSpace();
    } else if (!to_write_.empty()) {
      BlockPtr block = std::move(to_write_.front());
      to_write_.pop_front();
      co_await Store(std::move(block));
    } else if (!to_remove_.empty()) {
      continue;
    } else if (uses_disk) {
      co_await work_.WaitUntil(next_space_check_);
    } else {
      co_await work_.Wait();
    }
  }
}

// The bound shrinks as other data fills the disk, so the archive is gone before the disk is full.
runtime::Task<void> LogArchive::CheckSpace() {
  next_space_check_ = world_.Now() + kSpaceCheckInterval;
  const auto space = co_await world_.disk().Space(config_.data_dir);
  if (!space) co_return;
  const std::uint64_t reserve =
      BoundsOf(space->total, config_.disk_reserve, config_.wal_segment_bytes).reserve;
  const std::uint64_t free = space->free + disk_bytes_;
  disk_bytes_max_ = std::min(kArchiveBytesMax, (free - std::min(free, reserve)) / 4);
  if (!CheckDiskSpace(world_)) disk_bytes_max_ = 0;
  MakeRoom(0);
}

runtime::Task<void> LogArchive::Store(BlockPtr block) {
  if (block->state == Block::State::kDropped) co_return;
  MakeRoom(DiskOf(*block));
  if (block->state == Block::State::kDropped) co_return;
  if (DiskOf(*block) > disk_bytes_max_) co_return Overflow(block->shard, "the disk is nearly full");
  block->state = Block::State::kWriting;
  queued_bytes_ -= MemoryOf(*block);
  shards_.at(block->shard).disk_bytes += DiskOf(*block);
  disk_bytes_ += DiskOf(*block);

  const std::string name = NameOf(*block);
  BufferChain bytes = RecordsOf(block->shard, block->entries);
  PutFixed32(bytes.inline_bytes(), Crc32cOfChain(bytes, 0, Crc32c(name)));
  const Status written = co_await WriteFile(dir_ + "/" + name, std::move(bytes));
  if (block->state == Block::State::kDropped) {
    to_remove_.push_back(name);
    co_return;
  }
  block->state = Block::State::kStored;
  block->entries = std::vector<raft::EntryPtr>();
  progress_.NotifyAll();
  if (!written) Overflow(block->shard, Describe(written.error()));
}

runtime::Task<Status> LogArchive::WriteFile(std::string path, BufferChain bytes) {
  if (!has_dir_) COT_CO_TRY(co_await world_.disk().MakeDir(dir_));
  has_dir_ = true;
  COT_CO_ASSIGN(const auto file,
                co_await world_.disk().Open(std::move(path), runtime::Disk::Mode::kOpenOrCreate));
  Status written = co_await file->WriteChain(0, std::move(bytes));
  co_return written;
}

Result<LogRun> LogArchive::ParseFile(const Block& block, std::string bytes, LogIndex after) {
  if (bytes.size() < kChecksumBytes) return Fail(ErrorCode::kCorruptLog, "truncated");
  const std::uint32_t checksum = LoadFixed32(bytes.data() + bytes.size() - kChecksumBytes);
  bytes.resize(bytes.size() - kChecksumBytes);
  if (checksum != Crc32c(bytes, Crc32c(NameOf(block))) && !COT_NODE_MUTANT(kTrustArchive)) {
    return Fail(ErrorCode::kCorruptLog, "checksum mismatch");
  }
  LogPosition previous = block.previous;
  std::string_view rest = bytes;
  while (previous.index < after) {
    COT_ASSIGN(const auto record, storage::wal::GetRecord(rest));
    previous = {record.index, record.term};
  }
  const std::size_t skipped = bytes.size() - rest.size();
  return LogRun{previous, block.last.index, BufferChain(Buffer(std::move(bytes)).Slice(skipped))};
}

runtime::Task<Result<LogRun>> LogArchive::ReadAfter(ShardId shard, LogIndex index) {
  while (readers_ >= kArchiveReadersMax) co_await progress_.Wait();
  const auto range = shards_.find(shard);
  if (range == shards_.end()) co_return Fail(ErrorCode::kNotFound);
  const std::deque<BlockPtr>& blocks = range->second.blocks;
  const auto found = std::ranges::upper_bound(blocks, index, {},
                                              [](const BlockPtr& one) { return one->last.index; });
  if (found == blocks.end() || (*found)->previous.index > index) {
    co_return Fail(ErrorCode::kNotFound);
  }
  // NOLINTNEXTLINE(performance-unnecessary-copy-initialization): the range may drop it meanwhile
  const BlockPtr block = *found;
  if (block->state != Block::State::kStored) {
    const std::size_t skipped = index - block->previous.index;
    const Term term = skipped == 0 ? block->previous.term : block->entries[skipped - 1]->term;
    const std::span<const raft::EntryPtr> entries = block->entries;
    co_return LogRun{{index, term}, block->last.index, RecordsOf(shard, entries.subspan(skipped))};
  }
  struct Reader {  // also ends when this frame is destroyed
    LogArchive& archive;
    ~Reader() {
      --archive.readers_;
      archive.progress_.NotifyAll();
    }
  } const reader{*this};
  ++readers_;
  const std::string path = dir_ + "/" + NameOf(*block);
  auto bytes = co_await runtime::ReadFile(world_.disk(), path, kArchiveFileBytesMax);
  if (block->state == Block::State::kDropped) co_return Fail(ErrorCode::kNotFound);
  Result<LogRun> run = bytes ? ParseFile(*block, std::move(*bytes), index)
                             : Result<LogRun>(std::unexpected(std::move(bytes.error())));
  if (run) co_return run;
  world_.log().Warn("raft", "{}: {}", path, Describe(run.error()));
  Drop(shard);
  co_return Fail(ErrorCode::kNotFound);
}

}  // namespace coterie::node
