// What a script finds around it: Redis's globals, none of which it can change.
#include <algorithm>
#include <chrono>
#include <climits>
#include <cmath>
#include <string>

#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {
namespace {

constexpr const char* kGlobals = "coterie.globals";  // in the registry: the table behind _G
constexpr const char* kSealed = "coterie.sealed";    // what getmetatable answers for what is sealed

// -- what may not be changed

int RefuseChange(lua_State* lua) { return luaL_error(lua, "Attempt to modify a readonly table"); }

int RefuseGlobal(lua_State* lua) {
  const char* const name = lua_tostring(lua, 2);
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'",
                    name == nullptr ? "?" : name);
}

void MakeSealed(lua_State* lua) {
  lua_newtable(lua);
  Seal(lua);
  lua_getmetatable(lua, -1);
  lua_pushvalue(lua, -2);
  lua_setfield(lua, -2, "__metatable");
  lua_pop(lua, 1);
  lua_setfield(lua, LUA_REGISTRYINDEX, kSealed);
}

/// Upvalue: a function of Lua's own that writes its first argument without asking it.
int Guarded(lua_State* lua) {
  if (IsReadOnly(lua, 1)) return RaiseReadOnly(lua);
  return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

// -- what takes longer than an instruction

int CollectGarbage(lua_State* lua) {
  constexpr const char* kWords[] = {"collect", "count",    "step",       "stop",
                                    "restart", "setpause", "setstepmul", nullptr};
  constexpr std::size_t kBytesOfStep = 16;
  const int word = luaL_checkoption(lua, 1, "collect", kWords);
  if (word == 1) {
    lua_pushnumber(lua, static_cast<lua_Number>(MachineOf(lua).memory) / 1024);
    return 1;
  }
  // What outlives the script is not its to set.
  if (word == 0 || word == 2) {
    Take(lua, MachineOf(lua).memory / kBytesOfStep);
    lua_gc(lua, LUA_GCCOLLECT, 0);
  }
  if (word == 2) {
    lua_pushboolean(lua, 1);
  } else {
    lua_pushinteger(lua, 0);
  }
  return 1;
}

// -- errors and texts

// Errors of redis.call are tables; who catches them here gets their text, as before Redis 7.
int ProtectedCall(lua_State* lua) {
  luaL_checkany(lua, 1);
  const bool failed = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0) != 0;
  if (failed && lua_istable(lua, -1)) {
    lua_getfield(lua, -1, "err");
    if (lua_isstring(lua, -1) != 0) {
      lua_replace(lua, -2);
    } else {
      lua_pop(lua, 1);
    }
  }
  luaL_checkstack(lua, 1, "too many results");
  lua_pushboolean(lua, failed ? 0 : 1);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

/// Feeds the compiler in pieces and reads the clock between them: Lua needs quadratic time for long
/// chains of `or`, `elseif` or `break`.
struct TimedSource {
  std::string_view rest;
  Instant began;

  static const char* Read(lua_State* lua, void* self, std::size_t* size) {
    constexpr std::size_t kPieceBytes = 1024;
    TimedSource& source = *static_cast<TimedSource*>(self);
    if (MachineOf(lua).now() - source.began > kTimeMax) {
      luaL_checkstack(lua, 1, "compiling");
      Raise(lua, "the script takes too long to compile");
    }
    const std::string_view piece = source.rest.substr(0, kPieceBytes);
    source.rest.remove_prefix(piece.size());
    *size = piece.size();
    return piece.data();
  }
};

int LoadText(lua_State* lua, std::string_view text, const char* name) {
  constexpr std::size_t kBytesOfStep = 2;
  Take(lua, 1 + text.size() / kBytesOfStep);
  const int status = PushCompiled(lua, text, name);
  Take(lua, 1);
  if (status == 0) return 1;
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int LoadString(lua_State* lua) {
  const std::string_view text = TextAt(lua, 1);
  return LoadText(lua, text, luaL_optstring(lua, 2, text.data()));
}

int Load(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  std::string text;
  for (;;) {
    Take(lua, 1);
    lua_pushvalue(lua, 1);
    lua_call(lua, 0, 1);
    if (lua_isnil(lua, -1)) break;
    if (lua_isstring(lua, -1) == 0) luaL_error(lua, "reader function must return a string");
    const std::string_view piece = TextAt(lua, -1);
    if (piece.empty()) break;
    if (text.size() + piece.size() > kTextMax) return Raise(lua, "not enough memory");
    text += piece;
    lua_pop(lua, 1);
  }
  return LoadText(lua, text, name);
}

/// Upvalue: Lua's unpack, which counts its results in an int and must not see a range that
/// overflows it.
int UnpackWithinInt(lua_State* lua) {
  const auto bound = [lua](int argument, std::size_t otherwise) -> std::int64_t {
    return luaL_optint(lua, argument, static_cast<lua_Integer>(otherwise));
  };
  if (lua_istable(lua, 1)) {
    const std::int64_t first = bound(2, 1), last = bound(3, lua_objlen(lua, 1));
    if (last - first >= LUAI_MAXCSTACK) return luaL_error(lua, "too many results to unpack");
  }
  return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

// -- math.random: the same numbers from the same seed as Redis's

/// The next value of POSIX's lrand48, scaled to [0, 1).
double DrawFraction(std::uint64_t& state) {
  constexpr std::uint64_t kFactor = 0x5deece66d, kAdded = 0xb, kMask = (1ull << 48) - 1;
  state = (state * kFactor + kAdded) & kMask;
  return static_cast<double>((state >> 17) % INT_MAX) / INT_MAX;
}

int RandomNumber(lua_State* lua) {
  const int bounds = lua_gettop(lua);
  double number = DrawFraction(MachineOf(lua).random);
  if (bounds > 2) return luaL_error(lua, "wrong number of arguments");
  if (bounds > 0) {
    const double least = bounds == 2 ? luaL_checkint(lua, 1) : 1;
    const double choices = luaL_checkint(lua, bounds) - least + 1;
    if (choices < 1) return luaL_argerror(lua, bounds, "interval is empty");
    number = least + std::floor(number * choices);
  }
  lua_pushnumber(lua, number);
  return 1;
}

int SeedRandom(lua_State* lua) {
  constexpr std::uint64_t kLow = 0x330e;
  const auto seed = static_cast<std::uint32_t>(luaL_checkint(lua, 1));
  MachineOf(lua).random = std::uint64_t{seed} << 16 | kLow;
  return 0;
}

/// os.clock: seconds since the script began. Scripts use differences to time themselves.
int ElapsedSeconds(lua_State* lua) {
  const Machine& machine = MachineOf(lua);
  lua_pushnumber(lua, std::chrono::duration<double>(machine.now() - machine.began).count());
  return 1;
}

// -- all together

void Open(lua_State* lua, const char* name, lua_CFunction library) {
  lua_pushcfunction(lua, library);
  lua_pushstring(lua, name);
  lua_call(lua, 1, 0);
}

void Replace(lua_State* lua, const char* library, const char* name, lua_CFunction function) {
  lua_getglobal(lua, library);
  lua_pushcfunction(lua, function);
  lua_setfield(lua, -2, name);
  lua_pop(lua, 1);
}

void OpenLibraries(lua_State* lua) {
  Open(lua, "", luaopen_base);
  Open(lua, LUA_TABLIBNAME, luaopen_table);
  Open(lua, LUA_STRLIBNAME, luaopen_string);
  Open(lua, LUA_MATHLIBNAME, luaopen_math);
  PushBitLibrary(lua);
  lua_setglobal(lua, "bit");
  PushRedisLibrary(lua);
  lua_setglobal(lua, "redis");
  PushJsonLibrary(lua);
  lua_setglobal(lua, "cjson");
  PushMsgpackLibrary(lua);
  lua_setglobal(lua, "cmsgpack");
  PushStructLibrary(lua);
  lua_setglobal(lua, "struct");
  lua_newtable(lua);
  lua_setglobal(lua, "os");
  Replace(lua, "os", "clock", ElapsedSeconds);
}

void ReplaceFunctions(lua_State* lua) {
  for (const char* name : {"dofile", "loadfile", "print", "newproxy", "getfenv", "setfenv"}) {
    lua_pushnil(lua);
    lua_setglobal(lua, name);
  }
  constexpr luaL_Reg kOwn[] = {{"pcall", ProtectedCall},
                               {"load", Load},
                               {"loadstring", LoadString},
                               {"collectgarbage", CollectGarbage}};
  for (const luaL_Reg& one : kOwn) Replace(lua, "_G", one.name, one.func);
  Replace(lua, "math", "random", RandomNumber);
  Replace(lua, "math", "randomseed", SeedRandom);
  lua_getglobal(lua, "string");
  ReplaceStringFunctions(lua);
  lua_pop(lua, 1);
  for (const char* name : {"rawset", "setmetatable"}) {
    lua_getglobal(lua, name);
    lua_pushcclosure(lua, Guarded, 1);
    lua_setglobal(lua, name);
  }
  lua_getglobal(lua, "unpack");
  lua_pushcclosure(lua, UnpackWithinInt, 1);
  lua_setglobal(lua, "unpack");
  ChargeForLibraryFunctions(lua);
}

// The methods of strings are those of the sealed `string`.
void SealStrings(lua_State* lua) {
  lua_pushstring(lua, "");
  lua_getmetatable(lua, -1);
  lua_getglobal(lua, "string");
  lua_setfield(lua, -2, "__index");
  lua_getfield(lua, LUA_REGISTRYINDEX, kSealed);
  lua_setfield(lua, -2, "__metatable");
  lua_pop(lua, 2);
}

}  // namespace

void Seal(lua_State* lua) {
  lua_newtable(lua);
  MachineOf(lua).read_only.push_back(lua_topointer(lua, -1));
  lua_newtable(lua);
  lua_pushvalue(lua, -3);
  lua_setfield(lua, -2, "__index");
  lua_pushcfunction(lua, RefuseChange);
  lua_setfield(lua, -2, "__newindex");
  lua_getfield(lua, LUA_REGISTRYINDEX, kSealed);
  lua_setfield(lua, -2, "__metatable");
  lua_setmetatable(lua, -2);
  lua_remove(lua, -2);
}

void RefuseMissing(lua_State* lua) {
  lua_newtable(lua);
  lua_pushcfunction(lua, RefuseGlobal);
  lua_setfield(lua, -2, "__index");
  lua_setmetatable(lua, -2);
}

int PushCompiled(lua_State* lua, std::string_view text, const char* name) {
  if (text.starts_with('\x1b')) {
    lua_pushstring(lua, "bytecode is not loaded");
    return LUA_ERRSYNTAX;
  }
  // The parser of Lua 5.1.5 does not hold on to the name that it uses: this does.
  lua_pushstring(lua, name);
  constexpr std::size_t kAlwaysQuickBytes = 16u << 10;
  TimedSource source{text, MachineOf(lua).now()};
  const int status = text.size() <= kAlwaysQuickBytes
                         ? luaL_loadbuffer(lua, text.data(), text.size(), name)
                         : lua_load(lua, TimedSource::Read, &source, name);
  lua_remove(lua, -2);
  return status;
}

void FurnishGlobals(lua_State* lua) {
  OpenLibraries(lua);
  ReplaceFunctions(lua);
  MakeSealed(lua);
  for (const char* name : {"bit", "cjson", "cmsgpack", "coroutine", "math", "os", "redis", "string",
                           "struct", "table"}) {
    lua_getglobal(lua, name);
    Seal(lua);
    lua_setglobal(lua, name);
  }
  SealStrings(lua);
  lua_pushvalue(lua, LUA_GLOBALSINDEX);
  RefuseMissing(lua);
  lua_pushvalue(lua, -1);
  lua_setfield(lua, LUA_REGISTRYINDEX, kGlobals);
  Seal(lua);
  lua_pushvalue(lua, -1);
  SetGlobal(lua, "_G");
  lua_replace(lua, LUA_GLOBALSINDEX);
  FurnishLibraries(lua);
}

void SetGlobal(lua_State* lua, const char* name) {
  lua_getfield(lua, LUA_REGISTRYINDEX, kGlobals);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, name);
  lua_pop(lua, 1);
}

}  // namespace coterie::redis::scripts
