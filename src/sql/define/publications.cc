// CREATE PUBLICATION and ALTER PUBLICATION. objects.cc has DROP, RENAME and COMMENT.
#include "sql/define/publications.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "base/text.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/publications.h"
#include "sql/define/definer.h"
#include "sql/define/routines/routine_clauses.h"
#include "sql/define/statements.h"
#include "sql/define/tables/table_commands.h"
#include "sql/parse/columns.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/types/texts.h"
#include "sql/types/user_types.h"

namespace coterie::sql {
namespace {

/// By the OID of the table or schema.
using WantedMembers = std::map<Oid, catalog::PublicationMember>;

SqlStatus ReadPublishedActions(const std::string& list, catalog::Publication* out) {
  out->set_inserts(false);
  out->set_updates(false);
  out->set_deletes(false);
  out->set_truncates(false);
  std::string words = ToLower(list);
  std::erase(words, ' ');
  for (std::string_view rest = words; !rest.empty();) {
    const std::string_view word = text::Cut(rest, ',');
    if (word == "insert") {
      out->set_inserts(true);
    } else if (word == "update") {
      out->set_updates(true);
    } else if (word == "delete") {
      out->set_deletes(true);
    } else if (word == "truncate") {
      out->set_truncates(true);
    } else {
      return Refuse(
          "42601",
          fmt::format(R"(unrecognized value for publication option "publish": "{}")", word));
    }
  }
  return {};
}

SqlStatus ReadPublicationOptions(Nodes options, catalog::Publication* out) {
  std::set<std::string_view> seen;
  for (const Node* node : options) {
    const PgQuery__DefElem& option = *node->def_elem;
    const std::string_view name = option.defname;
    if (!seen.insert(name).second) return Refuse("42601", "conflicting or redundant options");
    if (name == "publish") {
      COT_ASSIGN(const std::string list, AttributeText(option));
      COT_TRY(ReadPublishedActions(list, out));
    } else if (name == "publish_via_partition_root") {
      COT_ASSIGN(const std::string text,
                 option.arg == nullptr ? std::string("on") : AttributeText(option));
      const SqlResult<Datum> on = FromText(type_oid::kBool, -1, text, {});
      if (!on) return Refuse("42601", fmt::format("{} requires a Boolean value", name));
      out->set_via_root(on->boolean());
    } else {
      return Refuse("42601", fmt::format("unrecognized publication parameter: \"{}\"", name));
    }
  }
  return {};
}

SqlStatus ReadPublishedColumns(const Table& table, Nodes names, catalog::PublicationMember* out) {
  for (const Node* node : names) {
    const std::string_view name = WordOf(node);
    const int at = table.ColumnOf(name);
    if (at < 0) {
      return Refuse("42703", fmt::format(R"(column "{}" of relation "{}" does not exist)", name,
                                         table.name()));
    }
    if (table.stored.columns(at).generated()) {
      return Refuse("42P10", fmt::format("cannot use generated column \"{}\" in publication "
                                         "column list",
                                         name));
    }
    const auto number = static_cast<std::uint32_t>(at) + 1;
    if (std::ranges::count(out->columns(), number) > 0) {
      return Refuse("42710",
                    fmt::format("duplicate column \"{}\" in publication column list", name));
    }
    out->add_columns(number);
  }
  std::ranges::sort(*out->mutable_columns());
  return {};
}

// A filter runs long after the commit and outside any transaction, so it can only use the row.
SqlStatus ReadRowFilter(Definer& definer, const TablePtr& table, const Node* condition,
                        catalog::PublicationMember* out) {
  const auto invalid = [](std::string detail) {
    return std::unexpected(SqlError{.state = "0A000",
                                    .message = "invalid publication WHERE expression",
                                    .detail = std::move(detail)});
  };
  COT_ASSIGN(*out->mutable_filter(), TextOverTable(condition));
  const auto bind = [&](Binder& binder) -> SqlStatus {
    COT_ASSIGN(const ExprPtr value, binder.BindOver(table, out->filter(), type_oid::kBool));
    if (HasRoutineCall(*value) || HasSubquery(*value) || !IsImmutable(*value))
      return invalid("Only columns, constants and immutable built-in functions are allowed.");
    return {};
  };
  COT_ASSIGN(*out->mutable_bindings(), definer.Record(table->stored, out->filter(), bind));
  // Their owners could later make them do anything, also if they are inlined today.
  for (const catalog::Bindings::Name& name : out->bindings().names()) {
    const bool has_code = name.kind() == "t" ? IsDomain(name.oid())
                                             : name.kind() == "f" || name.kind().starts_with('o');
    if (has_code && name.oid() >= kFirstUserOid)
      return invalid("User-defined functions, operators and domains are not allowed.");
  }
  for (const std::string& name : ColumnsIn(out->filter())) {
    const int at = table->ColumnOf(name);
    if (at < 0) return invalid("System columns and whole rows are not allowed.");
    out->add_used(static_cast<std::uint32_t>(at) + 1);
  }
  return {};
}

bool IsRestricted(const catalog::PublicationMember& member) {
  return !member.filter().empty() || !member.columns().empty();
}

SqlStatus ReadPublishedTable(Definer& definer, const PgQuery__PublicationTable& written, bool drops,
                             WantedMembers* out) {
  COT_ASSIGN(const TablePtr named, definer.Find(*written.relation, "rvmSc"));
  if (drops && (written.where_clause != nullptr || written.n_columns > 0))
    return Refuse("42601", "a table that is dropped from a publication has no columns or filter");
  const bool descends = written.relation->inh != 0 && !named->is_partitioned();
  for (const TablePtr& table :
       descends ? TableAndDescendants(definer.current(), named) : std::vector{named}) {
    if (!drops && !IsPublishable(*table)) {
      return std::unexpected(SqlError{
          .state = "22023",
          .message = fmt::format("cannot add relation \"{}\" to publication", table->name()),
          .detail = "Only permanent, logged tables can be published."});
    }
    if (!drops) COT_TRY(CheckOwner(definer.session(), *table));
    catalog::PublicationMember member;
    member.set_table(table->oid());
    COT_TRY(ReadPublishedColumns(*table, COT_NODES(&written, columns), &member));
    if (written.where_clause != nullptr)
      COT_TRY(ReadRowFilter(definer, table, written.where_clause, &member));
    const auto [at, added] = out->try_emplace(table->oid(), member);
    if (!added && (IsRestricted(member) || IsRestricted(at->second))) {
      return Refuse("42710", fmt::format("conflicting or redundant WHERE clauses or column lists "
                                         "for table \"{}\"",
                                         table->name()));
    }
  }
  return {};
}

SqlStatus CheckMayPublishAll(const SessionState& session, std::string_view what) {
  if (CurrentActor(session)->owns_all()) return {};
  return Refuse("42501", fmt::format("must be superuser to publish {}", what));
}

SqlResult<WantedMembers> ReadPublicationMembers(Definer& definer, Nodes objects, bool drops) {
  WantedMembers out;
  for (const Node* node : objects) {
    const PgQuery__PublicationObjSpec& spec = *node->publication_obj_spec;
    if (spec.pubobjtype == PG_QUERY__PUBLICATION_OBJ_SPEC_TYPE__PUBLICATIONOBJ_TABLE) {
      COT_TRY(ReadPublishedTable(definer, *spec.pubtable, drops, &out));
      continue;
    }
    if (!drops) COT_TRY(CheckMayPublishAll(definer.session(), "TABLES IN SCHEMA"));
    const std::string_view name = spec.name;
    Oid schema = definer.current().SchemaOf(name);
    if (name.empty()) {
      COT_ASSIGN(schema, definer.session().CreationSchema(""));
    }
    if (schema == 0) return Refuse("3F000", fmt::format("schema \"{}\" does not exist", name));
    if (schema < kFirstUserOid && schema != kPublic)
      return Refuse("22023", fmt::format("cannot add schema \"{}\" to publication", name));
    out[schema].set_schema(schema);
  }
  return out;
}

/// What depends on all members and the options together.
SqlStatus CheckPublication(const Catalog& catalog, const catalog::Object& publication) {
  const std::vector<ObjectPtr> members = PublicationMembersOf(catalog, publication.oid());
  const bool has_schemas = std::ranges::any_of(
      members, [](const ObjectPtr& one) { return one->publication_member().schema() != 0; });
  for (const ObjectPtr& object : members) {
    const catalog::PublicationMember& member = object->publication_member();
    if (!IsRestricted(member)) continue;
    const TablePtr table = catalog.Find(member.table());
    if (table->is_partitioned() && !publication.publication().via_root()) {
      return Refuse("22023", fmt::format("a WHERE clause or column list for partitioned table "
                                         "\"{}\" needs publish_via_partition_root",
                                         table->name()));
    }
    if (has_schemas && !member.columns().empty()) {
      return Refuse("22023", fmt::format("cannot use a column list for relation \"{}\" in a "
                                         "publication with TABLES IN SCHEMA",
                                         table->name()));
    }
  }
  return {};
}

ObjectPtr FindWantedMember(const Catalog& catalog, Oid publication,
                           const catalog::PublicationMember& member) {
  return member.table() != 0 ? FindPublishedTable(catalog, publication, member.table())
                             : FindPublishedSchema(catalog, publication, member.schema());
}

std::string NameOfWantedMember(const Catalog& catalog, const catalog::PublicationMember& member) {
  return member.table() != 0 ? fmt::format("relation \"{}\"", catalog.Find(member.table())->name())
                             : fmt::format("schema \"{}\"", catalog.SchemaName(member.schema()));
}

SqlStatus AddPublicationMembers(Definer& definer, const catalog::Object& publication,
                                const WantedMembers& members) {
  for (const auto& [oid, member] : members) {
    if (FindWantedMember(definer.current(), publication.oid(), member) != nullptr) {
      return Refuse("42710",
                    fmt::format("{} is already member of publication \"{}\"",
                                NameOfWantedMember(definer.current(), member), publication.name()));
    }
    catalog::Object object;
    object.set_oid(definer.current().NewOid());
    object.set_name(PublicationMemberName(publication.oid(), oid));
    object.set_schema(member.table() != 0 ? kPgCatalog : oid);
    object.set_part_of(publication.oid());
    *object.mutable_publication_member() = member;
    COT_TRY(definer.Store(std::move(object)));
  }
  return CheckPublication(definer.current(), publication);
}

SqlStatus DropPublicationMembers(Definer& definer, Oid publication, const WantedMembers& members) {
  for (const auto& [oid, member] : members) {
    const ObjectPtr found = FindWantedMember(definer.current(), publication, member);
    if (found == nullptr) {
      return Refuse("42704", fmt::format("{} is not part of the publication",
                                         NameOfWantedMember(definer.current(), member)));
    }
    COT_TRY(definer.Forget(found->oid()));
  }
  return {};
}

SqlStatus CreatePublication(Definer& definer, const Node& statement) {
  const PgQuery__CreatePublicationStmt& s = *statement.create_publication_stmt;
  definer.SetTag("CREATE PUBLICATION");
  COT_TRY(CheckDatabasePrivilege(definer.session(), privilege::kCreate));
  if (s.for_all_tables != 0) COT_TRY(CheckMayPublishAll(definer.session(), "ALL TABLES"));
  if (FindPublication(definer.current(), s.pubname) != nullptr)
    return Refuse("42710", fmt::format("publication \"{}\" already exists", s.pubname));
  catalog::Object object;
  catalog::Publication& publication = *object.mutable_publication();
  publication.set_all_tables(s.for_all_tables != 0);
  COT_TRY(ReadPublishedActions("insert,update,delete,truncate", &publication));
  COT_TRY(ReadPublicationOptions(COT_NODES(&s, options), &publication));
  COT_ASSIGN(const WantedMembers members,
             ReadPublicationMembers(definer, COT_NODES(&s, pubobjects), /*drops=*/false));
  object.set_oid(definer.current().NewOid());
  object.set_name(s.pubname);
  object.set_schema(kPgCatalog);
  COT_TRY(definer.Store(object));
  return AddPublicationMembers(definer, object, members);
}

SqlStatus AlterPublication(Definer& definer, const Node& statement) {
  const PgQuery__AlterPublicationStmt& s = *statement.alter_publication_stmt;
  definer.SetTag("ALTER PUBLICATION");
  const ObjectPtr found = FindPublication(definer.current(), s.pubname);
  if (found == nullptr)
    return Refuse("42704", fmt::format("publication \"{}\" does not exist", s.pubname));
  if (!IsOwner(definer.session(), found->security()))
    return DenyOwnership("publication", found->name());
  definer.guard().AllowAll();
  if (s.n_options > 0) {
    catalog::Object object = *found;
    COT_TRY(ReadPublicationOptions(COT_NODES(&s, options), object.mutable_publication()));
    COT_TRY(CheckPublication(definer.current(), object));
    return definer.Store(std::move(object));
  }
  if (found->publication().all_tables()) {
    return Refuse("55000",
                  fmt::format("publication \"{}\" is defined as FOR ALL TABLES", s.pubname));
  }
  const bool drops = s.action == PG_QUERY__ALTER_PUBLICATION_ACTION__AP_DropObjects;
  COT_ASSIGN(const WantedMembers members,
             ReadPublicationMembers(definer, COT_NODES(&s, pubobjects), drops));
  if (drops) return DropPublicationMembers(definer, found->oid(), members);
  if (s.action == PG_QUERY__ALTER_PUBLICATION_ACTION__AP_SetObjects) {
    for (const ObjectPtr& old : PublicationMembersOf(definer.current(), found->oid()))
      COT_TRY(definer.Forget(old->oid()));
  }
  return AddPublicationMembers(definer, *found, members);
}

}  // namespace

SqlStatus RenameColumnInRowFilters(Definer& definer, Oid table, const std::string& from,
                                   const std::string& to) {
  for (const ObjectPtr& old : PublicationMembersOf(definer.current(), table)) {
    if (old->publication_member().filter().empty()) continue;
    catalog::Object object = *old;
    std::string& filter = *object.mutable_publication_member()->mutable_filter();
    filter = WithColumnRenamed(filter, from, to);
    COT_TRY(definer.Store(std::move(object)));
  }
  return {};
}

std::span<const DefinitionStatement> PublicationStatements() {
  static constexpr DefinitionStatement kAll[] = {
      {.node = COT_NODE(CREATE_PUBLICATION_STMT), .run = CreatePublication},
      {.node = COT_NODE(ALTER_PUBLICATION_STMT), .run = AlterPublication}};
  return kAll;
}

}  // namespace coterie::sql
