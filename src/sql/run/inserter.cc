#include "sql/run/inserter.h"

#include <algorithm>
#include <utility>

#include "sql/run/locking.h"
#include "sql/run/row_version.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// As in PostgreSQL, DO UPDATE excludes FOR KEY SHARE only if it assigns to a column of a unique
/// index that a foreign key could refer to.
TableWriter::ConflictLock ConflictLockOf(const Insert& plan) {
  if (plan.conflict != Insert::Conflict::kUpdate) return std::nullopt;
  const auto is_assigned = [&plan](const catalog::IndexPart& part) {
    return std::ranges::count(plan.assignments, static_cast<int>(part.column()) - 1,
                              &Assignment::column) > 0;
  };
  for (const catalog::Index& index : plan.rules->table->stored.indexes()) {
    const bool is_key = index.unique() && index.predicate().empty() &&
                        std::ranges::count(index.parts(), 0U, &catalog::IndexPart::column) == 0;
    if (is_key && std::ranges::any_of(index.parts(), is_assigned)) return txn::LockMode::kExclusive;
  }
  return txn::LockMode::kNoKeyUpdate;
}

}  // namespace

Inserter::Inserter(const Insert& plan, Execution& execution, const Frame& frame)
    : plan_(plan),
      x_(execution),
      frame_(frame),
      changer_(plan,
               {.conditions = &plan.check_conditions,
                .frame = frame,
                .table_oid_place = plan.table_oid_place},
               execution),
      must_begin_(ObservesRows(plan)) {
  for (std::size_t i = 0; i < plan.defaults.size(); ++i) {
    if (plan.defaults[i] == nullptr) continue;
    filled_.push_back(static_cast<int>(i));
    fillers_.push_back(plan.defaults[i]);
  }
  takes_whole_rows_ = fillers_.empty() && plan.columns.size() == plan.rules->table->types.size() &&
                      std::ranges::is_sorted(plan.columns);
}

Task<SqlStatus> Inserter::Begin() {
  must_begin_ = false;
  return changer_.Begin();
}

Task<SqlStatus> Inserter::BeginAndFinish() {
  COT_CO_TRY(co_await Begin());
  co_return co_await changer_.Finish();
}

Task<SqlStatus> Inserter::FinishLoad() {
  COT_CO_TRY(co_await loader_->Finish());
  co_return co_await changer_.Finish();
}

