// parse_ident: a qualified name as an array of its identifiers.
#include <optional>
#include <string>

#include "sql/types/arrays.h"
#include "sql/types/reals.h"
#include "sql/types/text_cursor.h"
#include "sql/types/texts.h"

namespace coterie::sql {
namespace {

/// Removes an identifier from the front of `text`. Nullopt: none is there.
std::optional<std::string> TakeWrittenIdentifier(std::string_view* text) {
  const auto begins = [](char c) { return ascii::IsLetter(c) || c == '_' || (c & 0x80) != 0; };
  if (!text->starts_with('"')) {
    if (text->empty() || !begins(text->front())) return std::nullopt;
    std::size_t end = 1;
    while (end < text->size() &&
           (begins((*text)[end]) || ascii::IsDigit((*text)[end]) || (*text)[end] == '$')) {
      ++end;
    }
    std::string name = ToLower(text->substr(0, end));
    text->remove_prefix(end);
    return name;
  }
  std::string name;
  for (;;) {
    const std::size_t end = text->find('"', 1);
    if (end == std::string_view::npos) return std::nullopt;
    name += text->substr(1, end - 1);
    text->remove_prefix(end + 1);
    if (!text->starts_with('"')) break;
    name += '"';
  }
  return name.empty() ? std::nullopt : std::optional(std::move(name));
}

}  // namespace

namespace functions {

COT_SQL(SplitQualifiedName, "parse_ident") {
  const bool strict = a.size() < 2 || a[1].boolean();
  Row names;
  std::string_view rest = Trimmed(a[0].text());
  while (std::optional<std::string> name = TakeWrittenIdentifier(&rest)) {
    names.emplace_back(std::move(*name));
    if (SqlStatus fits = CheckSize(names.size() * sizeof(Datum), context); !fits)
      return std::unexpected(std::move(fits.error()));
    rest = Trimmed(rest);
    if (!rest.starts_with('.')) {
      if (strict && !rest.empty()) break;
      return ArrayOf(type_oid::kText, std::move(names));
    }
    rest = Trimmed(rest.substr(1));
  }
  return Refuse(state::kBadParameter,
                fmt::format("string is not a valid identifier: \"{}\"", a[0].text()));
}

}  // namespace functions
}  // namespace coterie::sql
