#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sql/bind/binder.h"
#include "sql/parse/parser.h"

namespace coterie::sql {

/// The relation that a statement writes. If it is an automatically updatable view [PG15 CREATE
/// VIEW], the rows are stored in its *base*: the table below it, or a view with INSTEAD OF
/// triggers. It maps columns to the base, and notes the privileges that each relation on the way
/// needs. Columns are numbered from 0.
class WriteTarget {
 public:
  /// `binder` outlives it.
  explicit WriteTarget(Binder& binder) : binder_(binder) {}

  /// `name`: as the statement has it. `needed`: the privilege of the command. `with_triggers`
  /// false: as if views had no INSTEAD OF triggers. Error: 55000, a view is not updatable.
  SqlStatus Open(TablePtr relation, const PgQuery__RangeVar& name, TriggerEvent event,
                 Privileges needed, bool with_triggers = true);

  /// Instead of Open: why the view's own query is not automatically updatable; nullopt: it is.
  std::optional<std::string> WhyNotThrough(TablePtr view);

  const TablePtr& named() const { return named_.relation; }
  const TablePtr& base() const { return last().relation; }
  bool is_view() const { return !named()->is_table(); }

  /// A row of the base, with new column ids, as the statement sees it.
  struct Instance {
    Source source;  ///< the columns of the named relation
    std::shared_ptr<logical::Scan> scan;
    std::vector<ExprPtr> conditions{};  ///< the WHERE of each view, from the top; null: none
  };
  /// Must be called once before anything below. Errors: 55000, those of the views' expressions.
  SqlResult<Instance> Instantiate();

  /// The base's column for one of the named relation; -1: it is not updatable.
  int ColumnOfBase(int column) const;
  /// The same for a column that is written. `command`: kInsert or kUpdate. Error: 0A000.
  SqlResult<int> Write(int column, Privileges command);
  /// The statement reads these columns of the named relation.
  void Read(std::span<const int> columns);
  /// Notes another privilege on the named relation. Requires: it is a table.
  void Need(Privileges privilege) { binder_.UseColumns(*named(), privilege, {}); }

  /// What DEFAULT stands for in a column of the named relation. Requires: it is updatable.
  SqlResult<ExprPtr> DefaultValue(int column, TriggerEvent event);
  /// The values, by column of the base, of those that an INSERT does not give; null: NULL.
  SqlResult<std::vector<ExprPtr>> Defaults(std::span<const int> given_of_base);

  /// The rows of `rows` that the views show. Adds their conditions to `recheck`.
  logical::NodePtr Restrict(logical::NodePtr rows, const Instance& row,
                            std::vector<ExprPtr>* recheck) const;
  /// Adds the conditions of WITH CHECK OPTION.
  void AddViewChecks(const Instance& row, WriteCommand* command, logical::Node* node) const;
  /// Of the base, for the role that names it.
  SqlResult<PolicyConditions> Policies(const Instance& row, Privileges command,
                                       PolicyClause clause);
  /// Gives the statement's binder what the views need.
  void Close();

 private:
  struct Layer {
    TablePtr relation{};
    const PgQuery__RangeVar* name = nullptr;
    Binder* binder = nullptr;  // that names it
    // Of a view above the base.
    Parsed query{};
    std::unique_ptr<Binder> inner{};  // binds its query
    std::vector<int> below{};         // by column: that of the next layer, or -1
    std::vector<int> reads{};         // the columns of the next layer that its query names
  };
  const Layer& layer(std::size_t at) const { return at == 0 ? named_ : lower_[at - 1]; }
  Layer& layer(std::size_t at) { return at == 0 ? named_ : lower_[at - 1]; }
  const Layer& last() const { return layer(lower_.size()); }

  /// Adds the layer below the last one, which is a view.
  SqlStatus Descend(Privileges needed);
  /// The view's columns over `below`, those of the next layer.
  SqlResult<Source> Project(std::size_t at, Source below, ExprPtr* condition);
  SqlResult<int> WriteFrom(std::size_t at, int column, Privileges command);
  std::unexpected<SqlError> NotUpdatable(const Table& view, std::string_view reason) const;

  Binder& binder_;
  TriggerEvent event_{};
  Layer named_;
  std::vector<Layer> lower_;
};

/// Whether an INSTEAD OF trigger of the view handles the event.
bool HasInsteadTrigger(const Table& view, TriggerEvent event);

/// Which columns of a relation an event can write; nullopt: the event is not possible at all.
std::optional<std::vector<bool>> UpdatableColumns(SessionState& session, const TablePtr& relation,
                                                  TriggerEvent event, bool with_triggers);

}  // namespace coterie::sql
