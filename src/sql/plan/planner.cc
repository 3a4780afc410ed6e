#include "sql/plan/planner.h"

#include <algorithm>
#include <set>
#include <utility>

#include "sql/plan/access.h"

namespace coterie::sql {

namespace {

using Kind = Expr::Kind;
using Exprs = std::vector<ExprPtr>;
using Set = std::set<int>;

void Collect(const ExprPtr& e, Exprs* out) {
  if (e->kind != Kind::kAnd) return out->push_back(e);
  for (const ExprPtr& argument : e->arguments) Collect(argument, out);
}

std::vector<Places> PlacesOf(const QueryLevel& level, const FromItem& item) {
  if (item.kind != FromItem::Kind::kJoin) {
    std::vector<Places> out = {level.sources[static_cast<std::size_t>(item.source)].places};
    if (item.key_place >= 0) out.push_back({.first = item.key_place, .count = 1});
    return out;
  }
  std::vector<Places> out = PlacesOf(level, *item.left);
  std::ranges::move(PlacesOf(level, *item.right), std::back_inserter(out));
  return out;
}

Set SetOf(const std::vector<Places>& places) {
  Set out;
  for (const Places& some : places) {
    for (int i = 0; i < some.count; ++i) out.insert(some.first + i);
  }
  return out;
}

void CollectNeeds(const FromItem& item, Set* out) {
  out->insert(item.needs.begin(), item.needs.end());
  if (item.kind != FromItem::Kind::kJoin) return;
  CollectNeeds(*item.left, out);
  CollectNeeds(*item.right, out);
}

/// Places outside of the item that it refers to laterally.
Set NeedsOf(const QueryLevel& level, const FromItem& item) {
  Set out;
  CollectNeeds(item, &out);
  if (out.empty()) return out;
  for (const int place : SetOf(PlacesOf(level, item))) out.erase(place);
  return out;
}

Set Union(Set a, const Set& b) {
  a.insert(b.begin(), b.end());
  return a;
}

/// Takes those out that rest on the places alone.
Exprs TakeRestingOn(const Set& places, Exprs* conditions) {
  Exprs out;
  std::erase_if(*conditions, [&](const ExprPtr& one) {
    if (!RestsOn(*one, places)) return false;
    out.push_back(one);
    return true;
  });
  return out;
}

PlanPtr Filtered(PlanPtr plan, Exprs conditions) {
  if (conditions.empty()) return plan;
  auto filter = std::make_shared<Filter>();
  filter->inner = std::move(plan);
  filter->condition = Joined(std::move(conditions));
  return filter;
}

struct Planned {
  PlanPtr plan;
  double rows = 1;
};

class Planner {
 public:
  Planner(const QueryLevel& level, const Database& database) : level_(level), database_(database) {}

  /// `known`: places that have their values when the plan is opened. What is left of `conditions`
  /// cannot be checked here.
  Planned Plan(FromItem& item, Exprs* conditions, const Set& known) {
    if (item.kind != FromItem::Kind::kJoin) return PlanLeaf(item, conditions, known);
    if (item.join != HashJoin::Kind::kInner) return PlanOuter(item, conditions, known);
    std::vector<FromItem*> units;
    Flatten(item, &units, conditions);
    return PlanInner(std::move(units), conditions, known);
  }

 private:
  static void Flatten(FromItem& item, std::vector<FromItem*>* units, Exprs* conditions) {
    if (item.kind != FromItem::Kind::kJoin || item.join != HashJoin::Kind::kInner) {
      return units->push_back(&item);
    }
    Flatten(*item.left, units, conditions);
    Flatten(*item.right, units, conditions);
    for (const ExprPtr& condition : item.conditions) Collect(condition, conditions);
  }

  double RowsOf(const Source& source) const {
    if (source.table == nullptr) return 500;
    if (source.table->is_system()) return 200;
    return static_cast<double>(database_.RowsOf(source.table->stored.storage()));
  }

