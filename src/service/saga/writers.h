#pragma once

#include <cstdint>
#include <string_view>

#include "base/time.h"
#include "coterie/saga.pb.h"
#include "node/kind/streams.h"

namespace coterie::node {

/// Each append of a saga is by a producer of its own, which is written down before it is sent. One
/// that the cluster has given out stands for a million of those, with numbers that it never gives:
/// so most appends have theirs without asking, by the write that begins their step.
class SagaWriters {
 public:
  /// `streams` outlives it; null: there are none.
  explicit SagaWriters(const Streams* streams) : streams_(streams) {}

  /// `producer`: of Streams::NewProducer, a moment ago.
  void Reserve(std::int64_t producer, Instant now) {
    const auto number = static_cast<std::uint64_t>(producer);
    if (number >= kFirst >> kBits) return;
    next_ = kFirst + (number << kBits);
    end_ = next_ + (std::uint64_t{1} << kBits);
    until_ = now + kGoodFor;
  }
  /// Gives an append to that stream a producer, unless it has one, or none is at hand.
  void Assign(std::string_view stream, Instant now, saga::Part* part) {
    if (part->producer() != 0 || next_ == end_ || now >= until_) return;
    const StreamInfo* const known = streams_->Find(stream);
    if (known == nullptr) return;
    part->set_producer(++next_);  // as it is kept: one more
    part->set_partitions(known->partitions);
  }

 private:
  static constexpr std::uint64_t kFirst = std::uint64_t{1} << 62;
  static constexpr int kBits = 20;
  /// Numbers are given anew if all streams are dropped, and begin again.
  static constexpr Duration kGoodFor = 1s;

  const Streams* const streams_;
  std::uint64_t next_ = 0, end_ = 0;
  Instant until_{};
};

}  // namespace coterie::node
