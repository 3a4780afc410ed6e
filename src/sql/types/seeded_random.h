#pragma once

#include <bit>
#include <cstdint>

namespace coterie::sql {

/// The values of random() after setseed(). To give PostgreSQL 15's sequence, it is Blackman and
/// Vigna's xoroshiro128**, seeded through SplitMix64.
class SeededRandom {
 public:
  /// Requires: `seed` is between -1 and 1.
  void Seed(double seed) {
    constexpr std::uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
    const auto bits = static_cast<std::uint64_t>(static_cast<std::int64_t>(seed * (0x1p52 - 1)));
    low_ = Mixed(bits + kGoldenRatio);
    high_ = Mixed(bits + (2 * kGoldenRatio));
  }

  bool is_seeded() const { return (low_ | high_) != 0; }

  /// At least 0, and below 1.
  double Next() {
    const std::uint64_t bits = std::rotl(low_ * 5, 7) * 9;
    high_ ^= low_;
    low_ = std::rotl(low_, 24) ^ high_ ^ (high_ << 16U);
    high_ = std::rotl(high_, 37);
    return static_cast<double>(bits >> 12U) * 0x1p-52;
  }

 private:
  static std::uint64_t Mixed(std::uint64_t bits) {
    bits = (bits ^ (bits >> 30U)) * 0xbf58476d1ce4e5b9;
    bits = (bits ^ (bits >> 27U)) * 0x94d049bb133111eb;
    return bits ^ (bits >> 31U);
  }

  std::uint64_t low_ = 0;
  std::uint64_t high_ = 0;
};

}  // namespace coterie::sql
