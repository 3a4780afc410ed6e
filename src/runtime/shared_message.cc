#include "runtime/shared_message.h"

#include <array>
#include <coroutine>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>

#include "base/coding.h"

namespace coterie::runtime {
namespace {

// Each receiver keeps its own copy of this much at both ends of a message.
constexpr std::size_t kMessageEndBytes = 256;
constexpr std::size_t kBodyProbeBytes = 128;
constexpr std::size_t kPacedRoundBytes = std::size_t{1} << 20;
constexpr int kPacedRoundReceivers = 64;

/// The offset of `body` in `message`, if either the head or the tail has `end_bytes`.
std::optional<std::size_t> FindSharedBody(std::string_view message, std::string_view body,
                                          std::size_t end_bytes) {
  if (message.size() < body.size() + end_bytes) return std::nullopt;
  const std::size_t ends = message.size() - body.size();
  if (ends > 8 * end_bytes) return std::nullopt;
  for (const std::size_t offset : {ends - end_bytes, end_bytes}) {
    if (message.substr(offset, body.size()) == body) return offset;
    if (offset == end_bytes) break;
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

/// Finds a body by a hash of its first or its last bytes. Only a body that has those in common with
/// a different one is hashed whole, so an ordinary reply is not read.
class SharedMessages::Index {
 public:
  struct Found {
    std::shared_ptr<const Buffer> body = nullptr;
    std::size_t offset = 0;
    std::array<std::optional<std::uint32_t>, 3> free_keys{};
  };

  Found Find(std::string_view message, std::size_t end_bytes) const {
    const std::string_view middle = message.substr(end_bytes, message.size() - (2 * end_bytes));
    const std::string_view first = middle.substr(0, kBodyProbeBytes);
    const std::array parts = {first, middle.substr(middle.size() - first.size()), middle};
    Found found;
    std::shared_ptr<const Buffer> different;
    for (std::uint32_t i = 0; i < parts.size() && (i < 2 || different != nullptr); ++i) {
      const std::uint32_t key = Crc32c(parts[i], i);
      const auto entry = bodies_.find(key);
      const auto body = entry == bodies_.end() ? nullptr : entry->second.lock();
      if (body == nullptr) found.free_keys[i] = key;
      if (body == nullptr || body == different) continue;
      if (const auto offset = FindSharedBody(message, body->view(), end_bytes))
        return {.body = body, .offset = *offset};
      different = body;
    }
    return found;
  }

  void Add(const Found& missed, const std::shared_ptr<const Buffer>& body) {
    if (bodies_.size() >= sweep_at_) {
      std::erase_if(bodies_, [](const auto& entry) { return entry.second.expired(); });
      sweep_at_ = 64 + (2 * bodies_.size());
    }
    for (const auto& key : missed.free_keys)
      if (key) bodies_[*key] = body;
  }

 private:
  std::unordered_map<std::uint32_t, std::weak_ptr<const Buffer>> bodies_;
  std::size_t sweep_at_ = 0;
};

/// Takes one place in the reactor's queue for all receivers that wait.
struct SharedMessages::Pacing final : Runnable {
  struct Awaiter {
    bool await_ready() const { return false; }
    void await_suspend(std::coroutine_handle<> awaiting) {
      resumer.handle = awaiting;
      pacing.waiting.PushBack(resumer);
      pacing.Schedule();
    }
    void await_resume() const {}

    Pacing& pacing;
    Resumer resumer{};
  };

  void Schedule() {
    if (waiting.linked() && !linked()) executor->Post(*this);
  }
  void Run() override {
    bytes = 0;
    for (int i = 0; i < kPacedRoundReceivers && bytes < kPacedRoundBytes && waiting.linked(); ++i) {
      auto* const next = static_cast<Runnable*>(waiting.front());
      next->Unlink();
      next->Run();
    }
    Schedule();
  }

  Executor* executor = nullptr;
  ListNode waiting;
  std::size_t bytes = 0;  // since the last round began
};

SharedMessages::SharedMessages()
    : index_(std::make_unique<Index>()), pacing_(std::make_unique<Pacing>()) {}
SharedMessages::~SharedMessages() = default;

bool SharedMessages::busy() const { return pacing_->bytes >= kPacedRoundBytes; }

Task<void> SharedMessages::Pace(Executor& executor, std::size_t bytes) {
  if (busy()) {
    pacing_->executor = &executor;
    Pacing::Awaiter round{*pacing_};
    co_await round;
  }
  pacing_->bytes += bytes;
}

std::shared_ptr<const Buffer> SharedMessages::ShareWhole(std::string_view bytes) {
  const Index::Found found = index_->Find(bytes, 0);
  if (found.body != nullptr) return found.body;
  auto body = std::make_shared<const Buffer>(std::string(bytes));
  index_->Add(found, body);
  return body;
}

SharedMessage SharedMessages::Share(std::string bytes) {
  if (bytes.size() < kSharedMessageBytesMin) return {.head = std::move(bytes)};
  pacing_->bytes += bytes.size();
  const Index::Found found = index_->Find(bytes, kMessageEndBytes);
  if (found.body != nullptr) {
    return {.head = bytes.substr(0, found.offset),
            .body = found.body,
            .tail = bytes.substr(found.offset + found.body->size()),
            .repeated = true};
  }
  const std::size_t body_bytes = bytes.size() - (2 * kMessageEndBytes);
  SharedMessage message{.head = bytes.substr(0, kMessageEndBytes),
                        .tail = bytes.substr(kMessageEndBytes + body_bytes)};
  message.body =
      std::make_shared<const Buffer>(Buffer(std::move(bytes)).Slice(kMessageEndBytes, body_bytes));
  index_->Add(found, message.body);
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
