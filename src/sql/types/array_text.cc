#include <algorithm>
#include <charconv>

#include "sql/types/arrays.h"
#include "sql/types/enums.h"
#include "sql/types/reals.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace {

constexpr std::string_view kBlanks = " \t\n\r\v\f";

bool NeedsQuotes(std::string_view text) {
  return text.empty() || IsWord(text, "null") ||
         text.find_first_of("{}\",\\ \t\n\r\v\f") != std::string_view::npos;
}
void AppendQuoted(std::string_view text, std::string& out) {
  out += '"';
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    out += c;
  }
  out += '"';
}

/// The elements from `next` on that stand in the dimension `depth`.
void AppendDimension(const Array& array, std::size_t depth, std::size_t& next,
                     const TextStyle& style, std::string& out) {
  out += '{';
  for (std::int32_t i = 0; i < array.dimensions[depth].length; ++i) {
    if (i > 0) out += ',';
    if (depth + 1 < array.dimensions.size()) {
      AppendDimension(array, depth + 1, next, style, out);
      continue;
    }
    const Datum& element = array.elements[next++];
    if (element.is_null()) {
      out += "NULL";
      continue;
    }
    const std::string text = ToText(array.element, element, style);
    if (NeedsQuotes(text)) {
      AppendQuoted(text, out);
    } else {
      out += text;
    }
  }
  out += '}';
}

class Parser {
 public:
  Parser(Oid element, std::int32_t modifier, std::string_view text, const TextStyle& style)
      : modifier_(modifier), text_(text), rest_(text), style_(style) {
    array_.element = element;
  }

  SqlResult<Datum> Whole() {
    SkipBlanks();
    if (rest_.starts_with('[')) {
      if (auto read = ReadBounds(); !read) return std::unexpected(std::move(read.error()));
    }
    if (!rest_.starts_with('{')) {
      return Malformed("Array value must start with \"{\" or dimension information.");
    }
    if (auto read = ReadDimension(0); !read) return std::unexpected(std::move(read.error()));
    SkipBlanks();
    if (!rest_.empty()) return Malformed("Junk after closing right brace.");
    if (array_.elements.empty()) {
      if (!bounds_.empty())
        return Malformed("Specified array dimensions do not match array contents.");
      if (lengths_[0] > 1) return Malformed("Unexpected \"}\" character.");
      array_.dimensions.clear();
      return Datum(std::move(array_));
    }
    return Finish();
  }

 private:
  SqlResult<Datum> Finish() {
    for (std::size_t i = 0; i < lengths_.size(); ++i) {
      array_.dimensions.push_back({lengths_[i], 1});
    }
    if (lengths_.size() != depth_) return Malformed("Unexpected \"{\" character.");
    if (bounds_.empty()) return Datum(std::move(array_));
    if (bounds_.size() != lengths_.size()) {
      return Malformed("Specified array dimensions do not match array contents.");
    }
    for (std::size_t i = 0; i < bounds_.size(); ++i) {
      if (bounds_[i].length != lengths_[i]) {
        return Malformed("Specified array dimensions do not match array contents.");
      }
      array_.dimensions[i].lower = bounds_[i].lower;
    }
    return Datum(std::move(array_));
  }

  /// "[0:2][5]="
  SqlStatus ReadBounds() {
    const auto number = [&](std::int32_t& value) {
      if (rest_.starts_with('+')) rest_.remove_prefix(1);
      const auto read = std::from_chars(rest_.data(), rest_.data() + rest_.size(), value);
      rest_.remove_prefix(static_cast<std::size_t>(read.ptr - rest_.data()));
      return read.ec == std::errc{};
    };
    while (Taken('[')) {
      std::int32_t lower = 1, upper = 0;
      if (!number(upper)) return Malformed("Missing array dimension value.");
      if (Taken(':')) {
        lower = upper;
        if (!number(upper)) return Malformed("Missing array dimension value.");
      }
      if (!Taken(']')) return Malformed("Missing \"]\" after array dimensions.");
      if (upper < lower) {
        return Refuse(state::kSubscript, "upper bound cannot be less than lower bound");
      }
      if (bounds_.size() == kDimensionsMax) return TooDeep();
      if (upper == INT32_MAX || std::int64_t{upper} - lower >= std::int64_t{kElementsMax}) {
        return Refuse(state::kTooLarge, "array size exceeds the maximum allowed");
      }
      bounds_.push_back({static_cast<std::int32_t>(std::int64_t{upper} - lower + 1), lower});
      SkipBlanks();
    }
    if (!Taken('=')) return Malformed("Missing \"=\" after array dimensions.");
    SkipBlanks();
    return {};
  }

  SqlStatus ReadDimension(std::size_t depth) {
    if (depth == kDimensionsMax) return TooDeep();
    rest_.remove_prefix(1);
    SkipBlanks();
    std::int32_t count = 0;
    if (!rest_.starts_with('}')) {
      do {
        SkipBlanks();
        if (auto read = ReadItem(depth); !read) return read;
        ++count;
        SkipBlanks();
      } while (Taken(','));
    }
    if (!Taken('}')) return Malformed("Unexpected end of input.");
    return Close(depth, count);
  }

  SqlStatus ReadItem(std::size_t depth) {
    const bool nested = rest_.starts_with('{');
    // All elements stand at the same depth.
    if (lengths_.size() > depth + 1 && !nested) return Malformed("Unexpected array element.");
    if (nested) return ReadDimension(depth + 1);
    if (depth_ != 0 && depth_ != depth + 1) return Malformed("Unexpected array element.");
    depth_ = depth + 1;
    return ReadElement();
  }

