// What the text of a library sees while it registers its functions: redis.register_function, and
// little else.
#include <algorithm>
#include <string>

#include "model/redis/reply/text.h"
#include "model/redis/scripts/machine.h"
#include "model/redis/scripts/script_text.h"

namespace coterie::redis::scripts {
namespace {

// In the registry.
constexpr const char* kGlobals = "coterie.library_globals";    // what functions read theirs through
constexpr const char* kRunning = "coterie.globals_of_calls";   // what is behind it when one runs
constexpr const char* kReading = "coterie.globals_of_bodies";  // and while they are registered
constexpr const char* kWanted = "coterie.wanted_function";

bool IsText(lua_State* lua, int index) { return lua_isstring(lua, index) != 0; }

/// From the table of flags on top.
std::uint32_t ReadFlags(lua_State* lua) {
  std::uint32_t flags = 0;
  for (int i = 1;; ++i) {
    lua_rawgeti(lua, -1, i);
    if (lua_isnil(lua, -1)) break;
    const std::uint32_t flag = IsText(lua, -1) ? FlagOf(lua_tostring(lua, -1)) : 0;
    if (flag == 0) RaiseError(lua, "unknown flag given");
    flags |= flag;
    lua_pop(lua, 1);
  }
  lua_pop(lua, 1);
  return flags;
}

/// {function_name=..., callback=..., flags=..., description=...}; leaves the callback on top.
Interpreter::Function ReadNamed(lua_State* lua) {
  Interpreter::Function function;
  bool named = false, called = false;
  lua_pushnil(lua);  // place of the callback
  const int callback = lua_gettop(lua);
  for (lua_pushnil(lua); lua_next(lua, 1) != 0; lua_pop(lua, 1)) {
    const std::string name = lua_type(lua, -2) == LUA_TSTRING ? ToLower(lua_tostring(lua, -2)) : "";
    if (name == "function_name") {
      if (!IsText(lua, -1))
        RaiseError(lua, "function_name argument given to redis.register_function must be a string");
      function.name = TextAt(lua, -1);
      named = true;
    } else if (name == "description") {
      if (!IsText(lua, -1))
        RaiseError(lua, "description argument given to redis.register_function must be a string");
      function.description = std::string(TextAt(lua, -1));
    } else if (name == "callback") {
      if (!lua_isfunction(lua, -1))
        RaiseError(lua, "callback argument given to redis.register_function must be a function");
      lua_pushvalue(lua, -1);
      lua_replace(lua, callback);
      called = true;
    } else if (name == "flags") {
      if (!lua_istable(lua, -1))
        RaiseError(lua,
                   "flags argument to redis.register_function must be a table representing "
                   "function flags");
      function.flags = ReadFlags(lua);
    } else {
      RaiseError(lua, "unknown argument given to redis.register_function");
    }
  }
  if (!named) RaiseError(lua, "redis.register_function must get a function name argument");
  if (!called) RaiseError(lua, "redis.register_function must get a callback argument");
  return function;
}

/// (name, callback), or one table; leaves the callback on top.
Interpreter::Function ReadArguments(lua_State* lua) {
  const int size = lua_gettop(lua);
  if (size < 1 || size > 2) RaiseError(lua, "wrong number of arguments to redis.register_function");
  if (size == 1) {
    if (!lua_istable(lua, 1))
      RaiseError(lua,
                 "calling redis.register_function with a single argument is only applicable to Lua "
                 "table (representing named arguments).");
    return ReadNamed(lua);
  }
  if (!IsText(lua, 1))
    RaiseError(lua, "first argument to redis.register_function must be a string");
  if (!lua_isfunction(lua, 2))
    RaiseError(lua, "second argument to redis.register_function must be a function");
  return {.name = std::string(TextAt(lua, 1)), .description = {}};
}

int RegisterFunction(lua_State* lua) {
  Registration* const registration = MachineOf(lua).registration;
  if (registration == nullptr)
    return RaiseError(lua, "redis.register_function can only be called on FUNCTION LOAD command");
  Interpreter::Function function = ReadArguments(lua);
  if (!registration->wanted.empty()) {
    if (function.name == registration->wanted) lua_setfield(lua, LUA_REGISTRYINDEX, kWanted);
    return 0;
  }
  if (!IsFunctionName(function.name)) return RaiseError(lua, kBadName.data());
  const bool known = std::ranges::any_of(registration->functions, [&](const auto& one) {
    return ToLower(one.name) == ToLower(function.name);
  });
  if (known) return RaiseError(lua, "Function already exists in the library");
  Take(lua, registration->functions.size() + 1);
  registration->functions.push_back(std::move(function));
  return 0;
}

}  // namespace

void FurnishLibraries(lua_State* lua) {
  lua_newtable(lua);
  lua_newtable(lua);
  lua_pushcfunction(lua, RegisterFunction);
  lua_setfield(lua, -2, "register_function");
  AddLog(lua);
  AddVersion(lua);
  RefuseMissing(lua);
  Seal(lua);
  lua_setfield(lua, -2, "redis");
  RefuseMissing(lua);
  lua_setfield(lua, LUA_REGISTRYINDEX, kReading);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  lua_setfield(lua, LUA_REGISTRYINDEX, kRunning);
  lua_newtable(lua);
  Seal(lua);
  lua_setfield(lua, LUA_REGISTRYINDEX, kGlobals);
}

void SetLibraryGlobals(lua_State* lua) {
  lua_getfield(lua, LUA_REGISTRYINDEX, kGlobals);
  lua_setfenv(lua, -2);
}

void SwitchLibraryGlobals(lua_State* lua, bool registering) {
  lua_getfield(lua, LUA_REGISTRYINDEX, kGlobals);
  lua_getmetatable(lua, -1);
  lua_getfield(lua, LUA_REGISTRYINDEX, registering ? kReading : kRunning);
  lua_setfield(lua, -2, "__index");
  lua_pop(lua, 2);
}

void PushWanted(lua_State* lua) { lua_getfield(lua, LUA_REGISTRYINDEX, kWanted); }

void ForgetWanted(lua_State* lua) {
  lua_pushnil(lua);
  lua_setfield(lua, LUA_REGISTRYINDEX, kWanted);
}

}  // namespace coterie::redis::scripts
