#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "model/kv/import.h"
#include "model/kv/key_cache.h"
#include "model/kv/key_ranges.h"
#include "model/kv/layout.h"
#include "model/kv/lease_table.h"
#include "model/kv/range.h"
#include "model/kv/receipts.h"
#include "model/kv/staged_txn.h"
#include "model/kv/store.h"
#include "model/kv/txn.h"
#include "model/kv/watch_hub.h"

namespace coterie::kv {

/// How far a txn has come.
struct TxnProgress {
  TxnPath path;                        ///< decided before its first write
  etcdserverpb::TxnResponse response;  ///< ends with the operation under way
  KeyRanges deleted;                   ///< by the operations that are complete
  bool may_pause = true;               ///< in the operation under way
};

/// A command that deletes more than one turn may look at, half done. What it has written lies at a
/// revision that nobody reads before it is over; after a crash it is begun anew and writes the
/// same.
struct Unfinished {
  LogIndex index;
  TxnProgress txn;
  AnswerBudget budget;
  etcdserverpb::DeleteRangeResponse response;
  /// The key record that a deletion goes on at, or the key for a lease; "": its first.
  std::string next;
  std::uint32_t changes = 0;
};

/// What a Store is made of. The Engine holds the truth; the rest is derived from it, or bounded.
struct StoreState {
  explicit StoreState(StoreOptions o)
      : options(std::move(o)),
        cache(options.key_cache ? options.key_cache
                                : std::make_shared<KeyCacheMemory>(options.key_cache_bytes_max)),
        hub(options.watch_ring_bytes_max) {}

  StoreOptions options;
  storage::Engine* engine = nullptr;
  layout::Meta meta;
  layout::PurgeCursor purge;
  std::uint64_t purged_changes = 0;  ///< this and the next two: see Store::PurgeProgress
  std::uint64_t purged_bytes = 0;
  std::uint64_t recent_put_bytes = 0;  ///< the sum over about the last kRecentPuts puts
  static constexpr std::uint64_t kRecentPuts = 64;
  std::uint64_t written_bytes = 0;
  ImportState import;
  std::optional<Unfinished> unfinished;
  StagedTxn staged;
  Revision large_revision = 0;  ///< see LastLargeRevision
  KeyCache cache;
  DeadRanges dead;
  PageCounts pages;
  LeaseTable leases;
  std::multiset<Revision> read_at;  ///< by RangeReaders: PurgeSome takes nothing of these
  WatchHub hub;
  std::vector<std::weak_ptr<const ReceiptListener::Callback>> receipt_listeners;
  const std::shared_ptr<const int> alive = std::make_shared<int>();  ///< for who may outlive it
};

/// RangeReader::VisitBackwards at any revision that is not purged.
Status ScanBackwards(StoreState& state, Revision revision, std::string_view key,
                     std::string_view range_end, const Store::Visit& visit);

struct Store::State : StoreState {
  using StoreState::StoreState;
};

}  // namespace coterie::kv
