// The table `bit`: the Lua BitOp library, which Redis uses too.
#include <algorithm>

#include "model/redis/scripts/machine.h"

extern "C" {
#include <lua-bitop.h>
}

namespace coterie::redis::scripts {
namespace {

/// BitOp 1.0.2 writes outside its buffer for a width of -2^31, so it only sees widths that it can
/// print. Upvalues: its tohex and tobit.
int ToHexWithinBuffer(lua_State* lua) {
  constexpr lua_Integer kDigitsMax = 8;
  if (lua_isnumber(lua, 2) != 0) {
    lua_pushvalue(lua, lua_upvalueindex(2));
    lua_pushvalue(lua, 2);
    lua_call(lua, 1, 1);
    lua_pushinteger(lua, std::clamp(lua_tointeger(lua, -1), -kDigitsMax, kDigitsMax));
    lua_replace(lua, 2);
  }
  return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

}  // namespace

void PushBitLibrary(lua_State* lua) {
  lua_pushcfunction(lua, luaopen_bit);
  lua_call(lua, 0, 1);
  lua_getfield(lua, -1, "tohex");
  lua_getfield(lua, -2, "tobit");
  lua_pushcclosure(lua, ToHexWithinBuffer, 2);
  lua_setfield(lua, -2, "tohex");
}

}  // namespace coterie::redis::scripts
