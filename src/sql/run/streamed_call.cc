#include "sql/run/streamed_call.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "sql/catalog/session_function.h"
#include "sql/expr/type_checks.h"
#include "sql/run/spill/row_store.h"
#include "sql/state/session_state.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// Checks the constraints of domains while the source can still tell where a record is.
class CheckedRecords final : public Cursor {
 public:
  CheckedRecords(std::unique_ptr<Cursor> source, const RowShape& shape, const TypeChecks& checks,
                 Execution& x)
      : source_(std::move(source)), x_(x) {
    for (const auto& [position, own] : checks.fields) {
      const Field& field = shape.fields()[position];
      ExprPtr check = Expr::Make(Expr::Kind::kCheck, field.type,
                                 {Expr::Slot(static_cast<int>(position), field.type)});
      check->compared = field.type;
      check->checks = own;
      columns_.push_back({.name = field.name, .check = {std::move(check)}});
    }
  }

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    COT_CO_ASSIGN(Batch rows, co_await source_->Next(want));
    Row values;
    for (std::size_t i = 0; i < rows.size(); ++i) {
      const Frame frame{.row = &rows[i][0].array().elements};
      for (const CheckedColumn& column : columns_) {
        SqlStatus checked = co_await x_.Compute(&column.check, frame, &values);
        if (checked) continue;
        if (const auto* const located = dynamic_cast<const LocatedCursor*>(source_.get())) {
          checked.error().AddContext(
              fmt::format("{}, column {}", located->LocationOf(i), column.name));
        }
        co_return std::unexpected(std::move(checked.error()));
      }
    }
    co_return rows;
  }

 private:
  struct CheckedColumn {
    std::string name;
    std::vector<ExprPtr> check;
  };

  const std::unique_ptr<Cursor> source_;
  Execution& x_;
  std::vector<CheckedColumn> columns_;
};

/// A streamed call's entry in Execution::function_rows: its records, as far as a scan wanted them.
struct KeptRecords final : RowStore {
  KeptRecords(Execution& x, std::string key) : RowStore(x), arguments(std::move(key)) {}

  const std::string arguments;
  std::unique_ptr<Cursor> source;  ///< null: nothing is kept yet
  bool is_complete = false;
};

class KeptRecordsScan final : public Cursor {
 public:
  KeptRecordsScan(std::shared_ptr<KeptRecords> kept, Execution& x)
      : kept_(std::move(kept)), x_(x) {}

  Task<SqlResult<Batch>> Next(std::size_t want) override {
    if (at_ == kept_->size() && !kept_->is_complete) {
      COT_CO_ASSIGN(Batch rows, co_await kept_->source->Next(want));
      kept_->is_complete = rows.empty();
      for (Row& row : rows) COT_CO_TRY(kept_->Add(std::move(row)));
      COT_CO_TRY(co_await kept_->Write());
    }
    Batch out;
    for (std::size_t bytes = 0; at_ < kept_->size() && out.size() < want && !x_.EndsBatch(bytes);
         ++at_) {
      const Row* row = kept_->Find(at_);
      if (row == nullptr) {
        COT_CO_ASSIGN(row, co_await kept_->Load(at_));
      }
      bytes += BytesOf(row->front());
      out.push_back(*row);
    }
    if (x_.Count(out.size())) COT_CO_TRY(co_await x_.Rest());
    co_return out;
  }

 private:
  const std::shared_ptr<KeptRecords> kept_;
  Execution& x_;
  std::size_t at_ = 0;
};

}  // namespace

SqlResult<std::unique_ptr<Cursor>> OpenStreamedCall(const Expr& call, Row arguments,
                                                    bool will_repeat, Execution& x) {
  const RowShapePtr shape = x.session.record_types.ShapeOf(call.modifier);
  if (shape == nullptr) {
    return Refuse("42601", fmt::format("{} must be called in FROM, with a column definition list",
                                       call.session->name));
  }
  std::string key;
  for (std::size_t i = 0; i < arguments.size(); ++i)
    AppendKey(call.session->arguments[i], arguments[i], false, key);
  std::shared_ptr<RowStore>& entry = x.function_rows[&call];
  auto kept = std::static_pointer_cast<KeptRecords>(entry);
  const bool is_repeated = kept != nullptr && kept->arguments == key;
  if (!is_repeated) entry = kept = std::make_shared<KeptRecords>(x, std::move(key));
  if (kept->source == nullptr) {
    std::unique_ptr<Cursor> source = call.session->open(std::move(arguments), shape, x);
    if (call.checks != nullptr)
      source = std::make_unique<CheckedRecords>(std::move(source), *shape, *call.checks, x);
    // A single scan must not copy its input to disk.
    if (!is_repeated && !will_repeat) return source;
    kept->source = std::move(source);
  }
  return std::make_unique<KeptRecordsScan>(std::move(kept), x);
}

}  // namespace coterie::sql
