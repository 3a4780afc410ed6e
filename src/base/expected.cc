#include "base/expected.h"

#include <stdexcept>

namespace coterie::expected_internal {

void WrongState() noexcept {
  std::__glibcxx_assert_fail(__FILE__, __LINE__, "Expected", "a result holds what is read from it");
}

void ThrowNoValue() { throw std::logic_error("the value of a failed result was read"); }

}  // namespace coterie::expected_internal
