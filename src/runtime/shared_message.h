#pragma once

// A large message to many clients is held once, and counted once in the memory budget.

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/buffer.h"
#include "runtime/executor.h"
#include "runtime/memory_budget.h"

namespace coterie::runtime {

/// Below this size, a copy for each receiver is cheaper than sharing.
inline constexpr std::size_t kSharedMessageBytesMin = std::size_t{4} << 10;

/// An encoded message: its head, body and tail in that order. It may move to another reactor.
struct SharedMessage {
  std::string head;
  std::shared_ptr<const Buffer> body = nullptr;  ///< null: the head is the whole message
  std::string tail{};
  bool repeated = false;  ///< the body is that of an earlier message

  std::size_t size() const { return head.size() + (body ? body->size() : 0) + tail.size(); }
  std::string ToString() const;
};

/// The large messages that wait for one reactor's clients (MemoryBudget::messages).
///
/// Most receivers read and encode a message for themselves, with their own position, filter and
/// permissions. So equal messages are recognized by their bytes, which needs no cache key and
/// cannot give a client anything else than what was encoded for it.
class SharedMessages {
 public:
  SharedMessages();
  ~SharedMessages();

  /// Uses the body of an earlier message that differs only near its ends, as in a watch ID or a
  /// nonce.
  SharedMessage Share(std::string bytes);
  /// An earlier body that equals `bytes`, or else a copy.
  std::shared_ptr<const Buffer> ShareWhole(std::string_view bytes);

  /// Whether other work should run before the next receiver encodes its copy of a message.
  bool busy() const;
  /// Returns once it is not busy, in the order of the calls. `bytes`: what the caller then encodes
  /// or writes, beside what it passes to Share.
  Task<void> Pace(Executor& executor, std::size_t bytes = 0);

  /// Whether a MessageHold on this reactor counts the message's body already.
  bool IsHeld(const SharedMessage& message) const { return holds_.contains(message.body.get()); }
  /// Of all bodies that are held, each counted once.
  std::size_t held_bytes() const { return held_bytes_; }

 private:
  friend class MessageHold;
  class Index;
  struct Pacing;

  const std::unique_ptr<Index> index_;
  const std::unique_ptr<Pacing> pacing_;
  std::unordered_map<const Buffer*, ListNode> holds_;  // no list is empty
  std::size_t held_bytes_ = 0;
};

/// One receiver's use of a body. The oldest hold of a body reserves it in its account, and passes
/// that on when it ends. The others borrow it, so that a ClientWait still applies to them.
class MessageHold final : ListNode {
 public:
  MessageHold(const MemoryAccount& account, std::shared_ptr<const Buffer> body);
  MessageHold(const MessageHold&) = delete;
  MessageHold& operator=(const MessageHold&) = delete;
  MessageHold(MessageHold&&) = delete;
  MessageHold& operator=(MessageHold&&) = delete;
  ~MessageHold();

  const Buffer& body() const { return *body_; }

 private:
  void TakeCharge();

  const MemoryAccount account_;
  const std::shared_ptr<const Buffer> body_;
  Reservation charge_;
};

}  // namespace coterie::runtime
