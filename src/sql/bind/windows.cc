#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sql/bind/collation_binder.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/type_binders.h"
#include "sql/catalog/routines.h"
#include "sql/guard.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {

/// Bits of the grammar's frame_options.
enum FrameOption : std::uint32_t {
  kExplicit = 0x1,
  kRows = 0x4,
  kGroups = 0x8,
  kFirstBound = 0x20,  // for the begin; each bound's next bit is the end's
  kExcludeCurrentRow = 0x8000,
  kExcludeGroup = 0x10000,
  kExcludeTies = 0x20000,
};

constexpr std::array<std::string_view, 4> kCounting = {"row_number", "rank", "dense_rank", "ntile"};
constexpr std::array<std::string_view, 2> kShares = {"percent_rank", "cume_dist"};
constexpr std::array<std::string_view, 5> kTaking = {"lag", "lead", "first_value", "last_value",
                                                     "nth_value"};

template <std::size_t kSize>
bool IsOneOf(std::string_view name, const std::array<std::string_view, kSize>& names) {
  return std::ranges::find(names, name) != names.end();
}

/// The type of a RANGE offset for a sort key; 0: the two do not go together.
Oid RangeOffsetType(Oid key, Oid offset) {
  using namespace type_oid;
  const auto is_integer = [](Oid type) { return type == kInt2 || type == kInt4 || type == kInt8; };
  if (is_integer(key)) return offset == kUnknown ? key : is_integer(offset) ? offset : 0;
  Oid type = 0;
  if (key == kNumeric) type = kNumeric;
  if (key == kFloat4 || key == kFloat8) type = kFloat8;
  if (key == kInterval || (CategoryOf(key) == 'D' && key != kTimetz)) type = kInterval;
  if (type == 0 || offset == type || offset == kUnknown) return type;
  return CanCast(offset, type, CastContext::kImplicit) ? type : 0;
}

/// The ends of a frame may lie beyond the key's type, and a time must not wrap around at midnight.
Oid WidenedForRange(Oid key, Oid offset) {
  using namespace type_oid;
  if (key == kTime) return kInterval;
  if (key == kFloat4) return kFloat8;
  if (key == kInt8 || offset == kInt8) return kNumeric;
  return key == kInt2 || key == kInt4 ? Oid{kInt8} : key;
}

/// Whether a user's aggregate fits a call of a built-in window function's name better.
bool IsWindowFunctionHidden(const CallSignature& call, const CatalogNames& names) {
  const FunctionPtr own = names.objects().FindFunction(
      LookUpSignature(names, RoutineKind::kFunction, call.name, call.types));
  if (own == nullptr || KindOf(*own) != RoutineKind::kAggregate) return false;
  // Only these have no polymorphic argument, and so can fit as well.
  const bool is_same =
      call.types ==
      (call.name.back() == "ntile" ? std::vector<Oid>{type_oid::kInt4} : std::vector<Oid>());
  return !is_same || PathPositionOf(names, own->schema()) < PathPositionOf(names, kPgCatalog);
}

}  // namespace

SqlStatus Binder::NameWindows(Nodes definitions) {
  for (const Node* node : definitions) {
    const PgQuery__WindowDef& definition = *node->window_def;
    COT_TRY(BaseOf(definition));  // only an earlier one, so there are no cycles
    if (level_->window_names.emplace(definition.name, &definition).second) continue;
    return Refuse("42P20", fmt::format("window \"{}\" is already defined", definition.name),
                  definition.location);
  }
  return {};
}

SqlStatus Binder::CheckWindows(Nodes definitions) {
  for (const Node* node : definitions) {
    QueryLevel::WindowSet set;
    COT_TRY(BindWindowKeys(*node->window_def, &set));
    for (const ExprPtr& key : set.keys) {
      if (!level_->Has(*key, QueryLevel::Computed::kWindow)) continue;
      return Refuse("42P20", "window functions are not allowed in window definitions",
                    node->window_def->location);
    }
    COT_TRY(BindFrame(*node->window_def, set));
  }
  return {};
}

