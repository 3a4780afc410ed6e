// How a script or function is called, and what its error says.
#include <fmt/format.h>

#include <string>

#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {
namespace {

/// What an error leaves for its reply: {err, source, line}, of the function of the script that it
/// came from, or that called what it came from.
int Locate(lua_State* lua) {
  lua_Debug place{};
  bool known = lua_getstack(lua, 1, &place) != 0 && lua_getinfo(lua, "Sl", &place) != 0;
  if (known && std::string_view(place.what) == "C")
    known = lua_getstack(lua, 2, &place) != 0 && lua_getinfo(lua, "Sl", &place) != 0;
  lua_settop(lua, 1);
  if (!lua_istable(lua, 1) || IsReadOnly(lua, 1)) {
    const char* const text = lua_tostring(lua, 1);
    const std::string error = text != nullptr ? text : luaL_typename(lua, 1);
    lua_newtable(lua);
    PushText(lua, "ERR " + error);
    lua_setfield(lua, -2, "err");
  }
  if (known) {
    lua_pushstring(lua, place.source);
    lua_setfield(lua, -2, "source");
    lua_pushinteger(lua, place.currentline);
    lua_setfield(lua, -2, "line");
  }
  return 1;
}

std::string FieldOf(lua_State* lua, const char* name) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  const char* const text = lua_tostring(lua, -1);
  std::string field = text != nullptr ? text : "";
  lua_pop(lua, 1);
  return field;
}

/// The words of the error on top, which Locate has seen.
std::string ErrorOf(lua_State* lua) {
  std::string error = FieldOf(lua, "err");
  return error.empty() ? "ERR unknown error" : error;
}

void WriteError(lua_State* lua, const std::string& name, Reply& reply) {
  if (!lua_istable(lua, -1)) {
    const char* const text = lua_tostring(lua, -1);
    return reply.Error(fmt::format("ERR Error running script {}, {:.100}", name,
                                   text != nullptr ? text : "execution failure"));
  }
  std::string error = ErrorOf(lua);
  const std::string source = FieldOf(lua, "source");
  const std::string line = FieldOf(lua, "line");
  if (!source.empty() && !line.empty())
    error += fmt::format(" script: {}, on {}:{}.", name, source, line);
  reply.Error(error);
}

void PushWords(lua_State* lua, Words words) {
  lua_createtable(lua, static_cast<int>(words.size()), 0);
  for (std::size_t i = 0; i < words.size(); ++i) {
    PushText(lua, words[i]);
    lua_rawseti(lua, -2, static_cast<int>(i + 1));
  }
}

/// Has a library register its functions. False: it failed, and the error is on top.
bool Register(lua_State* lua, const std::string& id, Registration& registration) {
  Machine& machine = MachineOf(lua);
  machine.registration = &registration;
  SwitchLibraryGlobals(lua, true);
  lua_pushcfunction(lua, Locate);
  lua_getfield(lua, LUA_REGISTRYINDEX, id.c_str());
  const bool failed = lua_pcall(lua, 0, 0, -2) != 0;
  machine.registration = nullptr;
  SwitchLibraryGlobals(lua, false);
  return !failed;
}

}  // namespace

int ExecuteScript(lua_State* lua) {
  const auto& execution = *static_cast<const Execution*>(lua_touserdata(lua, 1));
  PushWords(lua, execution.run.keys);
  SetGlobal(lua, "KEYS");
  PushWords(lua, execution.run.arguments);
  SetGlobal(lua, "ARGV");
  lua_pushcfunction(lua, Locate);
  lua_getfield(lua, LUA_REGISTRYINDEX, execution.run.sha1.c_str());
  CountSteps(lua);
  const bool failed = lua_pcall(lua, 0, 1, -2) != 0;
  if (MachineOf(lua).ended) return 0;
  if (failed) {
    WriteError(lua, execution.run.sha1, execution.reply);
  } else {
    WriteReply(lua, execution.reply);
  }
  return 0;
}

int ExecuteFunction(lua_State* lua) {
  const auto& execution = *static_cast<const Execution*>(lua_touserdata(lua, 1));
  const Interpreter::Run& run = execution.run;
  CountSteps(lua);
  Registration registration{run.function, {}};
  bool failed = !Register(lua, run.sha1, registration);
  if (!failed) {
    lua_pushcfunction(lua, Locate);
    PushWanted(lua);
    PushWords(lua, run.keys);
    PushWords(lua, run.arguments);
    failed = lua_pcall(lua, 2, 1, -4) != 0;
  }
  if (MachineOf(lua).ended) return 0;
  if (failed) {
    WriteError(lua, run.function, execution.reply);
  } else {
    WriteReply(lua, execution.reply);
  }
  return 0;
}

int ReadLibrary(lua_State* lua) {
  auto& reading = *static_cast<Reading*>(lua_touserdata(lua, 1));
  CountSteps(lua);
  const bool registered = Register(lua, reading.id, reading.registration);
  if (registered || MachineOf(lua).ended) return 0;
  const char* const text = lua_tostring(lua, -1);  // there was no memory for more
  reading.error = lua_istable(lua, -1) ? ErrorOf(lua) : text != nullptr ? text : "unknown error";
  return 0;
}

int LeaveNothing(lua_State* lua) {
  for (const char* name : {"KEYS", "ARGV"}) {
    lua_pushnil(lua);
    SetGlobal(lua, name);
  }
  ForgetWanted(lua);
  return 0;
}

}  // namespace coterie::redis::scripts
