// Which entries the archive holds. log_archive_files.cc writes and reads them.

#include "node/ordered/log_archive.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace coterie::node {

namespace {
// A member that lags only briefly causes no write to the disk.
constexpr std::uint64_t kArchiveMemoryBytes = std::uint64_t{8} << 20;
// What may wait for a slow disk, beside one compaction of all logs.
constexpr std::uint64_t kArchiveQueueBytes = std::uint64_t{32} << 20;
constexpr std::uint64_t kRecordHeadBytes = 12;  // typically
constexpr std::uint64_t kEntryMemoryBytes = 96;
// Counting a small file as this bounds the number of files.
constexpr std::uint64_t kFileBytesMin = std::uint64_t{64} << 10;
}  // namespace

LogArchive::LogArchive(runtime::World& world, const NodeConfig& config,
                       std::size_t log_memory_bytes)
    : world_(world),
      config_(config),
      dir_(config.data_dir + "/log-archive"),
      queued_bytes_max_(2 * log_memory_bytes + kArchiveQueueBytes),
      work_(world.executor()),
      progress_(world.executor()) {}

std::uint64_t LogArchive::MemoryOf(const Block& block) {
  return block.pinned_bytes + (block.last.index - block.previous.index) * kEntryMemoryBytes;
}

std::uint64_t LogArchive::DiskOf(const Block& block) {
  return std::max(block.bytes, kFileBytesMin);
}

// Files after `compacted` may be incomplete, and the write-ahead log still has their entries.
void LogArchive::Attach(ShardId shard, LogPosition compacted) {
  auto found = unattached_.extract(shard);
  if (found.empty()) return;
  std::ranges::sort(found.mapped(), std::ranges::greater(),
                    [](const BlockPtr& block) { return block->last.index; });
  LogPosition wanted = compacted;
  for (const BlockPtr& block : found.mapped()) {
    if (block->last != wanted) {
      to_remove_.push_back(NameOf(*block));
      continue;
    }
    wanted = block->previous;
    Range& range = shards_[shard];
    range.blocks.push_front(block);
    range.disk_bytes += DiskOf(*block);
    disk_bytes_ += DiskOf(*block);
  }
  work_.NotifyAll();
}

void LogArchive::RemoveUnattached() {
  for (const auto& [shard, blocks] : std::exchange(unattached_, {})) {
    for (const BlockPtr& block : blocks) to_remove_.push_back(NameOf(*block));
    work_.NotifyAll();
  }
}

void LogArchive::Add(ShardId shard, Term previous_term, raft::EntryPtr entry) {
  Range& range = shards_[shard];
  if (range.overflowed) return;
  const LogPosition previous{entry->index - 1, previous_term};
  if (!range.blocks.empty() && range.blocks.back()->last != previous) Clear(range);
  if (range.blocks.empty() || range.blocks.back()->state != Block::State::kInMemory ||
      range.blocks.back()->bytes >= kRunBytes) {
    range.blocks.push_back(
        std::make_shared<Block>(Block{.shard = shard, .previous = previous, .last = previous}));
  }
  Block& block = *range.blocks.back();
  const std::uint64_t before = MemoryOf(block);
  block.last = {entry->index, entry->term};
  block.bytes += entry->payload.size() + kRecordHeadBytes;
  block.pinned_bytes += entry->payload.pinned_bytes();
  block.entries.push_back(std::move(entry));
  range.memory_bytes += MemoryOf(block) - before;
  memory_bytes_ += MemoryOf(block) - before;
  if (memory_bytes_ <= kArchiveMemoryBytes) return;
  const auto largest = std::ranges::max_element(
      shards_, {}, [](const auto& one) { return one.second.memory_bytes; });
  QueueForWriting(largest->second);
  if (queued_bytes_ > queued_bytes_max_) Overflow(largest->first, "the disk is too slow");
}

