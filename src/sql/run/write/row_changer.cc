// The beginning and the end of a statement that changes rows, and its triggers and checks.
#include "sql/run/write/row_changer.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/mutants.h"
#include "sql/run/reached_tables.h"
#include "sql/run/spill/row_store.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

namespace {

constexpr std::array kRowEvents = {TriggerEvent::kInsert, TriggerEvent::kUpdate,
                                   TriggerEvent::kDelete};

SqlError FailedRowCheck(const RowCheck& check) {
  if (check.kind == RowCheck::Kind::kView) {
    return {
        .state = "44000",
        .message = fmt::format("new row violates check option for view \"{}\"", check.relation)};
  }
  const bool of_new_row =
      check.kind == RowCheck::Kind::kInsertPolicy || check.kind == RowCheck::Kind::kUpdatePolicy;
  const bool of_merge = !of_new_row && check.kind != RowCheck::Kind::kConflictPolicy;
  return {.state = "42501",
          .message = fmt::format("{} row violates row-level security policy{}{} for table \"{}\"",
                                 of_merge ? "target" : "new",
                                 check.policy.empty() ? "" : " \"" + check.policy + "\"",
                                 of_new_row ? "" : " (USING expression)", check.relation)};
}

}  // namespace

RowChanger::Member::Member(TableRulesPtr its_rules, const ColumnMap* its_columns,
                           Execution& execution)
    : rules(std::move(its_rules)),
      columns(its_columns),
      writer(*rules, execution),
      log(execution, rules->table) {}

Row RowChanger::Member::FromRoot(Row row, const Row* own) const {
  return columns == nullptr ? std::move(row) : columns->ToDescendant(std::move(row), own);
}

Row RowChanger::Member::ToRoot(Row row) const {
  return columns == nullptr ? std::move(row) : columns->ToAncestor(std::move(row));
}

RowChanger::RowChanger(const WriteCommand& command, Checks checks, Execution& execution)
    : command_(command),
      checks_(checks),
      x_(execution),
      observed_(ObservesRows(command)),
      own_events_(execution),
      events_(execution.after_events != nullptr ? execution.after_events : &own_events_),
      root_(command.rules, nullptr, execution) {}

void RowChanger::Arm(Member* member) {
  if (member->rules->triggers.empty()) return;
  std::vector<int>& updated = member->updated = command_.updated;
  if (member->columns != nullptr) {
    for (int& column : updated) column = member->columns->Down(column);
  }
  const std::uint32_t before = is_view() ? trigger_type::kInstead : trigger_type::kBefore;
  for (const TriggerEvent event : kRowEvents) {
    // An UPDATE that moves a row deletes it and inserts it.
    const bool may_move = Causes(TriggerEvent::kUpdate) && command_.rules->table->is_partitioned();
    if (!Causes(event) && !may_move) continue;
    const std::size_t at = IndexOf(event);
    member->before[at] =
        TriggersFor(*member->rules, trigger_type::kRow | before, event, updated, x_.session);
    member->after[at] = TriggersFor(*member->rules, trigger_type::kRow, event, updated, x_.session);
    member->interleaves =
        member->interleaves ||
        std::ranges::any_of(member->before[at], &TableRules::Trigger::uses_tables);
    member->queues_rows = member->queues_rows || !member->after[at].empty();
  }
  if (COT_SQL_MUTANT(kTriggersMissEarlierRows)) member->interleaves = false;
  if (!member->queues_rows) return;
  member->writer.set_notes_lost_keys(false);
  member->writer.ReportMissingParents(events_->missing_parents());
}

Task<SqlResult<RowChanger::Member*>> RowChanger::MemberOf(Oid table) {
  const TableRules& root = *command_.rules;
  if (table == 0 || table == root.table->oid()) co_return &root_;
  if (const auto known = descendants_.find(table); known != descendants_.end())
    co_return &known->second;
  const TableTree::Member& found = root.tree->MemberOf(table);
  RowAccess access{.inserts = Causes(TriggerEvent::kInsert),
                   .deletes = Causes(TriggerEvent::kDelete)};
  for (const int column : command_.updated)
    access.updated.insert(root.table->stored.columns(column).name());
  COT_CO_TRY(co_await LockReachedTable(&x_, root.table->oid(), table, std::move(access)));
  // The previous holder of the lock may have truncated the table, or given it an index.
  TablePtr now = x_.session.catalog->Find(table);
  if (now != found.table && found.table->is_partition() &&
      std::ranges::count(PartitionPathOf(*x_.session.catalog, table), root.table->oid()) == 0) {
    co_return TableHasChanged();
  }
  if (now == nullptr || now->types != found.table->types) now = found.table;
  COT_CO_TRY(CheckStillFits(*now));
  TableRulesPtr& rules = root.descendants[table];
  if (rules == nullptr || rules->table != now) {
    COT_CO_ASSIGN(rules, Binder(x_.session, {}, {}).RulesOf(now));
  }
  // The commit must notice if a table between the two has changed, too.
  for (const TablePtr& ancestor : PartitionAncestors(root.tree->catalog(), *found.table))
    x_.work.NoteWriting(ancestor->oid(), x_.session.catalog);
  const ColumnMap* const columns = found.columns.is_identity() ? nullptr : &found.columns;
  Member* const member = &descendants_.try_emplace(table, rules, columns, x_).first->second;
  Arm(member);
  co_return member;
}

