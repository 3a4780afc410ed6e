// The functions that combine and examine a tsquery [PG15 §9.13].
#include <algorithm>

#include "sql/types/search/query_rewrite.h"
#include "sql/types/search/query_syntax.h"
#include "sql/types/search/results.h"

namespace coterie::sql {
namespace fts {
namespace {

SqlResult<Datum> CombinedQuery(NodeKind kind, Arguments operands, int distance = 0) {
  TsqueryBuilder out;
  for (const Datum& operand : operands) out.PushQuery(Tsquery(operand.text()));
  out.Apply(kind, distance);
  return DatumOf(out.Finish());
}

std::vector<std::string_view> DistinctLexemesOf(const Tsquery& query) {
  std::vector<std::string_view> out;
  for (std::size_t i = 0; i < query.size(); ++i) {
    if (query[i].kind == NodeKind::kLexeme) out.push_back(query.TextOf(query[i]));
  }
  std::ranges::sort(out);
  out.erase(std::ranges::unique(out).begin(), out.end());
  return out;
}

Datum HasAllLexemesOf(const Datum& query, const Datum& part) {
  return Datum(std::ranges::includes(DistinctLexemesOf(Tsquery(query.text())),
                                     DistinctLexemesOf(Tsquery(part.text()))));
}

/// Leaves out each NOT, and each OR that one of its operands no longer restricts.
SqlResult<std::string> WithoutNegations(const Tsquery& query) {
  std::vector<bool> kept(query.size());
  for (std::size_t i = 0; i < query.size(); ++i) {
    const NodeKind kind = query[i].kind;
    if (kind == NodeKind::kLexeme || kind == NodeKind::kNot) {
      kept[i] = kind == NodeKind::kLexeme;
    } else {
      const bool left = kept[query.LeftOf(i)], right = kept[i - 1];
      kept[i] = kind == NodeKind::kOr ? left && right : left || right;
    }
  }
  for (std::size_t i = query.size(); i-- > 0;) {
    if (kept[i]) continue;
    for (const std::size_t first = query.FirstOf(i); i > first;) kept[--i] = false;
  }
  TsqueryBuilder out;
  for (std::size_t i = 0; i < query.size(); ++i) {
    const QueryNode node = query[i];
    if (!kept[i]) continue;
    if (node.kind == NodeKind::kLexeme) {
      out.PushLexeme(query.TextOf(node), node.filter);
    } else if (kept[i - 1] && kept[query.LeftOf(i)]) {
      out.Apply(node.kind, node.number);
    }
  }
  return out.Finish();
}

}  // namespace
}  // namespace fts

namespace functions {

COT_SQL(TsqueryAnd, "tsquery_and") { return fts::CombinedQuery(fts::NodeKind::kAnd, a); }
COT_SQL(TsqueryOr, "tsquery_or") { return fts::CombinedQuery(fts::NodeKind::kOr, a); }
COT_SQL(TsqueryNot, "tsquery_not") { return fts::CombinedQuery(fts::NodeKind::kNot, a); }

COT_SQL(TsqueryPhrase, "tsquery_phrase tsquery_phrase_distance") {
  const std::int64_t distance = a.size() > 2 ? a[2].integer() : 1;
  if (distance < 0 || distance > fts::kDistanceMax) return fts::BadPhraseDistance();
  return fts::CombinedQuery(fts::NodeKind::kPhrase, a.first(2), static_cast<int>(distance));
}

COT_SQL(TsqueryNodeCount, "tsquery_numnode") {
  return Integer(static_cast<std::int64_t>(fts::Tsquery(a[0].text()).size()));
}

COT_SQL(TsqueryContains, "tsq_mcontains") { return fts::HasAllLexemesOf(a[0], a[1]); }
COT_SQL(TsqueryIsContained, "tsq_mcontained") { return fts::HasAllLexemesOf(a[1], a[0]); }

COT_SQL(TsqueryIndexablePart, "tsquerytree") {
  const fts::Tsquery query(a[0].text());
  if (query.empty()) return Datum::Text("");
  COT_ASSIGN(const std::string kept, fts::WithoutNegations(query));
  const fts::Tsquery part(kept);
  return part.empty() ? Datum::Text("T") : Datum(fts::TextOfQuery(part));
}

COT_SQL(TsqueryRewrite, "tsquery_rewrite") {
  return fts::DatumOf(fts::RewriteQuery(a[0].text(), a[1].text(), a[2].text()));
}

}  // namespace functions
}  // namespace coterie::sql
