#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "node/kind/stream_replica.h"
#include "runtime/sync.h"

namespace coterie::node {

/// Leaders answer consumers so long before their time is over.
inline constexpr Duration kToAnswerConsumers = 100ms;

/// Watches a partition for as long as it lives.
class Woken final : public StreamWatcher {
 public:
  Woken(StreamReplica& replica, std::string partition, runtime::Executor& executor)
      : slot(executor), replica_(replica), partition_(std::move(partition)) {
    replica_.Watch(partition_, *this);
  }
  Woken(const Woken&) = delete;
  ~Woken() override { replica_.Unwatch(partition_, *this); }
  void OnChange() override { slot.Set(true); }

  runtime::Slot<bool> slot;

 private:
  StreamReplica& replica_;
  const std::string partition_;
};

/// When a record may be given first: its queue's delay after it came, and not before what a header
/// of its own says. `batch`: of it alone, uncompressed. 0: it is damaged, or there is none.
std::uint64_t DueOf(std::string_view batch, std::uint64_t delay_ms);

}  // namespace coterie::node
