#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/time.h"

namespace coterie {

/// For lines that strangers cause, who must not fill the log: each reason is said once in
/// kSayAgain, and kReasonsMax of them.
class LogThrottle {
 public:
  static constexpr Duration kSayAgain = std::chrono::seconds(10);
  static constexpr std::size_t kReasonsMax = 10;

  /// nullopt: `reason` is not to be said now. Else the end of its line, which tells how many were
  /// left out before it: "" for none.
  std::optional<std::string> Admit(Instant now, std::string reason) {
    if (now - since_ >= kSayAgain) {
      since_ = now;
      said_.clear();
    }
    if (said_.size() >= kReasonsMax || !said_.insert(std::move(reason)).second) {
      ++unsaid_;
      return std::nullopt;
    }
    const std::uint64_t unsaid = std::exchange(unsaid_, 0);
    return unsaid == 0 ? "" : fmt::format(" ({} more before that)", unsaid);
  }

 private:
  std::set<std::string> said_;
  Instant since_{};
  std::uint64_t unsaid_ = 0;
};

}  // namespace coterie
