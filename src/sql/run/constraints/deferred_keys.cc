#include "sql/run/constraints/deferred_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "sql/mutants.h"
#include "sql/run/spill/row_store.h"
#include "sql/run/table_writer.h"
#include "sql/run/write/triggers.h"
#include "sql/state/rights.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

/// A transaction's deferred events. Each row ends with the OID of its key, index or trigger.
class DeferredLog {
 public:
  explicit DeferredLog(Execution& first)
      : x_({.world = first.world, .work = first.work, .session = first.session}, no_parameters_,
           first.context()),
        rows_(x_) {
    x_.snapshot.Release();
  }

  /// Appends behind the first `end` events; any others were rolled back. Returns its number.
  SqlResult<std::size_t> Append(std::size_t end, Row event) {
    if (end < rows_.size() && !COT_SQL_MUTANT(kFiresRolledBackEvents)) {
      gaps_.erase(gaps_.lower_bound(end), gaps_.end());
      gaps_.emplace(end, rows_.size());
    }
    COT_TRY(rows_.Add(std::move(event)));
    return rows_.size() - 1;
  }
  /// The first event from `at` on that was not rolled back.
  std::size_t SkipGap(std::size_t at) const {
    const auto gap = gaps_.find(at);
    return gap == gaps_.end() ? at : gap->second;
  }
  RowStore& rows() { return rows_; }

 private:
  const Row no_parameters_;
  Execution x_;  // only accounts for the rows' memory and file
  RowStore rows_;
  std::map<std::size_t, std::size_t> gaps_;  // their ends, by their beginnings
};

namespace {

/// A constraint that has events. At most one of its pointers is set; none: it was dropped.
struct DeferredConstraint {
  TablePtr table;
  const catalog::ForeignKey* key = nullptr;
  const catalog::Index* index = nullptr;
  const catalog::Trigger* trigger = nullptr;

  bool exists() const { return key != nullptr || index != nullptr || trigger != nullptr; }
  bool IsStillDeferred(const SessionState& session) const {
    if (key != nullptr) return IsDeferred(*key, session);
    return index != nullptr ? IsDeferred(*index, session) : IsDeferred(*trigger, session);
  }
};

DeferredConstraint FindDeferredConstraint(const Catalog& catalog, Oid table, Oid constraint) {
  DeferredConstraint out{.table = catalog.Find(table)};
  if (out.table == nullptr) return out;
  const auto find = [constraint](const auto& parts) -> decltype(&*parts.begin()) {
    for (const auto& part : parts) {
      if (part.oid() == constraint) return &part;
    }
    return nullptr;
  };
  out.key = find(out.table->stored.foreign_keys());
  out.index = find(out.table->stored.indexes());
  out.trigger = find(out.table->stored.triggers());
  return out;
}

/// Handles the events of some constraints.
class DeferredRun {
 public:
  DeferredRun(SessionState& session, Work& work)
      : x_({.world = session.database.world(), .work = work, .session = session}, no_parameters_,
           session.MakeContext()),
        log_(session.deferred.log),
        begin_(session.deferred.end),
        end_(session.deferred.end) {}

  /// Takes over the constraints that are due. False: there are none.
  bool Select(bool all) {
    std::erase_if(x_.session.deferred.pending, [&](const auto& pending) {
      const auto& [oid, events] = pending;
      DeferredConstraint found = FindDeferredConstraint(*x_.session.catalog, events.table, oid);
      if (!found.exists()) return true;
      if (!all && found.IsStillDeferred(x_.session)) return false;
      begin_ = std::min(begin_, events.first);
      due_.emplace(oid, Due{.constraint = std::move(found), .first = events.first});
      return true;
    });
    return !due_.empty();
  }

  Task<SqlStatus> Run() {
    COT_CO_TRY(x_.work.BeginStatement());
    for (std::size_t at = log_->SkipGap(begin_); at < end_; at = log_->SkipGap(at + 1)) {
      if (x_.Count(2)) COT_CO_TRY(co_await x_.Rest());
      COT_CO_ASSIGN(const Row* const stored, co_await log_->rows().Load(at));
      const auto due = due_.find(static_cast<Oid>(stored->back().integer()));
      if (due == due_.end() || at < due->second.first) continue;
      Row values(stored->begin(), std::prev(stored->end()));
      const DeferredConstraint* const constraint = &due->second.constraint;
      if (constraint != gathered_ || gathered_values_.size() >= kBatchRows.value())
        COT_CO_TRY(co_await CheckGatheredValues());
      if (constraint->trigger == nullptr) {
        gathered_ = constraint;
        gathered_values_.push_back(std::move(values));
      } else {
        COT_CO_TRY(co_await Fire(constraint, std::move(values)));
      }
    }
    co_return co_await CheckGatheredValues();
  }

