#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/status.h"
#include "consensus/paxos/acceptor.h"
#include "node/host/journal.h"
#include "node/host/shard_locator.h"
#include "runtime/cache_pool.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"
#include "storage/engine.h"

namespace coterie::node::registers {

struct StoreOptions {
  /// Registers kept in memory; over it the ones that were used longest ago and are in the engine
  /// go.
  std::size_t cache_bytes_max = 64u << 20;
  /// Changed registers are written to the engine once they are so many bytes, or the journal is.
  std::size_t dirty_bytes = 16u << 20;
  std::uint64_t journal_bytes = 64u << 20;
  Duration write_back_interval = 30s;
  const ShardLocator* locator = nullptr;  ///< null: the node has one reactor
};

/// What the acceptors of one node must not forget: the registers of all its shards, each shard's
/// epoch, and how often the node has started. The journal makes it durable; the engine holds what
/// is too much for the memory and for a replay. Single reactor.
class RegisterStore {
 public:
  RegisterStore(runtime::World& world, Journal& journal, StoreOptions options);

  /// Takes over the state in `engine` and what the journal holds above it, counts a start, and
  /// begins to write back. Once, before anything else. `start`: no earlier one of this node had as
  /// great a number. Errors: kCorruptState, kCorruptLog, kIo.
  Status Load(std::unique_ptr<storage::Engine> engine, std::uint64_t start);
  /// The start of this node that Load counted, `start` or more; durable when Load's records are.
  std::uint64_t starts() const { return starts_; }

  /// Whether this reactor has the node's proposer of the shard, and its acceptor if there is one.
  bool Owns(ShardId shard) const {
    return options_.locator == nullptr ||
           options_.locator->table()->ReactorOfRegisters(shard) == options_.locator->index();
  }

  /// The register, to be changed in place; call Save right after a change. Valid until the next
  /// call of Find. Errors: kCorruptState, kIo (the engine), to be told to OnDamage.
  Result<paxos::Register*> Find(ShardId shard, std::string_view key);
  /// Journals the register that Find answered last.
  void Save();
  /// What that register tells is durable at this position.
  LogIndex position() const;
  /// Whether that register is durable in the engine, where a damaged log cannot undo it. If not,
  /// the next write-back makes it so.
  bool CheckWrittenBack();
  /// Removes that register. Its promise stays, as the shard's floor.
  void Erase();

  /// The epoch below which the shard's acceptor here does nothing any more; 0: none yet.
  Epoch fence(ShardId shard) const;
  /// Raises it. Answers the position at which it is durable; without a change, of the last change.
  LogIndex Fence(ShardId shard, Epoch epoch);
  /// The ballot below which nothing of the shard is promised or accepted here any more.
  paxos::Ballot floor(ShardId shard) const;
  LogIndex RaiseFloor(ShardId shard, const paxos::Ballot& floor);
  /// No register of the shard has promised more.
  paxos::Ballot highest(ShardId shard) const;

  /// After Load: the journal has lost its end. Every shard's acceptor may have forgotten what it
  /// promised, and is forgetful until it is Regained.
  void NoteLoss();
  /// Its stored state cannot be read or written: from now on its acceptors stand still, and the
  /// others decide without them. Any error but kCorruptState and kIo ends the process instead.
  void OnDamage(const Error& error);
  bool damaged() const { return damaged_; }

  bool forgetful(ShardId shard) const { return lost_ && !regained_.contains(shard); }
  /// The epoch that a forgetful shard's acceptor had reached as far as it remembers.
  Epoch remembered(ShardId shard) const;
  void Regained(ShardId shard) { regained_.insert(shard); }
  void RegainedAll() { lost_ = false; }

  /// Forgets the shard's registers, and fences it.
  void Drop(ShardId shard, Epoch epoch);

  /// Registers of the shard with key > `after` (or from the first) in order, until false.
  using Visit = std::function<bool(std::string_view key, const paxos::Register& state)>;
  Status VisitAll(ShardId shard, std::string_view after, bool from_start, const Visit& visit) const;

  /// Of the registers that have been written back.
  std::uint64_t ApproximateBytes(ShardId shard) const;

  /// For the node's pool (runtime/cache_pool.h). Resize replaces `cache_bytes_max`.
  runtime::CacheUse use() const {
    return {.bytes = bytes_, .pinned = dirty_bytes_, .touched = touched_bytes_};
  }
  void Resize(std::size_t cache_bytes_max);

  Journal& journal() { return journal_; }
  /// Changed registers fill the memory: nothing more should be changed until some are written.
  bool overloaded() const { return dirty_bytes_ > 4 * options_.dirty_bytes; }
  /// Writes everything changed so far to the engine and trims the journal.
  runtime::Task<Status> WriteBack();

 private:
  struct Entry {
    paxos::Register state;
    LogIndex position;   ///< of its last record
    bool dirty = false;  ///< not yet in the engine
    std::size_t bytes = 0;
    std::list<std::map<std::string, Entry>::iterator>::iterator used;
  };
  using Entries = std::map<std::string, Entry>;

  Status Replay(std::string_view bytes);
  void RecordStart();
  void NotePromise(ShardId shard, const paxos::Register& state);
  Status LoadMeta();
  Status LoadFences();
  void Count(Entries::iterator entry, bool dirty);
  void Evict(int looked_max = 8);
  runtime::Task<void> WriteBackLoop();
  runtime::Task<void> WatchOldLog();
  storage::Batch Collect(LogIndex covered) const;

  runtime::World& world_;
  Journal& journal_;
  StoreOptions options_;
  std::unique_ptr<storage::Engine> engine_;
  std::uint64_t starts_ = 0;
  struct FenceMark {
    Epoch epoch;
    LogIndex position;
    paxos::Ballot floor;
    paxos::Ballot highest;  ///< promise
  };
  std::map<ShardId, FenceMark> fences_;
  bool lost_ = false;
  bool damaged_ = false;
  std::set<ShardId> regained_;
  std::map<ShardId, Epoch> remembered_;
  Entries entries_;                    ///< by engine key
  std::list<Entries::iterator> used_;  ///< the last used first
  Entries::iterator found_ = entries_.end();
  std::size_t bytes_ = 0;
  std::size_t dirty_bytes_ = 0;
  std::uint64_t touched_bytes_ = 0;
  std::map<ShardId, std::uint64_t> dropped_;  ///< whose registers the engine still has: which drop
  std::uint64_t drops_ = 0;
  LogIndex written_;  ///< what the engine holds of the journal
  bool writing_ = false;
  runtime::Notification full_;
  runtime::CacheShare cache_share_{world_, runtime::CacheKind::kRegisters, this};
  runtime::Scope scope_;
};

}  // namespace coterie::node::registers
