// What redis.call answered as Lua's values, and Lua's values as a reply.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {
namespace {

constexpr std::string_view kLineEnds = "\r\n";
constexpr std::uint64_t kReplyBytesOfStep = 16;

std::int64_t NumberOf(std::string_view text) {
  std::int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// {name = the value on top}, which it takes.
void Wrap(lua_State* lua, const char* name) {
  lua_newtable(lua);
  lua_insert(lua, -2);
  lua_setfield(lua, -2, name);
}

void PushArray(lua_State* lua, std::string_view& in, std::int64_t size) {
  Take(lua, static_cast<std::uint64_t>(size));
  lua_createtable(lua, static_cast<int>(std::min<std::int64_t>(size, 1 << 20)), 0);
  for (std::int64_t i = 1; i <= size; ++i) {
    PushReply(lua, in);
    lua_rawseti(lua, -2, static_cast<int>(i));
  }
}

// Not made in one piece: the order in which a table is gone through depends on how it grew.
void PushMap(lua_State* lua, std::string_view& in, std::int64_t size) {
  Take(lua, static_cast<std::uint64_t>(size));
  lua_newtable(lua);
  for (std::int64_t i = 0; i < size; ++i) {
    PushReply(lua, in);
    PushReply(lua, in);
    lua_rawset(lua, -3);
  }
  Wrap(lua, "map");
}

void PushSet(lua_State* lua, std::string_view& in, std::int64_t size) {
  Take(lua, static_cast<std::uint64_t>(size));
  lua_newtable(lua);
  for (std::int64_t i = 0; i < size; ++i) {
    PushReply(lua, in);
    lua_pushboolean(lua, 1);
    lua_rawset(lua, -3);
  }
  Wrap(lua, "set");
}

void PushVerbatim(lua_State* lua, std::string_view text) {
  constexpr std::size_t kFormat = 3;  // and a colon
  lua_newtable(lua);
  PushText(lua, text.substr(kFormat + 1));
  lua_setfield(lua, -2, "string");
  PushText(lua, text.substr(0, kFormat));
  lua_setfield(lua, -2, "format");
  Wrap(lua, "verbatim_string");
}

/// What follows a line with its size.
std::string_view TakeBody(std::string_view& in, std::int64_t size) {
  const std::string_view body = in.substr(0, static_cast<std::size_t>(size));
  in.remove_prefix(body.size() + 2);
  return body;
}

/// Up to the first zero byte, as C reads it, and on one line.
std::string OneLine(std::string_view text) {
  std::string line(text.substr(0, text.find('\0')));
  std::ranges::replace_if(line, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  return line;
}

/// Whether the table on top has a `name` of this type; then that is pushed.
bool Has(lua_State* lua, const char* name, int type) {
  lua_pushstring(lua, name);
  lua_rawget(lua, -2);
  if (lua_type(lua, -1) != type) {
    lua_pop(lua, 1);
    return false;
  }
  if (type == LUA_TSTRING) Take(lua, lua_objlen(lua, -1) / kReplyBytesOfStep);
  return true;
}

std::size_t CountPairs(lua_State* lua) {
  std::size_t count = 0;
  lua_pushnil(lua);
  while (lua_next(lua, -2) != 0) {
    lua_pop(lua, 1);
    ++count;
  }
  Take(lua, count);
  return count;
}

// The table is on top, and stays there.
void WritePairs(lua_State* lua, Reply& reply, bool values) {
  lua_pushnil(lua);
  while (lua_next(lua, -2) != 0) {
    lua_pushvalue(lua, -2);
    WriteReply(lua, reply);
    if (values) {
      WriteReply(lua, reply);
    } else {
      lua_pop(lua, 1);
    }
  }
}

void WriteArray(lua_State* lua, Reply& reply) {
  int size = 0;
  for (bool more = true; more; lua_pop(lua, 1)) {
    lua_rawgeti(lua, -1, size + 1);
    more = !lua_isnil(lua, -1);
    size += more ? 1 : 0;
  }
  Take(lua, static_cast<std::uint64_t>(size));
  reply.Array(static_cast<std::size_t>(size));
  for (int i = 1; i <= size; ++i) {
    lua_rawgeti(lua, -1, i);
    WriteReply(lua, reply);
  }
}

/// {verbatim_string = {format = ..., string = ...}}, whose inner table is on top.
bool WriteVerbatim(lua_State* lua, Reply& reply) {
  if (!Has(lua, "format", LUA_TSTRING)) return false;
  std::string format(TextAt(lua, -1).substr(0, 3));
  lua_pop(lua, 1);
  if (!Has(lua, "string", LUA_TSTRING)) return false;
  const std::string_view text = TextAt(lua, -1);
  if (reply.protocol() < 3) {
    reply.Bulk(text);
  } else {
    format.resize(3, ' ');
    reply.out() += fmt::format("={}\r\n{}:{}\r\n", text.size() + 4, format, text);
  }
  lua_pop(lua, 1);
  return true;
}

void WriteTable(lua_State* lua, Reply& reply) {
  const int top = lua_gettop(lua);
  if (Has(lua, "err", LUA_TSTRING)) {
    const std::string_view error = TextAt(lua, -1);
    reply.Error(OneLine(error.substr(0, error.find_last_not_of(kLineEnds) + 1)));
  } else if (Has(lua, "ok", LUA_TSTRING)) {
    reply.Simple(OneLine(TextAt(lua, -1)));
  } else if (Has(lua, "double", LUA_TNUMBER)) {
    reply.Double(lua_tonumber(lua, -1));
  } else if (Has(lua, "big_number", LUA_TSTRING)) {
    std::string number(TextAt(lua, -1));
    std::ranges::replace_if(number, [](char c) { return c == '\r' || c == '\n'; }, ' ');
    if (reply.protocol() < 3) {
      reply.Bulk(number);
    } else {
      reply.out() += fmt::format("({}\r\n", number);
    }
  } else if (Has(lua, "verbatim_string", LUA_TTABLE) && WriteVerbatim(lua, reply)) {
    // written
  } else if (lua_settop(lua, top); Has(lua, "map", LUA_TTABLE)) {
    reply.Map(CountPairs(lua));
    WritePairs(lua, reply, true);
  } else if (Has(lua, "set", LUA_TTABLE)) {
    reply.Set(CountPairs(lua));
    WritePairs(lua, reply, false);
  } else {
    WriteArray(lua, reply);
  }
  lua_settop(lua, top);
}

}  // namespace

void PushError(lua_State* lua, std::string_view error) {
  std::string code = "ERR";
  if (error.starts_with('-')) {
    error.remove_prefix(1);
    const std::size_t space = error.find(' ');
    if (space != error.npos) {
      code = error.substr(0, space);
      error.remove_prefix(space + 1);
    }
  }
  error.remove_prefix(std::min(error.find_first_not_of(kLineEnds), error.size()));
  error = error.substr(0, error.find_last_not_of(kLineEnds) + 1);
  PushText(lua, code.append(" ").append(error));
  Wrap(lua, "err");
}

void PushReply(lua_State* lua, std::string_view& in) {
  Tick(lua, 0);  // strings whose hashes collide take long to intern
  luaL_checkstack(lua, 4, "a reply is nested too deeply");
  const char type = in.front();
  const std::size_t end = in.find("\r\n");
  const std::string_view head = in.substr(1, end - 1);
  const std::string_view line = in.substr(0, end);
  in.remove_prefix(end + 2);
  const std::int64_t number = NumberOf(head);
  switch (type) {
    case ':':
      return lua_pushnumber(lua, static_cast<lua_Number>(number));
    case '$':
    case '*':
      if (number < 0) return lua_pushboolean(lua, 0);
      return type == '$' ? PushText(lua, TakeBody(in, number)) : PushArray(lua, in, number);
    case '+':
      PushText(lua, head);
      return Wrap(lua, "ok");
    case '-':
      return PushError(lua, line);
    case '%':
      return PushMap(lua, in, number);
    case '~':
      return PushSet(lua, in, number);
    case '#':
      return lua_pushboolean(lua, head == "t" ? 1 : 0);
    case ',':
      lua_pushnumber(lua, std::strtod(std::string(head).c_str(), nullptr));
      return Wrap(lua, "double");
    case '(':
      PushText(lua, head);
      return Wrap(lua, "big_number");
    case '=':
      return PushVerbatim(lua, TakeBody(in, number));
    default:
      return lua_pushnil(lua);
  }
}

void WriteReply(lua_State* lua, Reply& reply) {
  constexpr int kSlotsMax = 2000;  // each level of nesting has one at least
  if (lua_gettop(lua) > kSlotsMax || lua_checkstack(lua, 4) == 0) {
    reply.Error("ERR reached lua stack limit");
    return lua_pop(lua, 1);
  }
  switch (lua_type(lua, -1)) {
    case LUA_TSTRING: {
      const std::string_view text = TextAt(lua, -1);
      Take(lua, text.size() / kReplyBytesOfStep);
      reply.Bulk(text);
      break;
    }
    case LUA_TBOOLEAN: {
      const bool value = lua_toboolean(lua, -1) != 0;
      if (MachineOf(lua).protocol == 3) {
        reply.Boolean(value);
      } else if (value) {
        reply.Integer(1);
      } else {
        reply.Null();
      }
      break;
    }
    case LUA_TNUMBER:
      reply.Integer(ToInteger(lua_tonumber(lua, -1)));
      break;
    case LUA_TTABLE:
      WriteTable(lua, reply);
      break;
    default:
      reply.Null();
  }
  lua_pop(lua, 1);
}

}  // namespace coterie::redis::scripts
