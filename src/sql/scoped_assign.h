#pragma once

#include <type_traits>
#include <utility>

namespace coterie::sql {

/// Sets a variable until the end of the scope. The binder points to query levels on the stack, and
/// such a pointer must also be restored when an error returns early.
template <typename T>
class [[nodiscard]] ScopedAssign {
 public:
  ScopedAssign(T& variable, std::type_identity_t<T> value)
      : variable_(&variable), previous_(std::exchange(variable, std::move(value))) {}
  ScopedAssign(const ScopedAssign&) = delete;
  ScopedAssign& operator=(const ScopedAssign&) = delete;
  ~ScopedAssign() { *variable_ = std::move(previous_); }

 private:
  T* variable_;
  T previous_;
};

}  // namespace coterie::sql
