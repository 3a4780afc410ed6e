// The table `cjson`: cjson.encode, and the functions that read and change its settings.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cmath>
#include <cstdio>
#include <new>
#include <string>

#include "model/redis/scripts/machine.h"
#include "model/redis/scripts/value_cursor.h"

namespace coterie::redis::scripts {
namespace {

/// How each byte is written within a string.
const std::array<std::string, 256>& JsonSpellings() {
  static const auto kSpellings = [] {
    constexpr std::string_view kBytes = "\"\\/\b\f\n\r\t", kNames = "\"\\/bfnrt";
    std::array<std::string, 256> spellings;
    for (std::size_t byte = 0; byte < spellings.size(); ++byte) {
      const bool control = byte < 0x20 || byte == 0x7f;
      spellings[byte] =
          control ? fmt::format("\\u{:04x}", byte) : std::string(1, static_cast<char>(byte));
    }
    for (std::size_t i = 0; i < kBytes.size(); ++i) {
      spellings[static_cast<unsigned char>(kBytes[i])] = {'\\', kNames[i]};
    }
    return spellings;
  }();
  return kSpellings;
}

/// Writes the value on top of the stack. Each stop of the cursor adds its punctuation and its text.
class JsonWriter {
 public:
  explicit JsonWriter(lua_State* lua) : lua_(lua), options_(JsonOptionsOf(lua)), cursor_(lua) {}

  const std::string& Write() {
    using enum ValueCursor::Role;
    while (cursor_.Next()) {
      const ValueCursor::Role role = cursor_.role();
      if (role == kArrayEnd || role == kMapEnd) {
        out_ += role == kArrayEnd ? ']' : '}';
        continue;
      }
      if (!cursor_.first()) out_ += role == kMember ? ':' : ',';
      if (const char* const refusal = role == kKey ? PutKey() : PutValue()) {
        luaL_error(lua_, "Cannot serialise %s: %s", luaL_typename(lua_, -1), refusal);
      }
      if (out_.size() > kMemoryMax) Raise(lua_, "not enough memory");
    }
    return out_;
  }

 private:
  // Each returns why the value cannot be written, or nullptr.
  const char* PutKey() {
    if (lua_type(lua_, -1) == LUA_TSTRING) return PutString();
    if (lua_type(lua_, -1) != LUA_TNUMBER) return "table key must be a number or string";
    out_ += '"';
    const char* const refusal = PutNumber();
    out_ += '"';
    return refusal;
  }

  const char* PutValue() {
    const int type = lua_type(lua_, -1);
    if (type == LUA_TTABLE) return OpenTable();
    if (type == LUA_TSTRING) return PutString();
    if (type == LUA_TNUMBER) return PutNumber();
    const bool null =
        type == LUA_TNIL || (type == LUA_TLIGHTUSERDATA && lua_touserdata(lua_, -1) == nullptr);
    if (!null && type != LUA_TBOOLEAN) return "type not supported";
    out_ += null ? "null" : lua_toboolean(lua_, -1) != 0 ? "true" : "false";
    return nullptr;
  }

  const char* PutString() {
    constexpr std::uint64_t kBytesOfStep = 2;
    const std::string_view text = TextAt(lua_, -1);
    Tick(lua_, text.size() / kBytesOfStep);
    const auto& spellings = JsonSpellings();
    out_ += '"';
    for (const char byte : text) {
      const std::string& spelling = spellings[static_cast<unsigned char>(byte)];
      spelling.size() == 1 ? out_ += byte : out_ += spelling;
    }
    out_ += '"';
    return nullptr;
  }

  const char* PutNumber() {
    const double number = lua_tonumber(lua_, -1);
    const int treatment =
        std::isfinite(number) ? JsonOptions::kOn : options_.encode_invalid_numbers;
    if (treatment == JsonOptions::kOff) return "must not be NaN or Inf";
    char digits[32];
    std::snprintf(digits, sizeof digits, "%.*g", options_.precision, number);
    out_ += treatment == JsonOptions::kNull ? "null" : std::isnan(number) ? "nan" : digits;
    return nullptr;
  }

  bool IsMarkedArray() {
    if (luaL_getmetafield(lua_, -1, kJsonArrayMark) == 0) return false;
    const bool marked = lua_toboolean(lua_, -1) != 0;
    lua_pop(lua_, 1);
    return marked;
  }

  const char* OpenTable() {
    if (cursor_.depth() >= options_.encode_depth_max || !HasRoomForJsonTable(lua_)) {
      luaL_error(lua_, "Cannot serialise, excessive nesting (%d)", cursor_.depth() + 1);
    }
    if (IsMarkedArray()) {
      out_ += '[';
      cursor_.EnterArray(static_cast<int>(lua_objlen(lua_, -1)));
      return nullptr;
    }
    const KeyCensus census = cursor_.CountKeys();
    const std::int64_t length_max =
        options_.sparse_ratio == 0
            ? INT_MAX
            : std::max<std::int64_t>(std::int64_t{census.keys} * options_.sparse_ratio,
                                     options_.sparse_safe);
    const bool indexed = census.keys > 0 && census.indexes == census.keys;
    if (indexed && census.last_index <= length_max) {
      out_ += '[';
      cursor_.EnterArray(census.last_index);
      return nullptr;
    }
    if (indexed && options_.sparse_convert == JsonOptions::kOff) return "excessively sparse array";
    out_ += '{';
    cursor_.EnterMap();
    return nullptr;
  }

