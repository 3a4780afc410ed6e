#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/buffer.h"
#include "base/status.h"
#include "runtime/task.h"
#include "runtime/world.h"
#include "storage/scrub.h"

namespace coterie::storage {

/// Changes that an Engine takes all together or not at all, in order.
class Batch {
 public:
  enum class Kind : std::uint8_t { kPut, kDelete, kDeleteRange, kMerge };
  struct Change {
    Kind kind;
    std::string key;    // the begin of [key, value) for kDeleteRange
    std::string value;  // the end for kDeleteRange
  };
  void Put(std::string key, std::string value) {
    bytes_ += key.size() + value.size();
    changes_.push_back({Kind::kPut, std::move(key), std::move(value)});
  }
  void Delete(std::string key) {
    bytes_ += key.size();
    changes_.push_back({Kind::kDelete, std::move(key), {}});
  }
  void DeleteRange(std::string begin, std::string end) {
    bytes_ += begin.size() + end.size();
    changes_.push_back({Kind::kDeleteRange, std::move(begin), std::move(end)});
  }
  /// Joins `map` into the key's value without reading it. Both are LWW maps (crdt/lww_map.h).
  void Merge(std::string key, std::string map) {
    bytes_ += key.size() + map.size();
    changes_.push_back({Kind::kMerge, std::move(key), std::move(map)});
  }
  /// Appends to the value of the put with index `change`.
  void Extend(std::size_t change, std::string_view bytes) {
    bytes_ += bytes.size();
    changes_[change].value += bytes;
  }
  const std::vector<Change>& changes() const { return changes_; }
  /// Moves the changes out; the batch is empty afterwards.
  std::vector<Change> TakeChanges() {
    bytes_ = 0;
    return std::exchange(changes_, {});
  }
  bool empty() const { return changes_.empty(); }
  std::size_t bytes() const { return bytes_; }
  void Clear() {
    changes_.clear();
    bytes_ = 0;
  }

