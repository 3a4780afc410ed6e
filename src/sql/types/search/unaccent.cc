// The extension unaccent [PG15 §F.48].
#include <algorithm>

#include "base/status.h"
#include "sql/types/search/lexizer.h"
#include "sql/types/text_search.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace fts {
namespace {

struct AccentRule {
  std::uint32_t character;
  std::string_view replacement;
};
constexpr AccentRule kAccentRules[] = {
#include "sql/types/search/unaccent_rules.inc"
};

SqlResult<Datum> CallUnaccent(Arguments a, Types, const CallContext& context) {
  const Oid oid = a.size() > 1 ? static_cast<Oid>(a[0].integer()) : kUnaccentDictionary;
  COT_ASSIGN(const SearchDictionary dictionary, FindSearchDictionary(oid, context.style.names));
  Lexizer lexizer;
  const auto lexeme = lexizer.Lexize(dictionary, a.back().text());
  if (!lexeme || (lexeme->empty() && dictionary.template_oid != kUnaccentTemplate)) return a.back();
  return CheckedResult(std::string(*lexeme), context);
}

}  // namespace

std::optional<std::string> WithoutAccents(std::string_view text) {
  std::string out;
  std::size_t copied = 0;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if ((text[at] & 0xc0) != 0xc0) continue;
    const std::string_view character = FirstCharacterOf(text.substr(at));
    const std::uint32_t code = CodePointOf(character);
    const auto* const rule =
        std::ranges::lower_bound(kAccentRules, code, {}, &AccentRule::character);
    if (rule == std::end(kAccentRules) || rule->character != code) continue;
    out.append(text.substr(copied, at - copied)).append(rule->replacement);
    copied = at + character.size();
  }
  if (copied == 0) return std::nullopt;
  out += text.substr(copied);
  return out;
}

}  // namespace fts

ExtensionDefinition UnaccentExtension() {
  using namespace type_oid;
  using Kind = ExtensionObject::Kind;
  return {
      .name = "unaccent",
      .version = "1.1",
      .comment = "text search dictionary that removes accents",
      .functions =
          {{kUnaccentOids + 2, "unaccent", {kRegdictionary, kText}, kText, fts::CallUnaccent, 's'},
           {kUnaccentOids + 3, "unaccent", {kText}, kText, fts::CallUnaccent, 's'}},
      .objects = {{kUnaccentTemplate, Kind::kTemplate, "unaccent"},
                  {kUnaccentDictionary, Kind::kDictionary, "unaccent"}}};
}

}  // namespace coterie::sql