  lua_State* const lua_;
  const JsonOptions& options_;
  ValueCursor cursor_;
  std::string out_;
};

int EncodeJson(lua_State* lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  PushText(lua, JsonWriter(lua).Write());
  return 1;
}

constexpr const char* kSwitchWords[] = {"off", "on", nullptr};
constexpr const char* kSwitchOrNullWords[] = {"off", "on", "null", nullptr};

/// One argument of a function that changes settings: an integer, or one of `words`.
struct JsonSetting {
  std::string_view function;
  int JsonOptions::* value;
  const char* const* words = nullptr;
  int least = 0, most = INT_MAX;
};
/// Sorted by function, then by argument.
constexpr JsonSetting kJsonSettings[] = {
    {"decode_array_with_array_mt", &JsonOptions::mark_arrays, kSwitchWords},
    {"decode_invalid_numbers", &JsonOptions::decode_invalid_numbers, kSwitchWords},
    {"decode_max_depth", &JsonOptions::decode_depth_max, nullptr, 1},
    {"encode_invalid_numbers", &JsonOptions::encode_invalid_numbers, kSwitchOrNullWords},
    {"encode_keep_buffer", &JsonOptions::keep_buffer, kSwitchWords},
    {"encode_max_depth", &JsonOptions::encode_depth_max, nullptr, 1},
    {"encode_number_precision", &JsonOptions::precision, nullptr, 1, 14},
    {"encode_sparse_array", &JsonOptions::sparse_convert, kSwitchWords},
    {"encode_sparse_array", &JsonOptions::sparse_ratio},
    {"encode_sparse_array", &JsonOptions::sparse_safe}};

int ReadSetting(lua_State* lua, int argument, const JsonSetting& setting) {
  if (setting.words != nullptr) {
    return lua_isboolean(lua, argument) ? lua_toboolean(lua, argument)
                                        : luaL_checkoption(lua, argument, nullptr, setting.words);
  }
  const lua_Integer value = luaL_checkinteger(lua, argument);
  if (value >= setting.least && value <= setting.most) return static_cast<int>(value);
  return luaL_argerror(
      lua, 1,
      lua_pushfstring(lua, "expected integer between %d and %d", setting.least, setting.most));
}

/// Changes the settings whose arguments are not nil and returns all. Upvalue 2: the function's
/// name.
int Configure(lua_State* lua) {
  const auto settings = std::ranges::equal_range(kJsonSettings, TextAt(lua, lua_upvalueindex(2)),
                                                 {}, &JsonSetting::function);
  const auto count = static_cast<int>(settings.size());
  if (lua_gettop(lua) > count) luaL_argerror(lua, count + 1, "found too many arguments");
  lua_settop(lua, count);
  for (int argument = 1; const JsonSetting& setting : settings) {
    int& value = JsonOptionsOf(lua).*setting.value;
    if (!lua_isnil(lua, argument)) value = ReadSetting(lua, argument, setting);
    if (setting.words == nullptr) {
      lua_pushinteger(lua, value);
    } else {
      value == JsonOptions::kNull ? lua_pushstring(lua, "null") : lua_pushboolean(lua, value);
    }
    ++argument;
  }
  return count;
}

/// Pushes an instance of the library and returns its settings, which its functions share.
JsonOptions* PushJsonInstance(lua_State* lua) {
  lua_newtable(lua);
  auto* const options = new (lua_newuserdata(lua, sizeof(JsonOptions))) JsonOptions();
  const auto add = [lua](std::string_view name, lua_CFunction function) {
    PushText(lua, name);
    lua_pushvalue(lua, -2);
    lua_pushvalue(lua, -2);
    lua_pushcclosure(lua, function, 2);
    lua_rawset(lua, -4);
  };
  add("encode", EncodeJson);
  add("decode", DecodeJson);
  add("new", [](lua_State* state) {
    PushJsonInstance(state);
    return 1;
  });
  for (const JsonSetting& setting : kJsonSettings) add(setting.function, Configure);
  lua_pop(lua, 1);
  lua_pushlightuserdata(lua, nullptr);
  lua_setfield(lua, -2, "null");
  lua_pushstring(lua, "cjson");
  lua_setfield(lua, -2, "_NAME");
  lua_pushstring(lua, "2.1.0");
  lua_setfield(lua, -2, "_VERSION");
  return options;
}

}  // namespace

JsonOptions& JsonOptionsOf(lua_State* lua) {
  return *static_cast<JsonOptions*>(lua_touserdata(lua, lua_upvalueindex(1)));
}

bool HasRoomForJsonTable(lua_State* lua) {
  constexpr int kSlotsMax = 4000;
  return lua_gettop(lua) < kSlotsMax && lua_checkstack(lua, 4) != 0;
}

void PushJsonLibrary(lua_State* lua) { MachineOf(lua).json = PushJsonInstance(lua); }

}  // namespace coterie::redis::scripts
