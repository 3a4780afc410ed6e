// DROP, RENAME, SET SCHEMA and COMMENT of collations, publications, statistics and text search
// objects.
#include "sql/define/objects.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "sql/catalog/object_names.h"
#include "sql/catalog/publications.h"
#include "sql/catalog/search_objects.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/statements.h"
#include "sql/types/collation/builtin.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

constexpr std::pair<PgQuery__ObjectType, ObjectKind> kObjectTypes[] = {
    {PG_QUERY__OBJECT_TYPE__OBJECT_COLLATION, ObjectKind::kCollation},
    {PG_QUERY__OBJECT_TYPE__OBJECT_PUBLICATION, ObjectKind::kPublication},
    {PG_QUERY__OBJECT_TYPE__OBJECT_STATISTIC_EXT, ObjectKind::kStatistics},
    {PG_QUERY__OBJECT_TYPE__OBJECT_TSCONFIGURATION, ObjectKind::kConfiguration},
    {PG_QUERY__OBJECT_TYPE__OBJECT_TSDICTIONARY, ObjectKind::kDictionary},
};

bool IsBuiltInObject(ObjectKind kind, const std::vector<std::string>& name) {
  if (!MayNameBuiltIn(name)) return false;
  const std::string_view word = name.back();
  return kind == ObjectKind::kCollation
             ? FindBuiltInCollation(word) != nullptr
             : kind != ObjectKind::kStatistics && FindBuiltInSearchObject(kind, word) != 0;
}

/// Stores an object that has a new name or schema.
SqlStatus StoreMovedObject(Definer& definer, catalog::Object object) {
  const Catalog& catalog = definer.current();
  const ObjectKind kind = KindOf(object);
  if (catalog.FindObject(kind, object.schema(), object.name()) == nullptr)
    return definer.Store(std::move(object));
  if (kind == ObjectKind::kPublication)
    return Refuse("42710", fmt::format("publication \"{}\" already exists", object.name()));
  return Refuse("42710",
                fmt::format("{} \"{}\" already exists in schema \"{}\"", WordOfObjectKind(kind),
                            object.name(), catalog.SchemaName(object.schema())));
}

SqlResult<catalog::Object> BeginAlterObject(Definer& definer, PgQuery__ObjectType type,
                                            const Node& name) {
  const ObjectKind kind = ObjectKindOf(type).value_or(ObjectKind::kType);
  definer.SetTag(TagOfObjectCommand("ALTER", kind));
  COT_ASSIGN(const ObjectPtr found, FindObjectToChange(definer, kind, name));
  return *found;
}

SqlStatus RunRenameObject(Definer& definer, const Node& statement) {
  const PgQuery__RenameStmt& s = *statement.rename_stmt;
  COT_ASSIGN(catalog::Object object, BeginAlterObject(definer, s.rename_type, *s.object));
  object.set_name(s.newname);
  return StoreMovedObject(definer, std::move(object));
}

SqlStatus RunMoveObject(Definer& definer, const Node& statement) {
  const PgQuery__AlterObjectSchemaStmt& s = *statement.alter_object_schema_stmt;
  COT_ASSIGN(catalog::Object object, BeginAlterObject(definer, s.object_type, *s.object));
  COT_ASSIGN(const Oid schema, definer.session().CreationSchema(s.newschema));
  if (schema == object.schema()) return {};
  object.set_schema(schema);
  return StoreMovedObject(definer, std::move(object));
}

SqlStatus RunCommentOnObject(Definer& definer, const Node& statement) {
  const PgQuery__CommentStmt& s = *statement.comment_stmt;
  COT_ASSIGN(catalog::Object object, BeginAlterObject(definer, s.objtype, *s.object));
  definer.SetTag("COMMENT");
  object.set_comment(s.comment);
  return definer.Store(std::move(object));
}

SqlStatus RunDropObjects(Definer& definer, const Node& statement) {
  const PgQuery__DropStmt& s = *statement.drop_stmt;
  const ObjectKind kind = ObjectKindOf(s.remove_type).value_or(ObjectKind::kType);
  definer.SetTag(TagOfObjectCommand("DROP", kind));
  std::set<Oid> all;
  for (const Node* name : COT_NODES(&s, objects)) {
    const SqlResult<ObjectPtr> found = FindObjectToChange(definer, kind, *name);
    if (!found && found.error().state == "0A000") {
      return Refuse("2BP01",
                    fmt::format("cannot drop {} {} because it is required by the database system",
                                WordOfObjectKind(kind), LastWord(COT_NODES(name->list, items))));
    }
    if (!found && s.missing_ok && (found.error().Is("42704") || found.error().Is("3F000"))) {
      definer.session().Notice("NOTICE",
                               {.state = "00000", .message = found.error().message + ", skipping"});
      continue;
    }
    COT_TRY(found);
    all.insert((*found)->oid());
  }
  for (const Oid oid : all) COT_TRY(definer.Forget(oid));
  return {};
}

std::vector<DefinitionStatement> ListObjectStatements() {
  std::vector<DefinitionStatement> out;
  for (const auto& [type, kind] : kObjectTypes) {
    out.push_back({.node = COT_NODE(DROP_STMT), .object = type, .run = RunDropObjects});
    out.push_back({.node = COT_NODE(COMMENT_STMT), .object = type, .run = RunCommentOnObject});
    out.push_back({.node = COT_NODE(RENAME_STMT), .object = type, .run = RunRenameObject});
    out.push_back(
        {.node = COT_NODE(ALTER_OBJECT_SCHEMA_STMT), .object = type, .run = RunMoveObject});
  }
  return out;
}

}  // namespace

std::optional<ObjectKind> ObjectKindOf(PgQuery__ObjectType type) {
  for (const auto& [listed, kind] : kObjectTypes) {
    if (listed == type) return kind;
  }
  return std::nullopt;
}

SqlResult<ObjectPtr> FindObjectToChange(const Definer& definer, ObjectKind kind, const Node& name) {
  if (kind != ObjectKind::kPublication)
    return FindObjectToChange(definer, kind, COT_NODES(name.list, items));
  if (ObjectPtr found = FindPublication(definer.current(), WordOf(&name))) return found;
  return Refuse("42704", fmt::format("publication \"{}\" does not exist", WordOf(&name)));
}

SqlResult<ObjectPtr> FindObjectToChange(const Definer& definer, ObjectKind kind, Nodes name) {
  const DottedName words = DottedNameOf(name);
  COT_ASSIGN(const Oid own, ResolveObject(definer.names(), kind, words, /*built_in=*/0));
  if (own != 0) return definer.current().FindObject(own);
  const std::string shown = fmt::format("{} \"{}\"", WordOfObjectKind(kind), fmt::join(words, "."));
  if (IsBuiltInObject(kind, words))
    return Refuse("0A000", fmt::format("changing the built-in {} is not supported", shown));
  const bool has_encoding = kind == ObjectKind::kCollation;
  return Refuse("42704", fmt::format("{}{} does not exist", shown,
                                     has_encoding ? " for encoding \"UTF8\"" : ""));
}

std::string TagOfObjectCommand(std::string_view command, ObjectKind kind) {
  if (kind == ObjectKind::kStatistics) return fmt::format("{} STATISTICS", command);
  return fmt::format("{} {}", command, ToUpper(WordOfObjectKind(kind)));
}

std::span<const DefinitionStatement> ObjectStatements() {
  static const std::vector<DefinitionStatement> all = ListObjectStatements();
  return all;
}

}  // namespace coterie::sql