Task<SqlStatus> Inserter::Complete(Batch* given) {
  for (Row& row : *given) {
    Row values;
    if (!plan_.inputs.empty()) {
      COT_CO_TRY(co_await x_.Compute(&plan_.inputs, Frame{.row = &row}, &values));
      row.swap(values);
    }
    if (takes_whole_rows_ && row.size() == plan_.columns.size()) continue;
    Row whole(plan_.rules->table->types.size());
    for (std::size_t i = 0; i < plan_.columns.size(); ++i) {
      whole[static_cast<std::size_t>(plan_.columns[i])] = std::move(row[i]);
    }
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

Task<SqlStatus> Inserter::ApplyFilter(Batch* rows) {
  for (Row& row : std::exchange(*rows, {})) {
    Row holds;
    COT_CO_TRY(co_await x_.Compute(&plan_.filter, Frame{.row = &row}, &holds));
    if (!holds[0].is_null() && holds[0].boolean()) rows->push_back(std::move(row));
  }
  co_return SqlStatus();
}

Task<SqlStatus> Inserter::Add(Batch given, Batch* out) {
  if (must_begin_) COT_CO_TRY(co_await Begin());
  if (given.size() > 1 && changer_.takes_single_rows()) {
    for (Row& row : given) {
      Batch one;
      one.push_back(std::move(row));
      COT_CO_TRY(co_await Add(std::move(one), out));
    }
    co_return SqlStatus();
  }
  if (x_.Count(given.size() * 2)) COT_CO_TRY(co_await x_.Rest());
  COT_CO_TRY(co_await Complete(&given));
  if (!plan_.filter.empty()) {
    COT_CO_TRY(co_await ApplyFilter(&given));
    if (given.empty()) co_return SqlStatus();
  }
  if (plan_.conflict != Insert::Conflict::kError) co_return co_await SettleAll(&given, out);
  std::vector<Oid> tables;
  if (count_ == 0 && TableLoader::MayInsert(plan_, x_, given)) {
    COT_CO_ASSIGN(loader_, co_await TableLoader::OpenIfEmpty(plan_.rules.get(), &x_));
  }
  auto inserted = loader_ != nullptr
                      ? changer_.root().writer.Load(&given, loader_.get())
                      : changer_.Insert(&given, plan_.table_oid_place >= 0 ? &tables : nullptr);
  COT_CO_TRY(co_await std::move(inserted));
  count_ += given.size();
  for (std::size_t i = 0; !plan_.returning.empty() && i < given.size(); ++i)
    COT_CO_TRY(co_await Return(std::move(given[i]), tables.empty() ? 0 : tables[i], out));
  co_return SqlStatus();
}

Task<SqlStatus> Inserter::SettleAll(Batch* rows, Batch* out) {
  TableWriter& writer = changer_.root().writer;
  // Inline views move the time that an unlocked write is compared with.
  if (!ObservesRows(plan_) && plan_.rules->views.empty() && !x_.snapshot.has_other_writers()) {
    if (rows->size() == 1) writer.RememberLookups();
    if (rows->size() > 1)
      COT_CO_TRY(co_await writer.Prefetch(rows, &plan_.arbiters, ConflictLockOf(plan_)));
  }
  for (Row& row : *rows) COT_CO_TRY(co_await Settle(std::move(row), out));
  writer.ForgetPrefetched();
  co_return SqlStatus();
}

const TableWriter::Arbiters* Inserter::ArbitersOf(const Table& table) {
  if (&table == plan_.rules->table.get() || plan_.arbiters.empty()) return &plan_.arbiters;
  TableWriter::Arbiters& own = partition_arbiters_[table.oid()];
  if (!own.empty()) return &own;
  const Catalog& catalog = plan_.rules->tree->catalog();
  for (const catalog::Index& index : table.stored.indexes()) {
    const catalog::Index* above = &index;
    while (above != nullptr && std::ranges::count(plan_.arbiters, above) == 0)
      above = catalog.FindIndex(above->parent()).index;
    if (above != nullptr) own.push_back(&index);
  }
  return &own;
}

Task<SqlStatus> Inserter::Settle(Row row, Batch* out) {
  RowChanger::Member* member = &changer_.root();
  if (ObservesRows(plan_)) {
    COT_CO_ASSIGN(member, co_await changer_.Admit(&row));
    if (member == nullptr) co_return SqlStatus();
  }
  const Table& table = *member->rules->table;
  COT_CO_ASSIGN(
      std::optional<std::string> key,
      co_await member->writer.FindConflict(&row, ArbitersOf(table), ConflictLockOf(plan_)));
  if (key && member != &changer_.root()) member->writer.ForgetPrefetched();
  if (key && plan_.conflict == Insert::Conflict::kNothing) co_return SqlStatus();
  if (key) co_return co_await Change(member, std::move(*key), member->ToRoot(std::move(row)), out);
  COT_CO_TRY(co_await changer_.Store(member, &row));
  if (plan_.conflict == Insert::Conflict::kUpdate)
    COT_CO_TRY(NoteChanged(member->writer.last_key()));
  ++count_;
  if (!plan_.returning.empty()) COT_CO_TRY(co_await Return(std::move(row), table.oid(), out));
  co_return SqlStatus();
}

SqlStatus Inserter::NoteChanged(const std::string& whole_key) {
  changed_.insert(whole_key);
  return x_.Keep({Datum::Text(whole_key)});
}

Task<SqlStatus> Inserter::ClaimRow(std::string whole_key) {
  bool written = changed_.contains(whole_key);
  if (!written && x_.snapshot.has_other_writers()) {
    COT_CO_ASSIGN(const Work::Writer writer, co_await x_.work.WriterOf(whole_key, &x_.snapshot));
    written = writer != Work::Writer::kNone;
  }
  if (written) {
    SqlError error{.state = "21000"};
    error.message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
    error.hint =
        "Ensure that no rows proposed for insertion within the same command have "
        "duplicate constrained values.";
    co_return std::unexpected(std::move(error));
  }
  // A trigger's statements move the time that the write of an unlocked row is compared with.
  if (ObservesRows(plan_) && x_.work.isolation() == txn::Isolation::kReadCommitted &&
      !x_.work.locks_writes() && x_.work.recycles_locks()) {
    COT_CO_ASSIGN(Work::Held held, co_await LockKeys(&x_, {whole_key}, *ConflictLockOf(plan_)));
    if (!held[whole_key])
      co_return Refuse("40001", "could not serialize access due to concurrent delete");
    COT_CO_TRY(x_.work.BeginStatement());
  }
  co_return SqlStatus();
}

Task<SqlStatus> Inserter::Change(RowChanger::Member* member, std::string key, Row excluded,
                                 Batch* out) {
  const Table& table = *member->rules->table;
  COT_CO_TRY(co_await ClaimRow(table.prefix + key));
  Datum version;
  COT_CO_ASSIGN(Row before,
                co_await member->writer.Read(key, plan_.version_place >= 0 ? &version : nullptr));
  before = member->ToRoot(std::move(before));
  // Without a lock the write must be compared with the time at which the row was read.
  if (x_.work.locks_writes()) COT_CO_TRY(x_.work.BeginStatement());
  Row wide = Widened(before, table.oid());
  if (plan_.version_place >= 0) wide[static_cast<std::size_t>(plan_.version_place)] = version;
  std::ranges::move(excluded, wide.begin() + std::ssize(before));
  const Frame frame{.row = &wide, .outer = frame_.outer};
  Row values;
  if (!plan_.condition.empty()) {
    COT_CO_TRY(co_await x_.Compute(&plan_.condition, frame, &values));
    if (values[0].is_null() || !values[0].boolean()) co_return SqlStatus();
  }
  if (!plan_.checks.empty())
    COT_CO_TRY(co_await changer_.Test(RowCheck::Kind::kConflictPolicy, &before, table.oid()));
  std::vector<ExprPtr> sources;
  for (const Assignment& one : plan_.assignments) sources.push_back(one.value);
  COT_CO_TRY(co_await x_.Compute(&sources, frame, &values));
  // A function, or another WITH query that a subquery has run, may have changed the row.
  if (x_.snapshot.has_other_writers()) {
    COT_CO_ASSIGN(const bool unchanged,
                  co_await changer_.IsUnchanged(table.prefix + key, "updated"));
    if (!unchanged) co_return SqlStatus();
  }
  Row after = before;
  for (std::size_t i = 0; i < values.size(); ++i) {
    after[static_cast<std::size_t>(plan_.assignments[i].column)] = std::move(values[i]);
  }
  COT_CO_TRY(co_await changer_.Update(
      {.table = table.oid(), .key = std::move(key), .row = std::move(before)}, &after,
      /*may_move=*/false));
  if (changer_.changed_table() == 0) co_return SqlStatus();
  COT_CO_TRY(NoteChanged(member->writer.last_key()));
  ++count_;
  if (plan_.returning.empty()) co_return SqlStatus();
  after.emplace_back(std::int64_t{1});  // xmax, in the place of the excluded row (bind/insert.cc)
  COT_CO_TRY(co_await Return(std::move(after), table.oid(), out));
  co_return SqlStatus();
}

Row Inserter::Widened(Row row, Oid table) const {
  row.resize(frame_.row->size());
  if (plan_.table_oid_place >= 0)
    row[static_cast<std::size_t>(plan_.table_oid_place)] = Datum(std::int64_t{table});
  if (plan_.version_place >= 0)
    row[static_cast<std::size_t>(plan_.version_place)] = Datum(std::int64_t{OwnRowVersion(x_)});
  return row;
}

Task<SqlStatus> Inserter::Return(Row row, Oid table, Batch* out) {
  const Row wide = Widened(std::move(row), table);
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
