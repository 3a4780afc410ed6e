#include "sql/types/ranges/range_text.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/status.h"
#include "base/user_text.h"
#include "sql/types/enums.h"
#include "sql/types/ranges/range_set.h"
#include "sql/types/ranges/range_types.h"
#include "sql/types/text_cursor.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

/// The first byte of a range on the wire.
constexpr unsigned kWireEmpty = 1U, kWireLowerInclusive = 2U, kWireUpperInclusive = 4U,
                   kWireLowerInfinite = 8U, kWireUpperInfinite = 16U;

/// Gathers the ranges of a value that is being read.
class RangeInput {
 public:
  static SqlResult<RangeInput> Of(Oid type, const TextStyle& style) {
    RangeInput out;
    out.subtype_ = SubtypeOf(type, style.names);
    if (out.subtype_ == 0)
      return Refuse(state::kNoObject, fmt::format("type with OID {} does not exist", type));
    out.set_.kind = IsOfCatalog(type) ? RangeKind{.subtype = GenericTypeOf(out.subtype_)}
                                      : BuiltInRangeKind(out.subtype_);
    return out;
  }

  Oid subtype() const { return subtype_; }
  SqlStatus Add(Range written) {
    COT_ASSIGN(std::optional<Range> range, MakeRange(set_.kind, std::move(written)));
    if (range) set_.ranges.push_back(std::move(*range));
    if (set_.ranges.size() <= kRangesInSetMax) return {};
    return Refuse(state::kTooLarge, "a multirange may have at most 1,000,000 ranges");
  }
  SqlResult<std::string> Finish() {
    COT_TRY(Normalize(&set_));
    return PackRanges(set_);
  }

 private:
  Oid subtype_ = 0;
  RangeSet set_;
};

class RangeLiteral {
 public:
  RangeLiteral(Oid type, std::string_view text, const TextStyle& style, RangeInput* input)
      : is_multirange_(IsMultirange(type)), text_(text), in_(text), style_(style), input_(*input) {}

  SqlStatus Read() {
    if (!is_multirange_) return ReadRange();
    in_.TakeSpaces();
    if (!in_.Take('{')) return Malformed("Missing left brace.");
    in_.TakeSpaces();
    if (!in_.Take('}')) {
      do {
        COT_TRY(ReadRange());
      } while (in_.Take(','));
      if (!in_.Take('}')) return Malformed("Expected comma or end of multirange.");
    }
    in_.TakeSpaces();
    if (!in_.done()) return Malformed("Junk after closing right brace.");
    return {};
  }

 private:
  std::unexpected<SqlError> Malformed(std::string_view detail) const {
    return std::unexpected(SqlError{
        .state = state::kBadText,
        .message = fmt::format("malformed {} literal: \"{}\"",
                               is_multirange_ ? "multirange" : "range", text_),
        .detail = std::string(in_.done() && is_multirange_ ? "Unexpected end of input." : detail)});
  }

  bool TakeEmpty() {
    constexpr std::string_view kWord = "empty";
    return user_text::EqualsIgnoringCase(in_.rest().substr(0, kWord.size()), kWord) &&
           !in_.TakeBytes(kWord.size()).empty();
  }

  /// Nullopt: nothing is written, so the bound is infinite.
  SqlResult<std::optional<std::string>> TakeBound() {
    if (in_.IsAtOneOf(",)]")) return std::nullopt;
    std::string out;
    for (bool quoted = false; quoted || !in_.IsAtOneOf(",)]");) {
      if (in_.done()) return Malformed("Unexpected end of input.");
      if (!in_.Take('"')) {
        in_.Take('\\');
        out += in_.TakeBytes(1);
      } else if (quoted && in_.Take('"')) {
        out += '"';
      } else {
        quoted = !quoted;
      }
    }
    return out;
  }

  /// With the blanks around it.
  SqlStatus ReadRange() {
    in_.TakeSpaces();
    if (TakeEmpty()) return EndRange("Junk after \"empty\" key word.");
    Range range;
    range.lower.inclusive = in_.Take('[');
    if (!range.lower.inclusive && !in_.Take('('))
      return Malformed(is_multirange_ ? "Expected range start."
                                      : "Missing left parenthesis or bracket.");
    COT_ASSIGN(const std::optional<std::string> lower, TakeBound());
    if (!in_.Take(',')) return Malformed("Missing comma after lower bound.");
    COT_ASSIGN(const std::optional<std::string> upper, TakeBound());
    range.upper.inclusive = in_.Take(']');
    if (!range.upper.inclusive && !in_.Take(')')) return Malformed("Too many commas.");
    COT_TRY(EndRange("Junk after right parenthesis or bracket."));
    if (lower) {
      COT_ASSIGN(range.lower.value, FromText(input_.subtype(), -1, *lower, style_));
    }
    if (upper) {
      COT_ASSIGN(range.upper.value, FromText(input_.subtype(), -1, *upper, style_));
    }
    return input_.Add(std::move(range));
  }

