#include "sql/plan/layout.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "sql/logical/expressions.h"

namespace coterie::sql {

namespace {
constexpr std::size_t kSearchedColumnsMax = 64;
}

int Layout::Add(ColumnId column) {
  if (const auto shared = shared_.find(column); shared != shared_.end()) return shared->second;
  if (columns_.size() >= kSearchedColumnsMax) places_[column] = width();
  columns_.push_back(column);
  return width() - 1;
}

Places Layout::Add(std::span<const ColumnId> columns) {
  const Places out{.first = width(), .count = static_cast<int>(columns.size())};
  for (const ColumnId column : columns) Add(column);
  return out;
}

int Layout::PlaceOf(ColumnId column) const {
  const auto searched = std::span(columns_).first(std::min(columns_.size(), kSearchedColumnsMax));
  if (const auto found = std::ranges::find(searched, column); found != searched.end())
    return static_cast<int>(found - searched.begin());
  if (const auto shared = shared_.find(column); shared != shared_.end()) return shared->second;
  const auto found = places_.find(column);
  return found == places_.end() ? -1 : found->second;
}

Place Layout::Find(ColumnId column) const {
  std::optional<Place> out;
  int depth = 0;
  for (const Layout* layout = this; layout != nullptr && !out; layout = layout->outer_, ++depth) {
    if (const int slot = layout->PlaceOf(column); slot >= 0) out = {.depth = depth, .slot = slot};
  }
  // A column that no step has made ends the statement with XX000 (guard.h), and not the process.
  return out.value();
}

ExprPtr Layout::Lower(const ExprPtr& e) {
  if (e == nullptr) return e;
  if (e->kind == Expr::Kind::kSubquery) return LowerSubquery(e);
  if (e->kind != Expr::Kind::kSlot)
    return MapArguments(e, [this](const ExprPtr& argument) { return Lower(argument); });
  const Place place = Find(e->place.slot);
  if (place == e->place) return e;
  auto out = std::make_shared<Expr>(*e);
  out->place = place;
  return out;
}

ExprPtr Layout::LowerSubquery(const ExprPtr& subquery) {
  ExprPtr& out = subquery->constant ? constants_[subquery->query->id] : subqueries_[subquery];
  if (out != nullptr) return out;
  out = std::make_shared<Expr>(*subquery);
  out->query = nullptr;
  out->plan = plan_subquery_(*subquery, *this);
  out->place = {};
  out->captures.clear();
  subquery->query->root->outer.ForEach(
      [&](ColumnId column) { out->captures.push_back(Find(column)); });
  return out;
}

std::vector<ExprPtr> Layout::Lower(std::span<const ExprPtr> expressions) {
  std::vector<ExprPtr> out;
  out.reserve(expressions.size());
  for (const ExprPtr& one : expressions) out.push_back(Lower(one));
  return out;
}

std::vector<SortKey> Layout::AtPlaces(std::vector<SortKey> keys) const {
  for (SortKey& key : keys) key.column = PlaceOf(key.column);
  return keys;
}

Condition Layout::LowerCondition(std::span<const ExprPtr> conjuncts) {
  std::vector<ExprPtr> out;
  for (const bool with_subquery : {false, true}) {
    for (const ExprPtr& one : conjuncts) {
      if (HasSubquery(*one) == with_subquery) out.push_back(Lower(one));
    }
  }
  return Joined(std::move(out));
}

}  // namespace coterie::sql
