#pragma once

#include <cstddef>

namespace coterie::node {

/// Counts one operation until it ends, also if its coroutine is cancelled.
class InFlight {
 public:
  explicit InFlight(std::size_t& count) : count_(++count) {}
  InFlight(const InFlight&) = delete;
  InFlight& operator=(const InFlight&) = delete;
  ~InFlight() { --count_; }

 private:
  std::size_t& count_;
};

}  // namespace coterie::node
