#include "sql/run/write/storage_loader.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/knob.h"
#include "base/prefix_end.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "sql/catalog/layout.h"
#include "sql/run/constraints/first_duplicate.h"
#include "sql/run/locking.h"
#include "sql/state/database.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A shard applies nothing else while it writes a block's file, which takes some 10 ms for each
/// MiB.
constexpr Knob kIngestBlockBytes("sql.ingest_block_bytes", 2U << 20, 512);
constexpr Knob kIngestBlocks("sql.ingest_blocks", 3);
constexpr std::size_t kPressedIngestBlockBytes = 256U << 10;
/// A block in flight is also a request and a log entry, and its successor is being built.
constexpr std::size_t kIngestBlockCopies = 4;
constexpr Knob kLoadedKeysAtOnce("sql.loaded_keys", 500, 2);
constexpr Duration kLoadSplitTimeout = 10s;

/// Lets some blocks travel to their shards while the next ones are built.
class BlocksInFlight {
 public:
  using Duplicate = SqlResult<std::optional<std::string>>;
  explicit BlocksInFlight(runtime::Executor& executor) : executor_(executor) {}

  /// Runs `send` up to its first wait. Requires: the one before is finished.
  void Start(Task<Duplicate> send) {
    result_.emplace(executor_);
    scope_.Spawn(Run(std::move(send)));
  }
  /// Returns what `send` returns, or no duplicate if nothing is in flight.
  Task<Duplicate> Finish() {
    if (!result_) co_return std::nullopt;
    Duplicate found = co_await result_->Wait();
    result_.reset();
    co_return found;
  }

 private:
  Task<void> Run(Task<Duplicate> send) {
    Duplicate found = co_await std::move(send);
    result_->Set(std::move(found));
  }

  runtime::Executor& executor_;
  std::optional<runtime::Slot<Duplicate>> result_;
  runtime::Scope scope_;
};

bool EndsLoad(const BlocksInFlight::Duplicate& found) { return !found || found->has_value(); }

}  // namespace

Task<void> SplitPlanner::BeforeBlock(std::string first_key, std::uint64_t bytes) {
  Database& database = x_.session.database;
  node::Ranges& ranges = database.ranges();
  const Instant deadline = x_.world.Now() + kLoadSplitTimeout;
  const std::uint64_t before = std::exchange(shard_bytes_, shard_bytes_ + bytes);
  if (before == 0) co_return;
  if (!split_bytes_) {
    const auto limit = co_await ranges.SplitBytesOf(database.keyspace(), deadline);
    split_bytes_ = limit.value_or(0);
  }
  // The rest is room for later writes.
  if (*split_bytes_ == 0 || shard_bytes_ <= *split_bytes_ / 4 * 3) co_return;
  shard_bytes_ = bytes;
  // Each split would otherwise copy the tables that follow this one.
  if (const std::uint32_t storage = StorageOf(first_key);
      std::exchange(fenced_, storage) != storage) {
    const std::string end = PrefixEnd(StorageKey(storage));
    const auto behind = co_await ranges.SizeOf(database.keyspace(), end, {}, deadline);
    if (behind.value_or(0) > *split_bytes_ / 8) {
      std::ignore = co_await ranges.SplitBeforeLoad(database.keyspace(), end, deadline);
    }
  }
  const Status split =
      co_await ranges.SplitBeforeLoad(database.keyspace(), std::move(first_key), deadline);
  if (!split) split_bytes_ = 0;
}

Task<StorageLoader::Duplicate> StorageLoader::Write(RunMerger* entries, bool ingests) {
  std::size_t block_bytes = kIngestBlockBytes.value();
  blocks_max_ = kIngestBlocks.value();
  if (!ingests || !x_.HasRoom(block_bytes * blocks_max_ * kIngestBlockCopies)) {
    block_bytes = std::min(block_bytes, kPressedIngestBlockBytes);
    blocks_max_ = 1;
  }
  BufferMemory memory(x_);
  if (ingests && !memory.Resize(block_bytes * blocks_max_ * kIngestBlockCopies)) {
    COT_CO_TRY(co_await x_.Reserve(0));
  }
  BlocksInFlight in_flight(x_.world.executor());
  txn::BlockBuilder block;
  bool overlaps = true;
  std::string last;
  std::uint32_t position = 0;  // of `last`
  Duplicate found;
  SqlStatus resumed = co_await entries->Resume();
  while (resumed && entries->valid()) {
    const std::string_view key = entries->key();
    std::string_view value = entries->value();
    if (target_.unique && key == last) {
      found = co_await FindFirstDuplicate(entries, last, position);
      break;
    }
    if (target_.unique) {
      position = LoadPositionOf(value);
      value = WithoutLoadPosition(value);
    }
    last = key;
    const bool leaves_overlap = overlaps && key > written_upto_;
    if (leaves_overlap || block.size() + key.size() + value.size() > block_bytes ||
        block.expanded_bytes() > 4 * block_bytes) {
      // Keys that overlap come first, so they are never written while blocks are in flight.
      found = co_await Deliver(&block, ingests, overlaps);
      overlaps = overlaps && !leaves_overlap;
      if (!EndsLoad(found) && blocks_.size() >= blocks_max_) {
        found = co_await in_flight.Finish();
        if (!EndsLoad(found)) in_flight.Start(SendBlocks());
      }
      if (EndsLoad(found)) break;
    }
    block.Add(key, value);
    if (!entries->Next()) resumed = co_await entries->Resume();
  }
  // Also after an error: a transaction that abandons its blocks cannot return to a savepoint.
  Duplicate earlier = co_await in_flight.Finish();
  if (!earlier) co_return earlier;
  COT_CO_TRY(resumed);
  if (EndsLoad(found)) co_return found;
  if (EndsLoad(earlier)) co_return earlier;
  if (last > written_upto_) written_upto_ = std::move(last);
  found = co_await Deliver(&block, ingests, overlaps);
  if (EndsLoad(found)) co_return found;
  co_return co_await SendBlocks();
}

