#include "sql/plan/index_match.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "base/knob.h"
#include "sql/catalog/building.h"
#include "sql/catalog/index_key.h"
#include "sql/expr/collations.h"
#include "sql/mutants.h"
#include "sql/plan/normal_form.h"
#include "sql/types/letter_case.h"

namespace coterie::sql::indexing {

namespace {

/// Multiplying ORs out may make so many tests, beside a few times those that are written.
constexpr Knob kExpandedTests("sql.expanded_tests", 10'000);
/// Each <> splits a span, and rarely excludes much.
constexpr int kInequalitiesMax = 4;

using Tests = std::vector<const Restriction*>;

/// A restriction as an OR of ANDs of the tests that an index has parts for.
struct Expansion {
  std::vector<Tests> arms = std::vector<Tests>(1);
  bool complete = false;  ///< nothing was left out
};

bool IsAsciiVariantOf(const IndexShape::Part& part, const Restriction& restriction) {
  const Expr& subject = *restriction.subject;
  const KeyTest& test = restriction.test;
  const bool equality = test.kind == KeyTest::Kind::kAny ||
                        (test.kind == KeyTest::Kind::kCompare && restriction.fixes_value());
  return equality && part.expression != nullptr && part.expression->kind == Expr::Kind::kCall &&
         subject.kind == Expr::Kind::kCall && AsciiKeyRanges(*subject.call.function) != nullptr &&
         part.expression->call.function == AsciiVariant(subject.call.function) &&
         IsSame(*part.expression->arguments[0], *subject.arguments[0]);
}

bool IsListOfValues(const IndexMatch::Use& use) {
  const KeyTest& test = use.restriction->test;
  return !use.ascii && test.kind == KeyTest::Kind::kAny && test.time_type == 0;
}

bool IsOneValue(const IndexMatch::Use& use) { return !use.ascii && use.restriction->fixes_value(); }

std::size_t WeightOfArms(const std::vector<Tests>& arms) {
  std::size_t weight = 0;
  for (const Tests& arm : arms) {
    for (const Restriction* const test : arm) weight += test->weight;
  }
  return weight;
}

class IndexMatcher {
 public:
  IndexMatcher(const IndexShape& index, const TableConditions& conditions)
      : index_(index),
        conditions_(conditions),
        // A unique index has the row's key behind its own only where that has a NULL.
        parts_(index.index->unique() ? index.own_parts : index.parts.size()) {}

  IndexMatch Match() const {
    IndexMatch out{.consumed = std::vector<bool>(conditions_.conjuncts.size())};
    std::vector<Tests> arms(1);
    std::multimap<std::size_t, std::pair<std::size_t, Expansion>> ors;  // by their first part
    for (std::size_t i = 0; i < conditions_.restrictions.size(); ++i) {
      const Restriction& restriction = conditions_.restrictions[i];
      if (restriction.shape == Restriction::Shape::kTest) {
        out.consumed[i] = FirstPartOf(restriction) < parts_;
        if (out.consumed[i]) arms[0].push_back(&restriction);
        continue;
      }
      Expansion one = Expand(restriction);
      if (one.arms.size() == 1) {
        std::ranges::copy(one.arms[0], std::back_inserter(arms[0]));
        out.consumed[i] = one.complete;
      } else {
        const std::size_t first = FirstPartOf(one.arms);
        ors.emplace(first, std::pair(i, std::move(one)));
      }
    }
    for (const auto& [first, entry] : ors) {
      const auto& [conjunct, one] = entry;
      std::vector<Tests> product = arms;
      if (!Multiply(one.arms, &product) || !NarrowsEach(product, conjunct)) continue;
      arms = std::move(product);
      out.consumed[conjunct] = one.complete;
    }
    AddBoxes(arms, &out);
    return out;
  }

 private:
  /// `parts_`: there is none.
  std::size_t FirstPartOf(const Restriction& test) const {
    std::size_t part = 0;
    while (part < parts_ && !index_.parts[part].Is(*test.subject) &&
           !IsAsciiVariantOf(index_.parts[part], test) && !index_.parts[part].IsSortKeyFor(test)) {
      ++part;
    }
    return part;
  }

  std::size_t FirstPartOf(const std::vector<Tests>& arms) const {
    std::size_t first = parts_;
    for (const Restriction* const test : arms[0]) first = std::min(first, FirstPartOf(*test));
    return first;
  }

  Expansion Expand(const Restriction& restriction) const {
    Expansion out;
    if (restriction.shape == Restriction::Shape::kOther) return out;
    if (restriction.shape == Restriction::Shape::kTest) {
      out.complete = FirstPartOf(restriction) < parts_;
      if (out.complete) out.arms[0].push_back(&restriction);
      return out;
    }
    const bool is_or = restriction.shape == Restriction::Shape::kOr;
    out.complete = true;
    if (is_or) out.arms.clear();
    for (const Restriction& child : restriction.children) {
      Expansion one = Expand(child);
      out.complete = out.complete && one.complete;
      if (!is_or) {
        if (!Multiply(one.arms, &out.arms)) out.complete = false;
        continue;
      }
      if (one.arms[0].empty() || out.arms.size() > WeightMax()) return {};
      std::ranges::move(one.arms, std::back_inserter(out.arms));
    }
    return out;
  }

  std::size_t WeightMax() const { return kExpandedTests.value() + 4 * conditions_.weight; }

  /// False: the product would be too large, and `arms` stay as they are.
  bool Multiply(const std::vector<Tests>& factor, std::vector<Tests>* arms) const {
    if (factor.size() == 1 && arms->size() == 1) {
      std::ranges::copy(factor[0], std::back_inserter(arms->front()));
      return true;
    }
    if (arms->size() * WeightOfArms(factor) + factor.size() * WeightOfArms(*arms) > WeightMax())
      return false;
    std::vector<Tests> product;
    for (const Tests& left : *arms) {
      for (const Tests& right : factor)
        std::ranges::copy(right, std::back_inserter(product.emplace_back(left)));
    }
    *arms = std::move(product);
    return true;
  }

  /// Otherwise one arm reads all that the bounds select without the conjunct.
  bool NarrowsEach(const std::vector<Tests>& arms, std::size_t conjunct) const {
    return std::ranges::all_of(arms, [&](const Tests& arm) {
      return std::ranges::any_of(BoxOf(arm), [&](const IndexMatch::Use& use) {
        return use.restriction->conjunct == conjunct;
      });
    });
  }

  void AddUses(const Tests& arm, std::size_t part, IndexMatch::Box* box) const {
    int inequalities = 0;
    for (const Restriction* const test : arm) {
      const bool collated = index_.parts[part].IsSortKeyFor(*test);
      const bool same = collated || index_.parts[part].Is(*test->subject);
      if (!same && !IsAsciiVariantOf(index_.parts[part], *test)) continue;
      if (test->test.comparison == Comparison::kNotEqual && ++inequalities > kInequalitiesMax)
        continue;
      box->push_back({.restriction = test, .part = part, .ascii = !same});
      if (collated) box->back().sort_key = index_.parts[part].expression;
    }
  }

  /// A part bounds the keys if all parts before it have single values or lists of them. SpansFor
  /// may give up at a second list, or at a subquery that has spilled.
  IndexMatch::Box BoxOf(const Tests& arm) const {
    IndexMatch::Box box;
    bool certain = true, has_list = false;
    for (std::size_t part = 0; part < parts_; ++part) {
      const std::size_t first = box.size();
      AddUses(arm, part, &box);
      const std::span<IndexMatch::Use> uses = std::span(box).subspan(first);
      const bool one_value = std::ranges::any_of(uses, IsOneValue);
      bool goes_on = certain;
      for (IndexMatch::Use& use : uses) {
        const bool list = IsListOfValues(use) && !one_value;
        use.exact = certain && use.restriction->exact && !use.ascii && !(list && has_list);
        if (list && !use.exact) goes_on = false;
      }
      if (!one_value && std::ranges::none_of(uses, IsListOfValues)) break;
      has_list = has_list || !one_value;
      certain = goes_on;
    }
    return box;
  }

  void AddBoxes(const std::vector<Tests>& arms, IndexMatch* out) const {
    std::set<Tests> seen;
    for (const Tests& arm : arms) {
      IndexMatch::Box box = BoxOf(arm);
      Tests exact, used;
      for (const IndexMatch::Use& use : box) {
        if (use.exact) exact.push_back(use.restriction);
        if (arms.size() > 1) used.push_back(use.restriction);
      }
      std::ranges::sort(exact);
      for (const Restriction* const test : arm) {
        if (!std::ranges::binary_search(exact, test)) out->consumed[test->conjunct] = false;
      }
      const bool repeats = arms.size() > 1 && !seen.insert(std::move(used)).second;
      if (!box.empty() && !repeats) out->boxes.push_back(std::move(box));
    }
    out->unique = !out->boxes.empty() && std::ranges::all_of(out->boxes, [&](const auto& box) {
      return NamesUniqueKeys(index_, box);
    });
    out->one_row = out->unique && out->boxes.size() == 1 &&
                   std::ranges::none_of(out->boxes[0], IsListOfValues);
  }

  const IndexShape& index_;
  const TableConditions& conditions_;
  const std::size_t parts_;  // that can be bounded
};

/// A function needs the values of IN as an array.
ExprPtr WithoutLookup(ExprPtr value) {
  if (value->lookup_type == 0) return value;
  value = std::make_shared<Expr>(*value);
  value->lookup_type = 0;
  return value;
}

ExprPtr AsciiRangesOf(const Restriction& restriction) {
  const Function* const ranges = AsciiKeyRanges(*restriction.subject->call.function);
  const ExprPtr value = WithoutLookup(restriction.value);
  ExprPtr call = Expr::Make(Expr::Kind::kCall, ranges->result, {value});
  call->call = {.function = ranges, .arguments = {value->type}, .result = ranges->result};
  return call;
}

IndexShape::Part ColumnPart(const catalog::IndexPart& part, const logical::Scan& scan) {
  const int column = static_cast<int>(part.column()) - 1;
  return {.key = {.type = scan.table->types[part.column() - 1],
                  .column = column,
                  .descending = part.descending(),
                  .nulls_reversed = part.nulls_reversed(),
                  .not_null = scan.table->stored.columns(column).not_null()},
          .column = scan.first + column};
}

}  // namespace

bool IndexShape::Part::Is(const Expr& value) const {
  if (expression != nullptr) return IsSame(*expression, value);
  return value.kind == Expr::Kind::kSlot && value.place.slot == column;
}

bool IndexShape::Part::IsSortKeyFor(const Restriction& test) const {
  if (expression == nullptr || !IsSortKey(*expression) || test.shape != Restriction::Shape::kTest ||
      !IsSame(WithoutRelabeling(*expression->arguments[0]), *test.subject)) {
    return false;
  }
  if (test.value == nullptr) return true;  // IS NULL or IS NOT NULL
  return IsDeterministicSortKey(*expression) &&
         (test.test.kind == KeyTest::Kind::kAny || test.fixes_value());
}

std::optional<IndexShape> ShapeOf(const catalog::Index& index, const logical::Scan& scan) {
  const auto found = scan.forms.find(index.oid());
  const logical::IndexForm* const form = found == scan.forms.end() ? nullptr : &found->second;
  IndexShape out{.index = &index};
  if (form != nullptr) out.may_drift = form->may_drift;
  if (!index.predicate().empty()) {
    if (form == nullptr || IsBuilding(index)) return std::nullopt;
    out.predicate = &form->predicate;
  }
  for (const catalog::IndexPart& part : index.parts()) {
    if (IsPlainIndexPart(part)) {
      out.parts.push_back(ColumnPart(part, scan));
      continue;
    }
    if (form == nullptr) return std::nullopt;
    const Expr& value = *form->parts[out.parts.size()];
    out.parts.push_back({.key = {.type = value.type,
                                 .descending = part.descending(),
                                 .nulls_reversed = part.nulls_reversed()},
                         .expression = &WithoutRelabeling(value)});
  }
  out.own_parts = out.parts.size();
  const catalog::Index* const primary = scan.table->primary();
  out.ends_with_primary_key = primary != nullptr;
  if (primary == nullptr || index.primary()) return out;
  for (const catalog::IndexPart& part : primary->parts())
    out.parts.push_back(ColumnPart(part, scan));
  return out;
}

IndexMatch MatchIndex(const IndexShape& index, const TableConditions& conditions) {
  if (index.index == nullptr) return {.consumed = std::vector<bool>(conditions.conjuncts.size())};
  return IndexMatcher(index, conditions).Match();
}

bool NamesUniqueKeys(const IndexShape& index, const IndexMatch::Box& box) {
  std::size_t named = 0;
  for (const IndexMatch::Use& use : box) {
    const bool equal = IsOneValue(use) && use.restriction->test.kind == KeyTest::Kind::kCompare;
    if (use.part == named && (equal || IsListOfValues(use))) ++named;
  }
  return index.index->unique() && named == index.own_parts;
}

Bounds BoundsOfMatch(const IndexMatch& match) {
  Bounds out;
  std::map<const Expr*, std::size_t> numbers;  // of values that several boxes may have
  for (const IndexMatch::Box& box : match.boxes) {
    Bounds::Box& tests = out.boxes.emplace_back();
    for (const IndexMatch::Use& use : box) {
      KeyTest& test = tests.emplace_back(use.restriction->test);
      test.part = use.part;
      if (use.ascii) test.kind = KeyTest::Kind::kRanges;
      ExprPtr value = use.ascii ? AsciiRangesOf(*use.restriction) : use.restriction->value;
      if (value == nullptr) continue;
      if (use.sort_key != nullptr) value = SortKeyLike(*use.sort_key, WithoutLookup(value));
      test.value = out.values.size();
      if (match.boxes.size() > 1)
        test.value = numbers.try_emplace(value.get(), test.value).first->second;
      if (test.value == out.values.size()) out.values.push_back(std::move(value));
    }
  }
  return out;
}

}  // namespace coterie::sql::indexing
