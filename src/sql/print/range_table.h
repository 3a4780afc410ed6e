#pragma once

#include <deque>
#include <set>
#include <string>
#include <vector>

#include "sql/bind/trace.h"
#include "sql/catalog/names.h"

namespace coterie::sql {

struct RangeEntry;

struct RangeColumn {
  RangeEntry* entry = nullptr;
  std::string written{};  ///< its name in the stored text; "": it was added later
  std::string actual{};   ///< the name that it has now without an alias
  std::string alias{};    ///< from the text's list of column aliases
  std::string shown{};
  TypeRef type{};
  ExprPtr value{};              ///< null: it was added later, or its entry is not in FROM
  RangeColumn* left = nullptr;  ///< of a join: the inputs, of which USING merges two
  RangeColumn* right = nullptr;
  RangeColumn* output = nullptr;  ///< the column that it becomes in the join around it
};

/// An item of FROM, the target of a write, or the table that an expression belongs to.
struct RangeEntry {
  const Node* node = nullptr;  ///< null: it is not in FROM
  TablePtr relation{};
  std::string written{};  ///< its name in the stored text; "": a join without an alias
  std::string shown{};
  bool has_alias = false;
  bool lists_columns = false;  ///< its alias needs a list of columns
  Places places{};
  std::deque<RangeColumn> columns{};
  // Of a join.
  RangeEntry* left = nullptr;
  RangeEntry* right = nullptr;
  std::size_t merged = 0;  ///< the first columns are those of USING
  bool is_open = false;    ///< it is being printed, so its alias does not hide its inputs
  /// The USING names of the joins around it, which its other columns must avoid.
  std::set<std::string> reserved{};
};

/// The entries of one query. It chooses names under which the printed text means the same columns
/// as the stored one, whatever was renamed or added since.
class RangeTable {
 public:
  /// `outer` outlives it; null: there is no query around it.
  explicit RangeTable(RangeTable* outer) : outer_(outer) {}

  /// `names` replays the definition. False: the trace lacks an item.
  bool AddFrom(Nodes items, const BindTrace& trace, const CatalogNames& names);
  /// A relation outside FROM, which the text calls `written`.
  RangeEntry& AddTarget(const TablePtr& relation, std::string written, bool is_alias,
                        const CatalogNames& names);
  void ReserveName(std::string name) { taken_.insert(std::move(name)); }
  /// Requires: all entries are added, and the outer tables have their names.
  void ChooseNames();

  RangeTable* outer() const { return outer_; }
  /// In the order of the text, with each join after its inputs.
  std::deque<RangeEntry>& entries() { return entries_; }
  const std::vector<RangeEntry*>& from() const { return from_; }

  bool hidden = false;  ///< the subquery that is being printed cannot see these entries
  std::set<std::string> with_names;
  Nodes windows;

 private:
  RangeEntry* AddItem(const Node* node, const BindTrace& trace, const CatalogNames& names);
  RangeEntry* AddJoin(const Node* node, const BindTrace& trace, const CatalogNames& names);
  void NameMergedColumns(RangeEntry& join, bool unique_in_query);
  void NameColumns(RangeEntry& entry) const;
  /// `used`: the names that the entry has given out, to which the new one is added.
  void NameColumn(RangeColumn& column, std::set<std::string>* used) const;

  RangeTable* const outer_;
  std::deque<RangeEntry> entries_;
  std::vector<RangeEntry*> from_;
  std::set<std::string> taken_;
  std::set<std::string> using_aliases_;
  std::set<std::string> unqualified_;  // merged columns that are printed without a table's name
};

/// Whether two bound values are the same column of FROM, seen from any depth.
bool IsSameFromColumn(const Expr& a, const Expr& b);

}  // namespace coterie::sql