  Planned PlanLeaf(FromItem& item, Exprs* conditions, const Set& known) {
    const Source& source = level_.sources[static_cast<std::size_t>(item.source)];
    const Set own = Union(known, SetOf(PlacesOf(level_, item)));
    Exprs mine = TakeRestingOn(own, conditions);
    if (item.kind == FromItem::Kind::kTable && !source.table->is_system()) {
      return PlanTable(item, source, std::move(mine), known);
    }
    const double rows = std::max(1.0, RowsOf(source) * (mine.empty() ? 1 : 0.1));
    if (item.kind == FromItem::Kind::kTable) {
      auto scan = std::make_shared<SystemScan>();
      scan->table = source.table;
      scan->places = source.places;
      scan->condition = Joined(std::move(mine));
      return {.plan = std::move(scan), .rows = rows};
    }
    if (item.kind == FromItem::Kind::kQuery) {
      auto scan = std::make_shared<QueryScan>();
      scan->query = item.query;
      scan->places = source.places;
      scan->alias = source.name;
      scan->condition = Joined(std::move(mine));
      return {.plan = std::move(scan), .rows = rows};
    }
    auto scan = std::make_shared<FunctionScan>();
    scan->calls = item.calls;
    scan->places = source.places;
    scan->ordinality = item.ordinality;
    scan->condition = Joined(std::move(mine));
    return {.plan = std::move(scan), .rows = rows};
  }

  Planned PlanTable(const FromItem& item, const Source& source, Exprs conditions,
                    const Set& known) {
    Access access = ChooseAccess(source, conditions, known, RowsOf(source));
    auto scan = std::make_shared<TableScan>();
    scan->table = source.table;
    scan->places = source.places;
    scan->columns = source.used.empty() ? 0 : *source.used.rbegin() + 1;
    scan->key_place = item.key_place;
    scan->alias = source.name;
    if (access.may_be_wide) {
      const auto sequential = std::make_shared<TableScan>(*scan);
      sequential->condition = Joined(conditions);
      scan->sequential = sequential;
    }
    scan->index = access.index;
    scan->part_types = std::move(access.part_types);
    scan->bounds = std::move(access.bounds);
    scan->unique = access.unique;
    scan->covered = access.covered;
    Exprs rest;
    for (std::size_t i = 0; i < conditions.size(); ++i) {
      if (!access.used.contains(i)) rest.push_back(std::move(conditions[i]));
    }
    const double rows = std::max(1.0, access.rows * (rest.empty() ? 1 : 0.3));
    scan->condition = Joined(std::move(rest));
    return {.plan = std::move(scan), .rows = rows};
  }

  /// How many rows each row so far meets, and what an index takes to find them; 0: none does.
  struct Step {
    double fan = 0;
    double lookup = 0;
  };
  Step Weigh(const FromItem& item, const Exprs& conditions, const Set& known) const {
    const Set own = SetOf(PlacesOf(level_, item));
    if (item.kind == FromItem::Kind::kTable) {
      const Source& source = level_.sources[static_cast<std::size_t>(item.source)];
      const double rows = RowsOf(source);
      if (!source.table->is_system()) {
        const Access with = ChooseAccess(source, conditions, known, rows);
        const Access alone = ChooseAccess(source, conditions, {}, rows);
        if (with.cost < alone.cost) return {.fan = with.rows, .lookup = with.cost};
        return {.fan = alone.rows * (IsJoined(own, conditions, known) ? 0.05 : 1)};
      }
    }
    return {.fan = 500 * (IsJoined(own, conditions, known) ? 0.05 : 1)};
  }

  static bool IsJoined(const Set& own, const Exprs& conditions, const Set& known) {
    return std::ranges::any_of(conditions, [&](const ExprPtr& one) {
      bool inside = false, outside = false, unknown = false;
      ForEachPlace(*one, [&](Place place) {
        if (place.depth != 0) return;
        (own.contains(place.slot) ? inside : known.contains(place.slot) ? outside : unknown) = true;
      });
      return inside && outside && !unknown;
    });
  }

  Planned PlanInner(std::vector<FromItem*> units, Exprs* conditions, const Set& known) {
    Planned all;
    Set have = known;
    while (!units.empty()) {
      // The first can always go next: lateral references point to the left.
      constexpr std::size_t kCandidatesMax = 64;
      std::size_t best = 0;
      Step step = Weigh(*units[0], *conditions, have);
      for (std::size_t i = 1; i < std::min(units.size(), kCandidatesMax); ++i) {
        if (!std::ranges::includes(have, NeedsOf(level_, *units[i]))) continue;
        const Step one = Weigh(*units[i], *conditions, have);
        if (one.fan < step.fan) best = i, step = one;
      }
      FromItem& next = *units[best];
      units.erase(units.begin() + static_cast<std::ptrdiff_t>(best));
      all = all.plan == nullptr
                ? Plan(next, conditions, have)
                : Join(std::move(all), next, HashJoin::Kind::kInner, conditions, have, step.lookup);
      have.merge(SetOf(PlacesOf(level_, next)));
      all.plan = Filtered(std::move(all.plan), TakeRestingOn(have, conditions));
    }
    return all;
  }

