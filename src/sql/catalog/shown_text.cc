// Stored texts come from the deparser, which writes keywords in capitals, other words in small
// letters or quotes, and no blank within a qualified name. So they can be split without a parser.
#include "sql/catalog/shown_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <string_view>
#include <vector>

#include "sql/types/enums.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

bool IsInWord(char c) {
  const auto byte = static_cast<unsigned char>(c);
  return std::isalnum(byte) != 0 || c == '_' || c == '$' || byte >= 0x80;
}

/// Behind the string literal, the qualified name or the single character at `at`.
std::size_t EndOfToken(std::string_view text, std::size_t at) {
  const bool literal = text[at] == '\'';
  std::size_t end = at;
  while (end < text.size()) {
    if (text[end] == (literal ? '\'' : '"')) {
      end = std::min(text.find(text[end], end + 1), text.size() - 1) + 1;
    } else if (!literal && (IsInWord(text[end]) || (text[end] == '.' && end > at))) {
      ++end;
    } else {
      break;
    }
  }
  return std::max(end, at + 1);
}

struct TextToken {
  std::string_view before;
  std::string_view text;
  std::string_view after;
};

bool IsAliased(const TextToken& token) {
  if (token.after.size() < 2 || token.after[0] != ' ') return false;
  const char next = token.after[1];
  return token.after.starts_with(" AS ") || next == '"' ||
         (IsInWord(next) && std::isupper(static_cast<unsigned char>(next)) == 0);
}

/// A relation whose columns would now be read otherwise is shown as a subquery with the old ones.
std::string ShownRelation(const TextToken& token, const catalog::Bindings::Name& name,
                          const Table& table, const CatalogNames& names) {
  const auto& now = table.stored.columns();
  const bool has_star = token.before.contains('*') || token.after.contains('*');
  bool differs = has_star && now.size() > name.columns_size();
  std::vector<std::string> columns;
  for (int i = 0; i < name.columns_size(); ++i) {
    if (now[i].dropped()) continue;
    const bool renamed = now[i].name() != name.columns(i);
    differs = differs || renamed;
    columns.push_back(Quoted(now[i].name()) + (renamed ? " AS " + Quoted(name.columns(i)) : ""));
  }
  const std::vector<std::string> words(name.words().begin(), name.words().end());
  if (!differs && names.FindRelation(words) == table.oid()) return std::string(token.text);
  std::string out = names.NameOf(type_oid::kRegclass, table.oid());
  if (differs) out = fmt::format("(SELECT {} FROM {})", fmt::join(columns, ", "), out);
  if (IsAliased(token) || (!differs && table.name() == words.back())) return out;
  return out + " " + Quoted(words.back());
}

std::string ShownLiteral(const TextToken& token, const catalog::Bindings& bound,
                         const CatalogNames& names) {
  const bool names_object = token.after.starts_with("::reg") || token.before.ends_with("val(");
  for (const catalog::Bindings::Literal& literal : bound.literals()) {
    if (!names_object || token.text != QuoteLiteral(literal.text())) continue;
    const std::string now = names.NameOf(literal.type(), literal.oid());
    if (!now.empty()) return QuoteLiteral(now);
  }
  return std::string(token.text);
}

std::string ShownToken(const TextToken& token, const catalog::Bindings& bound,
                       const Catalog& catalog, const CatalogNames& names) {
  if (token.text.starts_with('\'')) return ShownLiteral(token, bound, names);
  const std::vector<std::string> words = SplitName(token.text).value_or(std::vector<std::string>());
  for (const catalog::Bindings::Name& name : bound.names()) {
    if (name.kind() == "r" && std::ranges::count(name.offsets(), token.before.size()) > 0) {
      if (const TablePtr table = catalog.Find(name.oid()))
        return ShownRelation(token, name, *table, names);
    }
    if (!std::ranges::equal(name.words(), words)) continue;
    const bool casts = token.before.ends_with("::") ||
                       (token.before.ends_with(" AS ") && token.before.contains("CAST("));
    if (name.kind() == "t" && casts && names.FindType(words) != name.oid())
      return names.TypeName(name.oid());
    const auto function = catalog.functions().find(name.oid());
    if (name.kind() == "f" && token.after.starts_with('(') &&
        function != catalog.functions().end() && !names.MayMean(words, *function->second)) {
      return Quoted(catalog.SchemaName(function->second->schema())) + "." + Quoted(words.back());
    }
  }
  return std::string(token.text);
}

}  // namespace

std::string ShownText(const std::string& text, const catalog::Bindings& bound,
                      const Catalog& catalog, const CatalogNames& names) {
  if (bound.names().empty() && bound.literals().empty()) return text;
  const std::string_view all = text;
  std::string out;
  for (std::size_t at = 0; at < all.size();) {
    const std::size_t end = EndOfToken(all, at);
    const TextToken token{
        .before = all.substr(0, at), .text = all.substr(at, end - at), .after = all.substr(end)};
    out += ShownToken(token, bound, catalog, names);
    at = end;
  }
  return out;
}

catalog::Index ShownIndex(catalog::Index index, const Catalog& catalog, const CatalogNames& names) {
  index.set_predicate(ShownText(index.predicate(), index.bindings(), catalog, names));
  for (catalog::IndexPart& part : *index.mutable_parts())
    part.set_expression(ShownText(part.expression(), index.bindings(), catalog, names));
  return index;
}

}  // namespace coterie::sql
