#include "door/common/outbox.h"

#include <utility>

namespace coterie::door {

// Most answers fit: one allocation each.
constexpr std::size_t kAnswerBytes = 512;
// A socket takes less than this at once, unless earlier bytes are still unsent.
constexpr std::size_t kUnwatchedBytes = 16u << 10;

Outbox::Outbox(runtime::World& world, runtime::Stream& stream)
    : stream_(stream), changed_(world.executor()) {
  bytes_.own().reserve(kAnswerBytes);
}

void Outbox::ChargeTo(const runtime::MemoryAccount& account) {
  account_ = account;
  memory_ = runtime::Reservation(account);
}

void Outbox::Append(const runtime::SharedMessage& message) {
  if (account_) {
    bytes_.Append(message, *account_);
  } else {
    bytes_.own() += message.ToString();
  }
}

void Outbox::Count() {
  memory_.Resize(bytes_.own_bytes() + sending_own_);
  if (unread_ || (sending_ == 0 && bytes_.size() <= kUnwatchedBytes)) return;
  unread_.emplace(*account_, unsent(), [this] { stream_.Close(); });
}

runtime::Task<bool> Outbox::Drained(std::size_t bytes_max) {
  Release();
  while (unsent() > bytes_max && !broken_) co_await changed_.Wait();
  co_return !broken_;
}

runtime::Task<void> Outbox::Write() {
  while (!broken_) {
    if (!released_) {
      co_await changed_.Wait();
      continue;
    }
    released_ = false;
    runtime::SendQueue part = std::exchange(bytes_, {});
    bytes_.own().reserve(kAnswerBytes);
    sending_ = part.size();
    sending_own_ = part.own_bytes();
    const Status written = co_await part.WriteTo(stream_);
    sending_ = sending_own_ = 0;
    broken_ = !written;
    unread_.reset();
    if (account_) Count();
    changed_.NotifyAll();
  }
}

}  // namespace coterie::door
