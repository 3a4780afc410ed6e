// The table `struct`: values as bytes, laid out by a format string. Each format letter is a row of
// kCodecs; pack, unpack and size only walk the fields and call the row's functions.
#include <algorithm>
#include <bit>
#include <cctype>
#include <charconv>
#include <cmath>
#include <optional>
#include <string>

#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {
namespace {

struct Codec;

struct Field {
  const Codec* codec = nullptr;
  std::size_t offset = 0;  ///< after alignment
  std::size_t width = 0;   ///< bytes; 0 for a string whose length is not in the format
  bool big_endian = false;

  /// How far its byte `i` is shifted within a number.
  std::size_t ShiftOf(std::size_t i) const { return 8 * (big_endian ? width - 1 - i : i); }
};

struct Packing {
  lua_State* lua;
  int argument = 1;  ///< the last one used
  std::string out{};

  double NextNumber() { return luaL_checknumber(lua, ++argument); }
  /// Bytes beyond the 64 bits are zero, also for negative numbers.
  void PutBits(const Field& field, std::uint64_t bits) {
    for (std::size_t i = 0; i < field.width; ++i) {
      out += static_cast<char>(field.ShiftOf(i) < 64 ? bits >> field.ShiftOf(i) : 0);
    }
  }
};

struct Unpacking {
  static constexpr int kArguments = 3;  ///< the results follow them on the stack
  lua_State* lua;
  std::string_view in;
  std::size_t offset = 0;

  std::string_view TakeBytes(std::size_t size) {
    if (offset > in.size() || size > in.size() - offset) {
      luaL_argerror(lua, 2, "data string too short");
    }
    offset += size;
    return in.substr(offset - size, size);
  }
  /// Bytes beyond the 64 bits are ignored.
  std::uint64_t TakeBits(const Field& field) {
    const std::string_view bytes = TakeBytes(field.width);
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < field.width; ++i) {
      if (field.ShiftOf(i) >= 64) continue;
      bits |= std::uint64_t{static_cast<std::uint8_t>(bytes[i])} << field.ShiftOf(i);
    }
    return bits;
  }
};

/// Two's complement below zero; numbers out of range as Redis converts them on x86.
std::uint64_t IntegerBits(double number) {
  if (std::isnan(number) || number < 0x1p63) return static_cast<std::uint64_t>(ToInteger(number));
  return number < 0x1p64 ? static_cast<std::uint64_t>(number) : 0;
}

void PackInteger(Packing& to, const Field& field) {
  to.PutBits(field, IntegerBits(to.NextNumber()));
}
void UnpackUnsigned(Unpacking& from, const Field& field) {
  lua_pushnumber(from.lua, static_cast<lua_Number>(from.TakeBits(field)));
}
void UnpackSigned(Unpacking& from, const Field& field) {
  // In a field of more than 8 bytes, Redis looks for the sign at the width modulo 8.
  const std::uint64_t sign = ~std::uint64_t{0} << (8 * field.width - 1) % 64;
  const std::uint64_t bits = from.TakeBits(field);
  const auto number = static_cast<std::int64_t>((bits & sign) == 0 ? bits : bits | sign);
  lua_pushnumber(from.lua, static_cast<lua_Number>(number));
}

template <class Float, class Bits>
void PackFloat(Packing& to, const Field& field) {
  to.PutBits(field, std::bit_cast<Bits>(static_cast<Float>(to.NextNumber())));
}
template <class Float, class Bits>
void UnpackFloat(Unpacking& from, const Field& field) {
  lua_pushnumber(from.lua, std::bit_cast<Float>(static_cast<Bits>(from.TakeBits(field))));
}

void PackFiller(Packing& to, const Field&) { to.out += '\0'; }
void UnpackFiller(Unpacking& from, const Field&) { from.TakeBytes(1); }

