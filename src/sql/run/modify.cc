#include <algorithm>
#include <set>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/run/inserter.h"
#include "sql/run/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Rows that RETURNING gave: a statement changes all of its rows before the first is shown.
class Returned {
 public:
  Batch Take(std::size_t want) {
    const std::size_t end = std::min(rows_.size(), at_ + want);
    Batch out(std::make_move_iterator(rows_.begin() + static_cast<std::ptrdiff_t>(at_)),
              std::make_move_iterator(rows_.begin() + static_cast<std::ptrdiff_t>(end)));
    at_ = end;
    return out;
  }
  Batch& rows() { return rows_; }

 private:
  Batch rows_;
  std::size_t at_ = 0;
};

class InsertCursor final : public Cursor {
 public:
  InsertCursor(const Insert& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        source_(plan.source->Open(x, *frame.outer)),
        inserter_(plan, x, frame) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(done_, true)) COT_CO_TRY(co_await Run());
    co_return returned_.Take(want);
  }

 private:
  Task<SqlStatus> Run() {
    Memory memory(x_);
    std::vector<Batch> gathered;
    // Who changes a row that is in the way looks at what is there now: nothing else may be read
    // then.
    const bool gathers =
        plan_.gather || (plan_.conflict == Insert::Conflict::kUpdate && x_.work.locks_writes());
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await source_->Next(kBatchRows));
      if (rows.empty()) break;
      if (gathers) {
        for (const Row& row : rows) COT_CO_TRY(memory.Take(row));
        gathered.push_back(std::move(rows));
      } else {
        COT_CO_TRY(co_await inserter_.Add(std::move(rows), &returned_.rows()));
      }
    }
    for (Batch& rows : gathered) {
      COT_CO_TRY(co_await inserter_.Add(std::move(rows), &returned_.rows()));
    }
    COT_CO_TRY(co_await inserter_.Finish());
    if (plan_.counts) x_.changed += inserter_.count();
    co_return SqlStatus();
  }

  const Insert& plan_;
  Execution& x_;
  const std::unique_ptr<Cursor> source_;
  Inserter inserter_;
  Returned returned_;
  bool done_ = false;
};

class ModifyCursor final : public Cursor {
 public:
  ModifyCursor(const Modify& plan, Execution& x, const Frame& frame)
      : plan_(plan),
        x_(x),
        outer_(frame.outer),
        inner_(plan.inner->Open(x, frame)),
        writer_(*plan.rules, x) {
    for (const Assignment& one : plan.assignments) sources_.push_back(one.value);
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (!std::exchange(done_, true)) COT_CO_TRY(co_await Run());
    co_return returned_.Take(want);
  }

 private:
  Task<SqlStatus> Run() {
    Memory memory(x_);
    Batch found;
    std::set<std::string> keys;
    for (;;) {
      COT_CO_ASSIGN(Batch rows, co_await inner_->Next(kBatchRows));
      if (rows.empty()) break;
      for (Row& row : rows) {
        // A row that is joined to several is changed for the first of them.
        if (!keys.insert(row[static_cast<std::size_t>(plan_.key_place)].text()).second) continue;
        COT_CO_TRY(memory.Take(row));
        found.push_back(std::move(row));
      }
    }
    // What the rows become is of the moment in which they were found; what is written with them is
    // looked up as it is now that they are locked.
    std::vector<Row> values(sources_.empty() ? 0 : found.size());
    for (std::size_t i = 0; i < values.size(); ++i) {
      const Frame frame{.row = &found[i], .outer = outer_};
      if (!x_.TryInTurn(sources_, frame, &values[i])) {
        COT_CO_TRY(co_await x_.Compute(&sources_, frame, &values[i]));
      }
      if (x_.Count(1)) COT_CO_TRY(co_await x_.Rest());
      COT_CO_TRY(memory.Take(values[i]));
    }
    if (!found.empty()) COT_CO_TRY(x_.work.BeginStatement());
    for (std::size_t i = 0; i < found.size(); ++i) {
      if (x_.Count(4)) COT_CO_TRY(co_await x_.Rest());
      COT_CO_TRY(co_await Change(&found[i], values.empty() ? nullptr : &values[i]));
    }
    COT_CO_TRY(co_await writer_.Finish());
    if (plan_.counts) x_.changed += found.size();
    co_return SqlStatus();
  }

  /// Writing over a newer version of the row would leave that one's index entries behind.
  Task<SqlStatus> CheckUnchanged(std::string key, const Row* found) {
    const SqlResult<Row> now = co_await writer_.Read(std::move(key));
    if (!now && now.error().state != "XX002") co_return std::unexpected(now.error());
    const std::vector<Oid>& types = plan_.rules->table->types;
    if (now && EncodeValues(types, *now) == EncodeValues(types, *found)) co_return SqlStatus();
    co_return Refuse(
        "0A000",
        "changing a row that a function of the same statement has changed is not supported");
  }

  Task<SqlStatus> Change(Row* wide, Row* values) {
    const Frame frame{.row = wide, .outer = outer_};
    const auto own = wide->begin() + plan_.places.first;
    const Row before(own, own + plan_.places.count);
    std::string key = (*wide)[static_cast<std::size_t>(plan_.key_place)].text();
    if (plan_.calls_writers) COT_CO_TRY(co_await CheckUnchanged(key, &before));
    if (plan_.remove) {
      COT_CO_TRY(co_await writer_.Remove(std::move(key), before));
    } else {
      Row after = before;
      for (std::size_t i = 0; i < values->size(); ++i) {
        after[static_cast<std::size_t>(plan_.assignments[i].column)] = std::move((*values)[i]);
      }
      COT_CO_TRY(co_await writer_.Update(std::move(key), before, &after));
      std::ranges::move(after, own);
    }
    if (plan_.returning.empty()) co_return SqlStatus();
    Row& out = returned_.rows().emplace_back();
    COT_CO_TRY(co_await x_.Compute(&plan_.returning, frame, &out));
    co_return x_.Keep(out);
  }

  const Modify& plan_;
  Execution& x_;
  const Frame* const outer_;
  const std::unique_ptr<Cursor> inner_;
  TableWriter writer_;
  std::vector<ExprPtr> sources_;
  Returned returned_;
  bool done_ = false;
};

}  // namespace

std::unique_ptr<Cursor> Insert::Open(Execution& x, const Frame& frame) const {
  return std::make_unique<InsertCursor>(*this, x, frame);
}
std::unique_ptr<Cursor> Modify::Open(Execution& x, const Frame& frame) const {
  return std::make_unique<ModifyCursor>(*this, x, frame);
}

}  // namespace coterie::sql
