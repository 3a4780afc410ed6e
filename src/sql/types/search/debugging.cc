// The functions that show what the parser and the dictionaries do [PG15 §12.8].
#include <fmt/format.h>

#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/reals.h"
#include "sql/types/search/lexizer.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace fts {
namespace {

/// Error: 42704, the name or OID is not that of the only parser.
SqlStatus CheckParserArgument(const Datum& parser) {
  if (parser.is_integer()) {
    if (parser.integer() == kDefaultSearchParser) return {};
    return Refuse(state::kNoObject,
                  fmt::format("text search parser with OID {} does not exist", parser.integer()));
  }
  for (const std::string_view name :
       {"default", "\"default\"", "pg_catalog.default", "pg_catalog.\"default\""}) {
    if (IsWord(Trimmed(parser.text()), name)) return {};
  }
  return Refuse(state::kNoObject,
                fmt::format("text search parser \"{}\" does not exist", parser.text()));
}

Datum LexemeArray(const SearchDictionary& dictionary, std::string_view word, Lexizer& lexizer) {
  const std::optional<std::string_view> lexeme = lexizer.Lexize(dictionary, word);
  if (!lexeme) return {};
  const bool is_stop_word = lexeme->empty() && dictionary.template_oid != kUnaccentTemplate;
  return ArrayOf(type_oid::kText, is_stop_word ? Row() : Row{Datum::Text(*lexeme)});
}

}  // namespace
}  // namespace fts

namespace functions {

COT_SQL(SearchTokenTypes, "ts_token_type_byid ts_token_type_byname") {
  static const RowShape shape({{.name = "tokid", .type = type_oid::kInt4},
                               {.name = "alias", .type = type_oid::kText},
                               {.name = "description", .type = type_oid::kText}});
  COT_TRY(fts::CheckParserArgument(a[0]));
  Row rows;
  for (const fts::TokenTypeName& name : fts::TokenTypeNames()) {
    rows.push_back(shape.Record(
        {Integer(std::ssize(rows) + 1), Datum::Text(name.alias), Datum::Text(name.description)}));
  }
  return ArrayOf(type_oid::kRecord, std::move(rows));
}

COT_SQL(SearchTokens, "ts_parse_byid ts_parse_byname") {
  static const RowShape shape(
      {{.name = "tokid", .type = type_oid::kInt4}, {.name = "token", .type = type_oid::kText}});
  COT_TRY(fts::CheckParserArgument(a[0]));
  BoundedElements rows(context);
  fts::Tokenizer tokens(a[1].text());
  while (const std::optional<fts::Token> token = tokens.Next()) {
    const Datum type = Integer(std::to_underlying(token->type));
    if (!rows.Add(shape.Record({type, Datum::Text(token->text)}))) break;
  }
  return rows.Finish(type_oid::kRecord);
}

COT_SQL(SearchLexize, "ts_lexize") {
  COT_ASSIGN(const SearchDictionary dictionary,
             FindSearchDictionary(static_cast<Oid>(a[0].integer()), context.style.names));
  fts::Lexizer lexizer;
  return fts::LexemeArray(dictionary, a[1].text(), lexizer);
}

// As in PostgreSQL, it shows a filtering dictionary's output and does not pass that on.
COT_SQL(SearchDebug, "ts_debug(regconfig,text) ts_debug(text)") {
  using namespace type_oid;
  static const RowShape shape({{.name = "alias", .type = kText},
                               {.name = "description", .type = kText},
                               {.name = "token", .type = kText},
                               {.name = "dictionaries", .type = ArrayTypeOf(kRegdictionary)},
                               {.name = "dictionary", .type = kRegdictionary},
                               {.name = "lexemes", .type = kTextArray}});
  COT_ASSIGN(const SearchConfigurationPtr configuration, TakeSearchConfiguration(a, context));
  BoundedElements rows(context);
  fts::Lexizer lexizer;
  fts::Tokenizer tokens(a[0].text());
  while (const std::optional<fts::Token> token = tokens.Next()) {
    Row listed;
    Datum chosen, lexemes;
    for (const SearchDictionary& dictionary : configuration->DictionariesFor(token->type)) {
      listed.push_back(Integer(dictionary.oid));
      if (lexemes.is_null()) lexemes = fts::LexemeArray(dictionary, token->text, lexizer);
      if (chosen.is_null() && !lexemes.is_null()) chosen = listed.back();
    }
    const fts::TokenTypeName& name = fts::TokenTypeNames()[std::to_underlying(token->type) - 1];
    if (!rows.Add(shape.Record({Datum::Text(name.alias), Datum::Text(name.description),
                                Datum::Text(token->text),
                                ArrayOf(kRegdictionary, std::move(listed)), chosen, lexemes}))) {
      break;
    }
  }
  return rows.Finish(kRecord);
}

}  // namespace functions
}  // namespace coterie::sql
