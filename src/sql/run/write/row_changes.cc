// The way of each row through a RowChanger.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/run/write/logged_inserts.h"
#include "sql/run/write/routing.h"
#include "sql/run/write/row_changer.h"
#include "sql/scoped_assign.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// A key onto a table between the root and the partition could not follow the row.
SqlStatus CheckMayLeave(const TableRules& partition, const TableRules& root) {
  for (const TableRules::Child& child : partition.children) {
    if (child.parent == partition.table ||
        std::ranges::count(root.children, child.key, &TableRules::Child::key) > 0) {
      continue;
    }
    return Refuse("0A000",
                  "cannot move tuple across partitions when a non-root ancestor of the source "
                  "partition is directly referenced in a foreign key");
  }
  return {};
}

// The writer does not log by itself, because it also copies the rows of a table that is rewritten.

using Member = RowChanger::Member;

bool LogsNewRows(const Execution& x, const Member& member) {
  return member.log.is_needed() || LogsInserts(x, member.rules->table);
}

Task<SqlStatus> LogNewRows(Execution* x, Member* member, std::span<const Row> rows) {
  for (std::size_t i = 0; member->log.is_needed() && i < rows.size(); ++i)
    COT_CO_TRY(co_await member->log.Add(nullptr, &rows[i]));
  co_return co_await LogInserts(x, member->rules->table, rows);
}

Task<SqlStatus> InsertAndLog(Execution* x, Member* member, Batch* rows) {
  COT_CO_TRY(co_await member->writer.Insert(rows));
  co_return co_await LogNewRows(x, member, *rows);
}

/// `after` null: it removes the row.
Task<SqlStatus> ChangeAndLog(Member* member, std::string key, Row before, Row* after,
                             txn::Departure::Kind why) {
  Task<SqlStatus> write = after == nullptr ? member->writer.Remove(std::move(key), before, why)
                                           : member->writer.Update(std::move(key), before, after);
  COT_CO_TRY(co_await std::move(write));
  co_return co_await member->log.Add(&before, after);
}

Task<SqlStatus> InsertNewRows(Execution* x, Member* member, Batch* rows) {
  return LogsNewRows(*x, *member) ? InsertAndLog(x, member, rows) : member->writer.Insert(rows);
}

Task<SqlStatus> UpdateStoredRow(Member* member, std::string key, Row before, Row* after) {
  if (!member->log.is_needed())
    return member->writer.Update(std::move(key), std::move(before), after);
  return ChangeAndLog(member, std::move(key), std::move(before), after, txn::Departure::MOVED);
}

Task<SqlStatus> RemoveStoredRow(Member* member, std::string key, Row row,
                                txn::Departure::Kind why = txn::Departure::DELETED) {
  if (!member->log.is_needed()) return member->writer.Remove(std::move(key), std::move(row), why);
  return ChangeAndLog(member, std::move(key), std::move(row), nullptr, why);
}

}  // namespace

Task<SqlStatus> RowChanger::Insert(Batch* rows, std::vector<Oid>* tables) {
  return observed_ ? InsertObserved(rows, tables) : InsertNewRows(&x_, &root_, rows);
}

Task<SqlStatus> RowChanger::Update(Found found, Row* after, bool may_move) {
  if (observed_) return UpdateObserved(std::move(found), after, may_move);
  changed_table_ = found.table;
  return UpdateStoredRow(&root_, std::move(found.key), std::move(found.row), after);
}

Task<SqlStatus> RowChanger::Remove(Found found) {
  if (observed_) return RemoveObserved(std::move(found));
  changed_table_ = found.table;
  return RemoveStoredRow(&root_, std::move(found.key), std::move(found.row));
}

Task<SqlResult<RowChanger::Member*>> RowChanger::Admit(Row* row) {
  return AdmitAs(row, RowCheck::Kind::kInsertPolicy);
}

Task<SqlResult<RowChanger::Member*>> RowChanger::AdmitAs(Row* row, RowCheck::Kind policies) {
  Member* member = &root_;
  const bool routed = command_.rules->table->is_partitioned();
  bool has_new_bounds = false;
  if (routed) {
    COT_CO_ASSIGN(const TableTree::Member* const found,
                  co_await RouteRow(&x_, command_.rules->tree.get(), row));
    COT_CO_ASSIGN(member, co_await MemberOf(found->table->oid()));
    has_new_bounds =
        member->rules->table->stored.bound_revision() != found->table->stored.bound_revision();
    *row = member->FromRoot(std::move(*row));
  }
  const bool has_triggers = !member->before[IndexOf(TriggerEvent::kInsert)].empty();
  if (has_triggers) {
    // The triggers must see the rows before this one.
    if (member->interleaves && pending_ != nullptr) COT_CO_TRY(co_await StorePending());
    COT_CO_ASSIGN(const bool proceeds,
                  co_await FireBefore(member, TriggerEvent::kInsert, nullptr, row));
    if (!proceeds) co_return nullptr;
  }
  if (!command_.checks.empty() && !is_view()) {
    COT_CO_TRY(co_await member->writer.Generate(row));
    const Row shown = member->ToRoot(*row);
    COT_CO_TRY(co_await Test(policies, &shown, member->rules->table->oid()));
  }
  if (member->rules->table->is_partition() && (!routed || has_triggers || has_new_bounds))
    COT_CO_TRY(co_await CheckBounds(member, row, routed));
  co_return member;
}

