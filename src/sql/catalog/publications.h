#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sql/catalog/catalog.h"

// Publications, and the tables and schemas that are their members. Each is an Object. A member is
// named after the OIDs that it connects, and a schema's member is stored in that schema.
namespace coterie::sql {

/// Null: there is none.
ObjectPtr FindPublication(const Catalog& catalog, std::string_view name);

/// Of the member that adds a table or a schema to a publication.
std::string PublicationMemberName(Oid publication, Oid table_or_schema);
/// Null: it is no member.
ObjectPtr FindPublishedTable(const Catalog& catalog, Oid publication, Oid table);
ObjectPtr FindPublishedSchema(const Catalog& catalog, Oid publication, Oid schema);
/// The members that are `part_of` a publication, or that name a table.
std::vector<ObjectPtr> PublicationMembersOf(const Catalog& catalog, Oid publication_or_table);

/// Whether it is a permanent, logged table of a user.
bool IsPublishable(const Table& table);

/// Whether any publication publishes its rows.
bool IsPublished(const Catalog& catalog, const TablePtr& table);
/// A set of the three kinds of row changes.
using ActionSet = unsigned;
inline constexpr ActionSet kInsertActions = 1, kUpdateActions = 2, kDeleteActions = 4;
inline constexpr ActionSet kAllActions = kInsertActions | kUpdateActions | kDeleteActions;
ActionSet ActionsOf(const catalog::Publication& publication);
/// Those that go to the change log (change_log.h), because a publication of the table has them but
/// not all three. All go there if the table also has a full publication, and any has a row filter.
ActionSet LoggedActionsOf(const Catalog& catalog, const TablePtr& table);
/// None if the catalog has no such table.
ActionSet LoggedActionsOf(const Catalog& catalog, Oid oid);
bool HasPublications(const Catalog& catalog);
/// A rewrite of a published table keeps it, and any other new storage changes it.
inline std::uint32_t OriginalStorageOf(const catalog::Relation& table) {
  return table.first_storage() != 0 ? table.first_storage() : table.storage();
}

/// How one publication publishes the rows of a table.
struct Published {
  TablePtr as;       ///< the table itself, or a partitioned table above it
  ObjectPtr member;  ///< has the column list and the row filter; null: there are none
  int level = 0;     ///< how far `as` is above the table
};
/// Nullopt: it does not publish them.
std::optional<Published> PublishedAs(const Catalog& catalog, const catalog::Object& publication,
                                     const TablePtr& table);
/// The tables under whose names the publication sends changes. It walks all tables.
std::vector<Published> TablesOfPublication(const Catalog& catalog,
                                           const catalog::Object& publication);

}  // namespace coterie::sql
