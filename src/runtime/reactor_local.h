#pragma once

namespace coterie::runtime {

/// One pointer to a T for each reactor thread, for context that synchronous code cannot be handed
/// as a parameter. A simulation runs all nodes on one thread: set the pointer only for the length
/// of a synchronous call, or keep what it points to apart by World.
template <class T>
inline constinit thread_local T* reactor_local = nullptr;

}  // namespace coterie::runtime
