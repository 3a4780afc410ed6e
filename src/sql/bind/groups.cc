#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/collation_binder.h"
#include "sql/bind/row_markers.h"
#include "sql/catalog/collations.h"
#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/types/collation/collated.h"
#include "sql/types/type.h"

namespace coterie::sql {

using Kind = Expr::Kind;

namespace {
constexpr std::size_t kSetsMax = 4096;
constexpr std::size_t kGroupingMax = 31;

bool HasExplicitCollation(const Expr& e) {
  return DerivationOf(e).strength == Derivation::Strength::kExplicit;
}

/// QueryLevel::Has, also looking into the arguments of its set-returning functions.
bool HasInSets(const QueryLevel& level, const Expr& e, QueryLevel::Computed what) {
  std::set<Place> used;
  const auto use = [&](Place place) { used.insert(place); };
  if (!level.sets.empty()) ForEachPlace(e, use);
  for (auto set = level.sets.rbegin(); set != level.sets.rend(); ++set) {
    if (!used.contains({.depth = 0, .slot = set->place})) continue;
    if (level.Has(*set->call, what)) return true;
    ForEachPlace(*set->call, use);
  }
  return level.Has(e, what);
}

bool AreAlikeTrees(const logical::Node& a, const logical::Node& b);

/// Whether both may come from the same text. Each binding of a subquery takes new column ids, so
/// columns are compared by name.
bool AreAlikeValues(const ExprPtr& a, const ExprPtr& b) {
  if (a == nullptr || b == nullptr) return a == b;
  if (a->kind != b->kind || a->type != b->type) return false;
  if (a->kind == Kind::kSlot) return a->name == b->name && a->place.depth == b->place.depth;
  if (a->kind == Kind::kConstant) return IsSame(*a, *b);
  if (a->kind == Kind::kSubquery)
    return AreAlikeTrees(*a->query->root, *b->query->root) &&
           std::ranges::equal(a->query->outputs, b->query->outputs, AreAlikeValues);
  return a->call.function == b->call.function &&
         (a->kind != Kind::kField || a->place == b->place) && a->comparison == b->comparison &&
         (a->kind != Kind::kSession || a->session->name == b->session->name) &&
         std::ranges::equal(a->arguments, b->arguments, AreAlikeValues);
}

bool AreAlikeTrees(const logical::Node& a, const logical::Node& b) {
  const auto call_of = [](const AggregateCall& one) {
    return std::pair(one.call.aggregate->oid, one.distinct);
  };
  const auto order_of = [](const SortKey& key) {
    return std::pair(key.descending, key.nulls_first);
  };
  if (a.kind != b.kind || a.join != b.join || a.operation != b.operation || a.all != b.all ||
      !std::ranges::equal(a.aggregates, b.aggregates, {}, call_of, call_of) ||
      !std::ranges::equal(a.keys, b.keys, {}, order_of, order_of)) {
    return false;
  }
  if (a.scan != nullptr && a.scan->table->oid() != b.scan->table->oid()) return false;
  const auto values_of = [](const logical::Node& node) {
    logical::Exprs all;
    ForEachExpression(node, [&all](const ExprPtr& one) { all.push_back(one); });
    return all;
  };
  return std::ranges::equal(values_of(a), values_of(b), AreAlikeValues) &&
         std::ranges::equal(a.inputs, b.inputs,
                            [](const auto& x, const auto& y) { return AreAlikeTrees(*x, *y); });
}

/// Whether `e` repeats a key that has a subquery.
bool RepeatsSubqueryKey(const ExprPtr& e, std::span<const ExprPtr> keys) {
  return std::ranges::any_of(keys, [&e](const ExprPtr& key) {
    return HasSubquery(*key) && AreAlikeValues(e, WithoutSortKey(key)) &&
           ColumnsOf(*key).ContainsAll(ColumnsOf(*e));
  });
}

/// Whether the key is the column itself, or a whole row or a system column that is made of it.
bool KeyDeterminesColumn(const ExprPtr& key, ColumnId column) {
  const ExprPtr value = WithoutSortKey(key);
  const bool is_row = WithoutRowMarker(value)->names != nullptr;
  const bool is_system = value->type == type_oid::kTid ||
                         (value->kind == Kind::kCase && value->type == type_oid::kOid);
  return ColumnOf(*value) == column ||
         ((is_row || is_system) && ColumnsOf(*value).Contains(column));
}

std::unexpected<SqlError> TooManySets() {
  return Refuse("54001", fmt::format("too many grouping sets present (maximum {})", kSetsMax));
}
}  // namespace

/// The key's number. [PG15 SELECT, GROUP BY]: a number is a result's column, and a lone name that
/// of one unless FROM has it.
SqlResult<std::size_t> Binder::BindGroupKey(const Node* node, std::vector<Target>& targets,
                                            Exprs* keys) {
  ExprPtr key;
  if (node->node_case == COT_NODE(A_CONST) &&
      node->a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL) {
    const int position = node->a_const->ival->ival;
    if (position < 1 || static_cast<std::size_t>(position) > targets.size()) {
      return Refuse("42P10", fmt::format("GROUP BY position {} is not in select list", position),
                    node->a_const->location);
    }
    key = targets[static_cast<std::size_t>(position) - 1].value;
  } else if (node->node_case == COT_NODE(A_CONST)) {
    return Refuse("42601", "non-integer constant in GROUP BY", node->a_const->location);
  } else if (node->node_case == COT_NODE(COLUMN_REF) && node->column_ref->n_fields == 1) {
    const std::string_view name = WordOf(node->column_ref->fields[0]);
    COT_ASSIGN(const ExprPtr column, FindColumn(*level_, {}, name));
    const auto target = std::ranges::find(targets, name, &Target::name);
    if (column == nullptr && target != targets.end()) key = target->value;
    for (auto other = target; key != nullptr && other != targets.end(); ++other) {
      if (other->name == name && TextOf(*other->value) != TextOf(*key))
        return Refuse("42702", fmt::format("GROUP BY \"{}\" is ambiguous", name));
    }
  }
  if (key == nullptr) {
    const std::string_view clause = std::exchange(level_->clause, "GROUP BY");
    COT_ASSIGN(key, Bind(node));
    level_->clause = clause;
  }
  COT_ASSIGN(key, Settle(std::move(key)));
  if (HasInSets(*level_, *key, QueryLevel::Computed::kAggregate))
    return Refuse("42803", "aggregate functions are not allowed in GROUP BY");
  if (HasInSets(*level_, *key, QueryLevel::Computed::kWindow))
    return Refuse("42P20", "window functions are not allowed in GROUP BY");
  COT_TRY(EqualityOf(0, key->type));
  // Two output columns are two keys even if their expressions are equal: a grouping set may have
  // only one of them. An expression stands for the first output column that equals it.
  const std::string text = TextOf(*key);
  const auto is_same = [&](const ExprPtr& other) {
    return TextOf(*other) == text &&
           !AreInConflict(DerivationOf(*other).oid, DerivationOf(*key).oid);
  };
  const auto first = std::ranges::find_if(targets, is_same, &Target::value);
  const bool named = std::ranges::find(targets, key, &Target::value) != targets.end();
  if (first != targets.end() && !named) key = first->value;
  const auto known =
      first != targets.end() ? std::ranges::find(*keys, key) : std::ranges::find_if(*keys, is_same);
  if (known != keys->end()) return static_cast<std::size_t>(known - keys->begin());
  keys->push_back(std::move(key));
  return keys->size() - 1;
}

SqlResult<Binder::KeySets> Binder::BindGroupingSet(const Node* node, std::vector<Target>& targets,
                                                   Exprs* keys) {
  COT_TRY(CheckStack());
  if (node->node_case == COT_NODE(ROW_EXPR) &&
      node->row_expr->row_format == PG_QUERY__COERCION_FORM__COERCE_IMPLICIT_CAST) {
    std::vector<std::size_t> all;
    for (const Node* one : COT_NODES(node->row_expr, args)) {
      COT_ASSIGN(const KeySets inner, BindGroupingSet(one, targets, keys));
      all.insert(all.end(), inner[0].begin(), inner[0].end());
    }
    return KeySets{std::move(all)};
  }
  if (node->node_case != COT_NODE(GROUPING_SET)) {
    COT_ASSIGN(const std::size_t key, BindGroupKey(node, targets, keys));
    return KeySets{{key}};
  }
  const PgQuery__GroupingSet& set = *node->grouping_set;
  std::vector<KeySets> parts;
  std::size_t total = 0;
  for (const Node* one : COT_NODES(&set, content)) {
    COT_ASSIGN(KeySets part, BindGroupingSet(one, targets, keys));
    total += part.size();
    if (total > kSetsMax) return TooManySets();
    parts.push_back(std::move(part));
  }
  KeySets out;
  if (set.kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_EMPTY) return KeySets{{}};
  if (set.kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_SETS) {
    for (KeySets& part : parts) std::ranges::move(part, std::back_inserter(out));
    return out;
  }
  const bool cube = set.kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_CUBE;
  if (cube && parts.size() > 12)
    return Refuse("54011", "CUBE is limited to 12 elements", set.location);
  const std::size_t count = cube ? std::size_t{1} << parts.size() : parts.size() + 1;
  for (std::size_t n = count; n-- > 0;) {
    std::vector<std::size_t> one;
    for (std::size_t i = 0; i < parts.size(); ++i) {
      const bool in = cube ? (n >> (parts.size() - 1 - i) & 1) != 0 : i < n;
      if (in) one.insert(one.end(), parts[i][0].begin(), parts[i][0].end());
    }
    out.push_back(std::move(one));
  }
  return out;
}

SqlResult<Binder::Groups> Binder::BindGroups(const PgQuery__SelectStmt& select,
                                             std::vector<Target>& targets, bool having) {
  Groups out;
  const Nodes clause = COT_NODES(&select, group_clause);
  if (clause.empty() && !having && level_->aggregates.empty() && level_->groupings.empty())
    return out;
  KeySets sets = {{}};
  for (const Node* node : clause) {
    COT_ASSIGN(const KeySets more, BindGroupingSet(node, targets, &out.keys));
    if (sets.size() * more.size() > kSetsMax) return TooManySets();
    KeySets product;
    for (const auto& left : sets) {
      for (const auto& right : more) {
        product.push_back(left);
        product.back().insert(product.back().end(), right.begin(), right.end());
      }
    }
    sets = std::move(product);
  }
  if (sets.size() == 1) {  // every key counts, so equal ones need to be computed only once
    std::set<std::pair<std::string, Oid>> texts;
    std::erase_if(out.keys, [&](const ExprPtr& key) {
      return !texts.emplace(TextOf(*key), DerivationOf(*key).oid).second && !IsVolatile(*key);
    });
    out.sets.emplace_back(out.keys.size(), true);
    return out;
  }
  std::set<std::vector<bool>> seen;
  for (const std::vector<std::size_t>& set : sets) {
    std::vector<bool> has(out.keys.size());
    for (const std::size_t key : set) has[key] = true;
    if (!select.group_distinct || seen.insert(has).second) out.sets.push_back(std::move(has));
  }
  return out;
}

SqlStatus Binder::CollateGroups(Groups* groups) {
  for (std::size_t i = 0; i < groups->keys.size(); ++i) {
    const ExprPtr value = groups->keys[i];
    COT_ASSIGN(groups->keys[i],
               CollationBinder(*this).KeyOf(value, CollationBinder::Use::kEquality));
    if (groups->keys[i] == value) continue;
    const int place = NewPlace(QueryLevel::Computed::kAggregate);
    level_->aggregates.push_back(
        {.call = {.aggregate = &kFirstOfGroup, .arguments = {value->type}, .result = value->type},
         .arguments = {value},
         .own = 1,
         .place = place});
    ExprPtr& first = groups->values[i] = SlotFor(place, *value);
    if (groups->sets.size() == 1) continue;
    // It is NULL in the grouping sets that lack the key.
    const ExprPtr key = SlotFor(groups->first_place + static_cast<int>(i), *groups->keys[i]);
    first = Expr::Make(Kind::kCase, value->type,
                       {Expr::Make(Kind::kIsNotNull, type_oid::kBool, {key}), first});
  }
  return {};
}

SqlStatus Binder::Regroup(ExprPtr& e, const Groups& groups) {
  const auto itself = std::ranges::find(groups.keys, e);
  for (std::size_t i = 0; i < groups.keys.size(); ++i) {
    if (itself != groups.keys.end() && *itself != groups.keys[i]) continue;
    const auto value = groups.values.find(i);
    const bool is_collated = value != groups.values.end();
    if ((!is_collated && groups.keys[i]->kind != e->kind) || TextOf(*e) != groups.texts[i])
      continue;
    // GROUP BY x COLLATE c leaves x itself ungrouped.
    if (is_collated && HasExplicitCollation(*value->second) && !HasExplicitCollation(*e)) continue;
    ExprPtr key = is_collated ? WithCollation(value->second, DerivationOf(*e))
                              : SlotFor(groups.first_place + static_cast<int>(i), *e);
    e = std::move(key);
    return {};
  }
  if (e->kind == Kind::kSlot && e->place.depth == 0 && !groups.free.contains(e->place.slot)) {
    std::string name = e->name;
    for (const Source& source : level_->sources) {
      const int at = e->place.slot - source.places.first;
      if (at >= 0 && at < source.places.count && !source.name.empty())
        name = source.name + "." + e->name;
    }
    return Refuse("42803",
                  fmt::format("column \"{}\" must appear in the GROUP BY clause or be used in "
                              "an aggregate function",
                              name),
                  e->location);
  }
  if (groups.sets.size() == 1 && RepeatsSubqueryKey(e, groups.keys)) return {};
  for (const Place place : e->captures) {
    if (place.depth != 0 || groups.free.contains(place.slot)) continue;
    const auto determines = [&](const ExprPtr& key) {
      return KeyDeterminesColumn(key, place.slot);
    };
    const bool is_in_key = groups.in_keys.contains(place.slot);
    if (std::ranges::none_of(groups.keys, determines) &&
        !(is_in_key && RepeatsSubqueryKey(e, groups.keys))) {
      return Refuse("42803", "subquery uses an ungrouped column from the outer query", e->location);
    }
    // It sees the group's first row, where a set clears only the keys that are plain columns.
    const auto is_it = [&](const ExprPtr& key) {
      return key->kind == Kind::kSlot && key->place == place;
    };
    if (groups.sets.size() > 1 && std::ranges::none_of(groups.keys, is_it)) {
      return Refuse(
          "0A000",
          "a subquery or SQL function over an expression of a grouping set is not supported",
          e->location);
    }
  }
  if (e->arguments.empty()) return {};
  COT_TRY(CheckStack());
  auto own = std::make_shared<Expr>(*e);                       // others may share it
  const std::size_t first = WithoutRowMarker(e) == e ? 0 : 1;  // the query did not name the marker
  for (ExprPtr& argument : std::span(own->arguments).subspan(first))
    COT_TRY(Regroup(argument, groups));
  e = std::move(own);
  return {};
}

SqlResult<logical::NodePtr> Binder::PlanGroups(Groups groups, NodePtr plan, ExprPtr having,
                                               std::vector<Target>* targets) {
  if (groups.sets.empty()) return plan;
  groups.first_place = ids_->Take(static_cast<int>(groups.keys.size()));
  for (const ExprPtr& key : groups.keys) {
    groups.texts.push_back(TextOf(*key));
    ForEachPlace(*key, [&](Place place) {
      if (place.depth == 0) groups.in_keys.insert(place.slot);
    });
  }
  COT_TRY(CollateGroups(&groups));
  for (std::size_t i = 0; i < groups.keys.size(); ++i)
    groups.free.insert(groups.first_place + static_cast<int>(i));
  for (const auto& [place, what] : level_->computed) groups.free.insert(place);
  // A table's columns follow from its primary key.
  for (const Source& source : level_->sources) {
    const catalog::Index* const primary =
        source.table == nullptr ? nullptr : ImmediatePrimaryKey(*source.table);
    if (primary == nullptr) continue;
    const bool whole = std::ranges::all_of(primary->parts(), [&](const catalog::IndexPart& part) {
      const int place = source.places.first + static_cast<int>(part.column()) - 1;
      const auto key = std::ranges::find_if(groups.keys, [&](const ExprPtr& one) {
        // Under another collation, a group may hold several rows of the table.
        const bool is_own =
            !IsSortKey(*one) ||
            (part.has_sort_key() && one->arguments[1]->value.text() == part.sort_key().locale());
        const Expr& value = *WithoutSortKey(one);
        return is_own && value.kind == Kind::kSlot &&
               value.place == Place{.depth = 0, .slot = place};
      });
      const auto at = static_cast<std::size_t>(key - groups.keys.begin());
      return key != groups.keys.end() &&
             std::ranges::all_of(groups.sets, [&](const auto& set) { return set[at]; });
    });
    for (int i = 0; whole && i < source.places.count + logical::kHiddenColumns; ++i)
      groups.free.insert(source.places.first + i);
    if (whole && source.marker != nullptr) groups.free.insert(source.marker->place.slot);
  }
  for (Target& target : *targets) COT_TRY(Regroup(target.value, groups));
  if (having != nullptr) COT_TRY(Regroup(having, groups));
  for (QueryLevel::SetCall& set : level_->sets) {
    if (set.call != nullptr) COT_TRY(Regroup(set.call, groups));
  }
  for (QueryLevel::WindowSet& set : level_->windows) {
    for (ExprPtr& key : set.keys) COT_TRY(Regroup(key, groups));
    for (WindowCall& call : set.calls) {
      for (ExprPtr& argument : call.arguments) COT_TRY(Regroup(argument, groups));
      for (ExprPtr& filter : call.filter) COT_TRY(Regroup(filter, groups));
      WindowFrame& frame = call.frame;
      for (ExprPtr* const one : {&frame.begin_offset, &frame.end_offset, &frame.value}) {
        if (*one != nullptr) COT_TRY(Regroup(*one, groups));
      }
    }
  }
  logical::Node group{.kind = logical::Kind::kGroup, .inputs = {std::move(plan)}};
  COT_ASSIGN(group.groupings, PlanGroupings(groups));
  for (std::size_t i = 0; i < groups.keys.size(); ++i)
    group.columns.push_back(groups.first_place + static_cast<int>(i));
  group.values = std::move(groups.keys);
  group.sets = std::move(groups.sets);
  group.aggregates = std::move(level_->aggregates);
  return MakeFilter(Make(std::move(group)), having == nullptr ? Exprs() : Exprs{having});
}

SqlResult<ExprPtr> Binder::BindGrouping(const PgQuery__GroupingFunc& grouping) {
  if (!level_->clause.empty()) {
    return Refuse("42803", fmt::format("grouping operations are not allowed in {}", level_->clause),
                  grouping.location);
  }
  if (grouping.n_args > kGroupingMax)
    return Refuse("54023", "GROUPING must have fewer than 32 arguments", grouping.location);
  QueryLevel::Grouping out{.place = -1, .location = grouping.location};
  COT_ASSIGN(out.arguments, BindAll(COT_NODES(&grouping, args)));
  for (const ExprPtr& argument : out.arguments) out.text += TextOf(*argument) + ",";
  auto known = std::ranges::find(level_->groupings, out.text, &QueryLevel::Grouping::text);
  if (known == level_->groupings.end()) {
    out.place = NewPlace(QueryLevel::Computed::kAggregate);
    known = level_->groupings.insert(known, std::move(out));
  }
  return Expr::Slot(known->place, type_oid::kInt4, -1, "grouping");
}

SqlResult<std::vector<GroupingCall>> Binder::PlanGroupings(const Groups& groups) {
  std::vector<GroupingCall> out;
  for (const QueryLevel::Grouping& grouping : level_->groupings) {
    std::vector<std::size_t>& keys = out.emplace_back(GroupingCall{.place = grouping.place}).keys;
    for (const ExprPtr& argument : grouping.arguments) {
      const auto key = std::ranges::find(groups.texts, TextOf(*argument));
      if (key == groups.texts.end()) {
        return Refuse("42803",
                      "arguments to GROUPING must be grouping expressions of the associated query "
                      "level",
                      grouping.location);
      }
      keys.push_back(static_cast<std::size_t>(key - groups.texts.begin()));
    }
  }
  return out;
}

}  // namespace coterie::sql
