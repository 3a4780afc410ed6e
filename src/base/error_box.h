#pragma once

#include <expected>
#include <utility>

namespace coterie {

/// An error on the heap. Errors are large and rare, and thousands of places pass them on, so the
/// code that copies, moves and destroys one is compiled once for each type.
template <class E>
class ErrorBox {
 public:
  explicit ErrorBox(const E& error) noexcept : error_(Copy(error)) {}
  explicit ErrorBox(E&& error) noexcept : error_(Move(error)) {}
  ErrorBox(const ErrorBox& other) noexcept : error_(Copy(*other.error_)) {}
  ErrorBox(ErrorBox&& other) noexcept : error_(other.Release()) {}
  ErrorBox& operator=(ErrorBox other) noexcept {
    std::swap(error_, other.error_);
    return *this;
  }
  ~ErrorBox() {
    if (error_ != nullptr) Destroy(error_);
  }

  E& error() & noexcept { return *error_; }
  const E& error() const& noexcept { return *error_; }
  E&& error() && noexcept { return std::move(*error_); }
  /// The caller must Destroy the error. The box may only be assigned or destroyed afterwards.
  [[gnu::returns_nonnull]] E* Release() noexcept {
    E* const error = error_;
    error_ = nullptr;
    return error;
  }

  [[gnu::returns_nonnull]] static E* Copy(const E& error) noexcept;
  [[gnu::returns_nonnull]] static E* Move(E& error) noexcept;
  static void Destroy(E* error) noexcept;

 private:
  E* error_;
};

// The process ends when an allocation fails (runtime/real/process_limits.cc).
// NOLINTBEGIN(bugprone-unhandled-exception-at-new)
template <class E>
[[gnu::noinline]] E* ErrorBox<E>::Copy(const E& error) noexcept {
  return new E(error);
}
template <class E>
[[gnu::noinline]] E* ErrorBox<E>::Move(E& error) noexcept {
  return new E(std::move(error));
}
// NOLINTEND(bugprone-unhandled-exception-at-new)
template <class E>
[[gnu::noinline]] void ErrorBox<E>::Destroy(E* error) noexcept {
  delete error;
}

}  // namespace coterie

/// Makes `std::unexpected<Type>` an ErrorBox. It follows the type's definition, outside of any
/// namespace. One source file has `template class coterie::ErrorBox<Type>;`.
#define COT_BOXED_ERROR(Type)                                    \
  extern template class coterie::ErrorBox<Type>;                 \
  template <>                                                    \
  class std::unexpected<Type> : public coterie::ErrorBox<Type> { \
   public:                                                       \
    using ErrorBox::ErrorBox;                                    \
  }