Task<StorageLoader::Duplicate> StorageLoader::Deliver(txn::BlockBuilder* block, bool ingests,
                                                      bool overlaps) {
  if (block->empty()) co_return std::nullopt;
  if (overlaps || !ingests)
    co_return co_await WriteKeys(block->Take(), overlaps || !target_.is_new);
  // A version adds about 20 bytes to its key and value, and few entries have less than 40.
  const std::uint64_t stored_bytes = block->expanded_bytes() / 2 * 3;
  blocks_.push_back(block->Take());
  txn::BlockReader first(blocks_.back());
  first.Next();
  co_await splits_.BeforeBlock(std::string(first.key()), stored_bytes);
  co_return std::nullopt;
}

Task<StorageLoader::Duplicate> StorageLoader::SendBlocks() {
  if (blocks_.empty()) co_return std::nullopt;
  std::vector<std::string> blocks = std::exchange(blocks_, {});
  COT_CO_TRY(x_.session.CheckRunning());
  COT_CO_ASSIGN(std::vector<std::string> refused,
                co_await x_.work.Ingest(target_.storage, std::move(blocks)));
  // In a new storage, only an earlier attempt of the same block can be in the way.
  for (std::string& block : refused) {
    Duplicate found = co_await WriteKeys(std::move(block), !target_.is_new);
    if (EndsLoad(found)) co_return found;
  }
  co_return std::nullopt;
}

Task<SqlResult<std::optional<std::size_t>>> StorageLoader::Claim(std::vector<std::string> keys) {
  Work& work = x_.work;
  const bool locks = work.locks_writes() && !work.IsOwn(keys.front());
  if (locks && target_.locked) {
    COT_CO_ASSIGN(Work::Held held, co_await LockKeys(&x_, keys));
    for (std::size_t i = 0; target_.unique && i < keys.size(); ++i) {
      if (held[keys[i]]) co_return i;
    }
    co_return std::nullopt;
  }
  // A write without a lock conflicts with all that is newer than the read time, which may be as old
  // as the statement.
  if (!target_.is_new && (target_.locked || target_.follows_rows))
    COT_CO_TRY(work.BeginStatement());
  if (!target_.unique) co_return std::nullopt;
  COT_CO_ASSIGN(const auto values, co_await work.GetMany(std::move(keys)));
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (values[i]) co_return i;
  }
  co_return std::nullopt;
}

Task<StorageLoader::Duplicate> StorageLoader::WriteKeys(std::string block, bool checks) {
  txn::BlockReader reader(block);
  for (bool more = reader.Next(); more;) {
    std::vector<std::string> keys;
    std::vector<std::string_view> values;
    for (; more && keys.size() < kLoadedKeysAtOnce.value(); more = reader.Next()) {
      keys.emplace_back(reader.key());
      values.push_back(reader.value());
    }
    if (checks) {
      COT_CO_ASSIGN(const std::optional<std::size_t> taken, co_await Claim(keys));
      if (taken) {
        std::string duplicate(values[*taken]);
        AppendLoadPosition(0, duplicate);
        co_return duplicate;
      }
    }
    for (std::size_t i = 0; i < keys.size(); ++i) {
      COT_CO_TRY(x_.work.Put(std::move(keys[i]), std::string(values[i])));
    }
    if (x_.work.IsFull()) COT_CO_TRY(co_await x_.work.Flush());
    if (x_.Count(keys.size())) COT_CO_TRY(co_await x_.Rest());
  }
  co_return std::nullopt;
}

}  // namespace coterie::sql
