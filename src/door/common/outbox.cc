#include "door/common/outbox.h"

#include <utility>

namespace coterie::door {

// Most answers fit: one allocation each.
constexpr std::size_t kAnswerBytes = 512;

Outbox::Outbox(runtime::World& world, runtime::Stream& stream)
    : stream_(stream), changed_(world.executor()) {
  bytes_.reserve(kAnswerBytes);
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
    std::string part = std::exchange(bytes_, {});
    bytes_.reserve(kAnswerBytes);
    sending_ = part.size();
    const Status written = co_await stream_.Write(std::move(part));
    sending_ = 0;
    broken_ = !written;
    changed_.NotifyAll();
  }
}

}  // namespace coterie::door
