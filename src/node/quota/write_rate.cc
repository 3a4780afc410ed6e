#include "node/quota/write_rate.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

namespace coterie::node {

double WriteRate::Left(Instant now) {
  const auto a_second = static_cast<double>(a_second_);
  if (counted_at_ == Instant::min()) {
    counted_at_ = now;
    left_ = a_second;
  }
  const double passed = std::chrono::duration<double>(now - counted_at_).count();
  counted_at_ = now;
  left_ = std::min(left_ + passed * a_second, a_second);
  return left_;
}

Status WriteRate::Check(Instant now) {
  if (a_second_ == 0 || Left(now) > 0) return Ok();
  return Fail(ErrorCode::kWriteRate, fmt::format("It allows {} writes per second.", a_second_));
}

}  // namespace coterie::node
