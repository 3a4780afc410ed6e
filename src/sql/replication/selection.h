#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "sql/catalog/inheritance.h"
#include "sql/replication/output_plugin.h"
#include "sql/run/execution.h"
#include "sql/state/work.h"

namespace coterie::sql {

enum class RowAction : std::uint8_t { kDelete, kUpdate, kInsert };
inline constexpr std::size_t kRowActions = 3;

/// What a consumer is sent of one table.
struct SelectedTable {
  TablePtr table;
  /// The table itself, or the partitioned table as which it is published.
  const SentRelation* relation = nullptr;
  struct Action {
    bool published = false;
    /// Over a row of `relation`. A row must pass one of them; none: all rows pass.
    std::vector<ExprPtr> filters{};
  };
  std::array<Action, kRowActions> actions{};
  bool truncates = false;
  /// It is sent the change log's records, if there are any, instead of the net effect.
  bool reads_log = false;

  const Action& of(RowAction action) const { return actions[static_cast<std::size_t>(action)]; }
};

/// Which tables, columns and rows a consumer's publications select in one version of the catalog.
class TableSelection {
 public:
  /// `publications` null: all tables.
  TableSelection(SessionState& session, CatalogPtr catalog,
                 const std::vector<std::string>* publications);

  const CatalogPtr& catalog() const { return catalog_; }
  const CatalogNames& names() const { return names_; }

  /// Null: it is not published. Errors: 42704, a publication does not exist; 0A000, two have
  /// different columns of it, or a filter has come to call a routine.
  SqlResult<const SelectedTable*> Find(const TablePtr& table);

  /// A stored row as the consumer sees it; nullopt: the filters of `action` leave it out. `stored`
  /// is of `version`, which is the selected table or an earlier version of it.
  runtime::Task<SqlResult<std::optional<SentRow>>> Select(const SelectedTable* selected,
                                                          const Table* version, RowAction action,
                                                          std::string_view stored);

 private:
  SqlResult<std::optional<SelectedTable>> Choose(const TablePtr& table);
  SqlResult<ExprPtr> BindFilter(const TablePtr& table, const catalog::PublicationMember& member);
  const SentRelation* RelationOf(const TablePtr& table, const std::vector<std::uint32_t>& columns);

  SessionState& session_;
  const CatalogPtr catalog_;
  const CatalogNames names_;
  std::optional<std::vector<ObjectPtr>> publications_;
  std::optional<std::string> missing_;  // a publication that the catalog lacks
  std::map<Oid, std::optional<SelectedTable>> tables_;
  std::map<Oid, SentRelation> relations_;
  Work work_;  // never opened
  const Row no_parameters_;
  Execution filtering_;
};

}  // namespace coterie::sql