Task<SqlStatus> RowChanger::Begin() {
  const TableRules& rules = *command_.rules;
  catalog_ = x_.session.catalog;
  Arm(&root_);
  single_rows_ = command_.calls_writers || root_.interleaves;
  if (rules.triggers.empty()) co_return SqlStatus();
  // A trigger's effects, such as its notices, must not come twice if the catalog was out of date.
  if (x_.work.assumes()) COT_CO_TRY(co_await x_.work.LookUpCatalog());
  for (const TriggerEvent event : kRowEvents) {
    const auto needs_group = [event](const TableRules::Trigger& one) {
      const catalog::Trigger& stored = *one.stored;
      return HasEvent(stored, event) &&
             (!IsForRows(stored) || !stored.old_table().empty() || !stored.new_table().empty());
    };
    if (!Causes(event) || std::ranges::none_of(rules.triggers, needs_group)) continue;
    AfterEvents::Group* const group = groups_[IndexOf(event)] = events_->GroupOf(rules, event);
    if (std::exchange(group->begun, true)) continue;
    const TriggerList triggers =
        TriggersFor(rules, trigger_type::kBefore, event, command_.updated, x_.session);
    if (triggers.empty()) continue;
    COT_CO_TRY(
        co_await FireTriggers(&x_, &triggers, {.table = rules.table, .event = event}, nullptr));
  }
  co_return CheckStillFits(*rules.table);
}

SqlStatus RowChanger::CheckStillFits(const Table& table) const {
  if (catalog_ == nullptr || x_.session.catalog == catalog_) return {};
  const TablePtr now = x_.session.catalog->Find(table.oid());
  if (now != nullptr && HasSameLayout(table, *now)) return {};
  return Refuse("55006", fmt::format("cannot alter \"{}\" because it is being used by active "
                                     "queries in this session",
                                     table.name()));
}

Task<SqlStatus> RowChanger::Finish() {
  const bool stands_alone = events_ == &own_events_ && root_.rules->children.empty();
  const bool plain = !observed_ && (stands_alone || !root_.writer.has_checks());
  return plain ? root_.writer.Finish() : FinishObserved();
}

Task<SqlStatus> RowChanger::FinishObserved() {
  for (const TriggerEvent event : std::views::reverse(kRowEvents)) {
    AfterEvents::Group* const group = groups_[IndexOf(event)];
    if (group == nullptr) continue;
    TriggerList triggers =
        TriggersFor(*command_.rules, trigger_type::kAfter, event, command_.updated, x_.session);
    if (triggers.empty()) continue;
    const std::size_t source = events_->AddSource({.rules = command_.rules,
                                                   .event = event,
                                                   .triggers = std::move(triggers),
                                                   .group = group,
                                                   .for_rows = false});
    COT_CO_TRY(co_await events_->Add(source, nullptr, nullptr));
  }
  const bool fires = events_ == &own_events_;
  if (fires) own_events_.Collect();
  // A referential action may read any of the tables.
  for (auto& [oid, member] : descendants_) COT_CO_TRY(co_await member.writer.KeepViews());
  COT_CO_TRY(co_await FinishMember(&root_));
  for (auto& [oid, member] : descendants_) COT_CO_TRY(co_await FinishMember(&member));
  if (fires) COT_CO_TRY(co_await own_events_.Fire());
  co_return SqlStatus();
}

