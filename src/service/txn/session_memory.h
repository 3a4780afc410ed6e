#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "runtime/memory_budget.h"
#include "runtime/world.h"
#include "txn/transaction.h"

namespace coterie::node {

/// What one transaction holds of the node's memory budget: its buffered writes, locks and read set,
/// and the replies that it has collected for the operation that is under way.
class SessionMemory {
 public:
  /// Both outlive it.
  SessionMemory(runtime::World& world, const txn::Transaction& core) : world_(world), core_(core) {}

  /// The one that was given to ChargeTo, or else one of its own.
  const runtime::MemoryAccount& account();
  void ChargeTo(const runtime::MemoryAccount& account);
  /// Its client has gone on, and must not wait for the memory of the cleanup.
  void Detach();

  /// Before it buffers a write, or takes locks. Error of both: kOverloaded.
  Status ReserveWrite(std::size_t bytes);
  Status ReserveLocks(const std::vector<std::string>& keys);
  /// Before the core keeps the items of a reply. Error kOverloaded: the operation is to fail.
  Status ReserveReply(const txn::Reply& reply);
  /// An operation is over: holds what the core holds now, and no more.
  void Settle();

  /// Whether large requests of others leave little room, so that it had better stream.
  bool IsShort() const;

 private:
  std::size_t Needed() const;
  Status GrowTo(std::size_t bytes);

  runtime::World& world_;
  const txn::Transaction& core_;
  std::optional<runtime::MemoryAccount> account_;
  runtime::Reservation reserved_;
  std::size_t reply_bytes_ = 0;
  // Of all keys that it has asked to lock. The core knows only how many it holds.
  std::size_t lock_keys_ = 0;
  std::size_t lock_key_bytes_ = 0;
};

}  // namespace coterie::node