SqlResult<const PgQuery__WindowDef*> Binder::BaseOf(const PgQuery__WindowDef& definition) const {
  const std::string_view name = definition.refname;
  if (name.empty()) return nullptr;
  const auto found = level_->window_names.find(name);
  if (found == level_->window_names.end())
    return Refuse("42704", fmt::format("window \"{}\" does not exist", name), definition.location);
  const PgQuery__WindowDef& base = *found->second;
  const std::pair<bool, std::string_view> conflicts[] = {
      {definition.n_partition_clause > 0, "PARTITION BY"},
      {definition.n_order_clause > 0 && base.n_order_clause > 0, "ORDER BY"},
      {(static_cast<std::uint32_t>(base.frame_options) & kExplicit) != 0, "frame"}};
  for (const auto& [there, clause] : conflicts) {
    if (!there) continue;
    return Refuse("42P20", fmt::format("cannot override {} clause of window \"{}\"", clause, name),
                  definition.location);
  }
  return &base;
}

SqlResult<Oid> Binder::TypeWindowFunction(const PgQuery__FuncCall& call, Exprs* arguments) {
  const std::string_view name = LastWord(COT_NODES(&call, funcname));
  const bool takes = IsOneOf(name, kTaking);
  const std::size_t least = name == "nth_value" ? 2 : takes || name == "ntile" ? 1 : 0;
  const std::size_t most = name == "lag" || name == "lead" ? 3 : least;
  if (arguments->size() < least || arguments->size() > most) {
    return Refuse(
        "42883",
        fmt::format("function {} with {} arguments does not exist", name, arguments->size()),
        call.location);
  }
  if (call.agg_filter != nullptr) {
    return Refuse("0A000", "FILTER is not implemented for non-aggregate window functions",
                  call.location);
  }
  Oid type = IsOneOf(name, kShares) ? type_oid::kFloat8
             : name == "ntile"      ? type_oid::kInt4
                                    : type_oid::kInt8;
  if (takes) {
    Exprs values = {arguments->front()};
    if (arguments->size() == 3) values.push_back(arguments->back());
    const SqlResult<Oid> common = Common(values, name);
    if (!common) {
      return Refuse(
          "42883",
          fmt::format("function {} does not exist for a value and a default of these types", name),
          call.location);
    }
    type = *common;
  }
  for (std::size_t i = 0; i < arguments->size(); ++i) {
    ExprPtr& argument = (*arguments)[i];
    const Oid wanted = i == 1 ? Oid{type_oid::kInt4} : type;
    COT_ASSIGN(argument, Coerce(std::move(argument), wanted, -1, CastContext::kImplicit));
  }
  return type;
}

SqlResult<WindowCall> Binder::BindWindowAggregate(const PgQuery__FuncCall& call) {
  const std::string_view name = LastWord(COT_NODES(&call, funcname));
  RoutineBinder routines(*this);
  COT_ASSIGN(RoutineBinder::Written written, routines.BindArguments(call));
  std::optional<RoutineBinder::Resolved> user;
  if (!routines.IsPlain(call)) {
    COT_ASSIGN(user, routines.Resolve(&written));
  }
  WindowCall out;
  if (!user) {
    auto found = ResolveFunction(name, written.signature.types, false, context_->names.get());
    if (!found) return std::unexpected(At(std::move(found.error()), call.location));
    out.call = std::move(*found);
    for (std::size_t i = 0; out.call.aggregate != nullptr && i < written.values.size(); ++i) {
      COT_ASSIGN(
          out.arguments.emplace_back(),
          Coerce(std::move(written.values[i]), out.call.arguments[i], -1, CastContext::kImplicit));
    }
  } else if (KindOf(*user->call.function) == RoutineKind::kAggregate) {
    if (user->call.function->aggregate().final_modify() == "w") {
      return Refuse(
          "0A000",
          fmt::format("aggregate function {} does not support use as a window function", name),
          call.location);
    }
    COT_ASSIGN(AggregateCall aggregate, routines.Aggregate(std::move(*user)));
    out.call = std::move(aggregate.call);
    out.arguments = std::move(aggregate.arguments);
    out.user = std::move(aggregate.user);
  }
  if (out.call.aggregate == nullptr) {
    return Refuse(
        "42809",
        fmt::format("OVER specified, but {} is not a window function nor an aggregate function",
                    name),
        call.location);
  }
  if (!out.arguments.empty() || call.agg_star) return out;
  return Refuse("42809",
                fmt::format("{}(*) must be used to call a parameterless aggregate function", name),
                call.location);
}

