#include "sql/replication/selection.h"

#include <fmt/format.h>

#include <algorithm>

#include "sql/bind/binder.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/publications.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

using runtime::Task;

namespace {

/// The numbers of the columns that identify a row; none: the table has no such index.
std::vector<std::uint32_t> IdentityColumnsOf(const Table& table) {
  const std::string& kind = table.stored.replica_identity();
  std::vector<std::uint32_t> out;
  for (const catalog::Index& index : table.stored.indexes()) {
    if (kind.empty() ? !index.primary() : (kind != "i" || !index.replica_identity())) continue;
    for (const catalog::IndexPart& part : index.parts()) out.push_back(part.column());
  }
  return out;
}

/// The numbers of the columns in a member's list, or of all that can be published.
std::vector<std::uint32_t> PublishedColumnsOf(const Table& table, const ObjectPtr& member,
                                              bool with_generated) {
  if (member != nullptr && !member->publication_member().columns().empty()) {
    const auto& listed = member->publication_member().columns();
    return {listed.begin(), listed.end()};
  }
  std::vector<std::uint32_t> out;
  for (std::uint32_t number = 1; const catalog::Column& column : table.stored.columns()) {
    if (!column.dropped() && (with_generated || !column.generated())) out.push_back(number);
    ++number;
  }
  return out;
}

}  // namespace

TableSelection::TableSelection(SessionState& session, CatalogPtr catalog,
                               const std::vector<std::string>* publications)
    : session_(session),
      catalog_(std::move(catalog)),
      names_(catalog_, session.SearchPath()),
      work_(session.database),
      filtering_({.world = session.database.world(), .work = work_, .session = session},
                 no_parameters_, session.MakeContext()) {
  filtering_.call.style.names = &names_;
  if (publications == nullptr) return;
  std::vector<ObjectPtr>& found = publications_.emplace();
  for (const std::string& name : *publications) {
    if (ObjectPtr one = FindPublication(*catalog_, name)) {
      found.push_back(std::move(one));
    } else {
      missing_ = name;
    }
  }
}

SqlResult<const SelectedTable*> TableSelection::Find(const TablePtr& table) {
  auto found = tables_.find(table->oid());
  if (found == tables_.end()) {
    COT_ASSIGN(std::optional<SelectedTable> chosen, Choose(table));
    found = tables_.emplace(table->oid(), std::move(chosen)).first;
  }
  const std::optional<SelectedTable>& selected = found->second;
  return selected ? &*selected : nullptr;
}

// A table without a usable identity is sent as with REPLICA IDENTITY FULL. Every change has the old
// row, so there is no reason to refuse its updates as PostgreSQL does.
const SentRelation* TableSelection::RelationOf(const TablePtr& table,
                                               const std::vector<std::uint32_t>& columns) {
  const auto [at, added] = relations_.try_emplace(table->oid());
  SentRelation& relation = at->second;
  if (!added) return &relation;
  std::vector<std::uint32_t> keys = IdentityColumnsOf(*table);
  std::ranges::sort(keys);
  const bool full = keys.empty() || !std::ranges::includes(columns, keys);
  relation.table = table;
  relation.schema = catalog_->SchemaName(table->stored.schema());
  relation.identity = full ? 'f' : (table->stored.replica_identity().empty() ? 'd' : 'i');
  for (const std::uint32_t number : columns) {
    relation.columns.push_back({.at = static_cast<int>(number) - 1,
                                .is_key = full || std::ranges::binary_search(keys, number)});
  }
  return &relation;
}

SqlResult<ExprPtr> TableSelection::BindFilter(const TablePtr& table,
                                              const catalog::PublicationMember& member) {
  const ScopedAssign<CatalogPtr> then(session_.catalog, catalog_);
  const BindingScope scope(session_, &member.bindings());
  COT_ASSIGN(
      ExprPtr filter,
      Binder(session_, member.filter(), {}).BindOver(table, member.filter(), type_oid::kBool));
  // It would run with the rights of the consumer.
  if (HasRoutineCall(*filter) || HasSubquery(*filter) || IsVolatile(*filter)) {
    return Refuse("0A000", fmt::format(R"(the row filter of table "{}" uses more than immutable )"
                                       "built-in functions",
                                       table->name()));
  }
  return filter;
}

