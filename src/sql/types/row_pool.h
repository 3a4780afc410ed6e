#pragma once

#include <cstddef>
#include <memory>
#include <type_traits>

namespace coterie::sql {

class Datum;

/// Storage for `count` values. The rows of a batch are freed together, and the next batch needs as
/// many of the same width, so each thread keeps a bounded amount of freed storage by width.
Datum* AllocateValues(std::size_t count);
/// May be called on any thread. Requires: `count` is what the storage was allocated for.
void FreeValues(Datum* values, std::size_t count) noexcept;

}  // namespace coterie::sql

/// A specialization keeps a row and an array's elements a plain std::vector<Datum>.
template <>
class std::allocator<coterie::sql::Datum> {
 public:
  using value_type = coterie::sql::Datum;
  using size_type = std::size_t;
  using difference_type = std::ptrdiff_t;
  using propagate_on_container_move_assignment = std::true_type;
  using is_always_equal = std::true_type;

  constexpr allocator() noexcept = default;
  template <class Other>
  constexpr allocator(const allocator<Other>&) noexcept {}

  [[nodiscard]] value_type* allocate(std::size_t count) {
    return coterie::sql::AllocateValues(count);
  }
  void deallocate(value_type* values, std::size_t count) noexcept {
    coterie::sql::FreeValues(values, count);
  }
};