Task<SqlStatus> RowChanger::FinishMember(Member* member) {
  COT_CO_TRY(CheckStillFits(*member->rules->table));
  const bool is_one_of_several = events_ != &own_events_ && &events_->execution() == &x_;
  if (!is_one_of_several || !member->writer.has_checks())
    co_return co_await member->writer.Finish();
  COT_CO_TRY(co_await member->writer.KeepViews());
  events_->Postpone(std::make_unique<TableWriter>(std::move(member->writer)));
  co_return SqlStatus();
}

Task<SqlResult<bool>> RowChanger::IsUnchanged(std::string whole_key, std::string_view verb) {
  COT_CO_ASSIGN(const Work::Writer writer,
                co_await x_.work.WriterOf(std::move(whole_key), &x_.snapshot));
  if (writer != Work::Writer::kOtherStatement) co_return writer == Work::Writer::kNone;
  if (COT_SQL_MUTANT(kOverwritesTriggers)) co_return true;
  SqlError error{.state = "27000"};
  error.message = fmt::format(
      "tuple to be {} was already modified by an operation triggered by the current command", verb);
  error.hint =
      "Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other "
      "rows.";
  co_return std::unexpected(std::move(error));
}

Task<SqlStatus> RowChanger::Test(RowCheck::Kind kind, const Row* row, Oid table) {
  Row wide;
  for (std::size_t i = 0; i < command_.checks.size(); ++i) {
    if (command_.checks[i].kind != kind) continue;
    if (wide.empty()) {
      wide.resize(checks_.frame.row->size());
      std::ranges::copy(*row, wide.begin() + checks_.first_place);
      if (checks_.table_oid_place >= 0)
        wide[static_cast<std::size_t>(checks_.table_oid_place)] = Datum(std::int64_t{table});
    }
    const Frame frame{.row = &wide, .outer = checks_.frame.outer};
    const Condition* const condition = &(*checks_.conditions)[i];
    Row holds;
    if (!x_.TryInTurn(*condition, frame, &holds))
      COT_CO_TRY(co_await x_.Compute(condition, frame, &holds));
    if (!holds[0].is_null() && holds[0].boolean()) continue;
    SqlError error = FailedRowCheck(command_.checks[i]);
    if (kind == RowCheck::Kind::kView)
      error.detail = FailingRowDetail(x_.session, *command_.rules->table, *row);
    co_return std::unexpected(std::move(error));
  }
  co_return SqlStatus();
}

Task<SqlStatus> RowChanger::Capture(TriggerEvent event, const Row* old_row, const Row* new_row) {
  const AfterEvents::Group* const group = groups_[IndexOf(event)];
  if (group == nullptr) co_return SqlStatus();
  for (const auto& [store, row] :
       {std::pair(group->old_rows.get(), old_row), std::pair(group->new_rows.get(), new_row)}) {
    if (store == nullptr || row == nullptr) continue;
    COT_CO_TRY(store->Add(*row));
    COT_CO_TRY(co_await store->Write());
  }
  co_return SqlStatus();
}

Task<SqlStatus> RowChanger::Queue(Member* member, TriggerEvent event, const Row* old_row,
                                  const Row* new_row, bool acts_on_children) {
  const std::size_t at = IndexOf(event);
  std::optional<std::size_t> source = acts_on_children ? member->sources[at] : std::nullopt;
  if (!source) {
    source = events_->AddSource({.rules = member->rules,
                                 .event = event,
                                 .triggers = member->after[at],
                                 .group = member == &root_ ? groups_[at] : nullptr,
                                 .acts_on_children = acts_on_children});
  }
  if (acts_on_children) member->sources[at] = source;
  return events_->Add(*source, old_row, new_row);
}

Task<SqlResult<bool>> RowChanger::FireBefore(Member* member, TriggerEvent event, const Row* old_row,
                                             Row* new_row) {
  const TableRules& rules = *member->rules;
  if (member->interleaves) {
    if (!root_.rules->views.empty()) COT_CO_TRY(co_await root_.writer.KeepViews());
    if (!rules.views.empty()) COT_CO_TRY(co_await member->writer.KeepViews());
  }
  for (std::size_t i = 0; new_row != nullptr && i < rules.generated.size(); ++i)
    (*new_row)[static_cast<std::size_t>(rules.generated[i].first)] = Datum();
  TriggerData data{
      .table = rules.table, .event = event, .old_row = old_row, .updated = member->updated};
  COT_CO_ASSIGN(const bool proceeds, co_await FireTriggers(&x_, &member->before[IndexOf(event)],
                                                           std::move(data), new_row));
  COT_CO_TRY(CheckStillFits(*rules.table));
  co_return proceeds;
}

}  // namespace coterie::sql
