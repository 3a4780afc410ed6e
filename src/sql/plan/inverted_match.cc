#include "sql/plan/inverted_match.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "sql/catalog/inverted_layout.h"
#include "sql/logical/expressions.h"

namespace coterie::sql::indexing {

namespace {

/// AND and OR that are nested deeper are left to the recheck.
constexpr int kInvertedDepthMax = 16;

class InvertedMatcher {
 public:
  InvertedMatcher(const IndexShape& index, const ColumnSet& own) : index_(index), own_(own) {}

  std::optional<InvertedMatch> Match(const TableConditions& conditions) && {
    for (std::size_t i = 0; i < conditions.conjuncts.size(); ++i) {
      const ExprPtr& conjunct = conditions.conjuncts[i];
      is_complete_ = !HasSubquery(*conjunct);
      std::optional<InvertedTest> test;
      if (!conditions.is_volatile || !IsVolatile(*conjunct))
        test = Visit(conditions.restrictions[i], /*depth=*/0);
      out_.consumed.push_back(test && is_complete_);
      if (!test) continue;
      AddChild(std::move(*test), &out_.root);
      out_.conditions.push_back(conjunct);
    }
    if (out_.root.children.empty()) return std::nullopt;
    return std::move(out_);
  }

 private:
  static void AddChild(InvertedTest child, InvertedTest* parent) {
    if (child.kind == parent->kind) {
      std::ranges::move(child.children, std::back_inserter(parent->children));
    } else {
      parent->children.push_back(std::move(child));
    }
  }

  std::optional<InvertedTest> Visit(const Restriction& restriction, int depth) {
    for (std::size_t part = 0; part < index_.own_parts; ++part) {
      if (std::optional<InvertedTest> leaf = LeafFor(restriction, part)) return leaf;
    }
    const bool is_or = restriction.shape == Restriction::Shape::kOr;
    InvertedTest out{.kind = is_or ? InvertedTest::Kind::kOr : InvertedTest::Kind::kAnd};
    const std::size_t values = out_.values.size();
    for (const Restriction& child : restriction.children) {
      std::optional<InvertedTest> one;
      if (depth < kInvertedDepthMax) one = Visit(child, depth + 1);
      is_complete_ = is_complete_ && one;
      if (one) {
        AddChild(std::move(*one), &out);
      } else if (is_or) {
        out_.values.resize(values);
        return std::nullopt;
      }
    }
    if (out.children.empty()) return std::nullopt;
    return out;
  }

  std::optional<InvertedTest> LeafFor(const Restriction& restriction, std::size_t number) {
    const KeyScheme* const scheme = KeySchemeOf(index_.index->parts(static_cast<int>(number)));
    const IndexShape::Part& part = index_.parts[number];
    if (scheme == nullptr) return std::nullopt;
    InvertedTest out{.kind = InvertedTest::Kind::kLeaf};
    ExprPtr value = restriction.value;
    if (scheme == &kScalarKeys) {
      if (restriction.shape != Restriction::Shape::kTest || !part.Is(*restriction.subject))
        return std::nullopt;
      const bool is_list = restriction.test.kind == KeyTest::Kind::kAny;
      out.test = restriction.test;
      is_complete_ = is_complete_ && restriction.exact;
      out_.has_spans = out_.has_spans || !(restriction.fixes_value() || is_list);
      out_.has_lists = out_.has_lists || is_list;
    } else {
      std::optional<IndexedCall> call =
          MatchIndexedCall(*restriction.condition, {.scheme = scheme,
                                                    .type = part.key.type,
                                                    .column = part.column,
                                                    .expression = part.expression});
      if (!call || ColumnsOf(*call->operand).Intersects(own_)) return std::nullopt;
      out.operation = call->operation;
      value = std::move(call->operand);
      out_.has_operators = true;
    }
    out_.has_expressions = out_.has_expressions || part.expression != nullptr;
    out.test.part = number;
    out.test.value = out_.values.size();
    if (value != nullptr) out_.values.push_back(std::move(value));
    return out;
  }

  const IndexShape& index_;
  const ColumnSet& own_;
  InvertedMatch out_;
  bool is_complete_ = true;  // no part of the current conjunct was left out
};

}  // namespace

std::optional<InvertedMatch> MatchInvertedIndex(const IndexShape& index,
                                                const TableConditions& conditions,
                                                const ColumnSet& own) {
  return InvertedMatcher(index, own).Match(conditions);
}

}  // namespace coterie::sql::indexing
