#include "runtime/shared_message.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include "runtime/sync.h"

namespace coterie::runtime {
namespace {

// Each receiver keeps its own copy of this much at both ends of a message.
constexpr std::size_t kMessageEndBytes = 256;
constexpr std::size_t kBodyProbeBytes = 64;
// Bounds the time for messages that are nearly equal.
constexpr int kBodyComparisonsMax = 4;
constexpr std::size_t kPacedRoundBytes = std::size_t{1} << 20;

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

class SharedMessages::Index {
 public:
  void Add(const std::shared_ptr<const Buffer>& body) { recent_[added_++ % kRecent] = body; }
  template <class Matches>
  std::shared_ptr<const Buffer> Find(Matches matches) const {
    for (std::size_t age = 1; age <= std::min(added_, kRecent); ++age) {
      auto body = recent_[(added_ - age) % kRecent].lock();
      if (body != nullptr && matches(body->view())) return body;
    }
    return nullptr;
  }

 private:
  static constexpr std::size_t kRecent = 32;
  std::array<std::weak_ptr<const Buffer>, kRecent> recent_;
  std::size_t added_ = 0;
};

struct SharedMessages::Pacing {
  std::size_t bytes = 0;
  std::size_t round = 0;
};

SharedMessages::SharedMessages()
    : index_(std::make_unique<Index>()), pacing_(std::make_unique<Pacing>()) {}
SharedMessages::~SharedMessages() = default;

bool SharedMessages::busy() const { return pacing_->bytes >= kPacedRoundBytes; }

Task<void> SharedMessages::Pace(Executor& executor) {
  while (busy()) {
    const std::size_t round = pacing_->round;
    co_await Yield(executor);
    if (pacing_->round == round) *pacing_ = {.round = round + 1};
  }
}

std::shared_ptr<const Buffer> SharedMessages::ShareWhole(std::string_view bytes) {
  auto body = index_->Find([&](std::string_view other) { return other == bytes; });
  if (body != nullptr) return body;
  body = std::make_shared<const Buffer>(std::string(bytes));
  index_->Add(body);
  return body;
}

SharedMessage SharedMessages::Share(std::string bytes) {
  if (bytes.size() < kSharedMessageBytesMin) return {.head = std::move(bytes)};
  pacing_->bytes += bytes.size();
  int comparisons_left = kBodyComparisonsMax;
  std::optional<std::size_t> offset;
  const auto body = index_->Find([&](std::string_view other) {
    if (comparisons_left > 0) offset = FindSharedBody(bytes, other, comparisons_left);
    return offset.has_value();
  });
  if (body != nullptr) {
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
  index_->Add(message.body);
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
