// The table `redis`: how a script reaches its host.
#include <string>

#include "base/utf8.h"
#include "model/redis/reply/reply.h"
#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {
namespace {

constexpr std::uint64_t kStepsOfCall = 100;
constexpr std::uint64_t kArgumentBytesOfStep = 32;
constexpr std::size_t kLogBytesMax = 1024;

/// Numbers keep all their digits, which Lua would not print. Adding zero turns -0 into 0.
bool ReadWords(lua_State* lua, std::vector<std::string_view>& words) {
  words.clear();
  for (int i = 1; i <= lua_gettop(lua); ++i) {
    if (lua_type(lua, i) == LUA_TNUMBER) {
      PushText(lua, FormatDouble(lua_tonumber(lua, i) + 0.0));
      lua_replace(lua, i);
    }
    if (lua_type(lua, i) != LUA_TSTRING) return false;
    words.push_back(TextAt(lua, i));
  }
  return true;
}

/// False, and the error is on the stack.
bool TakeWords(lua_State* lua, std::vector<std::string_view>& words) {
  if (lua_gettop(lua) == 0) {
    PushError(lua, "Please specify at least one argument for this redis lib call");
    return false;
  }
  if (ReadWords(lua, words)) return true;
  PushError(lua, "Lua redis lib command arguments must be strings or integers");
  return false;
}

int CallHost(lua_State* lua, bool raises) {
  Machine& machine = MachineOf(lua);
  if (!TakeWords(lua, machine.words)) return raises ? lua_error(lua) : 1;
  // The same long string can be passed thousands of times, and the host copies each.
  std::uint64_t bytes = 0;
  for (const std::string_view word : machine.words) bytes += word.size();
  Take(lua, kStepsOfCall + bytes / kArgumentBytesOfStep);
  machine.reply.clear();
  if (!machine.host->Call(machine.words, machine.protocol, machine.reply)) End(lua);
  Take(lua, kStepsOfCall);
  lua_settop(lua, 0);  // a call may have more words than there would be room beside
  std::string_view in = machine.reply;
  const bool failed = in.starts_with('-');
  PushReply(lua, in);
  return failed && raises ? lua_error(lua) : 1;
}

int Call(lua_State* lua) { return CallHost(lua, true); }
int ProtectedCall(lua_State* lua) { return CallHost(lua, false); }

int ErrorReply(lua_State* lua) {
  if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
    PushError(lua, "wrong number or type of arguments");
    return 1;
  }
  std::string error(lua_tostring(lua, 1));
  if (!error.starts_with('-')) error.insert(0, 1, '-');
  PushError(lua, error);
  return 1;
}

int StatusReply(lua_State* lua) {
  if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
    PushError(lua, "wrong number or type of arguments");
    return 1;
  }
  lua_newtable(lua);
  lua_pushvalue(lua, 1);
  lua_setfield(lua, -2, "ok");
  return 1;
}

int Sha1(lua_State* lua) {
  if (lua_gettop(lua) != 1) return RaiseError(lua, "wrong number of arguments");
  const std::string_view text = lua_isstring(lua, 1) != 0 ? TextAt(lua, 1) : "";
  Take(lua, text.size() / 4);
  PushText(lua, Sha1Hex(text));
  return 1;
}

