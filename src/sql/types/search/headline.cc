// ts_headline [PG15 §12.3.4].
#include <utility>

#include "sql/types/json.h"
#include "sql/types/search/excerpts.h"
#include "sql/types/search/json_pieces.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace fts {
namespace {

/// Makes the headlines of one call's texts.
class HeadlineWriter {
 public:
  HeadlineWriter(const SearchConfiguration& configuration, const Tsquery& query,
                 HeadlineOptions options, const CallContext& context)
      : configuration_(configuration),
        query_(query),
        options_(std::move(options)),
        context_(context) {}

  /// Error: 54000.
  SqlResult<std::string> Of(std::string_view text) {
    document_.Read(text, configuration_);
    document_.Choose();
    COT_TRY(budget_.Check());
    std::string out;
    bool has_begun = false, follows_gap = false;
    for (const MarkedDocument::Item& item : document_.items()) {
      if (!item.is_shown) {
        follows_gap = follows_gap || (has_begun && !item.is_repetition);
        continue;
      }
      has_begun = true;
      if (std::exchange(follows_gap, false)) out += options_.fragment_delimiter;
      Append(item, out);
      COT_TRY(CheckSize(out.size(), context_));
    }
    return out;
  }

 private:
  void Append(const MarkedDocument::Item& item, std::string& out) const {
    if (MarkedDocument::HasParts(item.token.type)) return;
    if (item.token.type == TokenType::kTag && !options_.highlights_all) {
      out += ' ';
    } else if (item.is_hit) {
      out.append(options_.start_mark).append(item.token.text).append(options_.stop_mark);
    } else {
      out += item.token.text;
    }
  }

  const SearchConfiguration& configuration_;
  const Tsquery query_;
  const HeadlineOptions options_;
  const CallContext& context_;
  StepBudget budget_;
  MarkedDocument document_{query_, options_, budget_};
};

/// Each string value becomes its headline. A json result loses its white space.
SqlResult<std::string> JsonHeadline(std::string_view json, bool is_jsonb, HeadlineWriter& writer,
                                    const CallContext& context) {
  std::string out;
  const auto copy = [&](JsonPiece piece, std::string_view text) -> SqlStatus {
    if (piece == JsonPiece::kKey || piece == JsonPiece::kString) {
      COT_ASSIGN(const std::string characters, ReadJsonString(text));
      COT_ASSIGN(const std::string shown, piece == JsonPiece::kKey
                                              ? SqlResult<std::string>(characters)
                                              : writer.Of(characters));
      AppendJsonString(shown, out);
    } else if (is_jsonb || !ascii::IsSpace(text[0])) {
      out += text;
    }
    return CheckSize(out.size(), context);
  };
  COT_TRY(ForEachJsonPiece(json, copy));
  return out;
}

SqlResult<Datum> HeadlineOf(Oid type, Arguments a, const CallContext& context) {
  COT_ASSIGN(const SearchConfigurationPtr configuration, TakeSearchConfiguration(a, context));
  COT_ASSIGN(HeadlineOptions options,
             ReadHeadlineOptions(a.size() > 2 ? std::string_view(a[2].text()) : ""));
  HeadlineWriter writer(*configuration, Tsquery(a[1].text()), std::move(options), context);
  COT_ASSIGN(std::string headline,
             type == type_oid::kText
                 ? writer.Of(a[0].text())
                 : JsonHeadline(a[0].text(), type == type_oid::kJsonb, writer, context));
  return Datum(std::move(headline));
}

}  // namespace
}  // namespace fts

namespace functions {

COT_SQL(TextHeadline, "ts_headline ts_headline_opt ts_headline_byid ts_headline_byid_opt") {
  return fts::HeadlineOf(type_oid::kText, a, context);
}

COT_SQL(JsonHeadline,
        "ts_headline_json ts_headline_json_opt ts_headline_json_byid ts_headline_json_byid_opt") {
  return fts::HeadlineOf(type_oid::kJson, a, context);
}

COT_SQL(JsonbHeadline,
        "ts_headline_jsonb ts_headline_jsonb_opt ts_headline_jsonb_byid "
        "ts_headline_jsonb_byid_opt") {
  return fts::HeadlineOf(type_oid::kJsonb, a, context);
}

}  // namespace functions
}  // namespace coterie::sql
