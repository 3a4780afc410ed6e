// Lua's own library functions run as one instruction however long they take. Those whose time
// depends on their arguments are wrapped here, so that the script pays for them.
#include <algorithm>

#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {
namespace {

/// Runs the function in upvalue 1 in the caller's frame, so that its errors name the same function.
int RunWrapped(lua_State* lua) { return lua_tocfunction(lua, lua_upvalueindex(1))(lua); }

std::uint64_t StringSize(lua_State* lua, int index) {
  return lua_type(lua, index) == LUA_TSTRING ? lua_objlen(lua, index) : 0;
}

std::uint64_t TableLength(lua_State* lua) { return lua_istable(lua, 1) ? lua_objlen(lua, 1) : 0; }

/// For functions that read all of each string argument, be it to convert it to a number.
int PayForStrings(lua_State* lua) {
  constexpr std::uint64_t kBytesOfScanStep = 8;
  std::uint64_t bytes = 0;
  for (int index = lua_gettop(lua); index > 0; --index) bytes += StringSize(lua, index);
  Tick(lua, bytes / kBytesOfScanStep);
  return RunWrapped(lua);
}

int PayForElements(lua_State* lua) {
  Tick(lua, TableLength(lua));
  return RunWrapped(lua);
}

/// For table.insert and table.remove, which move every element after the position, even if that
/// is far below 1. With `kArguments` or fewer there is no position.
template <int kArguments>
int PayForMoves(lua_State* lua) {
  if (IsReadOnly(lua, 1)) return RaiseReadOnly(lua);
  if (lua_gettop(lua) > kArguments) {
    const std::int64_t position = static_cast<int>(lua_tointeger(lua, 2));
    const bool inserts = kArguments == 2;
    const auto below = static_cast<std::uint64_t>(inserts && position < 0 ? -position : 0);
    Tick(lua, TableLength(lua) + below);
  }
  return RunWrapped(lua);
}

int CallAndPay(lua_State* lua) {
  Take(lua, 1);
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, lua_gettop(lua) - 1, 1);
  return 1;
}

/// For functions that call argument 2 in a loop. A C function executes no instructions to count.
int PayForCallbacks(lua_State* lua) {
  if (lua_iscfunction(lua, 2) != 0) {
    lua_pushvalue(lua, 2);
    lua_pushcclosure(lua, CallAndPay, 1);
    lua_replace(lua, 2);
  }
  return RunWrapped(lua);
}

int CompareAndPay(lua_State* lua) {
  constexpr std::uint64_t kBytesOfCompareStep = 256;
  Tick(lua, 1 + std::min(StringSize(lua, 1), StringSize(lua, 2)) / kBytesOfCompareStep);
  lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
  return 1;
}

/// The length does not bound a sort: Lua's quicksort can be quadratic, and strings can be long.
int PayForSort(lua_State* lua) {
  if (IsReadOnly(lua, 1)) return RaiseReadOnly(lua);
  Tick(lua, TableLength(lua));
  if (!lua_istable(lua, 1) || !lua_isnoneornil(lua, 2)) return PayForCallbacks(lua);
  lua_settop(lua, 1);
  lua_pushcfunction(lua, CompareAndPay);
  return RunWrapped(lua);
}

/// A coroutine counts its own instructions, and the allocator cannot shorten its interval later.
int PayForCoroutine(lua_State* lua) {
  constexpr std::uint64_t kStepsOfCoroutine = 1000;
  Take(lua, kStepsOfCoroutine);
  RunWrapped(lua);
  const int result = lua_gettop(lua);
  if (lua_isfunction(lua, result)) lua_getupvalue(lua, result, 1);  // of coroutine.wrap
  CountStepsClosely(lua_tothread(lua, -1));
  lua_settop(lua, result);
  return 1;
}

struct Cost {
  const char* library;
  const char* name;
  lua_CFunction wrapper;
};
constexpr Cost kCosts[] = {
    {"bit", "band", PayForStrings},         {"bit", "bor", PayForStrings},
    {"bit", "bxor", PayForStrings},         {"coroutine", "create", PayForCoroutine},
    {"coroutine", "wrap", PayForCoroutine}, {"math", "max", PayForStrings},
    {"math", "min", PayForStrings},         {"string", "char", PayForStrings},
    {"string", "format", PayForStrings},    {"string", "lower", PayForStrings},
    {"string", "reverse", PayForStrings},   {"string", "upper", PayForStrings},
    {"table", "concat", PayForElements},    {"table", "foreach", PayForCallbacks},
    {"table", "foreachi", PayForCallbacks}, {"table", "insert", PayForMoves<2>},
    {"table", "maxn", PayForElements},      {"table", "remove", PayForMoves<1>},
    {"table", "sort", PayForSort}};

}  // namespace

void ChargeForLibraryFunctions(lua_State* lua) {
  for (const Cost& cost : kCosts) {
    lua_getglobal(lua, cost.library);
    lua_getfield(lua, -1, cost.name);
    lua_pushcclosure(lua, cost.wrapper, 1);
    lua_setfield(lua, -2, cost.name);
    lua_pop(lua, 1);
  }
}

}  // namespace coterie::redis::scripts
