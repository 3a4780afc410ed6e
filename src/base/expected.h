#pragma once

#include <expected>
#include <new>
#include <type_traits>
#include <utility>

#include "base/error_box.h"

namespace coterie {

/// The part of std::expected's interface that we use, with the error behind one pointer. A result
/// is then hardly larger than its value, which shortens coroutine frames and the build. As with
/// std::expected, a result that was moved from keeps its state, and a moved-from value or error.
/// Requires: COT_BOXED_ERROR(E).
template <class T, class E>
class Expected;

/// The error of a result that is about to be destroyed. The result that receives it moves it.
template <class E>
struct ForwardedError {
  E* error;
};

/// What COT_TRY and its relatives return for a result that has failed.
template <class T, class E>
auto ForwardError(Expected<T, E>& failed) noexcept {
  return ForwardedError<E>{failed.error_};
}
template <class Other>
auto ForwardError(Other& failed) {
  return std::unexpected(std::move(failed.error()));
}

namespace expected_internal {

/// Fails as a check of the standard library does, so that sql::Contain recovers from it.
[[noreturn, gnu::cold]] void WrongState() noexcept;
[[noreturn, gnu::cold]] void ThrowNoValue();

template <class T>
inline constexpr bool kIsValue = true;
template <class T, class E>
inline constexpr bool kIsValue<Expected<T, E>> = false;
template <class E>
inline constexpr bool kIsValue<std::unexpected<E>> = false;
template <class E>
inline constexpr bool kIsValue<ForwardedError<E>> = false;

// The built-in traits compile faster than the library's, but GCC accepts none in a signature.
template <class T, class... From>
concept Constructible = __is_constructible(T, From...);
template <class From, class To>
concept Convertible = __is_convertible(From, To);
template <class T, class U>
concept Same = __is_same(T, U);
template <class U, class T>
concept ValueFor =
    (kIsValue<__remove_cvref(U)> || __is_same(__remove_cvref(U), T)) && __is_constructible(T, U);

/// What does not depend on the type of the value. The derived class destroys the error.
template <class E>
class State {
 public:
  bool has_value() const noexcept { return error_ == nullptr; }
  explicit operator bool() const noexcept { return error_ == nullptr; }
  E& error() & noexcept { return CheckedError(); }
  const E& error() const& noexcept { return CheckedError(); }
  E&& error() && noexcept { return std::move(CheckedError()); }

 protected:
  template <class T, class G>
  friend auto coterie::ForwardError(Expected<T, G>& failed) noexcept;

  explicit State(E* error) noexcept : error_(error) {}
  E* CopyError() const noexcept { return error_ ? ErrorBox<E>::Copy(*error_) : nullptr; }
  E* MoveError() noexcept { return error_ ? ErrorBox<E>::Move(*error_) : nullptr; }
  template <class G>
  [[gnu::noinline, gnu::returns_nonnull]] static E* Convert(G&& error) noexcept {
    return ErrorBox<E>(E(std::forward<G>(error))).Release();
  }
  E& CheckedError() const noexcept {
    if (error_ == nullptr) WrongState();
    return *error_;
  }

  E* error_;  // null: there is a value
};

}  // namespace expected_internal

template <class T, class E>
class Expected : public expected_internal::State<E> {
  using Base = expected_internal::State<E>;

 public:
  using value_type = T;

  Expected()
    requires expected_internal::Constructible<T>
      : Base(nullptr), stored() {}
  template <expected_internal::ValueFor<T> U = T>
  explicit(!__is_convertible(U, T)) Expected(U&& value) noexcept(__is_nothrow_constructible(T, U))
      : Base(nullptr), stored(std::forward<U>(value)) {}

  Expected(std::unexpected<E>&& failure) noexcept : Base(failure.Release()) {}
  Expected(ForwardedError<E> failure) noexcept : Base(ErrorBox<E>::Move(*failure.error)) {}
  template <expected_internal::Convertible<E> G>
  Expected(const std::unexpected<G>& failure) noexcept : Base(Base::Convert(failure.error())) {}
  template <expected_internal::Convertible<E> G>
  Expected(ForwardedError<G> failure) noexcept : Base(Base::Convert(*failure.error)) {}

