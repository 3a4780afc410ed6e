// to_tsvector, to_tsquery and their relatives [PG15 §12.3].
#include "sql/types/search/documents.h"

#include <fmt/format.h>

#include <algorithm>

#include "sql/types/json_walk.h"
#include "sql/types/reals.h"
#include "sql/types/search/json_pieces.h"
#include "sql/types/search/match.h"
#include "sql/types/search/query_syntax.h"
#include "sql/types/search/results.h"

namespace coterie::sql {
namespace fts {
namespace {

constexpr unsigned BitOfPiece(JsonPiece piece) { return 1U << std::to_underlying(piece); }

/// The filter of json_to_tsvector, as bits of pieces.
SqlResult<unsigned> WantedJsonPieces(std::string_view flags) {
  using enum JsonPiece;
  constexpr std::pair<std::string_view, unsigned> kFlags[] = {{"string", BitOfPiece(kString)},
                                                              {"numeric", BitOfPiece(kNumber)},
                                                              {"boolean", BitOfPiece(kBoolean)},
                                                              {"key", BitOfPiece(kKey)},
                                                              {"all", ~BitOfPiece(kOther)}};
  const auto invalid = [](std::string message) {
    return std::unexpected(SqlError{
        .state = state::kBadParameter,
        .message = std::move(message),
        .hint = R"(Possible values are: "string", "numeric", "boolean", "key", and "all".)"});
  };
  if (KindOfJson(flags) == '{')
    return Refuse(state::kBadParameter, "wrong flag type, only arrays and scalars are allowed");
  const std::string list =
      KindOfJson(flags) == '[' ? std::string(flags) : fmt::format("[{}]", flags);
  unsigned wanted = 0;
  for (JsonWalk walk(list); walk.Next();) {
    if (KindOfJson(walk.value()) != '"') return invalid("flag array element is not a string");
    COT_ASSIGN(const std::string name, ReadJsonString(walk.value()));
    const auto* const flag =
        std::ranges::find_if(kFlags, [&](const auto& one) { return IsWord(name, one.first); });
    if (flag == std::end(kFlags))
      return invalid(fmt::format("wrong flag in flag array: \"{}\"", name));
    wanted |= flag->second;
  }
  return wanted;
}

/// Pushes the lexemes of a text as one operand, joined by AND or as a phrase.
class QueryWords {
 public:
  QueryWords(const SearchConfiguration& configuration, NodeKind joint)
      : configuration_(configuration), joint_(joint) {}

  void Push(std::string_view text, LexemeFilter filter, TsqueryBuilder& out) {
    int gap = 0;  // positions since the last lexeme
    bool is_first = true;
    Tokenizer tokens(text);
    while (const std::optional<Token> token = tokens.Next()) {
      const auto lexeme = lexizer_.Lexize(configuration_, *token);
      if (!lexeme) continue;
      gap = std::min(gap + 1, kPositionMax);
      if (lexeme->empty()) continue;
      out.PushLexeme(*lexeme, filter);
      if (!std::exchange(is_first, false)) out.Apply(joint_, gap);
      if (out.failed()) break;
      gap = 0;
    }
    if (is_first) out.PushGap();
  }
  OperandReader AsReader() { return std::bind_front(&QueryWords::Push, this); }