int Log(lua_State* lua) {
  constexpr int kWarning = 3;
  const int size = lua_gettop(lua);
  if (size < 2) return RaiseError(lua, "redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, 1) == 0)
    return RaiseError(lua, "First argument must be a number (log level).");
  const auto level = static_cast<int>(ToInteger(lua_tonumber(lua, 1)));
  if (level < 0 || level > kWarning) return RaiseError(lua, "Invalid log level.");
  std::string text;
  for (int i = 2; i <= size && text.size() < kLogBytesMax; ++i) {
    if (lua_isstring(lua, i) == 0) continue;
    if (i != 2) text += ' ';
    text += utf8::Prefix(TextAt(lua, i), kLogBytesMax - text.size());
  }
  Take(lua, kStepsOfCall);
  const Machine& machine = MachineOf(lua);
  // A library that is read again for a call has said so before.
  const bool again = machine.registration != nullptr && !machine.registration->wanted.empty();
  if (!again) machine.host->Log(level, text);
  return 0;
}

int SetProtocol(lua_State* lua) {
  if (lua_gettop(lua) != 1) return RaiseError(lua, "redis.setresp() requires one argument.");
  const auto protocol = ToInteger(lua_tonumber(lua, 1));
  if (protocol != 2 && protocol != 3) return RaiseError(lua, "RESP version must be 2 or 3.");
  MachineOf(lua).protocol = static_cast<int>(protocol);
  return 0;
}

// What a script changes goes into the log as a whole: there is nothing to choose.
int SetReplication(lua_State* lua) {
  constexpr std::int64_t kAll = 3;
  if (lua_gettop(lua) != 1) return RaiseError(lua, "redis.set_repl() requires two arguments.");
  if ((ToInteger(lua_tonumber(lua, 1)) & ~kAll) != 0)
    return RaiseError(lua,
                      "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or "
                      "REPL_NONE.");
  return 0;
}

// There are no users: who may run a script may run all.
int MayRun(lua_State* lua) {
  std::vector<std::string_view>& words = MachineOf(lua).words;
  if (!TakeWords(lua, words)) return lua_error(lua);
  if (FindCommand(words[0]) == nullptr)
    return RaiseError(lua, "Invalid command passed to redis.acl_check_cmd()");
  lua_pushboolean(lua, 1);
  return 1;
}

int ReplicateCommands(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

int Breakpoint(lua_State* lua) {
  lua_pushboolean(lua, 0);  // nobody debugs
  return 1;
}

int Debug(lua_State*) { return 0; }

constexpr luaL_Reg kFunctions[] = {
    {"call", Call},
    {"pcall", ProtectedCall},
    {"error_reply", ErrorReply},
    {"status_reply", StatusReply},
    {"sha1hex", Sha1},
    {"setresp", SetProtocol},
    {"set_repl", SetReplication},
    {"acl_check_cmd", MayRun},
    {"replicate_commands", ReplicateCommands},
    {"breakpoint", Breakpoint},
    {"debug", Debug},
};

struct Number {
  const char* name;
  int value;
};
constexpr Number kLevels[] = {
    {"LOG_DEBUG", 0}, {"LOG_VERBOSE", 1}, {"LOG_NOTICE", 2}, {"LOG_WARNING", 3}};
constexpr Number kReplication[] = {
    {"REPL_NONE", 0}, {"REPL_AOF", 1}, {"REPL_REPLICA", 2}, {"REPL_SLAVE", 2}, {"REPL_ALL", 3}};

void AddNumber(lua_State* lua, const Number& one) {
  lua_pushinteger(lua, one.value);
  lua_setfield(lua, -2, one.name);
}

}  // namespace

int RaiseError(lua_State* lua, const char* error) {
  PushError(lua, error);
  return lua_error(lua);
}

void AddLog(lua_State* lua) {
  lua_pushcfunction(lua, Log);
  lua_setfield(lua, -2, "log");
  for (const Number& one : kLevels) AddNumber(lua, one);
}

void AddVersion(lua_State* lua) {
  AddNumber(lua, {"REDIS_VERSION_NUM", 0x00080800});
  lua_pushstring(lua, "8.8.0");
  lua_setfield(lua, -2, "REDIS_VERSION");
}

void PushRedisLibrary(lua_State* lua) {
  lua_newtable(lua);
  for (const luaL_Reg& one : kFunctions) {
    lua_pushcfunction(lua, one.func);
    lua_setfield(lua, -2, one.name);
  }
  for (const Number& one : kReplication) AddNumber(lua, one);
  AddLog(lua);
  AddVersion(lua);
}

}  // namespace coterie::redis::scripts