Task<SqlStatus> RowChanger::CheckBounds(Member* member, Row* row, bool routed) {
  const Table& table = *member->rules->table;
  COT_CO_ASSIGN(const bool fits, co_await FitsPartition(&x_, member->rules->tree.get(), row));
  if (fits) co_return SqlStatus();
  const auto is_inherited = [](const TableRules::Trigger* one) {
    return one->stored->parent() != 0;
  };
  if (routed && std::ranges::any_of(member->before[IndexOf(TriggerEvent::kInsert)], is_inherited)) {
    co_return Refuse("0A000",
                     "moving row to another partition during a BEFORE FOR EACH ROW trigger is not "
                     "supported");
  }
  COT_CO_TRY(co_await member->writer.Check(row));  // whose errors come first
  SqlError error = OutsidePartition(table, *x_.session.catalog);
  error.detail = FailingRowDetail(x_.session, table, *row);
  co_return std::unexpected(std::move(error));
}

Task<SqlStatus> RowChanger::InsertObserved(Batch* rows, std::vector<Oid>* tables) {
  Batch given = std::exchange(*rows, {});
  Pending pending{.out = rows, .tables = tables};
  const ScopedAssign current(pending_, &pending);
  for (Row& row : given) {
    const SqlResult<Member*> member = co_await Admit(&row);
    if (!member) {
      // An earlier row's violation of a constraint comes first.
      const SqlStatus earlier = co_await StorePending();
      if (!earlier && earlier.error().state.starts_with("23")) co_return earlier;
      co_return std::unexpected(member.error());
    }
    if (*member != nullptr) pending.rows.push_back({.member = *member, .row = std::move(row)});
  }
  co_return co_await StorePending();
}

Task<SqlStatus> RowChanger::StorePending() {
  std::vector<Admitted> admitted = std::exchange(pending_->rows, {});
  std::map<Oid, std::vector<Admitted*>> by_table;
  for (Admitted& one : admitted) {
    if (!is_view()) by_table[one.member->rules->table->oid()].push_back(&one);
  }
  bool logs = false;
  for (const auto& [oid, group] : by_table) {
    logs = logs || LogsNewRows(x_, *group[0]->member);
    Batch rows;
    rows.reserve(group.size());
    for (Admitted* one : group) rows.push_back(std::move(one->row));
    COT_CO_TRY(co_await group[0]->member->writer.Insert(&rows));
    for (std::size_t i = 0; i < group.size(); ++i) group[i]->row = std::move(rows[i]);
  }
  // The log has the statement's order, not that of the partitions.
  for (std::size_t i = 0; logs && i < admitted.size(); ++i) {
    const std::span<const Row> row(&admitted[i].row, 1);
    COT_CO_TRY(co_await LogNewRows(&x_, admitted[i].member, row));
  }
  for (Admitted& one : admitted) {
    COT_CO_TRY(co_await Inserted(one.member, &one.row, TriggerEvent::kInsert));
    pending_->out->push_back(std::move(one.row));
    if (pending_->tables != nullptr) pending_->tables->push_back(one.member->rules->table->oid());
  }
  co_return SqlStatus();
}

Task<SqlStatus> RowChanger::Store(Member* member, Row* row) {
  return StoreAs(member, row, TriggerEvent::kInsert);
}

Task<SqlStatus> RowChanger::StoreAs(Member* member, Row* row, TriggerEvent captured_as) {
  Batch one;
  one.push_back(std::move(*row));
  COT_CO_TRY(co_await InsertNewRows(&x_, member, &one));
  *row = std::move(one[0]);
  if (observed_) COT_CO_TRY(co_await Inserted(member, row, captured_as));
  co_return SqlStatus();
}

Task<SqlStatus> RowChanger::Inserted(Member* member, Row* row, TriggerEvent captured_as) {
  if (member->queues_rows) COT_CO_TRY(co_await Queue(member, TriggerEvent::kInsert, nullptr, row));
  *row = member->ToRoot(std::move(*row));
  if (Captures(captured_as)) COT_CO_TRY(co_await Capture(captured_as, nullptr, row));
  if (!command_.checks.empty())
    COT_CO_TRY(co_await Test(RowCheck::Kind::kView, row, member->rules->table->oid()));
  co_return SqlStatus();
}

Task<SqlResult<Row>> RowChanger::OwnRow(Member* member, const Found* found) {
  if (member->columns == nullptr || !member->columns->hides_columns())
    co_return member->FromRoot(found->row);
  co_return co_await member->writer.Read(found->key);
}

