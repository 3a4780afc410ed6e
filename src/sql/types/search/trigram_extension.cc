// The functions and operators of pg_trgm [PG15 §F.35].
#include <fmt/format.h>

#include <algorithm>

#include "base/status.h"
#include "sql/types/inverted/operator_classes.h"
#include "sql/types/search/settings.h"
#include "sql/types/search/trigrams.h"
#include "sql/types/text_cursor.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace fts {
namespace {

enum class Measure : std::uint8_t { kWhole, kWord, kStrictWord };
enum class Outcome : std::uint8_t { kSimilarity, kDistance, kReachesThreshold };

template <Measure kMeasure, Outcome kOutcome, bool kCommuted = false>
SqlResult<Datum> CallSimilarity(Arguments a, Types, const CallContext& context) {
  const std::string &wanted = a[kCommuted ? 1 : 0].text(), &text = a[kCommuted ? 0 : 1].text();
  COT_ASSIGN(const float similarity,
             kMeasure == Measure::kWhole
                 ? SqlResult<float>(Similarity(wanted, text))
                 : WordSimilarity(wanted, text, kMeasure == Measure::kStrictWord));
  if (kOutcome != Outcome::kReachesThreshold)
    return Datum(double{kOutcome == Outcome::kDistance ? 1 - similarity : similarity});
  const SearchSettings& settings = SearchSettingsOf(context);
  return Datum(similarity >= (kMeasure == Measure::kWhole ? settings.similarity_threshold
                              : kMeasure == Measure::kWord
                                  ? settings.word_similarity_threshold
                                  : settings.strict_word_similarity_threshold));
}

SqlResult<Datum> CallShowLimit(Arguments, Types, const CallContext& context) {
  return Datum(double{static_cast<float>(SearchSettingsOf(context).similarity_threshold)});
}

SqlResult<Datum> CallShowTrigrams(Arguments a, Types, const CallContext& context) {
  std::vector<Trigram> trigrams = DistinctTrigrams(a[0].text());
  // PostgreSQL on x86 sorts them as signed bytes.
  std::ranges::sort(trigrams, {}, [](Trigram one) { return one ^ 0x80'8080U; });
  BoundedElements out(context);
  for (const Trigram trigram : trigrams) {
    const std::string bytes = BytesOfTrigram(trigram);
    const bool is_printable = std::ranges::all_of(
        bytes, [](char c) { return c == ' ' || ascii::IsLetter(c) || ascii::IsDigit(c); });
    if (!out.Add(Datum(is_printable ? bytes : fmt::format("0x{:06x}", trigram)))) break;
  }
  return out.Finish(type_oid::kText);
}

}  // namespace
}  // namespace fts

ExtensionDefinition TrigramExtension() {
  using namespace type_oid;
  using enum fts::Measure;
  using enum fts::Outcome;
  using fts::CallSimilarity;
  ExtensionDefinition out{
      .name = "pg_trgm",
      .version = "1.6",
      .comment = "text similarity measurement and index searching based on trigrams",
      .older_versions = {"1.3", "1.4", "1.5"},
      .functions = {{kTrigramOids, "set_limit", {kFloat4}, kFloat4, nullptr, 'v'},
                    {kTrigramOids + 1, "show_limit", {}, kFloat4, fts::CallShowLimit, 's'},
                    {kTrigramOids + 2, "show_trgm", {kText}, kTextArray, fts::CallShowTrigrams}},
      .objects = OperatorClassesOfExtension(kTrigramOids)};
  constexpr Oid kOperatorOffset = 40;
  const auto add = [&](Oid number, std::string_view name, decltype(Function::call) call, Oid result,
                       std::string_view sign = "") {
    const Oid oid = kTrigramOids + number;
    out.functions.push_back({oid, name, {kText, kText}, result, call, result == kBool ? 's' : 'i'});
    if (!sign.empty()) out.operators.push_back({oid + kOperatorOffset, sign, oid});
  };
  add(3, "similarity", CallSimilarity<kWhole, kSimilarity>, kFloat4);
  add(4, "similarity_op", CallSimilarity<kWhole, kReachesThreshold>, kBool, "%");
  add(5, "similarity_dist", CallSimilarity<kWhole, kDistance>, kFloat4, "<->");
  add(6, "word_similarity", CallSimilarity<kWord, kSimilarity>, kFloat4);
  add(7, "word_similarity_op", CallSimilarity<kWord, kReachesThreshold>, kBool, "<%");
  add(8, "word_similarity_commutator_op", CallSimilarity<kWord, kReachesThreshold, true>, kBool,
      "%>");
  add(9, "word_similarity_dist_op", CallSimilarity<kWord, kDistance>, kFloat4, "<<->");
  add(10, "word_similarity_dist_commutator_op", CallSimilarity<kWord, kDistance, true>, kFloat4,
      "<->>");
  add(11, "strict_word_similarity", CallSimilarity<kStrictWord, kSimilarity>, kFloat4);
  add(12, "strict_word_similarity_op", CallSimilarity<kStrictWord, kReachesThreshold>, kBool,
      "<<%");
  add(13, "strict_word_similarity_commutator_op",
      CallSimilarity<kStrictWord, kReachesThreshold, true>, kBool, "%>>");
  add(14, "strict_word_similarity_dist_op", CallSimilarity<kStrictWord, kDistance>, kFloat4,
      "<<<->");
  add(15, "strict_word_similarity_dist_commutator_op", CallSimilarity<kStrictWord, kDistance, true>,
      kFloat4, "<->>>");
  return out;
}

}  // namespace coterie::sql