void LogArchive::QueueForWriting(Range& range) {
  auto first = range.blocks.end();
  while (first != range.blocks.begin() && (*std::prev(first))->state == Block::State::kInMemory) {
    --first;
  }
  for (; first != range.blocks.end(); ++first) {
    (*first)->state = Block::State::kQueued;
    to_write_.push_back(*first);
  }
  queued_bytes_ += range.memory_bytes;
  memory_bytes_ -= std::exchange(range.memory_bytes, 0);
  work_.NotifyAll();
}

runtime::Task<void> LogArchive::Flush(ShardId shard) {
  const auto found = shards_.find(shard);
  if (found == shards_.end()) co_return;
  QueueForWriting(found->second);
  const auto unwritten = [](const BlockPtr& block) {
    return block->state == Block::State::kQueued || block->state == Block::State::kWriting;
  };
  std::vector<BlockPtr> awaited;
  std::ranges::copy_if(found->second.blocks, std::back_inserter(awaited), unwritten);
  while (std::ranges::any_of(awaited, unwritten)) co_await progress_.Wait();
}

void LogArchive::Discard(Range& range, Block& block) {
  const Block::State state = std::exchange(block.state, Block::State::kDropped);
  if (state == Block::State::kInMemory) {
    range.memory_bytes -= MemoryOf(block);
    memory_bytes_ -= MemoryOf(block);
  } else if (state == Block::State::kQueued) {
    queued_bytes_ -= MemoryOf(block);
  } else {
    range.disk_bytes -= DiskOf(block);
    disk_bytes_ -= DiskOf(block);
  }
  if (state == Block::State::kStored) {  // Store removes a file that it is still writing
    to_remove_.push_back(NameOf(block));
    work_.NotifyAll();
  }
  block.entries.clear();
  progress_.NotifyAll();
}

void LogArchive::Clear(Range& range) {
  for (const BlockPtr& block : range.blocks) Discard(range, *block);
  range.blocks.clear();
}

void LogArchive::Release(ShardId shard, LogIndex upto) {
  const auto found = shards_.find(shard);
  if (found == shards_.end()) return;
  Range& range = found->second;
  while (!range.blocks.empty() && range.blocks.front()->last.index <= upto) {
    Discard(range, *range.blocks.front());
    range.blocks.pop_front();
  }
}

void LogArchive::Drop(ShardId shard) {
  auto found = shards_.extract(shard);
  if (!found.empty()) Clear(found.mapped());
}

// A range is useless without its oldest entries, so all of it goes.
void LogArchive::Overflow(ShardId shard, std::string_view why) {
  Range& range = shards_.at(shard);
  Clear(range);
  range.overflowed = true;
  world_.log().Info("raft", "shard {}: the log is no longer archived for lagging replicas: {}",
                    shard.value, why);
}

void LogArchive::MakeRoom(std::uint64_t bytes) {
  while (disk_bytes_ > 0 && disk_bytes_ + bytes > disk_bytes_max_) {
    const auto largest = std::ranges::max_element(
        shards_, {}, [](const auto& one) { return one.second.disk_bytes; });
    Overflow(largest->first, "its share of the disk is used up");
  }
}

bool LogArchive::Overflowed(ShardId shard) const {
  const auto found = shards_.find(shard);
  return found != shards_.end() && found->second.overflowed;
}

std::optional<LogIndex> LogArchive::Begin(ShardId shard, LogPosition compacted) const {
  const auto found = shards_.find(shard);
  if (found == shards_.end()) return std::nullopt;
  const std::deque<BlockPtr>& blocks = found->second.blocks;
  if (blocks.empty() || blocks.back()->last != compacted) return std::nullopt;
  return blocks.front()->previous.index;
}

std::uint64_t LogArchive::BytesAfter(ShardId shard, LogIndex index) const {
  const auto found = shards_.find(shard);
  if (found == shards_.end()) return 0;
  std::uint64_t bytes = 0;
  for (const BlockPtr& block : found->second.blocks) {
    if (block->last.index <= index) continue;
    const std::uint64_t wanted = block->last.index - std::max(index, block->previous.index);
    bytes += block->bytes * wanted / (block->last.index - block->previous.index);
  }
  return bytes;
}

}  // namespace coterie::node