SqlResult<ExprPtr> Binder::BindWindow(const PgQuery__FuncCall& call) {
  const std::string_view name = LastWord(COT_NODES(&call, funcname));
  if (!level_->clause.empty()) {
    return Refuse("42P20", fmt::format("window functions are not allowed in {}", level_->clause),
                  call.location);
  }
  if (call.agg_distinct || call.n_agg_order > 0) {
    return Refuse("0A000", "DISTINCT and ORDER BY are not implemented for window functions",
                  call.location);
  }
  WindowCall out;
  Oid type = 0;
  const DottedName words = DottedNameOf(COT_NODES(&call, funcname));
  COT_TRY(CheckQualifier(*context_->names, words));
  bool built_in = MayNameBuiltIn(words) &&
                  (IsOneOf(name, kCounting) || IsOneOf(name, kShares) || IsOneOf(name, kTaking));
  RoutineBinder::Written written;
  if (built_in) {
    COT_ASSIGN(written, RoutineBinder(*this).BindArguments(call));
    built_in = !IsWindowFunctionHidden(written.signature, *context_->names);
  }
  if (built_in) {
    out.name = name;
    if (!written.signature.names.empty() || call.func_variadic)
      return std::unexpected(At(NoSuchFunction(written.signature), call.location));
    out.arguments = std::move(written.values);
    COT_ASSIGN(type, TypeWindowFunction(call, &out.arguments));
  } else {
    COT_ASSIGN(out, BindWindowAggregate(call));
    type = out.call.result;
  }
  COT_TRY(CheckNoSets(out.arguments, "window function calls"));
  if (call.agg_filter != nullptr) {
    COT_ASSIGN(ExprPtr filter, BindBool(call.agg_filter, "FILTER"));
    out.filter.push_back(std::move(filter));
    COT_TRY(CheckNoSets(out.filter, "FILTER"));
  }
  COT_ASSIGN(const Derivation collation,
             CollationBinder(*this).ApplyToAggregate(&out.call, &out.arguments));
  COT_ASSIGN(ExprPtr result, BindWindowed(call, std::move(out), type));
  result->collation = collation;
  return result;
}

SqlResult<ExprPtr> Binder::BindWindowed(const PgQuery__FuncCall& call, WindowCall what, Oid type) {
  const PgQuery__WindowDef* definition = call.over;
  if (*definition->name != '\0') {
    const auto named = level_->window_names.find(std::string_view(definition->name));
    if (named == level_->window_names.end()) {
      return Refuse("42704", fmt::format("window \"{}\" does not exist", definition->name),
                    definition->location);
    }
    definition = named->second;
  }
  QueryLevel::WindowSet set;
  COT_TRY(BindWindowKeys(*definition, &set));
  const auto has_window = [&](const ExprPtr& e) {
    return level_->Has(*e, QueryLevel::Computed::kWindow);
  };
  if (std::ranges::any_of(what.arguments, has_window) || std::ranges::any_of(set.keys, has_window))
    return Refuse("42P20", "window function calls cannot be nested", call.location);
  COT_ASSIGN(what.frame, BindFrame(*definition, set));
  what.place = NewPlace(QueryLevel::Computed::kWindow);
  const int place = what.place;
  auto known = std::ranges::find(level_->windows, set.text, &QueryLevel::WindowSet::text);
  if (known == level_->windows.end()) {
    level_->windows.push_back(std::move(set));
    known = std::prev(level_->windows.end());
  }
  known->calls.push_back(std::move(what));
  return Expr::Slot(place, type, -1, std::string(LastWord(COT_NODES(&call, funcname))));
}

