#include "sql/types/texts.h"

#include <algorithm>
#include <unordered_map>

#include "base/utf8.h"
#include "sql/types/forms.h"
#include "sql/types/text_search.h"
#include "sql/types/value_size.h"

namespace coterie::sql::functions {
namespace {

/// Characters `begin` (from 1) to before `end` of a text; what lies outside is not there.
std::string_view Between(std::string_view text, std::int64_t begin, std::int64_t end) {
  begin = std::max<std::int64_t>(begin, 1);
  if (end <= begin) return {};
  const std::string_view from = text.substr(PlaceOf(text, static_cast<std::size_t>(begin - 1)));
  return from.substr(0, PlaceOf(from, static_cast<std::size_t>(end - begin)));
}
constexpr std::int64_t kEnd = INT64_MAX / 2;

std::unexpected<SqlError> NegativeLength() {
  return Refuse(state::kSubstring, "negative substring length not allowed");
}

/// A text's characters, each with its first position. Long texts are hashed.
class CharacterIndex {
 public:
  explicit CharacterIndex(std::string_view text) : text_(text) {
    constexpr std::size_t kScannedBytesMax = 64;
    if (text.size() <= kScannedBytesMax) return;
    for (std::size_t position = 0; !text.empty(); ++position) {
      const std::string_view character = FirstCharacterOf(text);
      positions_.try_emplace(character, position);
      text.remove_prefix(character.size());
    }
  }

  std::optional<std::size_t> Find(std::string_view character) const {
    if (positions_.empty()) {
      const std::size_t at = text_.find(character);
      if (at == std::string_view::npos) return std::nullopt;
      return LengthOf(text_.substr(0, at));
    }
    const auto found = positions_.find(character);
    return found == positions_.end() ? std::nullopt : std::optional(found->second);
  }

