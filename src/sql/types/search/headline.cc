// ts_headline [PG15 §12.3.4].
#include <algorithm>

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
    std::vector<Excerpt> excerpts = document_.Choose();
    COT_TRY(budget_.Check());
    std::ranges::sort(excerpts, {}, &Excerpt::first);
    const auto& items = document_.items();
    std::string out;
    std::int64_t next = -1;  // the item behind those that were written
    for (const Excerpt excerpt : excerpts) {
      const auto is_shown = [](const MarkedDocument::Item& item) { return !item.is_repetition; };
      if (next >= 0 && std::any_of(items.begin() + next, items.begin() + excerpt.first, is_shown))
        out += options_.fragment_delimiter;
      for (next = excerpt.first; next <= excerpt.last; ++next) {
        Append(items[next], out);
        COT_TRY(CheckSize(out.size(), context_));
      }
    }
    return out;
  }

 private:
  void Append(const MarkedDocument::Item& item, std::string& out) const {
    if (item.is_repetition || MarkedDocument::HasParts(item.token.type)) return;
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