  SqlStatus Close(std::size_t depth, std::int32_t count) {
    if (lengths_.size() <= depth) lengths_.resize(depth + 1, -1);
    if (lengths_[depth] >= 0 && lengths_[depth] != count) {
      return Malformed("Multidimensional arrays must have sub-arrays with matching dimensions.");
    }
    lengths_[depth] = count;
    return {};
  }

  /// An element is quoted as a whole or not at all.
  SqlStatus ReadElement() {
    const bool quoted = Taken('"');
    const std::string_view ends = quoted ? "\"" : ",{}\"";
    std::string text;
    bool any_escape = false;
    std::size_t kept = 0;  // Blanks at the end do not count, unless they were quoted.
    while (!rest_.empty() && !ends.contains(rest_.front())) {
      const bool escaped = Taken('\\');
      if (rest_.empty()) break;
      text += rest_.front();
      rest_.remove_prefix(1);
      any_escape |= escaped;
      if (escaped || quoted || !kBlanks.contains(text.back())) kept = text.size();
    }
    if (quoted && Taken('"')) SkipBlanks();
    if (rest_.empty()) return Malformed("Unexpected end of input.");
    text.resize(kept);
    if (rest_.front() == '{' || (text.empty() && !quoted)) {
      return Malformed(fmt::format("Unexpected \"{}\" character.", rest_.front()));
    }
    if (rest_.front() != ',' && rest_.front() != '}') return Malformed("Unexpected array element.");
    if (!quoted && !any_escape && IsWord(text, "null")) {
      array_.elements.emplace_back();
      return {};
    }
    auto element = FromText(array_.element, modifier_, text, style_);
    if (!element) return std::unexpected(std::move(element.error()));
    array_.elements.push_back(std::move(*element));
    return {};
  }

  void SkipBlanks() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(kBlanks), rest_.size()));
  }
  bool Taken(char c) {
    if (!rest_.starts_with(c)) return false;
    rest_.remove_prefix(1);
    return true;
  }
  std::unexpected<SqlError> Malformed(std::string detail) const {
    auto error = Refuse(state::kBadText, fmt::format("malformed array literal: \"{}\"", text_));
    error.error().detail = std::move(detail);
    return error;
  }
  static std::unexpected<SqlError> TooDeep() {
    return Refuse(
        state::kTooLarge,
        fmt::format("number of array dimensions exceeds the maximum allowed ({})", kDimensionsMax));
  }

  Array array_;
  const std::int32_t modifier_;
  const std::string_view text_;
  std::string_view rest_;
  const TextStyle& style_;
  std::vector<Array::Dimension> bounds_;
  std::vector<std::int32_t> lengths_;  ///< of each dimension; -1: not known yet
  std::size_t depth_ = 0;              ///< where elements stand; 0: not known yet
};

}  // namespace

SqlResult<Datum> ArrayFromText(Oid element, std::int32_t modifier, std::string_view text,
                               const TextStyle& style) {
  return Parser(element, modifier, text, style).Whole();
}

std::string ArrayToText(const Array& array, const TextStyle& style) {
  if (array.dimensions.empty()) return "{}";
  std::string out;
  const auto from_one = [](const Array::Dimension& dimension) { return dimension.lower == 1; };
  if (!std::ranges::all_of(array.dimensions, from_one)) {
    for (const auto& dimension : array.dimensions) {
      out += fmt::format("[{}:{}]", dimension.lower,
                         std::int64_t{dimension.lower} + dimension.length - 1);
    }
    out += '=';
  }
  std::size_t next = 0;
  AppendDimension(array, 0, next, style, out);
  return out;
}

SqlResult<Datum> VectorFromText(Oid element, std::string_view text) {
  Array array{.element = element};
  for (std::string_view rest = Trimmed(text); !rest.empty(); rest = Trimmed(rest)) {
    const std::size_t end = std::min(rest.find_first_of(kBlanks), rest.size());
    auto number = FromText(element, -1, rest.substr(0, end), {});
    if (!number) return number;
    array.elements.push_back(std::move(*number));
    rest.remove_prefix(end);
  }
  array.dimensions.push_back({static_cast<std::int32_t>(array.elements.size()), 0});
  return Datum(std::move(array));
}

std::string VectorToText(const Array& array) {
  std::string out;
  for (const Datum& element : array.elements) {
    if (!out.empty()) out += ' ';
    out += fmt::format("{}", element.integer());
  }
  return out;
}

Datum ArrayOf(Oid element, std::vector<Datum> elements) {
  Array array{.element = element, .elements = std::move(elements)};
  if (!array.elements.empty()) {
    array.dimensions.push_back({static_cast<std::int32_t>(array.elements.size()), 1});
  }
  return Datum(std::move(array));
}

SqlResult<Datum> BoundedElements::Finish(Oid element_type) {
  if (auto checked = CheckArrayBytes(bytes_, context_); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  return ArrayOf(element_type, std::move(elements_));
}

Oid ArrayTypeOf(Oid element) {
  const Type* const type = FindType(element);
  if (type != nullptr) return type->array;
  const bool has_array = IsEnum(element) || IsDomain(element) || IsRowType(element) ||
                         IsUserRangeOrMultirange(element);
  return has_array ? PartnerOf(element) : 0;
}

}  // namespace coterie::sql