 private:
  std::string_view text_;
  std::unordered_map<std::string_view, std::size_t> positions_;
};

std::string_view TrimmedLeft(std::string_view text, std::string_view set) {
  const CharacterIndex index(set);
  while (!text.empty() && index.Find(FirstCharacterOf(text))) {
    text.remove_prefix(FirstCharacterOf(text).size());
  }
  return text;
}
std::string_view TrimmedRight(std::string_view text, std::string_view set) {
  const CharacterIndex index(set);
  while (!text.empty()) {
    std::size_t last = text.size() - 1;
    while (last > 0 && (text[last] & 0xc0) == 0x80) --last;
    if (!index.Find(text.substr(last))) break;
    text = text.substr(0, last);
  }
  return text;
}

/// `length` characters of `fill`, again and again.
std::string Filling(std::string_view fill, std::size_t length) {
  std::string out;
  const std::size_t each = LengthOf(fill);
  for (; length >= each; length -= each) out += fill;
  out += fill.substr(0, PlaceOf(fill, length));
  return out;
}
SqlResult<Datum> Pad(Arguments a, bool left, const CallContext& context) {
  const std::string& text = a[0].text();
  const std::string_view fill = a.size() > 2 ? std::string_view(a[2].text()) : " ";
  const auto wanted = static_cast<std::size_t>(std::max<std::int64_t>(a[1].integer(), 0));
  if (auto checked = CheckSize(wanted, context); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  const std::size_t length = LengthOf(text);
  if (length >= wanted) return Datum(text.substr(0, PlaceOf(text, wanted)));
  if (fill.empty()) return a[0];
  const std::string padding = Filling(fill, wanted - length);
  return CheckedResult(left ? padding + text : text + padding, context);
}

SqlResult<Datum> Overlay(std::string_view text, std::string_view with, std::int64_t from,
                         std::int64_t length, const CallContext& context) {
  if (from <= 0) return NegativeLength();
  if (!std::in_range<std::int32_t>(from + length)) return OutOfRange<std::int32_t>();
  return CheckedResult(std::string(Between(text, 1, from)) + std::string(with) +
                           std::string(Between(text, from + length, kEnd)),
                       context);
}

}  // namespace

COT_SQL(ConcatenateTexts, "textcat byteacat") {
  return CheckedResult(a[0].text() + a[1].text(), context);
}
COT_SQL(ConcatenateTextAndAny, "2003") {
  return CheckedResult(a[0].text() + ToText(types[1], a[1], context.style), context);
}
COT_SQL(ConcatenateAnyAndText, "2004") {
  return CheckedResult(ToText(types[0], a[0], context.style) + a[1].text(), context);
}

COT_SQL(LengthOfText, "textlen") {
  return Integer(static_cast<std::int64_t>(LengthOf(a[0].text())));
}
COT_SQL(LengthOfPadded, "bpcharlen") {
  return Integer(static_cast<std::int64_t>(LengthOf(WithoutBlanks(a[0].text()))));
}
COT_SQL(SizeOfText, "textoctetlen bpcharoctetlen byteaoctetlen") {
  return Integer(std::ssize(a[0].text()));
}
COT_SQL(BitsOfText, "1810 1811") { return Integer(std::ssize(a[0].text()) * 8); }

COT_SQL(PadLeft, "lpad 879") { return Pad(a, true, context); }
COT_SQL(PadRight, "rpad 880") { return Pad(a, false, context); }
COT_SQL(TrimLeft, "ltrim ltrim1") {
  return Datum::Text(TrimmedLeft(a[0].text(), a.size() > 1 ? a[1].text() : " "));
}
COT_SQL(TrimRight, "rtrim rtrim1") {
  return Datum::Text(TrimmedRight(a[0].text(), a.size() > 1 ? a[1].text() : " "));
}
COT_SQL(TrimBoth, "btrim btrim1") {
  const std::string_view set = a.size() > 1 ? std::string_view(a[1].text()) : " ";
  return Datum::Text(TrimmedLeft(TrimmedRight(a[0].text(), set), set));
}

COT_SQL(Substring, "text_substr text_substr_no_len") {
  const std::int64_t from = a[1].integer();
  if (a.size() < 3) return Datum::Text(Between(a[0].text(), from, kEnd));
  if (a[2].integer() < 0) return NegativeLength();
  return Datum::Text(Between(a[0].text(), from, from + a[2].integer()));
}
COT_SQL(Left, "text_left") {
  const std::int64_t count = a[1].integer();
  const std::string& text = a[0].text();
  if (count >= 0) return Datum::Text(Between(text, 1, count + 1));
  return Datum::Text(Between(text, 1, static_cast<std::int64_t>(LengthOf(text)) + count + 1));
}
COT_SQL(Right, "text_right") {
  const std::int64_t count = a[1].integer();
  const std::string& text = a[0].text();
  if (count < 0) return Datum::Text(Between(text, 1 - count, kEnd));
  return Datum::Text(Between(text, static_cast<std::int64_t>(LengthOf(text)) - count + 1, kEnd));
}
COT_SQL(OverlayText, "textoverlay textoverlay_no_len") {
  const std::int64_t length =
      a.size() > 3 ? a[3].integer() : static_cast<std::int64_t>(LengthOf(a[1].text()));
  return Overlay(a[0].text(), a[1].text(), a[2].integer(), length, context);
}
COT_SQL(Position, "textpos") {
  const std::size_t at = FindText(a[0].text(), a[1].text());
  if (at == std::string::npos) return Integer(0);
  return Integer(static_cast<std::int64_t>(LengthOf(std::string_view(a[0].text()).substr(0, at))) +
                 1);
}
COT_SQL(StartsWith, "text_starts_with") { return Datum(a[0].text().starts_with(a[1].text())); }

COT_SQL(Reverse, "text_reverse") {
  std::string out = a[0].text();
  for (std::string_view text = a[0].text(); !text.empty();) {
    const std::string_view character = FirstCharacterOf(text);
    text.remove_prefix(character.size());
    character.copy(out.data() + text.size(), character.size());
  }
  return Datum(std::move(out));
}
COT_SQL(Repeat, "repeat") {
  const auto count = static_cast<std::size_t>(std::max<std::int64_t>(a[1].integer(), 0));
  const std::string& text = a[0].text();
  if (auto checked = CheckSize(text.size() * count, context); !checked) {
    return std::unexpected(std::move(checked.error()));
  }
  std::string out;
  out.reserve(text.size() * count);
  for (std::size_t i = 0; i < count && !text.empty(); ++i) out += text;
  return Datum(std::move(out));
}
COT_SQL(Replace, "replace_text") {
  const std::string &text = a[0].text(), &from = a[1].text(), &to = a[2].text();
  if (from.empty()) return a[0];
  std::string out;
  std::size_t begin = 0;
  for (std::size_t at; (at = FindText(text, from, begin)) != std::string::npos;
       begin = at + from.size()) {
    out.append(text, begin, at - begin).append(to);
    if (auto checked = CheckSize(out.size(), context); !checked) {
      return std::unexpected(std::move(checked.error()));
    }
  }
  return Datum(out.append(text, begin));
}
COT_SQL(Translate, "translate") {
  const CharacterIndex from(a[1].text());
  const std::string_view to = a[2].text();
  std::vector<std::uint32_t> starts;
  for (std::size_t at = 0; at < to.size(); at += FirstCharacterOf(to.substr(at)).size()) {
    starts.push_back(static_cast<std::uint32_t>(at));
  }
  std::string out;
  for (std::string_view text = a[0].text(); !text.empty();) {
    const std::string_view character = FirstCharacterOf(text);
    text.remove_prefix(character.size());
    const auto position = from.Find(character);
    if (!position) {
      out += character;
    } else if (*position < starts.size()) {
      out += FirstCharacterOf(to.substr(starts[*position]));
    }
  }
  return CheckedResult(std::move(out), context);
}
COT_SQL(SplitPart, "split_part") {
  std::int64_t wanted = a[2].integer();
  const std::string& text = a[0].text();
  const std::string& delimiter = a[1].text();
  if (wanted == 0) return Refuse(state::kBadParameter, "field position must not be zero");
  if (delimiter.empty()) return wanted == 1 || wanted == -1 ? a[0] : Datum(std::string());
  const auto next = [&](std::size_t begin) {
    const std::size_t at = FindText(text, delimiter, begin);
    return at == std::string::npos ? at : at + delimiter.size();
  };
  if (wanted < 0) {
    ++wanted;
    for (std::size_t at = 0; at != std::string::npos; at = next(at)) ++wanted;
  }
  std::size_t begin = 0;
  for (; wanted > 1 && begin != std::string::npos; --wanted) begin = next(begin);
  if (wanted < 1 || begin == std::string::npos) return Datum(std::string());
  return Datum(text.substr(begin, FindText(text, delimiter, begin) - begin));
}

COT_SQL(FirstCharacter, "ascii") {
  const std::string& text = a[0].text();
  return Integer(text.empty() ? 0 : CodePointOf(FirstCharacterOf(text)));
}
COT_SQL(Character, "chr") {
  const std::int64_t code = a[0].integer();
  if (code < 0) return Refuse(state::kBadParameter, "character number must be positive");
  if (code == 0) return Refuse(state::kTooLarge, "null character not permitted");
  if (code > 0x10ffff || (code >= 0xd800 && code <= 0xdfff)) {
    return Refuse(state::kTooLarge, fmt::format("requested character {} for encoding",
                                                code > 0x10ffff ? "too large" : "not valid"));
  }
  std::string out;
  utf8::Append(static_cast<std::uint32_t>(code), out);
  return Datum(std::move(out));
}

// Casts among what is held as text.
COT_SQL(NameToText, "name_text name_bpchar") { return a[0]; }
COT_SQL(TextToName, "text_name") { return Datum::Text(Clipped(a[0].text(), kNameMax)); }
COT_SQL(PaddedToName, "bpchar_name") {
  return Datum::Text(Clipped(WithoutBlanks(a[0].text()), kNameMax));
}
COT_SQL(ByteToText, "char_text char_bpchar") {
  return Datum(ToText(type_oid::kChar, a[0], context.style));
}
COT_SQL(TextToByte, "text_char") {
  return FromText(type_oid::kChar, -1, a[0].text(), context.style);
}
COT_SQL(BooleanToText, "booltext") { return Datum::Text(a[0].boolean() ? "true" : "false"); }
COT_SQL(FitVarchar, "varchar") {
  return FitText(type_oid::kVarchar, a[0], static_cast<std::int32_t>(a[1].integer()),
                 a[2].boolean());
}
COT_SQL(FitPadded, "bpchar") {
  return FitText(type_oid::kBpchar, a[0], static_cast<std::int32_t>(a[1].integer()),
                 a[2].boolean());
}

}  // namespace coterie::sql::functions
