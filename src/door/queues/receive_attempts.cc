#include "door/queues/receive_attempts.h"

namespace coterie::door::queues {

namespace {

constexpr Duration kAttemptLifetime = 300s;
constexpr std::size_t kAttemptsBytesMax = 32u << 20;
/// Estimates of what the containers need beside the contents.
constexpr std::size_t kMessageOverheadBytes = 1024;
constexpr std::size_t kHeaderOverheadBytes = 64;

std::size_t MemoryOf(const std::vector<Message>& messages) {
  std::size_t bytes = 0;
  for (const Message& message : messages) {
    bytes += kMessageOverheadBytes + message.body.size() + (message.key ? message.key->size() : 0);
    for (const auto& [name, value] : message.headers)
      bytes += kHeaderOverheadBytes + name.size() + value.size();
  }
  return bytes;
}

}  // namespace

void ReceiveAttempts::Remember(const node::StreamId& queue, std::string_view attempt,
                               const std::vector<Message>& messages, Instant now) {
  const auto earlier = by_id_.find({queue, std::string(attempt)});
  if (earlier != by_id_.end()) Erase(earlier->second);
  if (messages.empty()) return;
  for (const Message& message : messages) Invalidate(queue, message.receipt);
  const auto added = attempts_.insert(
      attempts_.end(),
      Attempt{queue, std::string(attempt), messages, now + kAttemptLifetime, MemoryOf(messages)});
  by_id_[{queue, added->id}] = added;
  for (const Message& message : messages) by_receipt_[{queue, message.receipt}] = added;
  bytes_ += added->bytes;
  Evict(now);
}

std::vector<Message> ReceiveAttempts::Find(const node::StreamId& queue, std::string_view attempt,
                                           Instant now) {
  Evict(now);
  const auto found = by_id_.find({queue, std::string(attempt)});
  return found == by_id_.end() ? std::vector<Message>() : found->second->messages;
}

void ReceiveAttempts::Invalidate(const node::StreamId& queue, std::string_view receipt) {
  const auto found = by_receipt_.find({queue, std::string(receipt)});
  if (found != by_receipt_.end()) Erase(found->second);
}

void ReceiveAttempts::Erase(Position attempt) {
  by_id_.erase({attempt->queue, attempt->id});
  for (const Message& message : attempt->messages)
    by_receipt_.erase({attempt->queue, message.receipt});
  bytes_ -= attempt->bytes;
  attempts_.erase(attempt);
}

void ReceiveAttempts::Evict(Instant now) {
  while (!attempts_.empty() && (bytes_ > kAttemptsBytesMax || attempts_.front().expires <= now))
    Erase(attempts_.begin());
}

}  // namespace coterie::door::queues
