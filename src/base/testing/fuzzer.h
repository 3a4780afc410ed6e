#pragma once

// All fuzzers are linked into one libFuzzer program, and the environment variable COTERIE_FUZZER
// selects one. A source defines its fuzzer, under the name that its CMakeLists.txt declares, with:
//
//   COT_FUZZER(net_frame_fuzz)(const std::uint8_t* data, std::size_t size) { ...; return 0; }

#include <cstddef>
#include <cstdint>

namespace coterie {

using FuzzerFunction = int (*)(const std::uint8_t* data, std::size_t size);

/// Returns true, so that the initializer of a variable can call it.
bool RegisterFuzzer(const char* name, FuzzerFunction function);

}  // namespace coterie

#define COT_FUZZER(name)                                                                   \
  static int name(const std::uint8_t*, std::size_t);                                       \
  [[maybe_unused]] static bool name##_registered = ::coterie::RegisterFuzzer(#name, name); \
  static int name
