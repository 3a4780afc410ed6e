#include "txn/saga/template.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/json_quote.h"
#include "base/masked_json.h"
#include "base/text.h"

namespace coterie::saga {
namespace {

using simdjson::dom::element;
using simdjson::dom::element_type;

constexpr std::string_view kBegin = "${";

std::unexpected<Error> Bad(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

/// One `${...}` of a text: where it is, and what it names.
struct Place {
  std::size_t begin = 0;
  std::size_t end = 0;
  std::string_view path;
};
/// The next one from `from` on; nullopt: there is none. Error: it does not end, or names nothing.
Result<std::optional<Place>> NextPlace(std::string_view text, std::size_t from) {
  const std::size_t begin = text.find(kBegin, from);
  if (begin == std::string_view::npos) return std::nullopt;
  const std::size_t close = text.find('}', begin);
  if (close == std::string_view::npos)
    return Bad(fmt::format("'{:.64}' has no closing brace", text));
  const std::string_view path = text.substr(begin + kBegin.size(), close - begin - kBegin.size());
  if (path.empty() || path.front() == '.') return Bad("'${}' names nothing");
  return Place{begin, close + 1, path};
}

std::string_view FirstOf(std::string_view path) { return path.substr(0, path.find('.')); }

/// What a path names, as JSON; nullopt: it is not there.
std::optional<std::string> ValueAt(std::string_view path, const Lookup& lookup) {
  const std::string_view first = FirstOf(path);
  std::optional<std::string> whole = lookup(first);
  if (!whole || first.size() == path.size()) return whole;
  return MemberOf(*whole, path.substr(first.size() + 1));
}

/// As it stands within a longer text.
Result<std::string> PlainAt(std::string_view path, const Lookup& lookup) {
  const std::optional<std::string> value = ValueAt(path, lookup);
  if (!value) return Bad(fmt::format("'${{{:.64}}}' is not there", path));
  simdjson::dom::parser parser;
  element parsed;
  if (parser.parse(MaskedJson(*value).text()).get(parsed) != simdjson::SUCCESS) {
    return Bad("a value is no JSON");
  }
  std::string_view text;
  if (parsed.get(text) == simdjson::SUCCESS) return std::string(text);
  if (parsed.is_array() || parsed.is_object() || parsed.is_null()) {
    return Bad(fmt::format("'${{{:.64}}}' is not a string, number or boolean", path));
  }
  return *value;
}

/// `encode` gets each value and its offset in the result.
template <class Encode>
Result<std::string> Fill(std::string_view text, const Lookup& lookup, Encode encode) {
  std::string out;
  for (std::size_t at = 0;;) {
    COT_ASSIGN(const std::optional<Place> place, NextPlace(text, at));
    out += text.substr(at, place ? place->begin - at : text.size());
    if (!place) return out;
    COT_ASSIGN(const std::string value, PlainAt(place->path, lookup));
    out += encode(value, out.size());
    at = place->end;
  }
}

/// Whether a server may take this percent-encoded path segment for a step to another resource. Many
/// decode a path, slashes included, before they resolve dots and merge empty segments.
bool LeavesItsPlace(std::string_view segment) {
  std::string decoded = '/' + text::PercentDecode(segment, /*in_query=*/false) + '/';
  std::ranges::replace(decoded, '\\', '/');
  return decoded.find_first_not_of('/') == decoded.npos || decoded.contains("/./") ||
         decoded.contains("/../");
}

Status FillElement(const element& value, const MaskedJson& json, const Lookup& lookup,
                   std::string& out) {
  if (value.type() == element_type::OBJECT) {
    out += '{';
    for (const auto& [name, member] : simdjson::dom::object(value)) {
      if (out.back() != '{') out += ',';
      out += Quote(name) + ":";
      COT_TRY(FillElement(member, json, lookup, out));
    }
    out += '}';
    return Ok();
  }
  if (value.type() == element_type::ARRAY) {
    out += '[';
    for (const element item : simdjson::dom::array(value)) {
      if (out.back() != '[') out += ',';
      COT_TRY(FillElement(item, json, lookup, out));
    }
    out += ']';
    return Ok();
  }
  std::string_view text;
  if (value.get(text) != simdjson::SUCCESS) {
    out += json.Restore(simdjson::minify(value));
    return Ok();
  }
  COT_ASSIGN(const std::optional<Place> place, NextPlace(text, 0));
  if (place && place->begin == 0 && place->end == text.size()) {
    out += ValueAt(place->path, lookup).value_or("null");
    return Ok();
  }
  COT_ASSIGN(const std::string filled, FillText(text, lookup));
  out += Quote(filled);
  return Ok();
}

}  // namespace

Result<std::string> FillText(std::string_view text, const Lookup& lookup) {
  return Fill(text, lookup, [](const std::string& value, std::size_t) { return value; });
}

Result<std::string> FillUrl(std::string_view text, const Lookup& lookup) {
  std::vector<std::size_t> offsets;
  const auto encode = [&offsets](const std::string& value, std::size_t offset) {
    offsets.push_back(offset);
    return text::PercentEncode(value);
  };
  COT_ASSIGN(std::string url, Fill(text, lookup, encode));
  const std::string_view path = std::string_view(url).substr(0, url.find('?'));
  std::size_t checked = 0;
  for (const std::size_t offset : offsets) {
    if (offset > path.size() || offset < checked) continue;
    const std::size_t begin = path.substr(0, offset).rfind('/') + 1;
    const std::string_view segment = path.substr(begin, path.find('/', offset) - begin);
    checked = begin + segment.size() + 1;
    if (!LeavesItsPlace(segment)) continue;
    return Bad(
        fmt::format("a value would change the URL's path: it makes the segment '{:.64}'", segment));
  }
  return url;
}

Result<std::string> FillJson(std::string_view json, const Lookup& lookup) {
  const MaskedJson masked(json);
  simdjson::dom::parser parser;
  element whole;
  if (parser.parse(masked.text()).get(whole) != simdjson::SUCCESS) return Bad("no JSON");
  std::string out;
  COT_TRY(FillElement(whole, masked, lookup, out));
  return out;
}

Status NamesIn(std::string_view text, const std::function<Status(std::string_view name)>& seen) {
  for (std::size_t at = 0;;) {
    COT_ASSIGN(const std::optional<Place> place, NextPlace(text, at));
    if (!place) return Ok();
    COT_TRY(seen(FirstOf(place->path)));
    at = place->end;
  }
}

std::optional<std::string> MemberOf(std::string_view json, std::string_view path) {
  const MaskedJson masked(json);
  simdjson::dom::parser parser;
  element value;
  if (parser.parse(masked.text()).get(value) != simdjson::SUCCESS) return std::nullopt;
  while (!path.empty()) {
    const std::string_view name = FirstOf(path);
    path.remove_prefix(std::min(name.size() + 1, path.size()));
    simdjson::dom::array list;
    simdjson::error_code found = simdjson::NO_SUCH_FIELD;
    if (value.get(list) == simdjson::SUCCESS) {
      std::size_t place = 0;
      const bool number = !name.empty() && name.size() <= 6 &&
                          name.find_first_not_of("0123456789") == std::string_view::npos;
      for (const char digit : number ? name : "") {
        place = place * 10 + static_cast<std::size_t>(digit - '0');
      }
      if (number) found = list.at(place).get(value);
    } else {
      simdjson::dom::object members;
      if (value.get(members) == simdjson::SUCCESS) found = members.at_key(name).get(value);
    }
    if (found != simdjson::SUCCESS) return std::nullopt;
  }
  return masked.Restore(simdjson::minify(value));
}

}  // namespace coterie::saga