SqlStatus Binder::BindWindowKeys(const PgQuery__WindowDef& definition, QueryLevel::WindowSet* out) {
  COT_TRY(CheckStack());
  COT_ASSIGN(const PgQuery__WindowDef* const base, BaseOf(definition));
  if (base != nullptr) COT_TRY(BindWindowKeys(*base, out));
  for (const Node* node : COT_NODES(&definition, partition_clause)) {
    COT_ASSIGN(ExprPtr key, Bind(node));
    COT_ASSIGN(key, Settle(std::move(key)));
    COT_TRY(EqualityOf(0, key->type));
    COT_ASSIGN(key, CollationBinder(*this).KeyOf(std::move(key), CollationBinder::Use::kEquality));
    out->text += "P" + TextOf(*key);
    out->partition.push_back({.column = static_cast<int>(out->keys.size()), .type = key->type});
    out->keys.push_back(std::move(key));
  }
  for (const Node* node : COT_NODES(&definition, order_clause)) {
    COT_ASSIGN(ExprPtr key, Bind(node->sort_by->node));
    COT_ASSIGN(key, Settle(std::move(key)));
    COT_ASSIGN(key, CollationBinder(*this).KeyOf(std::move(key), CollationBinder::Use::kOrder));
    COT_ASSIGN(const SortKey sort,
               KeyOf(*node->sort_by, static_cast<int>(out->keys.size()), key->type));
    out->text += fmt::format("O{}{}{}", sort.descending, sort.nulls_first, TextOf(*key));
    out->order.push_back(sort);
    out->keys.push_back(std::move(key));
  }
  return {};
}

SqlResult<ExprPtr> Binder::BindOffset(const Node* offset, std::string_view unit) {
  const std::string_view clause = std::exchange(level_->clause, unit);
  COT_ASSIGN(ExprPtr value, Bind(offset));
  level_->clause = clause;
  bool fixed = true;
  ForEachPlace(*value, [&](Place place) { fixed = fixed && place.depth > 0; });
  if (fixed) return value;
  return Refuse("42P10", fmt::format("argument of {} must not contain variables", unit));
}

SqlResult<ExprPtr> Binder::BindRangeLimit(const Node* offset, const ExprPtr& key, bool subtract,
                                          bool lowest, int location) {
  if (offset == nullptr) return ExprPtr();
  COT_ASSIGN(ExprPtr by, BindOffset(offset, "RANGE"));
  const Oid type = RangeOffsetType(key->type, TypeOf(*by));
  if (type == 0) {
    return Refuse("0A000",
                  fmt::format("RANGE with offset PRECEDING/FOLLOWING is not supported for column "
                              "type {} and offset type {}",
                              FormatType(key->type, -1), FormatType(TypeOf(*by), -1)),
                  location);
  }
  COT_ASSIGN(by, Coerce(std::move(by), type, -1, CastContext::kImplicit));
  COT_ASSIGN(ExprPtr from, Coerce(std::make_shared<Expr>(*key), WidenedForRange(key->type, type),
                                  -1, CastContext::kImplicit));
  Let let;
  by = let.Share(std::move(by));
  from = let.Share(std::move(from));
  const auto literal = [](std::string_view text) {
    return Expr::Constant(type_oid::kUnknown, Datum::Text(text));
  };
  COT_ASSIGN(ExprPtr limit, OperateByType(subtract ? "-" : "+", from, by, location));
  const Oid result = limit->type;
  Exprs valid;
  COT_ASSIGN(valid.emplace_back(), OperateByType(">=", by, literal("0"), location));
  if (type == type_oid::kFloat8 || type == type_oid::kNumeric) {
    COT_ASSIGN(valid.emplace_back(), OperateByType("<>", by, literal("NaN"), location));
    // Infinity minus infinity is NaN, but as a limit it admits every number.
    Exprs cancel(2);
    COT_ASSIGN(cancel[0], OperateByType("=", by, literal("inf"), location));
    COT_ASSIGN(cancel[1], OperateByType("=", from, literal(subtract ? "inf" : "-inf"), location));
    COT_ASSIGN(ExprPtr open,
               Coerce(literal(lowest ? "-inf" : "inf"), result, -1, CastContext::kImplicit));
    limit = Expr::Make(Kind::kCase, result,
                       {Expr::Make(Kind::kAnd, type_oid::kBool, std::move(cancel)), open, limit});
  }
  ExprPtr condition = Expr::Make(Kind::kAnd, type_oid::kBool, std::move(valid));
  return std::move(let).In(Expr::Make(Kind::kCase, result, {condition, limit}));
}