void PackChars(Packing& to, const Field& field) {
  std::string_view text = TextAt(to.lua, ++to.argument);
  // Redis's message names the argument after the short one.
  if (text.size() < field.width) luaL_argerror(to.lua, to.argument + 1, "string too short");
  if (field.width != 0) text = text.substr(0, field.width);
  if (to.out.size() + text.size() > kMemoryMax) Raise(to.lua, "not enough memory");
  to.out += text;
}
/// "c0" takes its length from the previous result, which it replaces.
void UnpackChars(Unpacking& from, const Field& field) {
  std::size_t size = field.width;
  if (size == 0) {
    const bool known =
        lua_gettop(from.lua) > Unpacking::kArguments && lua_isnumber(from.lua, -1) != 0;
    if (!known) luaL_error(from.lua, "format 'c0' needs a previous size");
    size = IntegerBits(lua_tonumber(from.lua, -1));
    lua_pop(from.lua, 1);
  }
  PushText(from.lua, from.TakeBytes(size));
}

void PackTerminated(Packing& to, const Field& field) {
  PackChars(to, field);
  to.out += '\0';
}
void UnpackTerminated(Unpacking& from, const Field&) {
  const std::size_t zero = from.in.find('\0', from.offset);
  if (zero == from.in.npos) luaL_error(from.lua, "unfinished string in data");
  PushText(from.lua, from.TakeBytes(zero - from.offset));
  from.TakeBytes(1);
}

struct Codec {
  char letter;
  int width;      ///< unless a number follows the letter
  int width_max;  ///< of that number; 0: none may follow
  void (*pack)(Packing&, const Field&);
  void (*unpack)(Unpacking&, const Field&);
  const char* variable = nullptr;  ///< strings only: the option's name when its width is 0
};
constexpr Codec kCodecs[] = {
    {'b', 1, 0, PackInteger, UnpackSigned},
    {'h', 2, 0, PackInteger, UnpackSigned},
    {'i', 4, 32, PackInteger, UnpackSigned},
    {'l', 8, 0, PackInteger, UnpackSigned},
    {'B', 1, 0, PackInteger, UnpackUnsigned},
    {'H', 2, 0, PackInteger, UnpackUnsigned},
    {'I', 4, 32, PackInteger, UnpackUnsigned},
    {'L', 8, 0, PackInteger, UnpackUnsigned},
    {'T', 8, 0, PackInteger, UnpackUnsigned},
    {'f', 4, 0, PackFloat<float, std::uint32_t>, UnpackFloat<float, std::uint32_t>},
    {'d', 8, 0, PackFloat<double, std::uint64_t>, UnpackFloat<double, std::uint64_t>},
    {'x', 1, 0, PackFiller, UnpackFiller},
    {'c', 1, INT32_MAX, PackChars, UnpackChars, "c0"},
    {'s', 0, 0, PackTerminated, UnpackTerminated, "s"},
};

/// The format in argument 1. It is read as far as it is used, so errors come in the order of the
/// fields.
class Layout {
 public:
  /// `lenient`: unknown letters and digits are skipped, as Redis's struct.size skips them.
  explicit Layout(lua_State* lua, bool lenient = false)
      : lua_(lua), lenient_(lenient), rest_(luaL_checkstring(lua, 1)) {}

  /// Whether the format goes on with something that is not a field.
  bool AtOption() const {
    return !rest_.empty() && std::ranges::count(kCodecs, rest_.front(), &Codec::letter) == 0;
  }

  /// The field after the one that ended at `offset`; nullopt at the end of the format.
  std::optional<Field> Next(std::size_t offset) {
    while (!rest_.empty()) {
      Tick(lua_, 1);
      const char letter = rest_.front();
      rest_.remove_prefix(1);
      const Codec* const codec = std::ranges::find(kCodecs, letter, &Codec::letter);
      if (codec != std::end(kCodecs)) return Place(*codec, offset);
      if (letter == '!') {
        alignment_ = TakeNumber().value_or(8);
        if (std::has_single_bit(static_cast<unsigned>(alignment_))) continue;
        luaL_error(lua_, "alignment %d is not a power of 2", alignment_);
      } else if (letter == '<' || letter == '>') {
        big_endian_ = letter == '>';
      } else if (letter != ' ' &&
                 !(lenient_ && std::isalnum(static_cast<unsigned char>(letter)) != 0)) {
        luaL_argerror(lua_, 1, lua_pushfstring(lua_, "invalid format option '%c'", letter));
      }
    }
    return std::nullopt;
  }