 private:
  std::vector<Change> changes_;
  std::size_t bytes_ = 0;
};

/// An Engine may store a large value in two parts. The head has at least so many bytes.
inline constexpr std::size_t kHeadBytes = 64;
/// What follows the head of a value, for Engine::WriteShared.
struct ValueRest {
  std::size_t change;  ///< the index of the head's put in its Batch
  Buffer bytes;
};

/// Records for Engine::Ingest.
struct SortedRecords {
  /// A record without a value deletes its key.
  using Visitor = std::function<void(std::string_view key, std::optional<std::string_view> value)>;
  /// Shows at least one record, in strictly ascending order of keys. It may be called several
  /// times, on another thread and after its Ingestion is gone, so it owns all that it reads.
  std::function<void(const Visitor& visit)> for_each;
  std::size_t bytes = 0;  ///< of keys and values, roughly
  /// False saves a flush, but the records may then survive a crash that earlier batches do not.
  bool after_earlier_batches = true;
  std::size_t count = 0;  ///< of the records; 0: unknown
};
/// The same records as puts and deletions.
Batch BatchOf(const SortedRecords& records);

/// An Engine::Ingest that is under way. Destroying it early leaves all of the records or none.
class Ingestion {
 public:
  virtual ~Ingestion() = default;
  /// True: the records are written, and it is not to be polled again. Requires: the Engine exists.
  /// Errors: as Engine::Write.
  virtual Result<bool> Poll() = 0;
  /// Once it is done: whether it has made all batches before the call of Ingest durable.
  virtual bool flushed_earlier_batches() const { return false; }
};

/// A consistent state of the Engine, unchanged by later writes. Destroy it before the Engine.
class ReadView {
 public:
  virtual ~ReadView() = default;
};

class PackedBlock;

/// The records [begin, end) of a cached block (packed_block.h), and a position among them.
struct PackedRecords {
  const PackedBlock* block = nullptr;  ///< null: they are not cached
  std::size_t begin = 0;
  std::size_t at = 0;
  std::size_t end = 0;
};

/// A position in the ordered map, within the bounds it was made with. Views are valid until it
/// moves.
class Iterator {
 public:
  virtual ~Iterator() = default;
  virtual bool Valid() const = 0;
  /// To the first key >= `key`; to the last key <= `key`.
  virtual void Seek(std::string_view key) = 0;
  virtual void SeekForPrev(std::string_view key) = 0;
  virtual void SeekToFirst() = 0;
  virtual void SeekToLast() = 0;
  virtual void Next() = 0;
  virtual void Prev() = 0;
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
  /// With Engine::IterateHeads, so many bytes of the value follow value().
  virtual std::size_t rest_size() const { return 0; }
  /// Returns those bytes, verified. After a cache miss the iterator stays valid, so that the caller
  /// can have further values fetched with it. Errors: as status.
  virtual Result<Buffer> ReadRest() { return Buffer(); }
  /// The current record and its neighbours within the bounds, if they are in a cached block. They
  /// stay valid until it moves otherwise than by MoveInBlock. Requires: Valid.
  virtual PackedRecords packed() const { return {}; }
  /// Moves to another record of packed().
  virtual void MoveInBlock(std::size_t /*index*/) {}
  /// Why it stopped being Valid: ok at an end, kCorruptState or kIo on damage.
  virtual Status status() const = 0;
};

/// An ordered map of byte strings, compared as unsigned bytes. Writes are atomic and visible at
/// once, but durable only after Flush: durability comes from the write-ahead log, from which
/// everything after the last flushed state is applied again. After a crash the Engine holds a
/// prefix of the batches written: all up to the last Flush, and perhaps some later ones.
class Engine {
 public:
  virtual ~Engine() = default;
  /// Errors (kIo, kDiskFull, kCorruptState) leave the Engine unusable: crash and recover.
  virtual Status Write(Batch batch) = 0;
  /// As Write, with values that an Engine may take without a copy. `rests` are in the batch's
  /// order.
  virtual Status WriteShared(Batch batch, std::vector<ValueRest> rests);
  /// Writes many records without passing them through memory, and without blocking. They are one
  /// batch that is written at some moment before Poll returns true, so until then nothing else may
  /// change their keys. Without space it waits for some, and kDiskFull holds meanwhile.
  virtual std::unique_ptr<Ingestion> Ingest(SortedRecords records);
  /// nullopt: no such key. `view` nullptr: the latest state.
  virtual Result<std::optional<std::string>> Get(std::string_view key,
                                                 const ReadView* view = nullptr) const = 0;
  virtual std::unique_ptr<ReadView> View() const = 0;
  /// Iterates [lower, upper) (upper "": to the end) of `view`, or of the state at this call. Not
  /// yet positioned. Destroy it before the Engine and before `view`.
  virtual std::unique_ptr<Iterator> Iterate(std::string lower, std::string upper,
                                            const ReadView* view = nullptr) const = 0;
  /// As Iterate, but Iterator::value may be only the head, and the rest is not loaded until asked
  /// for.
  virtual std::unique_ptr<Iterator> IterateHeads(std::string lower, std::string upper,
                                                 const ReadView* view = nullptr) const;
  /// As Iterate, but it reads and fills the Engine's cache of packed blocks, if there is one.
  virtual std::unique_ptr<Iterator> IteratePacked(std::string lower, std::string upper) const;
  /// The first of the records whose keys are `prefix` and a version of eight bytes, in order;
  /// nullopt: there is none, which an Engine may know without a search. `prefix` must not be the
  /// beginning of other records' prefixes.
  struct Record {
    std::string key;
    std::string value;
  };
  static constexpr std::size_t kVersionBytes = 8;
  virtual Result<std::optional<Record>> FirstVersion(std::string_view prefix) const;
  /// FirstVersion without a copy, if a cached block has the answer: the record `at`, or none if
  /// `at` equals `end`. It is valid until the next call of any Engine or Iterator of the reactor.
  virtual PackedRecords PeekFirstVersion(std::string_view /*prefix*/) const { return {}; }
  /// Makes every batch written before this call durable. Without space it waits for some, and
  /// kDiskFull holds meanwhile.
  virtual runtime::Task<Status> Flush() = 0;
  /// Asks for the space of what was deleted or replaced in [lower, upper) (upper "": to the end) of
  /// what is flushed; it comes back in the background.
  virtual void Reclaim(std::string_view lower, std::string_view upper) = 0;
  /// Bytes on disk and in memory, roughly, of [lower, upper) (upper "": to the end).
  virtual std::uint64_t ApproximateBytes(std::string_view lower, std::string_view upper) const = 0;
};

/// Opens, or creates, an Engine in a directory of its own.
using EngineFactory = std::function<runtime::Task<Result<std::unique_ptr<Engine>>>(
    runtime::World& world, std::string dir)>;

/// In-memory map; Flush writes the whole of it to one checksummed file through the World's Disk.
/// For simulation and tests: O(state) per Flush.
EngineFactory MemoryEngineFactory();

class BlockCache;

/// RocksDB with its own write-ahead log off. Real world only: it owns threads and files. In a
/// library of its own, coterie_storage_rocksdb.
struct RocksOptions {
  /// Of all engines that come of one factory: blocks that were read, and memtables.
  std::size_t memory_bytes = 128u << 20;
  std::size_t memtable_bytes = 16u << 20;  ///< of one engine, before it is written to a table
  std::size_t files_max = 512;  ///< table files that all engines of one factory keep open
  /// Of the process. They start when the first engine opens; error kNoThreads.
  int compaction_threads = 1;
  int flush_threads = 1;
  ScrubOptions scrub{};
  /// Takes the place of `memory_bytes`, for an owner that resizes it (rocks_block_cache.h).
  std::shared_ptr<BlockCache> cache{};
};
EngineFactory RocksEngineFactory(RocksOptions options = {});

}  // namespace coterie::storage
