#pragma once

// A knob is a batch size, page size or threshold that changes what a request costs, and never its
// result. Tests make all knobs tiny, so that small inputs cross the boundaries that otherwise only
// large ones reach.
//
// A value that replicas must agree on, or that is part of a stored format or of a limit in the
// manual, is not a knob.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace coterie {

/// 0: every knob has its normal value. Set from the setting `knob_seed` before any reactor starts.
inline std::uint64_t knob_seed = 0;

class Knob {
 public:
  /// `name` tells knobs apart in the draw. Requires: 0 < `least` <= `normal`.
  constexpr Knob(std::string_view name, std::size_t normal, std::size_t least = 1)
      : normal_(normal), least_(least) {
    for (const char c : name) salt_ = (salt_ * 131) + static_cast<unsigned char>(c);
  }

  /// The same throughout the life of a process.
  std::size_t value() const { return knob_seed == 0 ? normal_ : DrawnBy(knob_seed); }

  /// One to eight times the least value, and no more than the normal one.
  constexpr std::size_t DrawnBy(std::uint64_t seed) const {
    constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
    std::uint64_t mixed = (seed + salt_) * kGoldenRatio;
    mixed = (mixed ^ (mixed >> 32)) * kGoldenRatio;
    return std::min(normal_, least_ * (1 + (mixed >> 61)));
  }

 private:
  std::size_t normal_;
  std::size_t least_;
  std::uint64_t salt_ = 0;
};

}  // namespace coterie
