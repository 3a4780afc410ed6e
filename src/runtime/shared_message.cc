#include "runtime/shared_message.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

namespace coterie::runtime {
namespace {

// Each receiver keeps its own copy of this much at both ends of a message.
constexpr std::size_t kMessageEndBytes = 256;
constexpr std::size_t kBodyProbeBytes = 64;
// Bounds the time for messages that are nearly equal.
constexpr int kBodyComparisonsMax = 4;

/// The offset of `body` in `message`, if either the head or the tail has the usual length.
std::optional<std::size_t> FindSharedBody(std::string_view message, std::string_view body,
                                          int& comparisons_left) {
  if (message.size() < body.size() + kMessageEndBytes) return std::nullopt;
  const std::size_t ends = message.size() - body.size();
  if (ends > 8 * kMessageEndBytes) return std::nullopt;
  for (const std::size_t offset : {ends - kMessageEndBytes, kMessageEndBytes}) {
    const std::string_view part = message.substr(offset, body.size());
    if (part.starts_with(body.substr(0, kBodyProbeBytes))) {
      if (part == body) return offset;
      --comparisons_left;
    }
    if (offset == kMessageEndBytes) break;
  }
  return std::nullopt;
}

}  // namespace

std::string SharedMessage::ToString() const {
  std::string bytes;
  bytes.reserve(size());
  bytes += head;
  if (body) bytes += body->view();
  bytes += tail;
  return bytes;
}

SharedMessage SharedMessages::Share(std::string bytes) {
  if (bytes.size() < kSharedMessageBytesMin) return {.head = std::move(bytes)};
  int comparisons_left = kBodyComparisonsMax;
  for (std::size_t age = 1; age <= std::min(added_, kRecent) && comparisons_left > 0; ++age) {
    const std::shared_ptr<const Buffer> body = recent_[(added_ - age) % kRecent].lock();
    if (body == nullptr) continue;
    const auto offset = FindSharedBody(bytes, body->view(), comparisons_left);
    if (!offset) continue;
    return {.head = bytes.substr(0, *offset),
            .body = body,
            .tail = bytes.substr(*offset + body->size()),
            .repeated = true};
  }
  const std::size_t body_bytes = bytes.size() - (2 * kMessageEndBytes);
  SharedMessage message{.head = bytes.substr(0, kMessageEndBytes),
                        .tail = bytes.substr(kMessageEndBytes + body_bytes)};
  message.body =
      std::make_shared<const Buffer>(Buffer(std::move(bytes)).Slice(kMessageEndBytes, body_bytes));
  recent_[added_++ % kRecent] = message.body;
  return message;
}

MessageHold::MessageHold(const MemoryAccount& account, std::shared_ptr<const Buffer> body)
    : account_(account), body_(std::move(body)), charge_(account) {
  SharedMessages& messages = account_.state_->budget->messages();
  const auto [holds, is_first] = messages.holds_.try_emplace(body_.get());
  holds->second.PushBack(*this);
  account_.state_->borrowed += body_->size();
  if (!is_first) return;
  messages.held_bytes_ += body_->size();
  TakeCharge();
}

MessageHold::~MessageHold() {
  Unlink();
  if (charge_.bytes() == 0) {
    account_.state_->borrowed -= body_->size();
    return;
  }
  charge_.Resize(0);
  SharedMessages& messages = account_.state_->budget->messages();
  const auto holds = messages.holds_.find(body_.get());
  if (ListNode* const next = holds->second.front()) {
    static_cast<MessageHold*>(next)->TakeCharge();
  } else {
    messages.holds_.erase(holds);
    messages.held_bytes_ -= body_->size();
  }
}

void MessageHold::TakeCharge() {
  account_.state_->borrowed -= body_->size();
  charge_.Resize(body_->size());
}

}  // namespace coterie::runtime
