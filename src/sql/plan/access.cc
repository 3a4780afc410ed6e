#include "sql/plan/access.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sql/types/letter_case.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

using Kind = Expr::Kind;

/// A column, also one that is only taken for text: varchar is kept as text is.
int ColumnIn(const Expr& e, const Source& source) {
  const Expr* column = &e;
  if (e.kind == Kind::kCast && e.type == type_oid::kText && e.compared == type_oid::kVarchar) {
    column = e.arguments[0].get();
  }
  if (column->kind != Kind::kSlot || column->place.depth != 0) return -1;
  const int at = column->place.slot - source.places.first;
  return at >= 0 && at < source.places.count ? at : -1;
}

Comparison Turned(Comparison comparison) {
  switch (comparison) {
    case Comparison::kLess:
      return Comparison::kGreater;
    case Comparison::kLessEqual:
      return Comparison::kGreaterEqual;
    case Comparison::kGreater:
      return Comparison::kLess;
    case Comparison::kGreaterEqual:
      return Comparison::kLessEqual;
    default:
      return comparison;
  }
}

/// A column, or an expression, compared with what is known before the table is read.
struct Restriction {
  std::size_t condition;
  int column;        // -1: an expression
  std::string text;  // of that
  Comparison comparison;
  bool any = false;  // with one of an array's elements
  ExprPtr value;
  const Expr* subject;  // the column or expression
};

std::vector<Restriction> RestrictionsOf(const Source& source,
                                        const std::vector<ExprPtr>& conditions,
                                        const std::set<int>& known) {
  std::vector<Restriction> out;
  for (std::size_t i = 0; i < conditions.size(); ++i) {
    const Expr& e = *conditions[i];
    const bool any = e.kind == Kind::kAny && e.compared != 0 && e.comparison == Comparison::kEqual;
    if ((e.kind != Kind::kCompare && !any) || IsVolatile(e)) continue;
    for (const std::size_t side : {0, 1}) {
      const int column = ColumnIn(*e.arguments[side], source);
      const ExprPtr& value = e.arguments[1 - side];
      const bool of_index = column >= 0 || !source.forms.empty();
      if (!of_index || (any && side == 1) || !RestsOn(*value, known)) continue;
      out.push_back({.condition = i,
                     .column = column,
                     .text = column >= 0 ? "" : TextOf(*e.arguments[side]),
                     .comparison = side == 0 ? e.comparison : Turned(e.comparison),
                     .any = any,
                     .value = value,
                     .subject = e.arguments[side].get()});
    }
  }
  return out;
}

/// What an index has in one place.
struct Part {
  int column;        // -1: an expression
  std::string text;  // of that
  Oid type;
};

std::vector<Part> PartsOf(const catalog::Index& index, const Source& source) {
  const auto form = source.forms.find(index.oid());
  std::vector<Part> out;
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() != 0) {
      const int column = static_cast<int>(part.column()) - 1;
      out.push_back({column, "", source.table->types[part.column() - 1]});
    } else {
      const Expr& value = *form->second.parts[out.size()];
      out.push_back({-1, TextOf(value), value.type});
    }
  }
  return out;
}

const Restriction* Find(const std::vector<Restriction>& all, const Part& part,
                        Comparison comparison, bool any) {
  const auto found = std::ranges::find_if(all, [&](const Restriction& one) {
    return one.column == part.column && one.text == part.text && one.comparison == comparison &&
           one.any == any;
  });
  return found == all.end() ? nullptr : &*found;
}

void AddRange(const std::vector<Restriction>& all, const Part& column, Access* out) {
  for (const Comparison comparison : {Comparison::kGreater, Comparison::kGreaterEqual}) {
    const Restriction* const low = Find(all, column, comparison, false);
    if (low == nullptr || out->bounds.low != nullptr) continue;
    out->bounds.low = low->value;
    out->bounds.low_open = comparison == Comparison::kGreater;
    out->used.insert(low->condition);
  }
  for (const Comparison comparison : {Comparison::kLess, Comparison::kLessEqual}) {
    const Restriction* const high = Find(all, column, comparison, false);
    if (high == nullptr || out->bounds.high != nullptr) continue;
    out->bounds.high = high->value;
    out->bounds.high_open = comparison == Comparison::kLess;
    out->used.insert(high->condition);
  }
}

/// Where an index from before format version 10 has lower(x) or upper(x) of ASCII letters only, and
/// the statement compares the Unicode function with a value: the ranges of keys to look in, whose
/// rows must still be tested. Null: there is no such condition.
ExprPtr AsciiRangesFor(const std::vector<Restriction>& all, const Part& part) {
  for (const Restriction& one : all) {
    if (one.comparison != Comparison::kEqual || one.subject->kind != Kind::kCall) continue;
    const Function* const ranges = AsciiKeyRanges(*one.subject->call.function);
    if (ranges == nullptr) continue;
    Expr stored = *one.subject;
    stored.call.function = AsciiVariant(stored.call.function);
    if (TextOf(stored) != part.text) continue;
    const auto value = std::make_shared<Expr>(*one.value);
    value->lookup_type = 0;  // the function needs an array
    ExprPtr call = Expr::Make(Kind::kCall, ranges->result, {value});
    call->call = {.function = ranges, .arguments = {one.value->type}, .result = ranges->result};
    return call;
  }
  return nullptr;
}

bool IsInteger(Oid type) {
  return type == type_oid::kInt2 || type == type_oid::kInt4 || type == type_oid::kInt8;
}

/// Whether a value of another type than the column's may be out of its range: then a bound made of
/// it would be wrong, and only equality can be told.
bool MayOverflow(Oid column, const ExprPtr& value) {
  return value != nullptr && IsInteger(column) && column != type_oid::kInt8 &&
         value->type != column;
}

}  // namespace

