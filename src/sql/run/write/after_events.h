#pragma once

#include <cstddef>
#include <memory>
#include <set>
#include <string>

#include "sql/run/write/triggers.h"

namespace coterie::sql {

class TableWriter;

/// What a statement does once it has changed all its rows: AFTER triggers, with the checks and
/// actions of foreign keys among them, in the order of the rows. The statements of referential
/// actions, and the WITH queries that write, add to the queue of the statement around them. Events
/// and transition tables spill to disk. It allocates nothing until it gets an event.
class AfterEvents {
 public:
  /// `execution` outlives it.
  explicit AfterEvents(Execution& execution);
  AfterEvents(const AfterEvents&) = delete;
  AfterEvents& operator=(const AfterEvents&) = delete;
  ~AfterEvents();

  /// The execution's writes add their events here until Fire, unless another queue collects them.
  void Collect();
  /// Handles all events, also those that are added meanwhile. Deferred ones go to the transaction.
  runtime::Task<SqlStatus> Fire();
  bool empty() const { return queue_ == nullptr; }
  const Execution& execution() const { return x_; }

  /// The statements that change one table in one way count as one: they fire its statement triggers
  /// once and share its transition tables, until a trigger has seen those.
  struct Group {
    Oid table = 0;
    TriggerEvent event{};
    bool begun = false;  ///< its BEFORE STATEMENT triggers have fired
    // Null: no trigger wants them.
    std::shared_ptr<RowStore> old_rows{};
    std::shared_ptr<RowStore> new_rows{};
    std::size_t statement_event = 0;  ///< the last one, which replaces those before it
  };
  Group* GroupOf(const TableRules& rules, TriggerEvent event);

  /// What many events have in common.
  struct Source {
    TableRulesPtr rules;
    TriggerEvent event{};
    TriggerList triggers{};
    Group* group = nullptr;
    bool for_rows = true;
    bool acts_on_children = true;  ///< the referential actions are part of the event
    friend bool operator==(const Source&, const Source&) = default;
  };
  /// Returns its number.
  std::size_t AddSource(Source source);
  /// Tests the triggers' WHEN, and queues the event if anything is left to do. Either row may be
  /// null, and both are for a statement.
  runtime::Task<SqlStatus> Add(std::size_t source, const Row* old_row, const Row* new_row);

  /// For TableWriter::ReportMissingParents.
  std::set<std::string>* missing_parents();
  /// Fire begins with the writer's Finish. Requires: it belongs to the same execution.
  void Postpone(std::unique_ptr<TableWriter> writer);

 private:
  struct Queue;
  struct Event;
  Queue& queue();
  runtime::Task<SqlStatus> HandleAll();
  runtime::Task<SqlStatus> Handle(std::size_t number);
  runtime::Task<SqlStatus> HandleKeys(const Event* event);
  runtime::Task<SqlStatus> FireOne(const Event* event, const TableRules::Trigger* trigger);

  Execution& x_;
  std::unique_ptr<Queue> queue_;
};

}  // namespace coterie::sql