Task<SqlResult<bool>> RowChanger::MayChange(Member* member, const Found* found, const Row* before,
                                            Row* after) {
  const TriggerEvent event = after != nullptr ? TriggerEvent::kUpdate : TriggerEvent::kDelete;
  if (member->before[IndexOf(event)].empty()) co_return true;
  COT_CO_ASSIGN(const bool proceeds, co_await FireBefore(member, event, before, after));
  if (!proceeds || is_view() || !x_.snapshot.has_other_writers()) co_return proceeds;
  co_return co_await IsUnchanged(member->rules->table->prefix + found->key,
                                 after != nullptr ? "updated" : "deleted");
}

Task<SqlStatus> RowChanger::UpdateObserved(Found found, Row* after, bool may_move) {
  changed_table_ = 0;
  COT_CO_ASSIGN(Member* const member, co_await MemberOf(found.table));
  const Table& table = *member->rules->table;
  COT_CO_ASSIGN(Row before, co_await OwnRow(member, &found));
  *after = member->FromRoot(std::move(*after), &before);
  COT_CO_ASSIGN(const bool proceeds, co_await MayChange(member, &found, &before, after));
  if (!proceeds) co_return SqlStatus();
  if (table.is_partition()) {
    COT_CO_ASSIGN(const bool fits, co_await FitsPartition(&x_, member->rules->tree.get(), after));
    if (!fits && !may_move) {
      co_return std::unexpected(SqlError{.state = "0A000",
                                         .message = "invalid ON UPDATE specification",
                                         .detail = "The row would move to another partition."});
    }
    if (!fits && member == &root_) co_return co_await CheckBounds(member, after, /*routed=*/false);
    if (!fits) co_return co_await Move(member, std::move(found), std::move(before), after);
  }
  if (!is_view()) {
    if (!command_.checks.empty()) {
      COT_CO_TRY(co_await member->writer.Generate(after));
      const Row shown = member->ToRoot(*after);
      COT_CO_TRY(co_await Test(RowCheck::Kind::kUpdatePolicy, &shown, table.oid()));
    }
    COT_CO_TRY(co_await UpdateStoredRow(member, std::move(found.key), before, after));
  }
  if (member->queues_rows)
    COT_CO_TRY(co_await Queue(member, TriggerEvent::kUpdate, &before, after));
  *after = member->ToRoot(std::move(*after));
  if (Captures(TriggerEvent::kUpdate))
    COT_CO_TRY(co_await Capture(TriggerEvent::kUpdate, &found.row, after));
  if (!command_.checks.empty())
    COT_CO_TRY(co_await Test(RowCheck::Kind::kView, after, table.oid()));
  changed_table_ = table.oid();
  co_return SqlStatus();
}

Task<SqlStatus> RowChanger::Move(Member* member, Found found, Row before, Row* after) {
  COT_CO_ASSIGN(const bool leaves, co_await MayChange(member, &found, &before, nullptr));
  if (!leaves) co_return SqlStatus();
  // Foreign keys take it for an update, and so wait until the new row is known.
  member->writer.set_notes_lost_keys(false);
  COT_CO_TRY(co_await RemoveStoredRow(member, std::move(found.key), before,
                                      txn::Departure::LEFT_PARTITION));
  member->writer.set_notes_lost_keys(!member->queues_rows);
  if (member->queues_rows) {
    COT_CO_TRY(co_await Queue(member, TriggerEvent::kDelete, &before, nullptr,
                              /*acts_on_children=*/false));
  }
  COT_CO_TRY(co_await Capture(TriggerEvent::kUpdate, &found.row, nullptr));
  *after = member->ToRoot(std::move(*after));
  COT_CO_ASSIGN(Member* const destination, co_await AdmitAs(after, RowCheck::Kind::kUpdatePolicy));
  if (destination == nullptr) {
    member->writer.NoteLostKeys(before, nullptr);
    co_return SqlStatus();
  }
  COT_CO_TRY(co_await StoreAs(destination, after, TriggerEvent::kUpdate));
  COT_CO_TRY(CheckMayLeave(*member->rules, *command_.rules));
  const Row moved = member->FromRoot(*after);
  member->writer.NoteLostKeys(before, &moved, /*moved=*/true);
  changed_table_ = destination->rules->table->oid();
  co_return SqlStatus();
}

Task<SqlStatus> RowChanger::RemoveObserved(Found found) {
  changed_table_ = 0;
  COT_CO_ASSIGN(Member* const member, co_await MemberOf(found.table));
  COT_CO_ASSIGN(const Row before, co_await OwnRow(member, &found));
  COT_CO_ASSIGN(const bool proceeds, co_await MayChange(member, &found, &before, nullptr));
  if (!proceeds) co_return SqlStatus();
  if (!is_view()) COT_CO_TRY(co_await RemoveStoredRow(member, std::move(found.key), before));
  if (member->queues_rows)
    COT_CO_TRY(co_await Queue(member, TriggerEvent::kDelete, &before, nullptr));
  if (Captures(TriggerEvent::kDelete))
    COT_CO_TRY(co_await Capture(TriggerEvent::kDelete, &found.row, nullptr));
  changed_table_ = member->rules->table->oid();
  co_return SqlStatus();
}

}  // namespace coterie::sql