 private:
  const SearchConfiguration& configuration_;
  const NodeKind joint_;
  Lexizer lexizer_;
};

SqlResult<Datum> VectorOfDocument(Arguments a, const CallContext& context) {
  COT_ASSIGN(const SearchConfigurationPtr configuration, TakeSearchConfiguration(a, context));
  DocumentParser document(*configuration);
  COT_TRY(document.Add(a[0].text()));
  return DatumOf(document.Finish());
}

SqlResult<Datum> QueryOfPlainText(NodeKind joint, Arguments a, const CallContext& context) {
  COT_ASSIGN(const SearchConfigurationPtr configuration, TakeSearchConfiguration(a, context));
  TsqueryBuilder out;
  QueryWords(*configuration, joint).Push(a[0].text(), {}, out);
  return DatumOf(out.Finish());
}

SqlResult<Datum> DocumentMatches(const Datum& document, const Datum& query,
                                 const CallContext& context) {
  COT_ASSIGN(const Datum vector, VectorOfDocument({&document, 1}, context));
  COT_ASSIGN(const bool matches, Matches(Tsvector(vector.text()), Tsquery(query.text())));
  return Datum(matches);
}

}  // namespace

SqlResult<bool> DocumentParser::Add(std::string_view text) {
  bool has_lexeme = false;
  Tokenizer tokens(text);
  while (const std::optional<Token> token = tokens.Next()) {
    if (configuration_.DictionariesFor(token->type).empty()) continue;
    const auto lexeme = lexizer_.Lexize(configuration_, *token);
    if (!lexeme) continue;
    ++position_;
    if (lexeme->empty()) continue;
    COT_TRY(vector_.Add(*lexeme, Position::Of(position_)));
    has_lexeme = true;
  }
  return has_lexeme;
}

}  // namespace fts

namespace functions {

COT_SQL(ToTsvector, "to_tsvector to_tsvector_byid") { return fts::VectorOfDocument(a, context); }

COT_SQL(JsonToTsvector,
        "json_string_to_tsvector json_string_to_tsvector_byid jsonb_string_to_tsvector "
        "jsonb_string_to_tsvector_byid json_to_tsvector json_to_tsvector_byid jsonb_to_tsvector "
        "jsonb_to_tsvector_byid") {
  using fts::JsonPiece;
  COT_ASSIGN(const SearchConfigurationPtr configuration, TakeSearchConfiguration(a, context));
  unsigned wanted = fts::BitOfPiece(JsonPiece::kString);
  if (a.size() > 1) {
    COT_ASSIGN(wanted, fts::WantedJsonPieces(a[1].text()));
  }
  fts::DocumentParser document(*configuration);
  const auto add = [&](JsonPiece piece, std::string_view text) -> SqlStatus {
    if ((wanted & fts::BitOfPiece(piece)) == 0) return {};
    std::string characters;
    if (piece == JsonPiece::kKey || piece == JsonPiece::kString) {
      COT_ASSIGN(characters, ReadJsonString(text));
      text = characters;
    }
    COT_ASSIGN(const bool has_lexeme, document.Add(text));
    if (has_lexeme) document.SkipPosition();
    return {};
  };
  COT_TRY(fts::ForEachJsonPiece(a[0].text(), add));
  return fts::DatumOf(document.Finish());
}

COT_SQL(ToTsquery, "to_tsquery to_tsquery_byid") {
  COT_ASSIGN(const SearchConfigurationPtr configuration, TakeSearchConfiguration(a, context));
  fts::QueryWords words(*configuration, fts::NodeKind::kPhrase);
  return fts::DatumOf(fts::ParseQuery(a[0].text(), words.AsReader()));
}

COT_SQL(WebSearchToTsquery, "websearch_to_tsquery websearch_to_tsquery_byid") {
  COT_ASSIGN(const SearchConfigurationPtr configuration, TakeSearchConfiguration(a, context));
  fts::QueryWords words(*configuration, fts::NodeKind::kPhrase);
  return fts::DatumOf(fts::ParseWebQuery(a[0].text(), words.AsReader()));
}

COT_SQL(PlainToTsquery, "plainto_tsquery plainto_tsquery_byid") {
  return fts::QueryOfPlainText(fts::NodeKind::kAnd, a, context);
}

COT_SQL(PhraseToTsquery, "phraseto_tsquery phraseto_tsquery_byid") {
  return fts::QueryOfPlainText(fts::NodeKind::kPhrase, a, context);
}

COT_SQL(TextMatchesTsquery, "ts_match_tq") { return fts::DocumentMatches(a[0], a[1], context); }

COT_SQL(TextMatchesText, "ts_match_tt") {
  COT_ASSIGN(const Datum query, fts::QueryOfPlainText(fts::NodeKind::kAnd, a.subspan(1), context));
  return fts::DocumentMatches(a[0], query, context);
}

COT_SQL(CurrentSearchConfiguration, "get_current_ts_config") {
  return Then(DefaultSearchConfiguration(context), [](Oid oid) { return Integer(oid); });
}

}  // namespace functions
}  // namespace coterie::sql
