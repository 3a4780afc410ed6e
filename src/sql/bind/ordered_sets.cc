#include "sql/bind/ordered_sets.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "sql/bind/collation_binder.h"
#include "sql/bind/routine_binder.h"
#include "sql/types/arrays.h"
#include "sql/types/names.h"
#include "sql/types/ordered_sets.h"

namespace coterie::sql {

namespace {

/// Null: it is no hypothetical-set aggregate.
const Function* HypotheticalNamed(std::string_view name) {
  if (name == "rank" || name == "dense_rank") return &kHypotheticalRank;
  if (name == "percent_rank") return &kHypotheticalPercentRank;
  return name == "cume_dist" ? &kHypotheticalCumeDist : nullptr;
}

}  // namespace

OrderedSetBinder::OrderedSetBinder(Binder& binder, const PgQuery__FuncCall& call)
    : binder_(binder), call_(call), name_(LastWord(COT_NODES(&call, funcname))) {}

bool OrderedSetBinder::NeedsWithinGroup(std::string_view name) {
  return name == "percentile_cont" || name == "percentile_disc" || name == "mode";
}

std::unexpected<SqlError> OrderedSetBinder::NoSuchAggregate() const {
  std::vector<std::string> types;
  for (const auto* const list : {&direct_, &values_}) {
    for (const ExprPtr& one : *list) types.push_back(FormatType(binder_.TypeOf(*one), -1));
  }
  return binder_.Refuse(
      "42883", fmt::format("function {}({}) does not exist", name_, fmt::join(types, ", ")),
      call_.location);
}

SqlStatus OrderedSetBinder::BindArguments() {
  const DottedName name = DottedNameOf(COT_NODES(&call_, funcname));
  const CatalogNames& names = *binder_.context_->names;
  COT_TRY(CheckQualifier(names, name));
  COT_ASSIGN(direct_, binder_.BindAll(COT_NODES(&call_, args)));
  for (const Node* node : COT_NODES(&call_, agg_order)) {
    COT_ASSIGN(values_.emplace_back(), binder_.Bind(node->sort_by->node));
  }
  const bool built_in = MayNameBuiltIn(name);
  if (built_in && (NeedsWithinGroup(name_) || HypotheticalNamed(name_) != nullptr)) return {};
  if (AggregatesNamed(name_).empty() && FunctionsNamed(name_).empty() &&
      FunctionsInScope(names, RoutineKind::kFunction, name).empty()) {
    return NoSuchAggregate();
  }
  return binder_.Refuse(
      "42809",
      fmt::format("{} is not an ordered-set aggregate, so it cannot have WITHIN GROUP", name_),
      call_.location);
}

SqlStatus OrderedSetBinder::SortOnlyValue(const Aggregate& aggregate, Oid result) {
  const ExprPtr& value = values_[0];
  aggregate_.arguments = {value};
  COT_ASSIGN(const ExprPtr key,
             CollationBinder(binder_).KeyOf(value, CollationBinder::Use::kOrder));
  if (key != value) aggregate_.arguments.push_back(key);
  COT_ASSIGN(aggregate_.order.emplace_back(),
             binder_.KeyOf(*call_.agg_order[0]->sort_by, key == value ? 0 : 1, key->type));
  aggregate_.own = aggregate_.arguments.size();
  aggregate_.call = {.aggregate = &aggregate, .arguments = {}, .result = result};
  for (const ExprPtr& one : aggregate_.arguments) aggregate_.call.arguments.push_back(one->type);
  return {};
}

SqlStatus OrderedSetBinder::BindMode() {
  if (!direct_.empty() || values_.size() != 1) return NoSuchAggregate();
  COT_ASSIGN(values_[0], binder_.Settle(std::move(values_[0])));
  return SortOnlyValue(kMode, values_[0]->type);
}

SqlStatus OrderedSetBinder::BindPercentile() {
  if (direct_.size() != 1 || values_.size() != 1) return NoSuchAggregate();
  const auto first_of = [&](const Expr& value, Oid a, Oid b) -> Oid {
    for (const Oid type : {a, b}) {
      if (CanCast(binder_.TypeOf(value), type, CastContext::kImplicit,
                  binder_.context_->names.get())) {
        return type;
      }
    }
    return 0;
  };
  const bool continuous = name_ == "percentile_cont";
  if (!continuous) {
    COT_ASSIGN(values_[0], binder_.Settle(std::move(values_[0])));
  }
  const Oid fraction = first_of(*direct_[0], type_oid::kFloat8, type_oid::kFloat8Array);
  const Oid type =
      continuous ? first_of(*values_[0], type_oid::kFloat8, type_oid::kInterval) : values_[0]->type;
  if (fraction == 0 || type == 0) return NoSuchAggregate();
  COT_ASSIGN(direct_[0], binder_.Coerce(direct_[0], fraction, -1, CastContext::kImplicit));
  COT_ASSIGN(values_[0], binder_.Coerce(values_[0], type, -1, CastContext::kImplicit));
  result_ = fraction == type_oid::kFloat8 ? type : ArrayTypeOf(type);
  if (result_ == 0) {
    return binder_.Refuse(
        "42704", fmt::format("could not find array type for data type {}", FormatType(type, -1)));
  }
  final_ = continuous ? &kPercentileCont : &kPercentileDisc;
  return SortOnlyValue(kPackedValues, type_oid::kBytea);
}

// The rows need no sorting: it is enough to count those whose keys are below the hypothetical one.
SqlStatus OrderedSetBinder::BindHypothetical() {
  if (direct_.size() != values_.size()) return NoSuchAggregate();
  CollationBinder collations(binder_);
  std::string flags;
  for (std::size_t i = 0; i < values_.size(); ++i) {
    std::vector<ExprPtr> pair = {values_[i], direct_[i]};
    COT_ASSIGN(const Oid type, binder_.Common(pair, "WITHIN GROUP"));
    for (ExprPtr& one : pair) {
      COT_ASSIGN(one, binder_.Coerce(std::move(one), type, -1, CastContext::kImplicit));
    }
    COT_ASSIGN(const Derivation derived, collations.Derive(pair));
    COT_ASSIGN(const Oid collation, collations.KeyCollation(*WithCollation(pair[0], derived),
                                                            CollationBinder::Use::kOrder));
    values_[i] = collations.KeyBy(collation, pair[0]);
    direct_[i] = collations.KeyBy(collation, pair[1]);
    COT_ASSIGN(const SortKey key, binder_.KeyOf(*call_.agg_order[i]->sort_by, 0, type));
    flags += static_cast<char>(kOrderingBase + (key.descending ? kOrderingDescends : 0) +
                               (key.nulls_first ? kOrderingNullsFirst : 0));
  }
  const auto ordering_key = [&](std::vector<ExprPtr> row) {
    row.insert(row.begin(), Expr::Constant(type_oid::kText, Datum(flags)));
    return InternalCall(kOrderingKey, type_oid::kBytea, std::move(row));
  };
  direct_ = {ordering_key(direct_)};
  aggregate_ = {.call = {.aggregate = &kPackedValues,
                         .arguments = {type_oid::kBytea},
                         .result = type_oid::kBytea},
                .arguments = {ordering_key(values_)},
                .own = 1,
                .distinct = name_ == "dense_rank"};
  final_ = HypotheticalNamed(name_);
  result_ = final_ == &kHypotheticalRank ? type_oid::kInt8 : type_oid::kFloat8;
  return {};
}

SqlStatus OrderedSetBinder::CheckDirectArguments(int depth) const {
  bool is_lower = false;
  for (const ExprPtr& one : direct_)
    ForEachPlace(*one, [&](Place place) { is_lower = is_lower || place.depth < depth; });
  if (is_lower) {
    return binder_.Refuse(
        "42803",
        "outer-level aggregate cannot contain a lower-level variable in its direct arguments",
        call_.location);
  }
  return depth == 0 ? binder_.CheckAggregated(direct_, call_.location) : SqlStatus();
}

SqlResult<ExprPtr> OrderedSetBinder::Bind(std::vector<std::set<Place>> captures) {
  COT_TRY(BindArguments());
  COT_TRY(name_ == "mode"           ? BindMode()
          : NeedsWithinGroup(name_) ? BindPercentile()
                                    : BindHypothetical());
  if (call_.agg_filter != nullptr) {
    COT_ASSIGN(aggregate_.filter.emplace_back(), binder_.BindBool(call_.agg_filter, "FILTER"));
  }
  const int depth = binder_.OwnerDepthOf(aggregate_);
  COT_TRY(CheckDirectArguments(depth));
  if (depth > 0) return binder_.BindInOwner(call_, aggregate_, depth, std::move(captures));
  COT_ASSIGN(ExprPtr out, binder_.AddAggregate(call_, std::move(aggregate_)));
  if (final_ != nullptr) {
    out = InternalCall(*final_, result_, {direct_[0], std::move(out)});
    out->call.arguments.push_back(values_[0]->type);
  }
  out->collation = DerivationOf(*values_[0]);
  return out;
}

}  // namespace coterie::sql
