#pragma once

#include <functional>
#include "check/history.h"

namespace coterie::verify {

/// Removes operations for as long as `violates` holds. It keeps every write that a remaining
/// operation may have observed, so what is left is a violation for the original reason. Returns
/// whether it got to the end, where no further operation can go.
bool Shrink(check::History& history, const std::function<bool(const check::History&)>& violates,
            const std::function<bool()>& expired);

}  // namespace coterie::verify
