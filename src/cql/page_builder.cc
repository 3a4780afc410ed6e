#include "cql/page_builder.h"

#include <algorithm>
#include <utility>

#include "cql/types/json.h"
#include "cql/types/key.h"

namespace coterie::cql {
namespace {

constexpr std::size_t kResultBytesMax = 128u << 20;
/// The rows, and the response that is encoded from them.
constexpr std::size_t kResultCopies = 2;

}  // namespace

bool PageBuilder::BeginsResultRow(const RowView& row) const {
  if (!group_) return true;
  if (!plan_.group_columns) return false;
  return row.partition() != group_->partition ||
         (row.row() != nullptr && !row.row()->clustering.starts_with(group_->prefix));
}

std::vector<Accumulator> PageBuilder::NewAccumulators() const {
  return {plan_.aggregates.begin(), plan_.aggregates.end()};
}

CqlStatus PageBuilder::AddIfNearer(const RowView& row) {
  context_.row = &row;
  COT_ASSIGN(const Value score, plan_.similarity->Evaluate(context_));
  if (!score) return {};
  if (nearest_.size() == nearest_max_) {
    const auto farthest = std::prev(nearest_.end());
    if (DecodeReal(*score) <= farthest->first) return {};
    bytes_ -= farthest->second.second;
    nearest_.erase(farthest);
  }
  const std::size_t before = bytes_;
  {
    // Rows replace each other, so only their largest total is reserved.
    const TemporaryMemory temporary(context_.memory);
    COT_TRY(Project(&row, nullptr));
  }
  if (plan_.json) bytes_ = before + MemoryOf(rows_.back().front());
  nearest_.emplace(DecodeReal(*score), std::pair(std::move(rows_.back()), bytes_ - before));
  rows_.pop_back();
  if (bytes_ <= nearest_reserved_) return {};
  return context_.Reserve(kResultCopies * (bytes_ - std::exchange(nearest_reserved_, bytes_)));
}

CqlStatus PageBuilder::Add(const RowView& row) {
  if (plan_.similarity) return AddIfNearer(row);
  if (!plan_.aggregates_rows()) return Project(&row, nullptr);
  if (BeginsResultRow(row)) {
    if (group_) COT_TRY(CloseGroup());
    group_ = Group{.partition = std::string(row.partition()),
                   .statics = row.statics(),
                   .accumulators = NewAccumulators()};
    if (row.row() != nullptr) {
      group_->first = *row.row();
      std::string_view rest = row.row()->clustering;
      for (const Column& column :
           plan_.table->clustering().first(plan_.group_columns.value_or(0))) {
        TakeKey(rest, column.type, column.descending);
      }
      group_->prefix = row.row()->clustering.substr(0, row.row()->clustering.size() - rest.size());
    }
  }
  context_.row = &row;
  for (Accumulator& accumulator : group_->accumulators) COT_TRY(accumulator.Add(context_));
  return {};
}

CqlStatus PageBuilder::CloseGroup() {
  const std::optional<Group> group = std::exchange(group_, std::nullopt);
  Values results;
  for (const Accumulator& accumulator : group ? group->accumulators : NewAccumulators()) {
    COT_ASSIGN(Value result, accumulator.Finish());
    results.push_back(std::move(result));
  }
  if (!group) return Project(nullptr, &results);
  const RowView first(*plan_.table, group->partition, group->statics,
                      group->first ? &*group->first : nullptr);
  return Project(&first, &results);
}

CqlStatus PageBuilder::Project(const RowView* row, const Values* aggregates) {
  context_.row = row;
  context_.aggregates = aggregates;
  Values values;
  values.reserve(plan_.selectors.size());
  for (const Expression& selector : plan_.selectors) {
    COT_ASSIGN(Value value, selector.Evaluate(context_));
    bytes_ += MemoryOf(value);
    if (bytes_ > kResultBytesMax) return Invalid("The result exceeds 128 MiB; use paging or LIMIT");
    COT_TRY(context_.Reserve(kResultCopies * MemoryOf(value)));
    values.push_back(std::move(value));
  }
  if (plan_.json) {
    std::string object = "{";
    for (std::size_t i = 0; i < values.size(); ++i) {
      const ColumnSpec& column = plan_.selected[i];
      COT_ASSIGN(const std::string text, ToJson(column.type, values[i]));
      const std::size_t before = object.size();
      object.append(i == 0 ? "" : ", ").append(JsonKey(column.name)).append(": ").append(text);
      const std::size_t added = object.size() - before;
      COT_TRY(context_.Reserve(kResultCopies * (added - std::min(added, MemoryOf(values[i])))));
    }
    values = {object + "}"};
  }
  if (plan_.sorts_partitions && row != nullptr) {
    std::string& key = order_.emplace_back(std::string(), rows_.size()).first;
    for (const Column* const column : plan_.order) {
      const Value value = row->Get(*column);
      // A null comes first in the table's order.
      if (!value) key.push_back(plan_.reverse ? '\xff' : '\0');
      if (value) AppendKey(key, column->type, *value, column->descending != plan_.reverse);
    }
    COT_TRY(context_.Reserve(sizeof order_.back() + key.size()));
  }
  COT_TRY(context_.Reserve(sizeof(decltype(rows_)::value_type)));
  rows_.push_back(std::move(values));
  return {};
}

CqlResult<std::vector<Values>> PageBuilder::Finish(std::size_t limit) {
  // Without GROUP BY, aggregates have a result even over no rows.
  if (group_ || (plan_.aggregates_rows() && !plan_.group_columns)) COT_TRY(CloseGroup());
  for (auto& [score, row] : nearest_) rows_.push_back(std::move(row.first));
  if (order_.empty()) return std::move(rows_);
  std::ranges::sort(order_);
  std::vector<Values> sorted;
  for (std::size_t i = 0; i < std::min(limit, order_.size()); ++i)
    sorted.push_back(std::move(rows_[order_[i].second]));
  return sorted;
}

}  // namespace coterie::cql
