#include "sql/plan/scan_steps.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "sql/logical/expressions.h"
#include "sql/types/type.h"

namespace coterie::sql::indexing {

namespace {

using Drafts = std::vector<std::shared_ptr<TableScan>>;

/// The ids of a scan's columns, and those that steps above look at.
struct ScanColumns {
  ColumnId first;
  int width;
  ColumnId key;
  ColumnId version;
  ColumnSet needed;
};

void TrimEntryValues(std::vector<TableScan::EntryValue>* values) {
  while (!values->empty() && values->back().place < 0) values->pop_back();
}

/// Says where the values of an entry go. `wanted`: columns of the table.
void MapEntryValues(const ColumnSet& wanted, ColumnId first, TableScan* scan) {
  ColumnSet mapped;
  const auto place_of = [&](int column) {
    if (column < 0 || !wanted.Contains(first + column) || mapped.Contains(column)) return -1;
    mapped.Add(column);
    const auto at = static_cast<std::size_t>(column);
    return at < scan->places.size() ? scan->places[at] : -1;
  };
  const std::span<const KeyPart> parts = scan->parts;
  const auto own = static_cast<std::size_t>(scan->index->parts_size());
  for (const KeyPart& part : parts.first(own))
    scan->entry_values.push_back({.type = part.type, .place = place_of(part.column)});
  for (const std::uint32_t column : scan->index->include()) {
    scan->entry_values.push_back(
        {.type = scan->table->types[column - 1], .place = place_of(static_cast<int>(column) - 1)});
  }
  for (const KeyPart& part : parts.subspan(own)) {
    scan->row_key_values.push_back(
        {.type = part.type, .place = IsExactInKey(part.type) ? place_of(part.column) : -1});
  }
  TrimEntryValues(&scan->entry_values);
  TrimEntryValues(&scan->row_key_values);
}

/// Gives places to the columns that are read, which are the same in all scans of a union.
void AddScanPlaces(const ScanColumns& columns, const Drafts& drafts, Layout& layout) {
  ColumnSet tested;
  for (const auto& draft : drafts) {
    tested.Add(ColumnsOf(draft->entry_condition));
    tested.Add(ColumnsOf(draft->condition));
    tested.Add(ColumnsOf(draft->recheck));
    if (draft->nearest) tested.Add(ColumnsOf(*draft->nearest->distance));
    if (!draft->inverted) continue;
    tested.Add(ColumnsOf(draft->inverted->shown));
    tested.Add(ColumnsOf(draft->inverted->whole_condition));
  }
  std::vector<int> places;
  std::vector<bool> outputs;
  for (int i = 0; i < columns.width; ++i) {
    const bool output = columns.key >= 0 || columns.needed.Contains(columns.first + i);
    if (!output && !tested.Contains(columns.first + i)) continue;
    places.resize(static_cast<std::size_t>(i), -1);
    outputs.resize(static_cast<std::size_t>(i));
    places.push_back(layout.Add(columns.first + i));
    outputs.push_back(output);
  }
  const int key_place = columns.key >= 0 ? layout.Add(columns.key) : -1;
  const int version_place = columns.version >= 0 ? layout.Add(columns.version) : -1;
  for (const auto& draft : drafts) {
    draft->places = places;
    draft->outputs = outputs;
    draft->key_place = key_place;
    draft->version_place = version_place;
  }
}

void FinishInvertedSearch(Layout& layout, TableScan* scan) {
  InvertedSearch& search = *scan->inverted;
  search.shown = layout.LowerCondition(search.shown);
  search.whole_condition = layout.LowerCondition(search.whole_condition);
  if (!search.needs_only_keys) return;
  const auto own = static_cast<std::size_t>(scan->index->parts_size());
  for (const KeyPart& part : std::span(scan->parts).subspan(own)) {
    const auto at = static_cast<std::size_t>(part.column);
    const bool is_wanted = at < scan->outputs.size() && scan->outputs[at];
    scan->row_key_values.push_back({.type = part.type, .place = is_wanted ? scan->places[at] : -1});
  }
  TrimEntryValues(&scan->row_key_values);
}

void FinishScan(const ScanColumns& columns, Layout& layout, TableScan* scan) {
  if (scan->inverted) FinishInvertedSearch(layout, scan);
  if (scan->nearest) scan->nearest->distance = layout.Lower(scan->nearest->distance);
  if (scan->covered) {
    ColumnSet wanted = ColumnsOf(scan->condition);
    wanted.Add(columns.needed);
    MapEntryValues(wanted, columns.first, scan);
  } else if (!scan->entry_condition.empty()) {
    MapEntryValues(ColumnsOf(scan->entry_condition), columns.first, scan);
  }
  for (ExprPtr& value : scan->bounds.values) value = layout.Lower(value);
  scan->entry_condition = layout.LowerCondition(scan->entry_condition);
  scan->condition = layout.LowerCondition(scan->condition);
  scan->recheck = layout.LowerCondition(scan->recheck);
}

}  // namespace

std::shared_ptr<TableScan> DraftScan(const ScanRequest& request,
                                     std::span<const ExprPtr> conditions, ScanChoice choice) {
  auto scan = MakeStep<TableScan>(std::max(choice.rows, 1.0), choice.cost);
  scan->table = request.scan.table;
  scan->alias = request.scan.alias;
  if (!choice.is_sequential()) {
    scan->index = choice.shape->index;
    for (const IndexShape::Part& part : choice.shape->parts) scan->parts.push_back(part.key);
  }
  scan->reverse = choice.order.reverse;
  scan->bounds = BoundsOfMatch(choice.match);
  if (choice.inverted) {
    InvertedMatch& match = *choice.inverted;
    const bool is_one_key = match.is_one_key();
    scan->bounds.values = std::move(match.values);
    scan->inverted = {.root = std::move(match.root),
                      .shown = std::move(match.conditions),
                      .whole_condition = {conditions.begin(), conditions.end()},
                      .is_one_key = is_one_key,
                      .needs_only_keys = match.needs_only_keys};
  }
  scan->unique = choice.match.unique;
  scan->covered = choice.covered;
  scan->ordered = !choice.order.keys.empty();
  scan->limited = std::isfinite(request.goal.wanted);
  scan->entry_condition = std::move(choice.entry_conditions);
  scan->condition = std::move(choice.conditions);
  if (!scan->inverted) return scan;
  for (const ExprPtr& one : conditions) {
    if (!IsVolatile(*one) && !HasSubquery(*one) && std::ranges::count(scan->condition, one) == 0)
      scan->recheck.push_back(one);
  }
  return scan;
}

void SetBuilder(const ScanRequest& request, Drafts drafts, Path* path) {
  ScanColumns ids{.first = request.scan.first,
                  .width = request.scan.width(),
                  .key = request.scan.key,
                  .version = request.scan.has_version ? request.scan.version() : -1,
                  .needed = request.goal.needed};
  path->build = [columns = std::move(ids), scans = std::move(drafts), rows = path->rows,
                 total = path->cost](Layout& layout) -> PlanPtr {
    AddScanPlaces(columns, scans, layout);
    for (const auto& scan : scans) FinishScan(columns, layout, scan.get());
    if (scans.size() == 1) return scans.front();
    if (scans.empty()) {
      const auto none = MakeStep<OneRow>(0, 0);
      none->condition = {Expr::Constant(type_oid::kBool, Datum(false))};
      return none;
    }
    const auto all = MakeStep<IndexUnion>(rows, total);
    all->scans.assign(scans.begin(), scans.end());
    return all;
  };
}

}  // namespace coterie::sql::indexing