  SqlStatus EndRange(std::string_view junk) {
    in_.TakeSpaces();
    if (!is_multirange_ && !in_.done()) return Malformed(junk);
    return {};
  }

  const bool is_multirange_;
  const std::string_view text_;
  TextCursor in_;
  const TextStyle& style_;
  RangeInput& input_;
};

void AppendBoundText(Oid subtype, const RangeBound& bound, const TextStyle& style,
                     std::string& out) {
  if (bound.infinite()) return;
  const std::string text = ToText(subtype, bound.value, style);
  const bool quoted = text.empty() || text.find_first_of("\"\\()[],") != std::string::npos ||
                      std::ranges::any_of(text, ascii::IsSpace);
  if (quoted) out += '"';
  for (const char c : text) out.append(c == '"' || c == '\\' ? 2 : 1, c);
  if (quoted) out += '"';
}

SqlStatus ReadWireRange(std::string_view bytes, const TextStyle& style, RangeInput* input) {
  WireReader in(bytes);
  const std::uint64_t flags = in.BigEndian(1);
  if ((flags & kWireEmpty) != 0) return in.Finish();
  Range range;
  range.lower.inclusive = (flags & kWireLowerInclusive) != 0;
  range.upper.inclusive = (flags & kWireUpperInclusive) != 0;
  for (RangeBound* const bound : {&range.lower, &range.upper}) {
    if ((flags & (bound->lower ? kWireLowerInfinite : kWireUpperInfinite)) != 0) continue;
    const std::string_view value = in.Take(in.BigEndian(4));
    if (!in.ok()) break;
    COT_ASSIGN(bound->value, FromBinary(input->subtype(), -1, value, style));
  }
  COT_TRY(in.Finish());
  return input->Add(std::move(range));
}

void AppendWithWireLength(std::string_view bytes, std::string& out) {
  AppendBigEndian(bytes.size(), 4, out);
  out += bytes;
}

std::string WireRange(Oid subtype, const Range& range) {
  const unsigned flags = (range.lower.inclusive ? kWireLowerInclusive : 0U) |
                         (range.upper.inclusive ? kWireUpperInclusive : 0U) |
                         (range.lower.infinite() ? kWireLowerInfinite : 0U) |
                         (range.upper.infinite() ? kWireUpperInfinite : 0U);
  std::string out(1, static_cast<char>(flags));
  for (const RangeBound* const bound : {&range.lower, &range.upper}) {
    if (!bound->infinite()) AppendWithWireLength(ToBinary(subtype, bound->value), out);
  }
  return out;
}

}  // namespace

SqlResult<std::string> RangesFromText(Oid type, std::string_view text, const TextStyle& style) {
  COT_ASSIGN(RangeInput input, RangeInput::Of(type, style));
  COT_TRY(RangeLiteral(type, text, style, &input).Read());
  return input.Finish();
}

std::string RangesToText(Oid type, std::string_view value, const TextStyle& style) {
  const RangeSet set = UnpackRanges(value);
  std::string out;
  for (const Range& range : set.ranges) {
    if (!out.empty()) out += ',';
    out += range.lower.inclusive ? '[' : '(';
    AppendBoundText(set.kind.subtype, range.lower, style, out);
    out += ',';
    AppendBoundText(set.kind.subtype, range.upper, style, out);
    out += range.upper.inclusive ? ']' : ')';
  }
  if (IsMultirange(type)) return "{" + out + "}";
  return set.empty() ? "empty" : out;
}

SqlResult<std::string> RangesFromBinary(Oid type, std::string_view bytes, const TextStyle& style) {
  COT_ASSIGN(RangeInput input, RangeInput::Of(type, style));
  if (IsRange(type)) {
    COT_TRY(ReadWireRange(bytes, style, &input));
    return input.Finish();
  }
  WireReader in(bytes);
  for (std::uint64_t count = in.BigEndian(4); count > 0; --count) {
    const std::string_view range = in.Take(in.BigEndian(4));
    if (!in.ok()) break;
    COT_TRY(ReadWireRange(range, style, &input));
  }
  COT_TRY(in.Finish());
  return input.Finish();
}

std::string RangesToBinary(Oid type, std::string_view value) {
  const RangeSet set = UnpackRanges(value);
  if (IsRange(type))
    return set.empty() ? std::string(1, kWireEmpty) : WireRange(set.kind.subtype, set.ranges[0]);
  std::string out;
  AppendBigEndian(set.ranges.size(), 4, out);
  for (const Range& range : set.ranges)
    AppendWithWireLength(WireRange(set.kind.subtype, range), out);
  return out;
}

}  // namespace coterie::sql