  Planned PlanOuter(FromItem& item, Exprs* conditions, const Set& known) {
    const Set left_places = SetOf(PlacesOf(level_, *item.left));
    Exprs on;
    for (const ExprPtr& condition : item.conditions) Collect(condition, &on);
    // What WHERE says of the side that keeps all of its rows is checked there.
    Exprs pushed;
    if (item.join == HashJoin::Kind::kLeft)
      pushed = TakeRestingOn(Union(known, left_places), conditions);
    Planned left = Plan(*item.left, &pushed, known);
    left.plan = Filtered(std::move(left.plan), std::move(pushed));
    Set have = Union(known, left_places);
    const Step step = item.join == HashJoin::Kind::kLeft ? Weigh(*item.right, on, have) : Step();
    Planned out = Join(std::move(left), *item.right, item.join, &on, have, step.lookup);
    have.merge(SetOf(PlacesOf(level_, *item.right)));
    return out;
  }

  /// For a left or full join all of `conditions` are ON's, and used up. `lookup`: see Step.
  Planned Join(Planned left, FromItem& right, HashJoin::Kind kind, Exprs* conditions,
               const Set& have, double lookup) {
    const std::vector<Places> places = PlacesOf(level_, right);
    const Set own = SetOf(places);
    const double rows = left.rows;
    // The sides of a full join do not refer to each other, only to what was known before it.
    const bool full = kind == HashJoin::Kind::kFull;
    const Set needs = NeedsOf(level_, right);
    const bool tied = !full && !needs.empty();
    const bool few =
        right.kind == FromItem::Kind::kTable && lookup > 0 &&
        rows * lookup <=
            std::max(1.0, RowsOf(level_.sources[static_cast<std::size_t>(right.source)])) +
                kRequestCost;
    if (tied || few) {
      auto loop = std::make_shared<LoopJoin>();
      Planned inner = Plan(right, conditions, have);
      loop->left = std::move(left.plan);
      loop->right = std::move(inner.plan);
      loop->outer = kind == HashJoin::Kind::kLeft;
      if (loop->outer) loop->condition = Joined(std::exchange(*conditions, {}));
      return {.plan = std::move(loop), .rows = std::max(1.0, rows * inner.rows)};
    }
    auto join = std::make_shared<HashJoin>();
    join->kind = kind;
    TakeKeys(conditions, have, own, join.get());
    Exprs inside;
    if (!full) inside = TakeRestingOn(own, conditions);
    Planned inner = Plan(right, &inside, needs);
    if (!inside.empty()) std::ranges::move(inside, std::back_inserter(*conditions));
    join->left = std::move(left.plan);
    join->right = std::move(inner.plan);
    join->right_places = places;
    Exprs rest = kind == HashJoin::Kind::kInner ? TakeRestingOn(Union(have, own), conditions)
                                                : std::exchange(*conditions, {});
    join->condition = Joined(std::move(rest));
    const double fan = join->left_keys.empty() ? inner.rows : std::max(0.1, inner.rows * 0.05);
    return {.plan = std::move(join), .rows = std::max(1.0, rows * fan)};
  }

  static void TakeKeys(Exprs* conditions, const Set& have, const Set& own, HashJoin* join) {
    std::erase_if(*conditions, [&](const ExprPtr& one) {
      if (one->kind != Kind::kCompare || one->comparison != Comparison::kEqual) return false;
      for (const std::size_t side : {0, 1}) {
        const ExprPtr& a = one->arguments[side];
        const ExprPtr& b = one->arguments[1 - side];
        if (RestsOn(*a, {}) || RestsOn(*b, {}) || !RestsOn(*a, have) || !RestsOn(*b, own)) continue;
        join->left_keys.push_back(a);
        join->right_keys.push_back(b);
        join->key_types.push_back(one->compared);
        return true;
      }
      return false;
    });
  }

  const QueryLevel& level_;
  const Database& database_;
};

}  // namespace

Exprs Conjuncts(Exprs conditions) {
  Exprs out;
  for (const ExprPtr& one : conditions) Collect(one, &out);
  return out;
}

Condition Joined(Exprs conjuncts) {
  if (conjuncts.size() <= 1) return conjuncts;
  return {Expr::Make(Kind::kAnd, 16, std::move(conjuncts))};
}

PlanPtr PlanFrom(const QueryLevel& level, FromItemPtr from, Exprs conditions,
                 const Database& database) {
  conditions = Conjuncts(std::move(conditions));
  if (from == nullptr) {
    auto one = std::make_shared<OneRow>();
    one->condition = Joined(std::move(conditions));
    return one;
  }
  Planned all = Planner(level, database).Plan(*from, &conditions, {});
  return Filtered(std::move(all.plan), std::move(conditions));
}

}  // namespace coterie::sql
