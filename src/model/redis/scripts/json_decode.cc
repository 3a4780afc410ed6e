// cjson.decode: JSON [RFC 8259] as Lua values, by a pushdown automaton whose stack is Lua's.
// Scripts match on cjson's error messages, so its token names and positions are kept.
#include <strings.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <optional>
#include <string>
#include <vector>

#include "base/utf8.h"
#include "model/redis/scripts/machine.h"

namespace coterie::redis::scripts {
namespace {

/// A state of the automaton: the symbols that may come next, and how errors describe them. A symbol
/// is a punctuation mark, '"' for a string, 'v' for any other scalar, or '$' for the end.
struct Expectation {
  std::string_view symbols;
  const char* description;
};
constexpr Expectation kValue{"{[\"v", "value"};
constexpr Expectation kFirstElement{"{[\"v]", "value"};
constexpr Expectation kAfterElement{",]", "comma or array end"};
constexpr Expectation kKey{"\"", "object key string"};
constexpr Expectation kFirstKey{"\"}", "object key string"};
constexpr Expectation kAfterKey{":", "colon"};
constexpr Expectation kAfterMember{",}", "comma or object end"};
constexpr Expectation kAfterDocument{"$", "the end"};

struct Lexeme {
  char symbol;       ///< '!': malformed
  const char* name;  ///< for errors; if malformed, what is wrong
};

/// The value of "\uXXXX" at the start of `text`.
std::optional<char32_t> CodeUnit(std::string_view text) {
  if (text.size() < 6 || !text.starts_with("\\u")) return std::nullopt;
  std::uint16_t unit = 0;
  const char* const end = text.data() + 6;
  if (std::from_chars(text.data() + 2, end, unit, 16).ptr != end) return std::nullopt;
  return unit;
}

/// Decodes the escaped code point at the start of `text`. Returns the bytes used, 0 if malformed.
std::size_t UnescapeCodePoint(std::string_view text, std::string& out) {
  const auto surrogate = [](std::optional<char32_t> unit, char32_t first) {
    return unit >= first && unit < first + 0x400;
  };
  const auto unit = CodeUnit(text);
  if (!unit || surrogate(unit, 0xdc00)) return 0;
  char32_t code = *unit;
  const bool pair = surrogate(unit, 0xd800);
  if (pair) {
    const auto second = CodeUnit(text.substr(6));
    if (!surrogate(second, 0xdc00)) return 0;
    code = 0x10000 + (code - 0xd800) * 0x400 + (*second - 0xdc00);
  }
  utf8::Append(code, out);
  return pair ? 12 : 6;
}

class JsonLexer {
 public:
  /// `text` is a C string: a zero byte ends the document.
  JsonLexer(lua_State* lua, const char* text, bool extended_numbers)
      : lua_(lua), text_(text), extended_numbers_(extended_numbers) {}

  /// Reads a lexeme, and pushes its value if it is a scalar.
  Lexeme Next() {
    constexpr Lexeme kMarks[] = {{',', "T_COMMA"},   {':', "T_COLON"},     {'{', "T_OBJ_BEGIN"},
                                 {'}', "T_OBJ_END"}, {'[', "T_ARR_BEGIN"}, {']', "T_ARR_END"}};
    begin_ = end_ = std::min(text_.find_first_not_of(" \t\r\n", end_), text_.size());
    if (end_ == text_.size()) return {'$', "T_END"};
    const Lexeme* const mark = std::ranges::find(kMarks, text_[end_], &Lexeme::symbol);
    if (mark != std::end(kMarks)) {
      ++end_;
      return *mark;
    }
    if (Skip("\"")) return RestOfString();
    if (Skip("null")) {
      lua_pushlightuserdata(lua_, nullptr);
      return {'v', "T_NULL"};
    }
    if (const bool truth = Skip("true"); truth || Skip("false")) {
      lua_pushboolean(lua_, truth ? 1 : 0);
      return {'v', "T_BOOLEAN"};
    }
    return Number();
  }
  /// Of the last lexeme, or of the fault within it, counted from 1.
  int position() const { return static_cast<int>(begin_ + 1); }

 private:
  bool Skip(std::string_view word) {
    const bool found = text_.substr(end_).starts_with(word);
    if (found) end_ += word.size();
    return found;
  }

  Lexeme Malformed(const char* why) {
    begin_ = end_;
    return {'!', why};
  }

