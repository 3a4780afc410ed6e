#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "sql/define/definer.h"

namespace coterie::sql {

/// A relation while a statement changes it.
struct TableDraft {
  TablePtr old;  ///< null: the statement creates it
  catalog::Relation table;
  Definer::Todo todo{};
  bool checks_bounds = false;  ///< its rows may be outside of its new partition bounds
};

/// The relations that one CREATE TABLE, CREATE INDEX or ALTER TABLE changes. A command may reach
/// many tables of a tree, and a table by many commands, but each is rewritten only once.
class TableDrafts {
 public:
  /// It outlives the drafts.
  explicit TableDrafts(Definer& definer) : definer_(definer) {}

  Definer& definer() const { return definer_; }

  /// Begins to change a relation, or goes on with that. The reference stays valid.
  TableDraft& Open(Oid table);
  TableDraft& Add(catalog::Relation table);
  /// With the changes so far, but without opening it. Empty if there is no such relation.
  const catalog::Relation& Peek(Oid table) const;
  /// As they were before the statement.
  std::vector<Oid> ChildrenOf(Oid table) const { return definer_.current().ChildrenOf(table); }
  /// The table, and its descendants if `recurses`; parents come first.
  std::vector<Oid> TreeOf(Oid table, bool recurses = true) const;

  /// Saves all drafts, rewrites and indexes their rows, and checks their constraints. `cascade`:
  /// drops what depends on the columns and constraints that are gone.
  Definer::Done Finish(bool cascade = false);

 private:
  Definer::Done Create(TableDraft* draft);
  /// Decides what the existing rows have in new columns. Returns the SET list of an UPDATE that
  /// has to fill some in; "": none.
  runtime::Task<SqlResult<std::string>> FillNewColumns(TableDraft* draft);
  /// Error: 23514.
  Definer::Done VerifyBounds(Oid partition);

  Definer& definer_;
  std::map<Oid, TableDraft> drafts_;
  std::vector<Oid> opened_;
};

}  // namespace coterie::sql
