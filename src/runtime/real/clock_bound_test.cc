#include "runtime/real/clock_bound.h"

#include <gtest/gtest.h>

#include <bit>
#include <string>

namespace coterie::runtime {
namespace {

constexpr std::int64_t kOneSecond = 1'000'000'000;

/// As ClockBound's own writer (clock-bound-shm 2.0.3) left it on x86-64: wrong by 250 us at most,
/// 100 s after the machine's start; 50 ppm of drift; void after 1,100 s.
std::string Written() {
  constexpr std::string_view kHex =
      "4e5a4d41000242435000000002000200640000000000000000000000000000004c04000000000000"
      "000000000000000090d0030000000000000000000000000050c30000010000000000000000000000";
  static_assert(std::endian::native == std::endian::little);
  std::string bytes;
  for (std::size_t i = 0; i < kHex.size(); i += 2)
    bytes += static_cast<char>(std::stoi(std::string(kHex.substr(i, 2)), nullptr, 16));
  return bytes;
}

bool IsBelievedWith(std::size_t place, int byte) {
  std::string bytes = Written();
  bytes[place] = static_cast<char>(byte);
  return DecodeClockBound(bytes, 101 * kOneSecond).synchronized;
}

// Claim: the daemon's bound grows by its drift, and holds from when it was written until it is
// void.
TEST(ClockBound, GrowsUntilItIsVoid) {
  EXPECT_EQ(DecodeClockBound(Written(), 100 * kOneSecond).error_max_ns, 250'000);
  const ClockDiscipline later = DecodeClockBound(Written(), 110 * kOneSecond);
  EXPECT_TRUE(later.synchronized);
  EXPECT_EQ(later.error_max_ns, 750'000);
  EXPECT_FALSE(DecodeClockBound(Written(), 1100 * kOneSecond).synchronized);
  EXPECT_FALSE(DecodeClockBound(Written(), 99 * kOneSecond).synchronized);
}

// Claim: nothing is claimed of the date but what a whole segment says of a clock that it knows.
TEST(ClockBound, WhatIsUnsureIsNotBelieved) {
  constexpr std::size_t kVersion = 12, kGeneration = 14, kSignOfBound = 55, kStatus = 68;
  EXPECT_TRUE(IsBelievedWith(kStatus, 2)) << "free running";
  EXPECT_FALSE(IsBelievedWith(kStatus, 0)) << "unknown";
  EXPECT_FALSE(IsBelievedWith(kStatus, 3)) << "disrupted";
  EXPECT_FALSE(IsBelievedWith(kGeneration, 3)) << "half written";
  EXPECT_FALSE(IsBelievedWith(kGeneration, 0)) << "never written";
  EXPECT_FALSE(IsBelievedWith(kVersion, 1));
  EXPECT_FALSE(IsBelievedWith(0, 'x'));
  EXPECT_FALSE(IsBelievedWith(kSignOfBound, 0x80));
  EXPECT_FALSE(IsBelievedWith(kSignOfBound, 0x7f));
  EXPECT_FALSE(DecodeClockBound(Written().substr(0, 70), 101 * kOneSecond).synchronized);
  EXPECT_FALSE(AskClockBound("/no/such/file").synchronized);
}

}  // namespace
}  // namespace coterie::runtime
