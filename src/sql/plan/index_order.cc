#include "sql/plan/index_order.h"

#include <algorithm>
#include <span>

#include "sql/logical/expressions.h"
#include "sql/plan/implication.h"
#include "sql/plan/normal_form.h"

namespace coterie::sql::indexing {

namespace {

/// Walks along the parts of an index while the keys of an order follow them.
class OrderMatcher {
 public:
  OrderMatcher(const IndexShape& index, const TableConditions& conditions, bool reverse_scans)
      : index_(index), conditions_(conditions), reverse_scans_(reverse_scans) {
    SkipDecidedParts();
  }

  /// Whether rows that are equal in the keys so far are sorted by this one.
  bool Take(const OrderKey& key, IndexOrder* order) {
    const Expr& value = WithoutRelabeling(*key.value);
    const auto is_key = [&](const IndexShape::Part& part) { return part.Is(value); };
    const auto fixes_key = [&](const Restriction& one) {
      return one.fixes_value() && IsSame(*one.subject, value);
    };
    if (std::ranges::any_of(passed(), is_key) ||
        std::ranges::any_of(conditions_.restrictions, fixes_key)) {
      return true;
    }
    if (next_ == index_.parts.size() || !is_key(index_.parts[next_])) return false;
    const KeyPart& part = index_.parts[next_].key;
    const bool reverse = key.descending != part.descending;
    if (order->keys.empty() ? reverse && !reverse_scans_ : reverse != order->reverse) return false;
    // An index has NULLs behind the greatest value, unless it reverses them.
    const auto excludes = [&](const ExprPtr& one) { return ExcludesNull(*one, value); };
    if ((key.nulls_first != key.descending) != part.nulls_reversed && !part.not_null &&
        std::ranges::none_of(conditions_.conjuncts, excludes)) {
      return false;
    }
    order->reverse = reverse;
    order->keys.push_back(key.value);
    ++next_;
    SkipDecidedParts();
    return true;
  }

  /// Whether no two rows are equal in the keys so far.
  bool IsTotal() const {
    if (index_.ends_with_primary_key && next_ == index_.parts.size()) return true;
    if (index_.index == nullptr || !index_.index->unique() || next_ < index_.own_parts)
      return false;
    return std::ranges::all_of(passed().first(index_.own_parts),
                               [&](const IndexShape::Part& part) { return IsNeverNull(part); });
  }

 private:
  std::span<const IndexShape::Part> passed() const { return std::span(index_.parts).first(next_); }

  bool IsNeverNull(const IndexShape::Part& part) const {
    return part.key.not_null ||
           std::ranges::any_of(conditions_.restrictions, [&](const Restriction& one) {
             return one.shape == Restriction::Shape::kTest && part.Is(*one.subject) &&
                    one.test.kind != KeyTest::Kind::kIsNull &&
                    one.test.kind != KeyTest::Kind::kNotDistinct;
           });
  }

  /// Those that are constant, or that repeat an earlier column.
  void SkipDecidedParts() {
    for (; next_ < index_.parts.size(); ++next_) {
      const IndexShape::Part& part = index_.parts[next_];
      const auto fixes = [&](const Restriction& one) {
        return one.fixes_value() && (part.Is(*one.subject) || part.IsSortKeyFor(one));
      };
      const auto repeats = [&](const IndexShape::Part& other) {
        return part.column >= 0 && other.column == part.column;
      };
      if (std::ranges::none_of(conditions_.restrictions, fixes) &&
          std::ranges::none_of(passed(), repeats)) {
        return;
      }
    }
  }

  const IndexShape& index_;
  const TableConditions& conditions_;
  const bool reverse_scans_;
  std::size_t next_ = 0;
};

}  // namespace

IndexOrder OrderOfIndex(const IndexShape& index, const TableConditions& conditions,
                        const ScanRequest& request, const ColumnSet& own, bool one_row) {
  IndexOrder out;
  if (request.goal.order.empty()) return out;
  OrderMatcher matcher(index, conditions, request.reverse_scans);
  out.total = one_row || matcher.IsTotal();
  for (const OrderKey& key : request.goal.order) {
    // A column of another table may be one that a join above adds.
    const ColumnSet columns = ColumnsOf(*key.value);
    if (IsVolatile(*key.value) || !own.ContainsAll(columns)) break;
    if (!out.total && !columns.empty() && !matcher.Take(key, &out)) break;
    out.total = out.total || matcher.IsTotal();
    ++out.sorted;
  }
  return out;
}

}  // namespace coterie::sql::indexing
