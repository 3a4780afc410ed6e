// The table `cmsgpack`: Lua values as MessagePack. Both directions are driven by kFormats.
#include <algorithm>
#include <array>
#include <bit>
#include <string>
#include <vector>

#include "model/redis/scripts/machine.h"
#include "model/redis/scripts/value_cursor.h"

namespace coterie::redis::scripts {
namespace {

enum class Family : std::uint8_t {
  kNil,
  kBoolean,
  kUnsigned,
  kSigned,
  kFloat32,
  kFloat64,
  kString,
  kArray,
  kMap
};

/// A value begins with a tag and has one argument: its bits, or its length. The argument is part of
/// the tag or follows it, big-endian [MessagePack].
struct Format {
  Family family;
  std::uint8_t tag;
  int tag_bits;  ///< of the argument, in the tag
  int bytes;     ///< of the argument, after the tag
};
/// Within a family the shortest comes first. Redis knows neither binary nor extension types.
constexpr Format kFormats[] = {{Family::kNil, 0xc0, 0, 0},      {Family::kBoolean, 0xc2, 1, 0},
                               {Family::kUnsigned, 0x00, 7, 0}, {Family::kUnsigned, 0xcc, 0, 1},
                               {Family::kUnsigned, 0xcd, 0, 2}, {Family::kUnsigned, 0xce, 0, 4},
                               {Family::kUnsigned, 0xcf, 0, 8}, {Family::kSigned, 0xe0, 5, 0},
                               {Family::kSigned, 0xd0, 0, 1},   {Family::kSigned, 0xd1, 0, 2},
                               {Family::kSigned, 0xd2, 0, 4},   {Family::kSigned, 0xd3, 0, 8},
                               {Family::kFloat32, 0xca, 0, 4},  {Family::kFloat64, 0xcb, 0, 8},
                               {Family::kString, 0xa0, 5, 0},   {Family::kString, 0xd9, 0, 1},
                               {Family::kString, 0xda, 0, 2},   {Family::kString, 0xdb, 0, 4},
                               {Family::kArray, 0x90, 4, 0},    {Family::kArray, 0xdc, 0, 2},
                               {Family::kArray, 0xdd, 0, 4},    {Family::kMap, 0x80, 4, 0},
                               {Family::kMap, 0xde, 0, 2},      {Family::kMap, 0xdf, 0, 4}};

constexpr auto kFormatOfTag = [] {
  std::array<const Format*, 256> formats{};
  for (const Format& format : kFormats) {
    for (std::size_t low = 0; low < 1u << format.tag_bits; ++low) {
      formats[format.tag + low] = &format;
    }
  }
  return formats;
}();

/// Appends the shortest format of `family` that holds `argument`.
void PutHeader(std::string& out, Family family, std::uint64_t argument) {
  const bool negative = family == Family::kSigned;
  const auto bits = static_cast<int>(std::bit_width(negative ? ~argument : argument));
  for (const Format& format : kFormats) {
    const int room = format.bytes == 0 ? format.tag_bits : 8 * format.bytes - (negative ? 1 : 0);
    if (format.family != family || bits > room) continue;
    out += static_cast<char>(format.tag | (argument & ((1u << format.tag_bits) - 1)));
    for (int byte = format.bytes - 1; byte >= 0; --byte) {
      out += static_cast<char>(argument >> 8 * byte);
    }
    return;
  }
}

void PutNumber(std::string& out, double number) {
  const std::int64_t whole = ToInteger(number);
  const auto narrow = static_cast<float>(number);
  if (static_cast<double>(whole) == number) {
    PutHeader(out, whole < 0 ? Family::kSigned : Family::kUnsigned,
              static_cast<std::uint64_t>(whole));
  } else if (static_cast<double>(narrow) == number) {
    PutHeader(out, Family::kFloat32, std::bit_cast<std::uint32_t>(narrow));
  } else {
    PutHeader(out, Family::kFloat64, std::bit_cast<std::uint64_t>(number));
  }
}

/// Pops a value and appends it. What MessagePack has no type for becomes nil, and so do tables
/// nested too deeply, which ends cycles.
void PutValue(lua_State* lua, std::string& out) {
  constexpr int kDepthMax = 16;
  constexpr std::size_t kBytesOfStep = 16;
  using Role = ValueCursor::Role;
  for (ValueCursor cursor(lua); cursor.Next();) {
    if (cursor.role() == Role::kArrayEnd || cursor.role() == Role::kMapEnd) continue;
    const int type = lua_type(lua, -1);
    const std::string_view text = type == LUA_TSTRING ? TextAt(lua, -1) : "";
    if (out.size() + text.size() > kMemoryMax) Raise(lua, "not enough memory");
    if (type == LUA_TSTRING) {
      Take(lua, text.size() / kBytesOfStep);
      PutHeader(out, Family::kString, text.size());
      out += text;
    } else if (type == LUA_TNUMBER) {
      PutNumber(out, lua_tonumber(lua, -1));
    } else if (type == LUA_TBOOLEAN) {
      PutHeader(out, Family::kBoolean, lua_toboolean(lua, -1) != 0 ? 1 : 0);
    } else if (type == LUA_TTABLE && cursor.depth() < kDepthMax) {
      luaL_checkstack(lua, 4, "in function cmsgpack.pack");
      const KeyCensus census = cursor.CountKeys();
      const bool array = census.indexes == census.keys && census.last_index == census.keys;
      PutHeader(out, array ? Family::kArray : Family::kMap, static_cast<unsigned>(census.keys));
      array ? cursor.EnterArray(census.keys) : cursor.EnterMap();
    } else {
      PutHeader(out, Family::kNil, 0);
    }
  }
}

class MessageReader {
 public:
  MessageReader(lua_State* lua, std::string_view in) : lua_(lua), in_(in) {}
  std::size_t left() const { return in_.size(); }

