#include <algorithm>
#include <charconv>

#include "base/utf8.h"
#include "sql/types/json.h"
#include "sql/types/json_limits.h"
#include "sql/types/jsonb_writer.h"
#include "sql/types/numeric.h"
#include "sql/types/text_search.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

std::unexpected<SqlError> BadJson(std::string detail) {
  auto error = Refuse(state::kBadText, "invalid input syntax for type json");
  error.error().detail = std::move(detail);
  return error;
}

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

/// One value after the other; where no tree is wanted, it only checks.
class Parser {
 public:
  /// A `writer` takes the values instead of their containers, which stay empty.
  explicit Parser(std::string_view text, JsonbWriter* writer = nullptr)
      : rest_(text), writer_(writer) {}

  /// The containers that are open are kept in `open_`, so deep nesting takes no stack.
  SqlStatus Whole(Json* out) {
    build_ = out != nullptr;
    Json value;
    do {
      const std::size_t depth = open_.size();
      if (auto read = BeginValue(value); !read) return read;
      if (open_.size() > depth) {
        if (writer_ != nullptr) writer_->Open(value.kind);
        continue;
      }
      if (writer_ != nullptr) writer_->AddValue(value);
      if (auto read = EndValue(value); !read) return read;
    } while (!open_.empty());
    SkipBlanks();
    if (!rest_.empty()) return Unexpected("Expected end of input");
    if (build_) *out = std::move(value);
    return {};
  }

 private:
  /// Reads a scalar or an empty container into `value`, or opens a container.
  SqlStatus BeginValue(Json& value) {
    if (!open_.empty() && open_.back().kind == Json::Kind::kObject) {
      if (auto read = Key(); !read) return read;
    }
    if (auto checked = CheckJsonShape(open_.size(), build_ ? ++values_ : 0); !checked)
      return checked;
    SkipBlanks();
    if (rest_.empty()) return BadJson("The input string ended unexpectedly.");
    value = {};
    Json* const out = build_ ? &value : nullptr;
    switch (rest_.front()) {
      case '{':
      case '[':
        value.kind = rest_.front() == '{' ? Json::Kind::kObject : Json::Kind::kArray;
        rest_.remove_prefix(1);
        if (!TakenEnd(value)) open_.push_back({.kind = value.kind});
        return {};
      case '"':
        return String(out);
      case 't':
        return Word("true", Json::Kind::kTrue, out);
      case 'f':
        return Word("false", Json::Kind::kFalse, out);
      case 'n':
        return Word("null", Json::Kind::kNull, out);
      default:
        return Number(out);
    }
  }

  /// Adds `value` to its container, and that to its own if it ends here, and so on.
  SqlStatus EndValue(Json& value) {
    while (!open_.empty()) {
      Json& container = open_.back();
      const bool object = container.kind == Json::Kind::kObject;
      if (build_ && writer_ == nullptr) container.items.push_back(std::exchange(value, {}));
      if (!TakenEnd(container)) {
        if (writer_ != nullptr) writer_->AddComma();
        if (Taken(',')) return {};
        return Unexpected(object ? "Expected \",\" or \"}\"" : "Expected \",\" or \"]\"");
      }
      if (writer_ != nullptr) writer_->Close(container.kind);
      if (object) Normalize(container);
      value = std::move(container);
      open_.pop_back();
    }
    return {};
  }

  bool TakenEnd(const Json& container) {
    SkipBlanks();
    return Taken(container.kind == Json::Kind::kObject ? '}' : ']');
  }

  SqlStatus Key() {
    SkipBlanks();
    if (!rest_.starts_with('"')) return Unexpected("Expected string");
    Json key;
    if (auto read = String(build_ ? &key : nullptr); !read) return read;
    if (writer_ != nullptr) {
      writer_->AddKey(key.text);
    } else if (build_) {
      open_.back().keys.push_back(std::move(key.text));
    }
    SkipBlanks();
    if (!Taken(':')) return Unexpected("Expected \":\"");
    return {};
  }

  SqlStatus String(Json* out) {
    std::size_t at = 1;
    for (; at < rest_.size() && rest_[at] != '"'; ++at) {
      const auto c = static_cast<std::uint8_t>(rest_[at]);
      if (c < 0x20)
        return BadJson(fmt::format("Character with value 0x{:02x} must be escaped.", c));
      if (c != '\\') continue;
      ++at;
      if (at == rest_.size()) break;
      if (rest_[at] == 'u') {
        for (int i = 0; i < 4; ++i) {
          ++at;
          if (at == rest_.size()) return BadJson("The input string ended unexpectedly.");
          if (std::isxdigit(static_cast<unsigned char>(rest_[at])) == 0) {
            return BadJson("\"\\u\" must be followed by four hexadecimal digits.");
          }
        }
      } else if (!std::string_view("\"\\/bfnrt").contains(rest_[at])) {
        return BadJson(fmt::format("Escape sequence \"\\{}\" is invalid.",
                                   FirstCharacterOf(rest_.substr(at))));
      }
    }
    if (at >= rest_.size()) return BadJson("The input string ended unexpectedly.");
    const std::string_view quoted = rest_.substr(0, at + 1);
    rest_.remove_prefix(at + 1);
    if (out == nullptr) return {};
    auto text = ReadJsonString(quoted);
    if (!text) return std::unexpected(std::move(text.error()));
    *out = Json{Json::Kind::kString, std::move(*text), {}, {}};
    return {};
  }