 private:
  struct Due {
    DeferredConstraint constraint;
    std::size_t first;
  };

  Task<SqlStatus> CheckGatheredValues() {
    if (gathered_values_.empty()) co_return SqlStatus();
    if (gathered_->key != nullptr) {
      co_return co_await RecheckForeignKey(&x_, gathered_->table.get(), gathered_->key,
                                           std::exchange(gathered_values_, {}));
    }
    co_return co_await CheckUniqueValues(&x_, gathered_->table.get(), gathered_->index,
                                         std::exchange(gathered_values_, {}));
  }

  /// `values`: those of OLD and NEW, and the event.
  Task<SqlStatus> Fire(const DeferredConstraint* constraint, Row values) {
    TriggerData data{.trigger = constraint->trigger,
                     .table = constraint->table,
                     .event = static_cast<TriggerEvent>(values.back().integer())};
    values.pop_back();
    const auto width = std::ssize(data.table->types);
    if (std::ssize(values) != (data.event == TriggerEvent::kUpdate ? 2 : 1) * width) {
      co_return Refuse("55006", fmt::format("table \"{}\" was altered while it had pending trigger "
                                            "events",
                                            data.table->name()));
    }
    const Row old_row(values.begin(), values.begin() + width);
    const Row new_row(values.end() - width, values.end());
    if (data.event != TriggerEvent::kInsert) data.old_row = &old_row;
    if (data.event != TriggerEvent::kDelete) data.new_row = &new_row;
    FunctionPtr function = x_.session.catalog->FindFunction(data.trigger->function());
    if (function == nullptr && !HasBuiltInFunction(*data.trigger))
      co_return SqlStatus();  // an earlier event has dropped it with its triggers
    COT_CO_TRY(co_await FireTrigger(&x_, std::move(function), &data));
    co_return SqlStatus();
  }

  const Row no_parameters_;
  Execution x_;
  const std::shared_ptr<DeferredLog> log_;
  std::size_t begin_;
  const std::size_t end_;
  std::map<Oid, Due> due_;
  // Consecutive events of one unique constraint or foreign key are checked together.
  const DeferredConstraint* gathered_ = nullptr;
  Batch gathered_values_;
};

}  // namespace

Task<SqlStatus> DeferCheck(Execution* execution, Oid table, Oid constraint, Row values) {
  COT_CO_TRY(CheckNotRestricted(execution->session, "fire deferred trigger"));
  DeferredState& state = execution->session.deferred;
  if (state.log == nullptr) state.log = std::make_shared<DeferredLog>(*execution);
  values.emplace_back(std::int64_t{constraint});
  COT_CO_ASSIGN(const std::size_t number, state.log->Append(state.end, std::move(values)));
  state.end = number + 1;
  state.pending.try_emplace(constraint, DeferredState::Pending{.table = table, .first = number});
  const std::shared_ptr<DeferredLog> log = state.log;
  co_return co_await log->rows().Write();
}

Task<SqlStatus> DeferTrigger(Execution* execution, const TriggerData* data) {
  Row values;
  for (const Row* row : {data->old_row, data->new_row}) {
    if (row != nullptr) values.insert(values.end(), row->begin(), row->end());
  }
  values.emplace_back(static_cast<std::int64_t>(data->event));
  return DeferCheck(execution, data->table->oid(), data->trigger->oid(), std::move(values));
}

Task<SqlStatus> CheckDeferredKeys(SessionState* session, Work* work, bool all) {
  // A trigger may defer more events.
  while (!session->deferred.pending.empty()) {
    const auto run = std::make_unique<DeferredRun>(*session, *work);
    if (!run->Select(all)) break;
    COT_CO_TRY(co_await run->Run());
  }
  if (session->deferred.pending.empty()) {
    session->deferred.log.reset();
    session->deferred.end = 0;
  }
  co_return SqlStatus();
}

SqlStatus CheckPendingEvents(const SessionState& session, const Catalog& before) {
  for (const auto& [oid, events] : session.deferred.pending) {
    const DeferredConstraint was = FindDeferredConstraint(before, events.table, oid);
    const DeferredConstraint is = FindDeferredConstraint(*session.catalog, events.table, oid);
    if (!was.exists() || was.table == is.table) continue;
    // Only a failed check of a foreign key is kept, and it does not depend on the table's storage.
    const bool fits = was.key != nullptr
                          ? is.table == nullptr || is.exists() ||
                                session.catalog->Find(was.key->table()) == nullptr
                          : is.table != nullptr && HasSameLayout(*was.table, *is.table);
    if (fits) continue;
    return Refuse("55006", fmt::format("cannot {} \"{}\" because it has pending trigger events",
                                       is.table == nullptr ? "DROP TABLE" : "ALTER TABLE",
                                       was.table->name()));
  }
  return {};
}

}  // namespace coterie::sql