  /// Pushes the next value, with all that it contains.
  void PushValue() {
    do {
      PushOne();
      // The value on top is complete unless it is a table that still expects contents.
      while (!open_.empty()) {
        OpenTable& table = open_.back();
        if (lua_gettop(lua_) > table.slot + (table.map ? 1 : 0)) {
          ++table.stored;
          // Lua refuses nil and NaN as keys.
          table.map ? lua_rawset(lua_, table.slot)
                    : lua_rawseti(lua_, table.slot, static_cast<int>(table.stored));
        }
        if (table.stored < table.size) break;
        open_.pop_back();
      }
    } while (!open_.empty());
  }

 private:
  struct OpenTable {
    int slot = 0;  ///< on the stack
    bool map = false;
    std::uint64_t size = 0, stored = 0;
  };

  std::string_view TakeBytes(std::uint64_t size) {
    if (size > in_.size()) luaL_error(lua_, "Missing bytes in input.");
    const std::string_view bytes = in_.substr(0, size);
    in_.remove_prefix(size);
    return bytes;
  }

  /// Pushes a scalar, or opens an empty table.
  void PushOne() {
    Tick(lua_, !open_.empty() && lua_gettop(lua_) > open_.back().slot ? 0 : 1);  // one for a pair
    luaL_checkstack(lua_, 4,
                    "too many return values at once; use unpack_one or unpack_limit instead.");
    const auto tag = static_cast<std::uint8_t>(TakeBytes(1)[0]);
    if (kFormatOfTag[tag] == nullptr) luaL_error(lua_, "Bad data format in input.");
    const Format& format = *kFormatOfTag[tag];
    std::uint64_t argument = tag - format.tag;
    for (const char byte : TakeBytes(static_cast<std::uint64_t>(format.bytes))) {
      argument = argument << 8 | static_cast<std::uint8_t>(byte);
    }
    switch (format.family) {
      case Family::kNil:
        return lua_pushnil(lua_);
      case Family::kBoolean:
        return lua_pushboolean(lua_, static_cast<int>(argument));
      case Family::kUnsigned:  // Redis reads 2^63 and above as negative
        return lua_pushinteger(lua_, static_cast<std::int64_t>(argument));
      case Family::kSigned: {
        const int unused = 64 - 8 * std::max(format.bytes, 1);
        const std::uint64_t bits = format.bytes == 0 ? tag : argument;
        return lua_pushinteger(lua_, static_cast<std::int64_t>(bits << unused) >> unused);
      }
      case Family::kFloat32:
        return lua_pushnumber(lua_, std::bit_cast<float>(static_cast<std::uint32_t>(argument)));
      case Family::kFloat64:
        return lua_pushnumber(lua_, std::bit_cast<double>(argument));
      case Family::kString:
        return PushText(lua_, TakeBytes(argument));
      case Family::kArray:
      case Family::kMap:
        lua_newtable(lua_);
        open_.push_back({lua_gettop(lua_), format.family == Family::kMap, argument});
    }
  }

  lua_State* const lua_;
  std::string_view in_;
  std::vector<OpenTable> open_;
};

int PackMessages(lua_State* lua) {
  if (lua_isnone(lua, 1)) return luaL_argerror(lua, 0, "MessagePack pack needs input.");
  std::string out;
  for (int argument = 1; argument <= lua_gettop(lua); ++argument) {
    lua_pushvalue(lua, argument);
    PutValue(lua, out);
  }
  PushText(lua, out);
  return 1;
}

int UnpackMessages(lua_State* lua) {
  MessageReader reader(lua, TextAt(lua, 1));
  lua_settop(lua, 1);
  while (reader.left() > 0) reader.PushValue();
  return lua_gettop(lua) - 1;
}

/// Returns the offset to go on from, or -1 at the end, and then up to `limit` values.
int UnpackPage(lua_State* lua, lua_Integer limit, int offset_argument) {
  const lua_Integer offset = luaL_optinteger(lua, offset_argument, 0);
  if (limit == 0 && offset == 0) return UnpackMessages(lua);
  const std::string_view in = TextAt(lua, 1);
  const bool negative = std::min(offset, limit) < 0;
  if (negative || offset > std::ssize(in)) {
    return luaL_error(lua,
                      negative ? "Invalid request to unpack with offset of %d and limit of %d."
                               : "Start offset %d greater than input length %d.",
                      static_cast<int>(offset), static_cast<int>(in.size()));
  }
  MessageReader reader(lua, in.substr(static_cast<std::size_t>(offset)));
  lua_settop(lua, 1);
  for (; limit > 0 && reader.left() > 0; --limit) reader.PushValue();
  const auto next = static_cast<lua_Integer>(in.size() - reader.left());
  lua_pushinteger(lua, reader.left() == 0 ? -1 : next);
  lua_insert(lua, 2);
  return lua_gettop(lua) - 1;
}

}  // namespace

void PushMsgpackLibrary(lua_State* lua) {
  constexpr luaL_Reg kFunctions[] = {
      {"pack", PackMessages},
      {"unpack", UnpackMessages},
      {"unpack_one", [](lua_State* state) { return UnpackPage(state, 1, 2); }},
      {"unpack_limit",
       [](lua_State* state) { return UnpackPage(state, luaL_checkinteger(state, 2), 3); }},
      {}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, kFunctions);
  lua_pushstring(lua, "cmsgpack");
  lua_setfield(lua, -2, "_NAME");
  lua_pushstring(lua, "lua-cmsgpack 0.4.0");
  lua_setfield(lua, -2, "_VERSION");
}

}  // namespace coterie::redis::scripts
