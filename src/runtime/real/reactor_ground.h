#pragma once

#include "runtime/lane.h"
#include "runtime/real/real_world.h"

namespace coterie::runtime {

/// The grounds of a process's lanes: on the reactor of `home`, or on a World of its own whose loop
/// runs on a thread of its own. `home` outlives them. `options`: of those Worlds; signals are
/// home's.
NewGround ReactorGrounds(RealWorld& home, RealOptions options);

/// How many processors this process may run on, or fewer by its control group's quota.
std::size_t ProcessorsNow();

}  // namespace coterie::runtime
