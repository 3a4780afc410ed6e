#include "sql/run/inserter.h"

#include <algorithm>
#include <utility>

#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

Inserter::Inserter(const Insert& plan, Execution& execution, const Frame& frame)
    : plan_(plan), x_(execution), frame_(frame), writer_(*plan.rules, execution) {
  for (std::size_t i = 0; i < plan.defaults.size(); ++i) {
    if (plan.defaults[i] == nullptr) continue;
    filled_.push_back(static_cast<int>(i));
    fillers_.push_back(plan.defaults[i]);
  }
}

Task<SqlStatus> Inserter::Complete(Batch* given) {
  for (Row& row : *given) {
    Row whole(plan_.rules->table->types.size());
    for (std::size_t i = 0; i < plan_.columns.size(); ++i) {
      whole[static_cast<std::size_t>(plan_.columns[i])] = std::move(row[i]);
    }
    Row values;
    if (!fillers_.empty() && !x_.TryInTurn(fillers_, frame_, &values)) {
      COT_CO_TRY(co_await x_.Compute(&fillers_, frame_, &values));
    }
    for (std::size_t i = 0; i < filled_.size(); ++i) {
      whole[static_cast<std::size_t>(filled_[i])] = std::move(values[i]);
    }
    row = std::move(whole);
  }
  co_return SqlStatus();
}

Task<SqlStatus> Inserter::Add(Batch given, Batch* out) {
  if (x_.Count(given.size() * 2)) COT_CO_TRY(co_await x_.Rest());
  COT_CO_TRY(co_await Complete(&given));
  if (plan_.conflict != Insert::Conflict::kError) {
    for (Row& row : given) COT_CO_TRY(co_await Settle(std::move(row), out));
    co_return SqlStatus();
  }
  COT_CO_TRY(co_await writer_.Insert(&given));
  count_ += given.size();
  if (!plan_.returning.empty()) {
    for (const Row& row : given) COT_CO_TRY(co_await Return(&row, out));
  }
  co_return SqlStatus();
}

Task<SqlStatus> Inserter::Settle(Row row, Batch* out) {
  COT_CO_ASSIGN(std::optional<std::string> key, co_await writer_.FindConflict(&row, plan_.arbiter));
  if (key && plan_.conflict == Insert::Conflict::kNothing) co_return SqlStatus();
  if (key) co_return co_await Change(std::move(*key), std::move(row), out);
  Batch one;
  one.push_back(std::move(row));
  COT_CO_TRY(co_await writer_.Insert(&one));
  // Found by its key if another row of the statement meets it.
  if (plan_.conflict == Insert::Conflict::kUpdate) {
    Row copy = one[0];
    COT_CO_ASSIGN(std::optional<std::string> own,
                  co_await writer_.FindConflict(&copy, plan_.arbiter));
    if (own) COT_CO_TRY(x_.Keep({Datum::Text(*own)}));
    if (own) changed_.insert(std::move(*own));
  }
  ++count_;
  if (!plan_.returning.empty()) COT_CO_TRY(co_await Return(&one[0], out));
  co_return SqlStatus();
}

Task<SqlStatus> Inserter::Change(std::string key, Row excluded, Batch* out) {
  if (!changed_.insert(key).second) {
    SqlError error{.state = "21000"};
    error.message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
    error.hint =
        "Ensure that no rows proposed for insertion within the same command have "
        "duplicate constrained values.";
    co_return std::unexpected(std::move(error));
  }
  COT_CO_TRY(x_.Keep({Datum::Text(key)}));
  COT_CO_ASSIGN(const Row before, co_await writer_.Read(key));
  // Without a lock the write must be compared with the time at which the row was read.
  if (x_.work.locks_writes()) COT_CO_TRY(x_.work.BeginStatement());
  Row wide = before;
  std::ranges::move(excluded, std::back_inserter(wide));
  const Frame frame{.row = &wide, .outer = frame_.outer};
  Row values;
  if (!plan_.condition.empty()) {
    COT_CO_TRY(co_await x_.Compute(&plan_.condition, frame, &values));
    if (values[0].is_null() || !values[0].boolean()) co_return SqlStatus();
  }
  std::vector<ExprPtr> sources;
  for (const Assignment& one : plan_.assignments) sources.push_back(one.value);
  COT_CO_TRY(co_await x_.Compute(&sources, frame, &values));
  Row after = before;
  for (std::size_t i = 0; i < values.size(); ++i) {
    after[static_cast<std::size_t>(plan_.assignments[i].column)] = std::move(values[i]);
  }
  COT_CO_TRY(co_await writer_.Update(std::move(key), before, &after));
  ++count_;
  if (!plan_.returning.empty()) COT_CO_TRY(co_await Return(&after, out));
  co_return SqlStatus();
}

Task<SqlStatus> Inserter::Return(const Row* row, Batch* out) {
  Row wide = *row;
  wide.resize(frame_.row->size());
  const Frame frame{.row = &wide, .outer = frame_.outer};
  Row values;
  if (!x_.TryInTurn(plan_.returning, frame, &values)) {
    COT_CO_TRY(co_await x_.Compute(&plan_.returning, frame, &values));
  }
  COT_CO_TRY(x_.Keep(values));
  out->push_back(std::move(values));
  co_return SqlStatus();
}

}  // namespace coterie::sql