  Expected(const Expected& other)
    requires expected_internal::Constructible<T, const T&>
      : Base(other.CopyError()) {
    if (this->error_ == nullptr) ::new (Storage()) T(other.stored);
  }
  Expected(Expected&& other) noexcept : Base(other.MoveError()) {
    if (this->error_ == nullptr) ::new (Storage()) T(std::move(other.stored));
  }
  template <class U, class G>
    requires(!expected_internal::Same<Expected<U, G>, Expected> &&
             !expected_internal::Same<Expected<U, G>, T> &&
             expected_internal::Constructible<T, U> && expected_internal::Convertible<G, E>)
  explicit(!__is_convertible(U, T)) Expected(Expected<U, G> other)
      : Base(other ? nullptr : Base::Convert(std::move(other.error()))) {
    if (this->error_ == nullptr) ::new (Storage()) T(std::move(*other));
  }
  Expected& operator=(Expected other) noexcept {
    this->~Expected();
    ::new (this) Expected(std::move(other));
    return *this;
  }
  ~Expected() {
    if (this->error_ == nullptr) {
      stored.~T();
    } else {
      ErrorBox<E>::Destroy(this->error_);
    }
  }

  T* operator->() noexcept { return &**this; }
  const T* operator->() const noexcept { return &**this; }
  T&& operator*() && noexcept { return std::move(**this); }
  T& operator*() & noexcept {
    if (this->error_ != nullptr) expected_internal::WrongState();
    return stored;
  }
  const T& operator*() const& noexcept {
    if (this->error_ != nullptr) expected_internal::WrongState();
    return stored;
  }
  template <class Self>
  auto&& value(this Self&& self) {
    if (!self) expected_internal::ThrowNoValue();
    return std::forward<Self>(self).stored;
  }
  template <class Self, class U>
  T value_or(this Self&& self, U&& otherwise) {
    if (self) return std::forward<Self>(self).stored;
    return static_cast<T>(std::forward<U>(otherwise));
  }

 private:
  void* Storage() noexcept { return static_cast<void*>(const_cast<__remove_cv(T)*>(&stored)); }

  union {
    T stored;
  };
};

template <class E>
class Expected<void, E> : public expected_internal::State<E> {
  using Base = expected_internal::State<E>;

 public:
  using value_type = void;

  Expected() noexcept : Base(nullptr) {}
  Expected(std::unexpected<E>&& failure) noexcept : Base(failure.Release()) {}
  Expected(ForwardedError<E> failure) noexcept : Base(ErrorBox<E>::Move(*failure.error)) {}
  template <expected_internal::Convertible<E> G>
  Expected(const std::unexpected<G>& failure) noexcept : Base(Base::Convert(failure.error())) {}
  template <expected_internal::Convertible<E> G>
  Expected(ForwardedError<G> failure) noexcept : Base(Base::Convert(*failure.error)) {}

  Expected(const Expected& other) noexcept : Base(other.CopyError()) {}
  Expected(Expected&& other) noexcept : Base(other.MoveError()) {}
  template <expected_internal::Convertible<E> G>
  Expected(const Expected<void, G>& other) noexcept
      : Base(other ? nullptr : Base::Convert(other.error())) {}
  Expected& operator=(Expected other) noexcept {
    std::swap(this->error_, other.error_);
    return *this;
  }
  ~Expected() {
    if (this->error_ != nullptr) ErrorBox<E>::Destroy(this->error_);
  }

  void value() const {
    if (this->error_ != nullptr) expected_internal::ThrowNoValue();
  }
};

// A constant is compared with a value of either signedness, as it can be with std::expected.
#pragma clang diagnostic push
#pragma clang diagnostic ignored "-Wsign-compare"
template <class T, class E, class U>
  requires expected_internal::kIsValue<U>
bool operator==(const Expected<T, E>& result, const U& value) {
  return result && *result == value;
}
#pragma clang diagnostic pop

}  // namespace coterie