 private:
  std::optional<int> TakeNumber() {
    const std::string_view digits = rest_.substr(0, rest_.find_first_not_of("0123456789"));
    if (digits.empty()) return std::nullopt;
    rest_.remove_prefix(digits.size());
    int number = 0;
    if (std::from_chars(digits.begin(), digits.end(), number).ec != std::errc()) {
      luaL_error(lua_, "integral size overflow");
    }
    return number;
  }

  Field Place(const Codec& codec, std::size_t offset) {
    const std::optional<int> given = codec.width_max > 0 ? TakeNumber() : std::nullopt;
    if (given > codec.width_max) {
      luaL_error(lua_, "integral size %d is larger than limit of %d", *given, codec.width_max);
    }
    const int width = given.value_or(codec.width);
    if (codec.variable == nullptr && width > 0) {
      // For a power of two this rounds up to a multiple; other widths get Redis's padding.
      const auto mask = static_cast<std::size_t>(std::min(width, alignment_) - 1);
      offset += ((~offset & mask) + 1) & mask;
    }
    return {&codec, offset, static_cast<std::size_t>(width), big_endian_};
  }

  lua_State* const lua_;
  const bool lenient_;
  std::string_view rest_;
  bool big_endian_ = false;
  int alignment_ = 1;
};

int PackStruct(lua_State* lua) {
  Layout layout(lua);
  lua_pushnil(lua);  // Redis reports a missing argument as nil
  Packing to{lua};
  while (const auto field = layout.Next(to.out.size())) {
    to.out.resize(field->offset);
    field->codec->pack(to, *field);
  }
  PushText(lua, to.out);
  return 1;
}

int UnpackStruct(lua_State* lua) {
  Layout layout(lua);
  Unpacking from{lua, TextAt(lua, 2)};
  const lua_Integer position = luaL_optinteger(lua, 3, 1);
  if (position < 1) luaL_argerror(lua, 3, "offset must be 1 or greater");
  from.offset = static_cast<std::size_t>(position - 1);
  if (layout.AtOption()) from.TakeBytes(0);  // Redis checks the position before it reads an option
  lua_settop(lua, Unpacking::kArguments);
  while (const auto field = layout.Next(from.offset)) {
    from.offset = field->offset;
    from.TakeBytes(0);  // even a field without bytes must begin within the data
    luaL_checkstack(lua, 3, "too many results");
    field->codec->unpack(from, *field);
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(from.offset + 1));
  return lua_gettop(lua) - Unpacking::kArguments;
}

int MeasureStruct(lua_State* lua) {
  std::size_t end = 0;
  for (Layout layout(lua, /*lenient=*/true); const auto field = layout.Next(end);) {
    if (const char* const option = field->codec->variable; option != nullptr && field->width == 0) {
      luaL_argerror(lua, 1, lua_pushfstring(lua, "option '%s' has no fixed size", option));
    }
    end = field->offset + field->width;
  }
  lua_pushinteger(lua, static_cast<lua_Integer>(end));
  return 1;
}

}  // namespace

void PushStructLibrary(lua_State* lua) {
  constexpr luaL_Reg kFunctions[] = {
      {"pack", PackStruct}, {"unpack", UnpackStruct}, {"size", MeasureStruct}, {}};
  lua_newtable(lua);
  luaL_register(lua, nullptr, kFunctions);
}

}  // namespace coterie::redis::scripts
