#pragma once

#include <coroutine>
#include <cstdint>
#include <exception>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/assert.h"
#include "base/expected.h"

namespace coterie::runtime {

class Waits;

/// A lazy coroutine on one reactor: it starts when awaited, resumes its awaiter by symmetric
/// transfer, and its frame is destroyed with the Task object. Since a Task lives in the frame that
/// awaits it, destroying an outermost frame (see Scope) unwinds everything below it: that is how a
/// node is killed.
///
/// Rules: parameters by value; no capturing lambda coroutines; preconditions re-checked after each
/// `co_await`; errors are Result values (an exception that leaves a coroutine aborts the process).
template <class T>
class Task;

/// Counts the Task frames that were created while it was current and still live. The simulator
/// keeps one per node: a frame that survives its node's death is a leak. Null (the default) counts
/// nothing.
struct FrameCount {
  std::int64_t live = 0;
};
inline constinit thread_local FrameCount* current_frame_count = nullptr;

namespace internal {

struct FinalAwaiter {
  bool await_ready() noexcept { return false; }
  template <class Promise>
  std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> done) noexcept {
    const std::coroutine_handle<> next = done.promise().continuation;
    return next ? next : std::noop_coroutine();
  }
  void await_resume() noexcept {}
};

struct PromiseBase {
  std::coroutine_handle<> continuation;
  Waits* waits = nullptr;  // of the request that it works for: its awaiter's
  FrameCount* const frame_count = current_frame_count;

  PromiseBase() {
    if (frame_count != nullptr) ++frame_count->live;
  }
  PromiseBase(const PromiseBase&) = delete;
  ~PromiseBase() {
    if (frame_count != nullptr) --frame_count->live;
  }
  std::suspend_always initial_suspend() noexcept { return {}; }
  FinalAwaiter final_suspend() noexcept { return {}; }
  [[noreturn]] void unhandled_exception() noexcept { std::terminate(); }
};

/// Holds the result in a union, since a std::optional of each result type is slow to compile.
template <class T>
struct ValuePromise : PromiseBase {
  bool has_value = false;
  union {
    T value;
  };

  ValuePromise() noexcept {}
  ~ValuePromise() { Reset(); }
  Task<T> get_return_object() noexcept;
  template <class U>
  void return_value(U&& v) noexcept(__is_nothrow_constructible(T, U)) {
    ::new (&value) T(std::forward<U>(v));
    has_value = true;
  }
  /// The one exit of all COT_CO_TRY and COT_CO_ASSIGN that fail.
  template <class E>
  [[gnu::cold, gnu::noinline]] void return_value(ForwardedError<E> failure) noexcept {
    ::new (&value) T(failure);
    has_value = true;
  }
  [[gnu::noinline]] T Take() noexcept {
    COT_ASSERT(has_value);
    return std::move(value);
  }
  [[gnu::noinline]] void Reset() noexcept {
    if (has_value) value.~T();
    has_value = false;
  }
};

template <class T>
struct Promise : ValuePromise<T> {};

template <>
struct Promise<void> : PromiseBase {
  Task<void> get_return_object();
  void return_void() noexcept {}
  void Take() {}
};

}  // namespace internal

template <class T>
class [[nodiscard]] Task {
 public:
  using promise_type = internal::Promise<T>;
  using Handle = std::coroutine_handle<promise_type>;

  Task() = default;
  explicit Task(Handle handle) : handle_(handle) {}
  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
  Task& operator=(Task&& other) noexcept {
    if (this != &other) {
      if (handle_) handle_.destroy();
      handle_ = std::exchange(other.handle_, {});
    }
    return *this;
  }
  ~Task() {
    if (handle_) handle_.destroy();
  }

  auto operator co_await() && noexcept {
    COT_ASSERT(handle_);
    return Awaiter{handle_};
  }

  explicit operator bool() const { return static_cast<bool>(handle_); }
  /// It works for the request of `waits`, and so does every Task that it awaits. Before it starts.
  void WorkFor(Waits* waits) { handle_.promise().waits = waits; }

 private:
  friend class Scope;
  struct Awaiter {
    Handle handle;
    bool await_ready() noexcept { return false; }
    template <class Promise>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> awaiting) noexcept {
      internal::PromiseBase& own = handle.promise();
      own.continuation = awaiting;
      if constexpr (std::is_base_of_v<internal::PromiseBase, Promise>) {
        if (own.waits == nullptr) own.waits = awaiting.promise().waits;
      }
      return handle;
    }
    T await_resume() noexcept { return handle.promise().Take(); }
  };
  Handle handle_;
};

/// `Waits* const waits = co_await CurrentWaits();`, in a Task: those of the request that it works
/// for; nullptr: of none. Does not suspend.
class [[nodiscard]] CurrentWaits {
 public:
  bool await_ready() const noexcept { return false; }
  template <class Promise>
  bool await_suspend(std::coroutine_handle<Promise> awaiting) noexcept {
    waits_ = awaiting.promise().waits;
    return false;
  }
  Waits* await_resume() const noexcept { return waits_; }

 private:
  Waits* waits_ = nullptr;
};

namespace internal {
template <class T>
Task<T> ValuePromise<T>::get_return_object() noexcept {
  return Task<T>(std::coroutine_handle<Promise<T>>::from_promise(static_cast<Promise<T>&>(*this)));
}
inline Task<void> Promise<void>::get_return_object() {
  return Task<void>(std::coroutine_handle<Promise<void>>::from_promise(*this));
}
}  // namespace internal

}  // namespace coterie::runtime
