#include "sql/catalog/publications.h"

#include <fmt/format.h>

#include <algorithm>

#include "sql/catalog/inheritance.h"

namespace coterie::sql {

namespace {

std::vector<Oid> PublicationsOf(const Catalog& catalog) {
  return catalog.DependentsOf(SystemTableOf(ObjectKind::kPublication));
}

}  // namespace

ObjectPtr FindPublication(const Catalog& catalog, std::string_view name) {
  return catalog.FindObject(ObjectKind::kPublication, kPgCatalog, name);
}

std::string PublicationMemberName(Oid publication, Oid table_or_schema) {
  return fmt::format("{} {}", publication, table_or_schema);
}

ObjectPtr FindPublishedTable(const Catalog& catalog, Oid publication, Oid table) {
  return catalog.FindObject(ObjectKind::kPublishedTable, kPgCatalog,
                            PublicationMemberName(publication, table));
}

ObjectPtr FindPublishedSchema(const Catalog& catalog, Oid publication, Oid schema) {
  return catalog.FindObject(ObjectKind::kPublishedSchema, schema,
                            PublicationMemberName(publication, schema));
}

std::vector<ObjectPtr> PublicationMembersOf(const Catalog& catalog, Oid publication_or_table) {
  std::vector<ObjectPtr> out;
  for (const Oid entry : catalog.DependentsOf(publication_or_table)) {
    ObjectPtr object = catalog.FindObject(entry);
    if (object != nullptr && object->has_publication_member() &&
        (object->part_of() == publication_or_table ||
         object->publication_member().table() == publication_or_table)) {
      out.push_back(std::move(object));
    }
  }
  return out;
}

bool IsPublishable(const Table& table) {
  return table.kind() == 'r' && !table.is_system() && !table.is_temporary() &&
         !table.stored.unlogged();
}

std::optional<Published> PublishedAs(const Catalog& catalog, const catalog::Object& publication,
                                     const TablePtr& table) {
  if (!IsPublishable(*table)) return std::nullopt;
  std::vector<TablePtr> path = PartitionAncestors(catalog, *table);
  path.insert(path.begin(), table);
  const bool via_root = publication.publication().via_root();
  std::optional<Published> out;
  for (int level = 0; const TablePtr& one : path) {
    const bool whole =
        publication.publication().all_tables() ||
        FindPublishedSchema(catalog, publication.oid(), one->stored.schema()) != nullptr;
    const ObjectPtr member =
        whole ? nullptr : FindPublishedTable(catalog, publication.oid(), one->oid());
    if (whole || member != nullptr) {
      if (!via_root) return Published{.as = table, .member = level == 0 ? member : nullptr};
      out = Published{.as = one, .member = member, .level = level};
    }
    ++level;
  }
  return out;
}

bool IsPublished(const Catalog& catalog, const TablePtr& table) {
  return std::ranges::any_of(PublicationsOf(catalog), [&](Oid publication) {
    return PublishedAs(catalog, *catalog.FindObject(publication), table).has_value();
  });
}

ActionSet ActionsOf(const catalog::Publication& publication) {
  return (publication.inserts() ? kInsertActions : 0) |
         (publication.updates() ? kUpdateActions : 0) |
         (publication.deletes() ? kDeleteActions : 0);
}

ActionSet LoggedActionsOf(const Catalog& catalog, const TablePtr& table) {
  // Every write asks, and most databases have only full publications.
  const auto is_full = [&catalog](Oid oid) {
    return ActionsOf(catalog.FindObject(oid)->publication()) == kAllActions;
  };
  if (std::ranges::all_of(PublicationsOf(catalog), is_full)) return 0;
  ActionSet logged = 0;
  bool has_full = false;
  bool has_filter = false;
  for (const Oid oid : PublicationsOf(catalog)) {
    const ObjectPtr object = catalog.FindObject(oid);
    const std::optional<Published> as = PublishedAs(catalog, *object, table);
    if (!as) continue;
    has_filter = has_filter || (as->member && !as->member->publication_member().filter().empty());
    const ActionSet actions = ActionsOf(object->publication());
    has_full = has_full || actions == kAllActions;
    if (actions != kAllActions) logged |= actions;
  }
  // A consumer of both kinds may then have another filter for each action.
  return logged != 0 && has_full && has_filter ? kAllActions : logged;
}

ActionSet LoggedActionsOf(const Catalog& catalog, Oid oid) {
  const TablePtr table = HasPublications(catalog) ? catalog.Find(oid) : nullptr;
  return table == nullptr ? 0 : LoggedActionsOf(catalog, table);
}

bool HasPublications(const Catalog& catalog) { return !PublicationsOf(catalog).empty(); }

std::vector<Published> TablesOfPublication(const Catalog& catalog,
                                           const catalog::Object& publication) {
  std::vector<Published> out;
  for (const auto& [oid, table] : catalog.tables()) {
    if (table->is_partitioned() && !publication.publication().via_root()) continue;
    std::optional<Published> published = PublishedAs(catalog, publication, table);
    if (published && published->level == 0) out.push_back(std::move(*published));
  }
  return out;
}

}  // namespace coterie::sql