  SqlStatus Number(Json* out) {
    std::size_t at = rest_.starts_with('-') ? 1 : 0;
    const auto digits = [&] {
      const std::size_t begin = at;
      while (at < rest_.size() && IsDigit(rest_[at])) ++at;
      return at - begin;
    };
    const std::size_t whole = at, count = digits();
    if (count == 0 || (count > 1 && rest_[whole] == '0')) return BadToken();
    if (at < rest_.size() && rest_[at] == '.') {
      ++at;
      if (digits() == 0) return BadToken();
    }
    if (at < rest_.size() && (rest_[at] == 'e' || rest_[at] == 'E')) {
      ++at;
      if (at < rest_.size() && (rest_[at] == '+' || rest_[at] == '-')) ++at;
      if (digits() == 0) return BadToken();
    }
    if (at < rest_.size() && (std::isalnum(static_cast<unsigned char>(rest_[at])) != 0)) {
      return BadToken();
    }
    const std::string_view text = rest_.substr(0, at);
    rest_.remove_prefix(at);
    if (out == nullptr) return {};
    auto number = NumericFromText(text);
    if (!number) return std::unexpected(std::move(number.error()));
    *out = Json::Number(NumericToText(*number));
    // An exponent of six digits is written out as 100,000 of them.
    constexpr std::size_t kNumberBytesMax = 64u << 20;
    number_bytes_ += out->text.size();
    if (number_bytes_ > kNumberBytesMax)
      return Refuse(state::kTooLarge, "jsonb value is too large");
    return {};
  }

  SqlStatus Word(std::string_view word, Json::Kind kind, Json* out) {
    if (!rest_.starts_with(word)) return BadToken();
    if (rest_.size() > word.size() &&
        std::isalnum(static_cast<unsigned char>(rest_[word.size()])) != 0) {
      return BadToken();
    }
    rest_.remove_prefix(word.size());
    if (out != nullptr) out->kind = kind;
    return {};
  }

  void SkipBlanks() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\n\r"), rest_.size()));
  }
  bool Taken(char c) {
    if (!rest_.starts_with(c)) return false;
    rest_.remove_prefix(1);
    return true;
  }
  std::string Token() const {
    std::size_t end = 0;
    while (end < rest_.size() && (std::isalnum(static_cast<unsigned char>(rest_[end])) != 0 ||
                                  (rest_[end] & 0x80) != 0 || rest_[end] == '_')) {
      ++end;
    }
    return std::string(rest_.substr(0, std::max<std::size_t>(end, 1)));
  }
  std::unexpected<SqlError> BadToken() const {
    return BadJson(fmt::format("Token \"{}\" is invalid.", Token()));
  }
  std::unexpected<SqlError> Unexpected(std::string_view expected) const {
    if (rest_.empty()) return BadJson("The input string ended unexpectedly.");
    return BadJson(fmt::format("{}, but found \"{}\".", expected, Token()));
  }

  std::string_view rest_;
  JsonbWriter* const writer_;
  bool build_ = false;
  std::vector<Json> open_;
  std::size_t values_ = 0, number_bytes_ = 0;
};

/// Four hexadecimal digits.
std::uint32_t UnitAt(std::string_view digits) {
  std::uint32_t unit = 0;
  std::from_chars(digits.data(), digits.data() + 4, unit, 16);
  return unit;
}

std::unexpected<SqlError> BadEscape(std::string detail) {
  auto error = Refuse(state::kBadText, "invalid input syntax for type json");
  error.error().detail = std::move(detail);
  return error;
}

}  // namespace

SqlStatus CheckJson(std::string_view text) { return Parser(text).Whole(nullptr); }

SqlResult<Json> ParseJsonb(std::string_view text) {
  Json value;
  if (auto read = Parser(text).Whole(&value); !read)
    return std::unexpected(std::move(read.error()));
  return value;
}

SqlResult<std::string> CanonicalJsonb(std::string_view text) {
  if (text.size() >= JsonbWriter::kInputBytesMax)
    return Refuse(state::kTooLarge, "jsonb value is too large");
  JsonbWriter writer;
  Json last;
  if (auto read = Parser(text, &writer).Whole(&last); !read)
    return std::unexpected(std::move(read.error()));
  return writer.Finish();
}

SqlResult<std::string> ReadJsonString(std::string_view quoted) {
  std::string text;
  quoted = quoted.substr(1, quoted.size() - 2);
  while (!quoted.empty()) {
    const std::size_t plain = std::min(quoted.find('\\'), quoted.size());
    text += quoted.substr(0, plain);
    quoted.remove_prefix(plain);
    if (quoted.empty()) break;
    constexpr std::string_view kFrom = "\"\\/bfnrt", kTo = "\"\\/\b\f\n\r\t";
    if (quoted[1] != 'u') {
      text += kTo[kFrom.find(quoted[1])];
      quoted.remove_prefix(2);
      continue;
    }
    std::uint32_t character = UnitAt(quoted.substr(2));
    quoted.remove_prefix(6);
    if (character == 0) {
      auto error = Refuse(state::kUntranslatable, "unsupported Unicode escape sequence");
      error.error().detail = "\\u0000 cannot be converted to text.";
      return error;
    }
    if (character >= 0xdc00 && character <= 0xdfff) {
      return BadEscape("Unicode low surrogate must follow a high surrogate.");
    }
    if (character >= 0xd800 && character <= 0xdbff) {
      const std::uint32_t low = quoted.starts_with("\\u") ? UnitAt(quoted.substr(2)) : 0;
      if (low < 0xdc00 || low > 0xdfff) {
        return BadEscape("Unicode low surrogate must follow a high surrogate.");
      }
      character = 0x10000 + ((character - 0xd800) << 10) + (low - 0xdc00);
      quoted.remove_prefix(6);
    }
    utf8::Append(character, text);
  }
  return text;
}

}  // namespace coterie::sql
