#pragma once

#include <pthread.h>

#include <csetjmp>
#include <cstddef>
#include <cstdint>

namespace coterie::runtime {

namespace internal {

/// The lowest address of this thread's stack. If the system does not report it (the main thread
/// without /proc), 1 MiB below the caller is assumed.
inline std::uintptr_t FindStackEnd() {
  void* end = nullptr;
  pthread_attr_t attributes;
  if (pthread_getattr_np(pthread_self(), &attributes) == 0) {
    std::size_t bytes = 0;
    pthread_attr_getstack(&attributes, &end, &bytes);
    pthread_attr_destroy(&attributes);
  }
  if (end != nullptr) return reinterpret_cast<std::uintptr_t>(end);
  return reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0)) - (1U << 20);
}

inline constinit thread_local std::uintptr_t stack_end = 0;

}  // namespace internal

/// Bytes that this thread's stack can still grow by. Code whose recursion depth follows its input
/// checks this and returns an error in time.
inline std::size_t StackLeft() {
  if (internal::stack_end == 0) internal::stack_end = internal::FindStackEnd();
  return reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0)) - internal::stack_end;
}

/// Where a callback that cannot return an error leaves the computation that called it.
struct RecoveryPoint {
  std::jmp_buf target;
  const char* reason = nullptr;  ///< of static storage
};

/// The innermost one on this thread; null: none. Never set across a suspension.
inline constinit thread_local RecoveryPoint* recovery_point = nullptr;

}  // namespace coterie::runtime
