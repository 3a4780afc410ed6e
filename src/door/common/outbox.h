#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "runtime/memory_budget.h"
#include "runtime/network.h"
#include "runtime/send_queue.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::door {

/// What a client is sent. What is there at the end of a turn in which something was released leaves
/// in one write.
class Outbox {
 public:
  /// Both outlive it.
  Outbox(runtime::World& world, runtime::Stream& stream);
  Outbox(const Outbox&) = delete;

  /// From now on what is released counts in `account` until the transport has taken it, and while
  /// memory is short a client that does not read is disconnected (runtime::ClientWait). Nothing is
  /// refused here: the owner reserves a large reply before it builds it, and waits for Drained.
  void ChargeTo(const runtime::MemoryAccount& account);

  /// Messages are appended here. Until the next suspension.
  std::string& bytes() { return bytes_.own(); }
  /// Appends a message that other clients may get too.
  void Append(const runtime::SharedMessage& message);
  /// The client may have, or waits for, what is there.
  void Release() {
    if (bytes_.empty()) return;
    released_ = true;
    if (account_) Count();
    changed_.NotifyAll();
  }
  /// Bytes that the transport has not taken.
  std::size_t unsent() const { return bytes_.size() + sending_; }
  bool broken() const { return broken_; }

  /// Releases what is there, and answers once no more than `bytes_max` are unsent. False: the
  /// connection is broken.
  runtime::Task<bool> Drained(std::size_t bytes_max);
  /// Writes what is released, as long as the connection holds.
  runtime::Task<void> Write();

 private:
  void Count();

  runtime::Stream& stream_;
  runtime::SendQueue bytes_;
  std::size_t sending_ = 0;
  std::size_t sending_own_ = 0;  // of those bytes, the ones that are not shared
  bool released_ = false;
  bool broken_ = false;
  std::optional<runtime::MemoryAccount> account_;
  runtime::Reservation memory_;
  std::optional<runtime::ClientWait> unread_;
  runtime::Notification changed_;
};

}  // namespace coterie::door
