#pragma once

// Lua 5.1 interns every string, but hashes at most 31 of its bytes. Longer strings that differ only
// in the others, such as padded IDs or similar JSON documents, share one chain of the string table
// and of each Lua table. The linker therefore sends Lua's interning through string_table.cc.

#include <cstddef>
#include <lua.hpp>

namespace coterie::redis::scripts {

/// Whether the linked library lays out its state as string_table.cc expects.
bool HasExpectedLayout(lua_State* lua);
/// The most strings that interning one may have to compare.
std::size_t LongestStringChain(lua_State* lua);

}  // namespace coterie::redis::scripts