SqlStatus Binder::BindRange(const PgQuery__WindowDef& definition, const QueryLevel::WindowSet& set,
                            WindowFrame* out) {
  if (set.order.size() != 1) {
    return Refuse("42P20",
                  "RANGE with offset PRECEDING/FOLLOWING requires exactly one ORDER BY column",
                  definition.location);
  }
  const SortKey& order = set.order[0];
  const ExprPtr key = DomainBinder(*this).ToBase(set.keys[static_cast<std::size_t>(order.column)]);
  const auto subtracts = [&](WindowFrame::Bound bound) {
    return (bound == WindowFrame::Bound::kPreceding) != order.descending;
  };
  COT_ASSIGN(out->begin_offset, BindRangeLimit(definition.start_offset, key, subtracts(out->begin),
                                               !order.descending, definition.location));
  COT_ASSIGN(out->end_offset, BindRangeLimit(definition.end_offset, key, subtracts(out->end),
                                             order.descending, definition.location));
  Exprs ends;
  for (const ExprPtr& end : {out->begin_offset, out->end_offset}) {
    if (end != nullptr) ends.push_back(end);
  }
  COT_ASSIGN(const Oid type, Common(ends, "RANGE"));
  out->value = std::make_shared<Expr>(*key);
  for (ExprPtr* const one : {&out->begin_offset, &out->end_offset, &out->value}) {
    if (*one == nullptr) continue;
    COT_ASSIGN(*one, Coerce(*one, type, -1, CastContext::kImplicit));
  }
  return {};
}

SqlResult<WindowFrame> Binder::BindFrame(const PgQuery__WindowDef& definition,
                                         const QueryLevel::WindowSet& set) {
  const auto options = static_cast<std::uint32_t>(definition.frame_options);
  WindowFrame out;
  if ((options & kExcludeCurrentRow) != 0) out.exclusion = WindowFrame::Exclusion::kCurrentRow;
  if ((options & kExcludeGroup) != 0) out.exclusion = WindowFrame::Exclusion::kGroup;
  if ((options & kExcludeTies) != 0) out.exclusion = WindowFrame::Exclusion::kTies;
  if ((options & kRows) != 0) out.unit = WindowFrame::Unit::kRows;
  if ((options & kGroups) != 0) out.unit = WindowFrame::Unit::kGroups;
  if (out.unit == WindowFrame::Unit::kGroups && set.order.empty())
    return Refuse("42P20", "GROUPS mode requires an ORDER BY clause", definition.location);
  static constexpr WindowFrame::Bound kBounds[] = {
      WindowFrame::Bound::kUnboundedPreceding, WindowFrame::Bound::kUnboundedFollowing,
      WindowFrame::Bound::kCurrent, WindowFrame::Bound::kPreceding, WindowFrame::Bound::kFollowing};
  std::uint32_t bit = kFirstBound;
  for (const WindowFrame::Bound bound : kBounds) {
    if ((options & bit) != 0) out.begin = bound;
    if ((options & bit << 1) != 0) out.end = bound;
    bit <<= 2;
  }
  const bool reaches = definition.start_offset != nullptr || definition.end_offset != nullptr;
  if (reaches && out.unit == WindowFrame::Unit::kRange) {
    COT_TRY(BindRange(definition, set, &out));
    return out;
  }
  for (const auto& [node, offset] : {std::pair(definition.start_offset, &out.begin_offset),
                                     std::pair(definition.end_offset, &out.end_offset)}) {
    if (node == nullptr) continue;
    COT_ASSIGN(*offset, BindOffset(node, (options & kRows) != 0 ? "ROWS" : "GROUPS"));
    COT_ASSIGN(*offset, Coerce(std::move(*offset), type_oid::kInt8, -1, CastContext::kImplicit));
  }
  return out;
}

logical::NodePtr Binder::PlanWindows(NodePtr plan) {
  for (QueryLevel::WindowSet& set : level_->windows) {
    logical::Query keyed = WithValues(std::move(plan), std::move(set.keys));
    logical::Node sort{.kind = logical::Kind::kSort, .inputs = {std::move(keyed.root)}};
    for (std::vector<SortKey>* const keys : {&set.partition, &set.order}) {
      for (SortKey& key : *keys) {
        key.column = keyed.outputs[static_cast<std::size_t>(key.column)]->place.slot;
        sort.keys.push_back(key);
      }
    }
    plan = logical::Make({.kind = logical::Kind::kWindow,
                          .inputs = {Make(std::move(sort))},
                          .partition = std::move(set.partition),
                          .keys = std::move(set.order),
                          .calls = std::move(set.calls)});
  }
  return plan;
}

}  // namespace coterie::sql