  /// A number is whatever strtod reads. The forms that it adds to JSON's can be turned off.
  Lexeme Number() {
    const auto digit = [](char c) { return c >= '0' && c <= '9'; };
    const char* const start = text_.data() + end_;
    const char* const magnitude = start + (*start == '-' ? 1 : 0);
    const auto begins = [magnitude](std::string_view word) {
      return ::strncasecmp(magnitude, word.data(), word.size()) == 0;
    };
    const bool extended = *start == '+' || (*magnitude == '0' && digit(magnitude[1])) ||
                          begins("0x") || begins("inf") || begins("nan");
    const bool numeric = *start == '-' || digit(*start) || (extended && extended_numbers_);
    if (!numeric) return Malformed("invalid token");
    char* stop = nullptr;
    const double number = std::strtod(start, &stop);
    if (stop == start || (extended && !extended_numbers_)) return Malformed("invalid number");
    end_ += static_cast<std::size_t>(stop - start);
    lua_pushnumber(lua_, number);
    return {'v', "T_NUMBER"};
  }

  Lexeme RestOfString() {
    constexpr std::string_view kNames = "\"\\/bfnrt", kBytes = "\"\\/\b\f\n\r\t";
    string_.clear();
    for (;;) {
      const std::size_t stop = std::min(text_.find_first_of("\"\\", end_), text_.size());
      string_ += text_.substr(end_, stop - end_);
      end_ = stop;
      if (Skip("\"")) break;
      const std::string_view escape = text_.substr(end_);
      if (escape.empty()) return Malformed("unexpected end of string");
      if (escape.starts_with("\\u")) {
        const std::size_t size = UnescapeCodePoint(escape, string_);
        if (size == 0) return Malformed("invalid unicode escape code");
        end_ += size;
      } else {
        const std::size_t known = escape.size() > 1 ? kNames.find(escape[1]) : kNames.npos;
        if (known == kNames.npos) return Malformed("invalid escape code");
        string_ += kBytes[known];
        end_ += 2;
      }
    }
    PushText(lua_, string_);
    return {'"', "T_STRING"};
  }

  lua_State* const lua_;
  const std::string_view text_;
  const bool extended_numbers_;
  std::size_t begin_ = 0, end_ = 0;
  std::string string_;
};

/// Builds the document on Lua's stack: each open table, and after an object its pending key.
class JsonParser {
 public:
  JsonParser(lua_State* lua, const char* text, const JsonOptions& options)
      : lua_(lua),
        lexer_(lua, text, options.decode_invalid_numbers != 0),
        depth_max_(options.decode_depth_max) {}

  void PushDocument() {
    for (const Expectation* state = &kValue; state != nullptr;) {
      Tick(lua_, 0);
      const Lexeme lexeme = lexer_.Next();
      if (!state->symbols.contains(lexeme.symbol)) {
        luaL_error(lua_, "Expected %s but found %s at character %d", state->description,
                   lexeme.name, lexer_.position());
      }
      state = Shift(state, lexeme.symbol);
    }
  }

 private:
  static constexpr int kObject = -1;

  const Expectation* Shift(const Expectation* state, char symbol) {
    switch (symbol) {
      case '$':
        return nullptr;
      case ':':
        return &kValue;
      case ',':
        return open_.back() == kObject ? &kKey : &kValue;
      case '{':
        Open(kObject);
        return &kFirstKey;
      case '[':
        Open(0);
        return &kFirstElement;
      case '}':
      case ']':
        open_.pop_back();
        return Store();
      default:
        return state == &kKey || state == &kFirstKey ? &kAfterKey : Store();
    }
  }

  void Open(int table) {
    open_.push_back(table);
    if (std::ssize(open_) > depth_max_ || !HasRoomForJsonTable(lua_)) {
      luaL_error(lua_, "Found too many nested data structures (%d) at character %d",
                 static_cast<int>(open_.size()), lexer_.position());
    }
    lua_newtable(lua_);
    if (table == kObject || JsonOptionsOf(lua_).mark_arrays == JsonOptions::kOff) return;
    lua_createtable(lua_, 0, 1);
    lua_pushboolean(lua_, 1);
    lua_setfield(lua_, -2, kJsonArrayMark);
    lua_setmetatable(lua_, -2);
  }

  /// Moves the finished value on top into the table that encloses it.
  const Expectation* Store() {
    if (open_.empty()) return &kAfterDocument;
    if (open_.back() == kObject) {
      lua_rawset(lua_, -3);
      return &kAfterMember;
    }
    lua_rawseti(lua_, -2, ++open_.back());
    return &kAfterElement;
  }

  lua_State* const lua_;
  JsonLexer lexer_;
  const int depth_max_;
  std::vector<int> open_;  // for each open table: kObject, or an array's length so far
};

}  // namespace

int DecodeJson(lua_State* lua) {
  constexpr std::uint64_t kBytesOfStep = 2;
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  const std::string_view text = TextAt(lua, 1);
  if (text.size() > 1 && text.substr(0, 2).contains('\0')) {
    luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
  }
  Take(lua, text.size() / kBytesOfStep);
  JsonParser(lua, text.data(), JsonOptionsOf(lua)).PushDocument();
  return 1;
}

}  // namespace coterie::redis::scripts