bool IsImplied(const Expr& condition, const std::vector<ExprPtr>& wanted) {
  const std::string text = TextOf(condition);
  const bool of_null = condition.kind == Kind::kIsNotNull;
  const std::string subject = of_null ? TextOf(*condition.arguments[0]) : "";
  return std::ranges::any_of(wanted, [&](const ExprPtr& one) {
    const bool compares = one->kind == Kind::kCompare || one->kind == Kind::kAny;
    return TextOf(*one) == text ||
           (of_null && compares && std::ranges::any_of(one->arguments, [&](const ExprPtr& side) {
              return TextOf(*side) == subject;
            }));
  });
}

namespace {

/// Whether it has all rows that are wanted, and is understood.
bool Serves(const catalog::Index& index, const Source& source,
            const std::vector<ExprPtr>& conditions) {
  const auto is_column = [](const catalog::IndexPart& part) { return part.column() != 0; };
  if (index.predicate().empty() && std::ranges::all_of(index.parts(), is_column)) return true;
  const auto form = source.forms.find(index.oid());
  return form != source.forms.end() &&
         std::ranges::all_of(form->second.predicate,
                             [&](const ExprPtr& one) { return IsImplied(*one, conditions); });
}

}  // namespace

bool IsCovered(const catalog::Index& index, const Source& source) {
  std::set<int> has;
  for (const catalog::IndexPart& part : index.parts()) {
    if (part.column() == 0) return false;
    has.insert(static_cast<int>(part.column()) - 1);
  }
  for (const std::uint32_t column : index.include()) has.insert(static_cast<int>(column) - 1);
  return std::ranges::includes(has, source.used);
}

namespace {

/// There are no statistics. As PostgreSQL does without them, it takes a list of values or a range
/// with two ends to select few enough rows for an index to beat a scan of the table.
bool IsNarrow(const Bounds& bounds) {
  if (bounds.any != nullptr) return bounds.any->lookup_type == 0;
  return bounds.low != nullptr && bounds.high != nullptr;
}

Access Through(const catalog::Index& index, const Source& source,
               const std::vector<Restriction>& all, double table_rows) {
  constexpr double kSomeRows = 0.03;  // of an index that has not all
  const std::vector<Part> parts = PartsOf(index, source);
  Access out{.index = &index, .rows = table_rows * (index.predicate().empty() ? 1 : kSomeRows)};
  for (const Part& one : parts) out.part_types.push_back(one.type);
  std::size_t part = 0;
  for (; part < parts.size(); ++part) {
    const Restriction* const equal = Find(all, parts[part], Comparison::kEqual, false);
    if (equal == nullptr) break;
    out.bounds.equal.push_back(equal->value);
    out.used.insert(equal->condition);
    out.rows *= 0.02;
  }
  if (part < parts.size()) {
    const Restriction* const any = Find(all, parts[part], Comparison::kEqual, true);
    if (any != nullptr) {
      out.bounds.any = any->value;
      // A subquery with too many values bounds nothing, so its condition is tested too.
      if (any->value->lookup_type == 0) out.used.insert(any->condition);
      out.rows *= 0.1;
      out.unique = index.unique() && part + 1 == parts.size();
    } else if (ExprPtr ranges = AsciiRangesFor(all, parts[part])) {
      out.bounds.any = std::move(ranges);
      out.rows *= 0.02;
    } else {
      AddRange(all, parts[part], &out);
      const Oid type = parts[part].type;
      if (MayOverflow(type, out.bounds.low) || MayOverflow(type, out.bounds.high)) {
        out.bounds.low = out.bounds.high = nullptr;
        out.used.clear();  // the equalities are checked again, which does no harm
      }
      if (out.bounds.low != nullptr) out.rows *= 0.3;
      if (out.bounds.high != nullptr) out.rows *= 0.3;
    }
  } else if (index.unique()) {
    out.unique = true;
    out.rows = 1;
  }
  out.covered = !index.primary() && IsCovered(index, source);
  const bool direct = index.primary() || out.covered;
  if (!direct && !out.used.empty() && IsNarrow(out.bounds)) {
    out.rows /= 2;
    out.may_be_wide = !out.unique && out.bounds.equal.empty() && index.predicate().empty();
  }
  out.rows = std::max(out.rows, 1.0);
  out.cost = kRequestCost + out.rows;
  if (!direct) out.cost += kRequestCost + out.rows * kLookupCost;
  return out;
}

}  // namespace

bool RestsOn(const Expr& expression, const std::set<int>& places) {
  bool rests = true;
  ForEachPlace(expression, [&](Place place) {
    rests = rests && (place.depth != 0 || places.contains(place.slot));
  });
  return rests;
}

Access ChooseAccess(const Source& source, const std::vector<ExprPtr>& conditions,
                    const std::set<int>& known, double table_rows) {
  Access best{.rows = std::max(table_rows, 1.0), .cost = kRequestCost + table_rows};
  const std::vector<Restriction> all = RestrictionsOf(source, conditions, known);
  if (all.empty() && source.forms.empty()) return best;
  for (const catalog::Index& index : source.table->stored.indexes()) {
    if (!Serves(index, source, conditions)) continue;
    Access one = Through(index, source, all, table_rows);
    const bool narrows = !index.predicate().empty() || !one.bounds.equal.empty() ||
                         one.bounds.any != nullptr || one.bounds.low != nullptr ||
                         one.bounds.high != nullptr;
    if (narrows && (one.cost < best.cost || one.unique)) best = std::move(one);
    if (best.unique && best.rows == 1) break;
  }
  return best;
}

}  // namespace coterie::sql
