#pragma once

#include <cstddef>

#include "runtime/stack.h"
#include "sql/error.h"

namespace coterie::sql {

/// Stack that recursive code leaves to the non-recursive code that it calls.
inline constexpr std::size_t kStackReserveBytes = 512U << 10;

/// 54001.
SqlError TooDeep();

/// Whether recursion may go on, and take `bytes` more without another check.
inline bool HasStack(std::size_t bytes = 0) {
  return runtime::StackLeft() > kStackReserveBytes + bytes;
}
/// The same. Error: 54001.
inline SqlStatus CheckStack(std::size_t bytes = 0) {
  if (HasStack(bytes)) return {};
  return std::unexpected(TooDeep());
}

/// Calls `run(argument)`. Returns null, or the condition of a standard library check that failed.
const char* RunRecoverably(void (*run)(void*), void* argument);

/// Runs `work`, and turns an exception or a failed check of the standard library in it (an index
/// out of range, an empty optional) into XX000. Such a check cannot throw, so `work` is left
/// without unwinding and its temporaries leak. Requires: `work` does not suspend, takes no lock,
/// and changes only what is discarded with the statement. Binding and evaluating expressions
/// qualify.
template <class Work>
SqlStatus Contain(Work work) {
  try {
    const char* const failed = RunRecoverably([](void* it) { (*static_cast<Work*>(it))(); }, &work);
    if (failed == nullptr) return {};
    return std::unexpected(InternalError(failed));
  } catch (...) {
    return std::unexpected(CaughtError());
  }
}

}  // namespace coterie::sql
