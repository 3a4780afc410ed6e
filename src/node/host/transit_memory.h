#pragma once

#include <cstddef>
#include <utility>

#include "runtime/memory_budget.h"

namespace coterie::node {

/// Counts the bytes that one reactor holds on their way to or from other nodes, so that clients'
/// requests get that much less of the node's budget. Nothing is refused here. The budget is told in
/// steps, so a small message touches no counter that reactors share.
class TransitMemory {
 public:
  static constexpr std::size_t kStepBytes = std::size_t{256} << 10;

  explicit TransitMemory(const runtime::MemoryBudget& budget) : budget_(budget) {}

  /// The bytes of one queue or message. It must not outlive the TransitMemory.
  class Held {
   public:
    explicit Held(TransitMemory& owner, std::size_t bytes = 0) : owner_(owner) { Resize(bytes); }
    Held(const Held&) = delete;
    Held& operator=(const Held&) = delete;
    Held(Held&&) = delete;
    Held& operator=(Held&&) = delete;
    ~Held() { Resize(0); }

    void Resize(std::size_t bytes) { owner_.Replace(std::exchange(bytes_, bytes), bytes); }

   private:
    TransitMemory& owner_;
    std::size_t bytes_ = 0;
  };

  std::size_t bytes() const { return bytes_; }

 private:
  void Replace(std::size_t before, std::size_t after) {
    bytes_ = bytes_ - before + after;
    const std::size_t charged = charge_.bytes();
    if (bytes_ < charged + kStepBytes && charged < bytes_ + kStepBytes) return;
    // A new charge each time, because the reactor may have joined the node's pool meanwhile.
    charge_ = budget_.Charge(runtime::MemoryConsumer::kReplication, bytes_ - (bytes_ % kStepBytes));
  }

  const runtime::MemoryBudget& budget_;
  std::size_t bytes_ = 0;
  runtime::MemoryCharge charge_;
};

}  // namespace coterie::node
