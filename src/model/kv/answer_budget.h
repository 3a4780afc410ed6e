#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"

namespace coterie::kv {

/// Bounds the memory and the time that building one answer takes. It never affects what a command
/// writes: only the replica where the client waits builds the answer.
class AnswerBudget {
 public:
  static constexpr std::size_t kBytesMax = 256u << 20;
  /// Charged for each key that a range visits, whether or not the key is returned.
  static constexpr std::size_t kVisitBytes = 64;
  /// Charged for each key-value pair in the answer, in addition to its key and value.
  static constexpr std::size_t kPairBytes = 128;

  /// Returns false once the budget is exceeded; it stays exceeded.
  bool Charge(std::size_t bytes) {
    used_ += bytes;
    exceeded_ = exceeded_ || used_ > kBytesMax;
    return !exceeded_;
  }
  bool ChargePair(std::string_view key, std::string_view value) {
    return Charge(kPairBytes + key.size() + value.size());
  }
  /// For a charged pair that was dropped from the answer.
  void RefundPair(std::string_view key, std::string_view value) {
    used_ -= kPairBytes + key.size() + value.size();
  }
  bool exceeded() const { return exceeded_; }

  /// The error that replaces the answer; `detail` is appended to its message.
  static Error Exceeded(Outcome outcome, std::string_view detail = {}) {
    std::string message(kMessage);
    message.append(std::to_string(kBytesMax)).append(" bytes").append(detail);
    return {ErrorCode::kTooLarge, outcome, std::move(message)};
  }
  static bool IsExceeded(const Error& error) {
    return error.code == ErrorCode::kTooLarge && error.message.starts_with(kMessage);
  }

 private:
  static constexpr std::string_view kMessage = "response is larger than the limit of ";

  std::size_t used_ = 0;
  bool exceeded_ = false;
};

}  // namespace coterie::kv