SqlResult<std::optional<SelectedTable>> TableSelection::Choose(const TablePtr& table) {
  SelectedTable out{.table = table};
  if (!publications_) {
    if (!IsPublishable(*table)) return std::nullopt;
    out.relation = RelationOf(table, PublishedColumnsOf(*table, nullptr, /*with_generated=*/true));
    for (SelectedTable::Action& action : out.actions) action.published = true;
    out.truncates = true;
    return out;
  }
  // To go on would confirm changes that the consumer never gets.
  if (missing_ && IsPublishable(*table))
    return Refuse("42704", fmt::format("publication \"{}\" does not exist", *missing_));
  std::vector<std::pair<const catalog::Publication*, Published>> all;
  for (const ObjectPtr& publication : *publications_) {
    if (std::optional<Published> one = PublishedAs(*catalog_, *publication, table))
      all.emplace_back(&publication->publication(), std::move(*one));
  }
  if (all.empty()) return std::nullopt;
  // The publications that go highest in the tree of partitions decide the columns and rows.
  const Published top =
      std::ranges::max_element(all, {}, [](const auto& one) { return one.second.level; })->second;
  const std::vector<std::uint32_t> columns = PublishedColumnsOf(*top.as, top.member, false);
  out.relation = RelationOf(top.as, columns);
  std::array<bool, kRowActions> unfiltered{};
  for (const auto& [publication, published] : all) {
    const bool decides = published.level == top.level;
    if (decides && PublishedColumnsOf(*top.as, published.member, false) != columns) {
      return Refuse("0A000", fmt::format(R"(cannot use different column lists for table "{}.{}" )"
                                         "in different publications",
                                         out.relation->schema, top.as->name()));
    }
    ExprPtr filter;
    if (decides && published.member && !published.member->publication_member().filter().empty()) {
      COT_ASSIGN(filter, BindFilter(top.as, published.member->publication_member()));
    }
    const std::array takes{publication->deletes(), publication->updates(), publication->inserts()};
    for (std::size_t i = 0; i < kRowActions; ++i) {
      if (!takes[i]) continue;
      out.actions[i].published = true;
      unfiltered[i] = unfiltered[i] || (decides && filter == nullptr);
      if (filter != nullptr) out.actions[i].filters.push_back(filter);
      if (unfiltered[i]) out.actions[i].filters.clear();
    }
    out.truncates = out.truncates || publication->truncates();
  }
  const auto is_full = [](const auto& one) { return ActionsOf(*one.first) == kAllActions; };
  const auto differs = [&out](const auto& one) { return one.filters != out.actions[0].filters; };
  out.reads_log = std::ranges::none_of(all, is_full) || std::ranges::any_of(out.actions, differs);
  return out;
}

Task<SqlResult<std::optional<SentRow>>> TableSelection::Select(const SelectedTable* selected,
                                                               const Table* version,
                                                               RowAction action,
                                                               std::string_view stored) {
  Row row = version->missing;
  COT_CO_TRY(DecodeValues(version->types, stored, row));
  const Table& shown = *selected->relation->table;
  // A partition has the columns of its root in an order of its own. One that is truncated may
  // also have been given other types.
  std::vector<Oid> types = shown.types;
  bool is_retyped = false;
  if (version != &shown) {
    Row mapped(shown.types.size());
    for (std::size_t i = 0; i < mapped.size(); ++i) {
      const catalog::Column& column = shown.stored.columns(static_cast<int>(i));
      const int at = column.dropped() ? -1 : version->ColumnOf(column.name());
      if (at < 0) continue;
      mapped[i] = std::move(row[static_cast<std::size_t>(at)]);
      types[i] = version->types[static_cast<std::size_t>(at)];
    }
    row = std::move(mapped);
    is_retyped = types != shown.types;
  }
  // Only the deletes of a truncated partition have other types, and all of its rows must go.
  if (const std::vector<ExprPtr>& filters = selected->of(action).filters;
      !filters.empty() && !is_retyped) {
    Row results;
    COT_CO_TRY(co_await filtering_.Compute(&filters, Frame{.row = &row}, &results));
    const auto passes = [](const Datum& result) { return !result.is_null() && result.boolean(); };
    if (std::ranges::none_of(results, passes)) co_return std::nullopt;
  }
  SentRow out;
  out.values.reserve(selected->relation->columns.size());
  out.types.reserve(selected->relation->columns.size());
  for (const SentRelation::Column& column : selected->relation->columns) {
    out.values.push_back(std::move(row[static_cast<std::size_t>(column.at)]));
    out.types.push_back(types[static_cast<std::size_t>(column.at)]);
  }
  co_return out;
}

}  // namespace coterie::sql
