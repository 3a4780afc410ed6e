// The functions that edit and take apart a tsvector [PG15 §9.13].
#include <fmt/format.h>

#include <algorithm>

#include "sql/types/arrays.h"
#include "sql/types/search/results.h"
#include "sql/types/search/tsvector.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace fts {
namespace {

/// For each lexeme, whether it is among `texts`.
std::vector<bool> ListedLexemes(const Tsvector& vector, std::span<const Datum> texts) {
  std::vector<bool> listed(vector.size());
  for (const Datum& text : texts) {
    if (text.is_null()) continue;
    const auto [first, end] = vector.Find(text.text(), false);
    if (first < end) listed[first] = true;
  }
  return listed;
}

SqlResult<unsigned> WeightOfArgument(const Datum& letter) {
  const auto c = static_cast<char>(letter.integer());
  if (const auto weight = WeightOfLetter(c)) return *weight;
  return Refuse(state::kBadParameter,
                fmt::format("unrecognized weight: \"{}\"", ToText(type_oid::kChar, letter, {})));
}

int LastPositionOf(const Tsvector& vector) {
  int last = 0;
  for (std::size_t i = 0; i < vector.size(); ++i) {
    const Lexeme lexeme = vector[i];
    if (lexeme.count() > 0) last = std::max(last, lexeme.position(lexeme.count() - 1).number());
  }
  return last;
}

void AppendShiftedPositions(const Lexeme& lexeme, int shift, std::vector<Position>& out) {
  for (std::size_t i = 0; i < lexeme.count() && out.size() < kPositionsPerLexemeMax; ++i) {
    if (!out.empty() && out.back().number() == kPositionMax) break;
    const Position position = lexeme.position(i);
    out.push_back(Position::Of(position.number() + shift, position.weight()));
  }
}

}  // namespace
}  // namespace fts

namespace functions {

COT_SQL(TsvectorLength, "tsvector_length") {
  return Integer(static_cast<std::int64_t>(fts::Tsvector(a[0].text()).size()));
}

COT_SQL(TsvectorStrip, "tsvector_strip") {
  const fts::Tsvector vector(a[0].text());
  fts::TsvectorWriter out;
  for (std::size_t i = 0; i < vector.size(); ++i) out.Add(vector.text(i), {});
  return fts::DatumOf(out.Finish());
}

COT_SQL(TsvectorSetWeight, "tsvector_setweight tsvector_setweight_by_filter") {
  const fts::Tsvector vector(a[0].text());
  COT_ASSIGN(const unsigned weight, fts::WeightOfArgument(a[1]));
  const std::vector<bool> listed = a.size() > 2 ? fts::ListedLexemes(vector, a[2].array().elements)
                                                : std::vector<bool>(vector.size(), true);
  // Only bits of the positions change, so the layout stays.
  std::string out = a[0].text();
  for (std::size_t i = 0; i < vector.size(); ++i) {
    const fts::Lexeme lexeme = vector[i];
    char* const positions = out.data() + (lexeme.position_bytes.data() - a[0].text().data());
    for (std::size_t j = 0; listed[i] && j < lexeme.count(); ++j) {
      const auto position = fts::Position::Of(lexeme.position(j).number(), weight);
      std::memcpy(positions + (j * sizeof(position)), &position, sizeof(position));
    }
  }
  return Datum(std::move(out));
}

COT_SQL(TsvectorDelete, "tsvector_delete_str tsvector_delete_arr") {
  const fts::Tsvector vector(a[0].text());
  const std::vector<bool> listed =
      fts::ListedLexemes(vector, a[1].is_array() ? Arguments(a[1].array().elements) : a.subspan(1));
  fts::TsvectorWriter out;
  for (std::size_t i = 0; i < vector.size(); ++i) {
    if (!listed[i]) out.Add(vector[i]);
  }
  return fts::DatumOf(out.Finish());
}

COT_SQL(TsvectorFilter, "tsvector_filter") {
  unsigned wanted = 0;
  for (const Datum& letter : a[1].array().elements) {
    if (letter.is_null())
      return Refuse(state::kNullNotAllowed, "weight array may not contain nulls");
    COT_ASSIGN(const unsigned weight, fts::WeightOfArgument(letter));
    wanted |= 1U << weight;
  }
  const fts::Tsvector vector(a[0].text());
  fts::TsvectorWriter out;
  for (std::size_t i = 0; i < vector.size(); ++i) {
    std::vector<fts::Position> kept = vector[i].positions();
    std::erase_if(kept, [&](fts::Position one) { return ((wanted >> one.weight()) & 1U) == 0; });
    if (!kept.empty()) out.Add(vector.text(i), kept);
  }
  return fts::DatumOf(out.Finish());
}

COT_SQL(TsvectorConcat, "tsvector_concat") {
  const fts::Tsvector left(a[0].text()), right(a[1].text());
  const int shift = fts::LastPositionOf(left);
  fts::TsvectorWriter out;
  std::vector<fts::Position> positions;
  for (std::size_t i = 0, j = 0; i < left.size() || j < right.size();) {
    const int order = j == right.size()  ? -1
                      : i == left.size() ? 1
                                         : left.text(i).compare(right.text(j));
    const std::string_view text = order <= 0 ? left.text(i) : right.text(j);
    positions.clear();
    if (order <= 0) fts::AppendShiftedPositions(left[i++], 0, positions);
    if (order >= 0) fts::AppendShiftedPositions(right[j++], shift, positions);
    out.Add(text, positions);
  }
  return fts::DatumOf(out.Finish());
}

COT_SQL(TsvectorToArray, "tsvector_to_array") {
  const fts::Tsvector vector(a[0].text());
  Row lexemes;
  lexemes.reserve(vector.size());
  for (std::size_t i = 0; i < vector.size(); ++i) lexemes.push_back(Datum::Text(vector.text(i)));
  return ArrayOf(type_oid::kText, std::move(lexemes));
}

COT_SQL(TsvectorOfArray, "array_to_tsvector") {
  fts::TsvectorBuilder out;
  for (const Datum& lexeme : a[0].array().elements) {
    if (lexeme.is_null())
      return Refuse(state::kNullNotAllowed, "lexeme array may not contain nulls");
    if (lexeme.text().empty()) return Refuse("2200F", "lexeme array may not contain empty strings");
    COT_TRY(out.Add(lexeme.text()));
  }
  return fts::DatumOf(out.Finish());
}

COT_SQL(TsvectorUnnest, "tsvector_unnest") {
  static const RowShape shape({{.name = "lexeme", .type = type_oid::kText},
                               {.name = "positions", .type = type_oid::kInt2Array},
                               {.name = "weights", .type = type_oid::kTextArray}});
  const fts::Tsvector vector(a[0].text());
  BoundedElements rows(context);
  for (std::size_t i = 0; i < vector.size(); ++i) {
    Row numbers, weights;
    for (const fts::Position position : vector[i].positions()) {
      numbers.push_back(Integer(position.number()));
      weights.push_back(Datum::Text(fts::kWeightLetters.substr(position.weight(), 1)));
    }
    Row row = {Datum::Text(vector.text(i)), Datum(), Datum()};
    if (!numbers.empty()) {
      row[1] = ArrayOf(type_oid::kInt2, std::move(numbers));
      row[2] = ArrayOf(type_oid::kText, std::move(weights));
    }
    if (!rows.Add(shape.Record(std::move(row)))) break;
  }
  return rows.Finish(type_oid::kRecord);
}

}  // namespace functions
}  // namespace coterie::sql
