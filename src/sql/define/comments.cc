// COMMENT ON. A comment is stored with its object, and an empty one is none.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/statements.h"

namespace coterie::sql {

namespace {

struct Commentable {
  PgQuery__ObjectType type;
  std::string_view word;
  std::string_view kinds;  ///< of the relation, as pg_class has them
};
constexpr Commentable kCommentable[] = {
    {PG_QUERY__OBJECT_TYPE__OBJECT_TABLE, "table", "r"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_VIEW, "view", "v"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW, "materialized view", "m"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE, "sequence", "S"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN, "table or view", "rvmc"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_TABCONSTRAINT, "table", "r"},
};

std::vector<std::string> CommentedName(const PgQuery__CommentStmt& s) {
  std::vector<std::string> name;
  for (const Node* node : COT_NODES(s.object->list, items)) name.emplace_back(WordOf(node));
  return name;
}

SqlStatus CommentOnConstraint(const std::string& name, const char* comment,
                              catalog::Relation* table) {
  for (catalog::Index& index : *table->mutable_indexes()) {
    if (!index.constraint() || index.name() != name) continue;
    index.set_constraint_comment(comment);
    return {};
  }
  for (catalog::Trigger& trigger : *table->mutable_triggers()) {
    if (trigger.constraint_oid() == 0 || trigger.name() != name) continue;
    trigger.set_constraint_comment(comment);
    return {};
  }
  const auto set_in = [&](auto* constraints) {
    const auto found =
        std::ranges::find_if(*constraints, [&](const auto& one) { return one.name() == name; });
    if (found != constraints->end()) found->set_comment(comment);
    return found != constraints->end();
  };
  if (set_in(table->mutable_checks()) || set_in(table->mutable_foreign_keys())) return {};
  return Refuse("42704", fmt::format("constraint \"{}\" for table \"{}\" does not exist", name,
                                     table->name()));
}

}  // namespace

SqlStatus Definer::Comment(const PgQuery__CommentStmt& s) {
  tag_ = "COMMENT";
  const auto store = [&](auto object) {
    object.set_comment(s.comment);
    return Store(std::move(object));
  };
  switch (s.objtype) {
    case PG_QUERY__OBJECT_TYPE__OBJECT_EXTENSION: {
      COT_ASSIGN(catalog::Extension extension, FindExtension(WordOf(s.object)));
      // Dumps of old versions of PostgreSQL set the comment that it has.
      if (extension.oid() == kPlpgsqlExtension && extension.comment() == s.comment) return {};
      if (extension.oid() == kPlpgsqlExtension)
        return Refuse("0A000", "COMMENT ON EXTENSION plpgsql is not supported");
      return store(std::move(extension));
    }
    case PG_QUERY__OBJECT_TYPE__OBJECT_SCHEMA: {
      const std::string_view name = WordOf(s.object);
      const Oid oid = catalog_->SchemaOf(name);
      if (oid == 0) return Refuse("3F000", fmt::format("schema \"{}\" does not exist", name));
      if (oid < kFirstUserOid && oid != kPublic)
        return Refuse("42501", fmt::format("permission denied for schema {}", name));
      return store(catalog_->schemas().at(oid));
    }
    case PG_QUERY__OBJECT_TYPE__OBJECT_INDEX:
      return CommentOnIndex(CommentedName(s), s.comment);
    default:
      return CommentOnRelation(s);
  }
}

SqlStatus Definer::CommentOnIndex(const std::vector<std::string>& name, const char* comment) {
  COT_TRY(CheckQualifier(names(), name));
  const Oid oid = names().FindRelation(name);
  if (oid == 0) return Refuse("42P01", fmt::format("relation \"{}\" does not exist", name.back()));
  const Catalog::Index found = catalog_->FindIndex(oid);
  if (found.index == nullptr)
    return Refuse("42809", fmt::format("\"{}\" is not an index", name.back()));
  Relation table = found.table->stored;
  std::ranges::find(*table.mutable_indexes(), oid, &catalog::Index::oid)->set_comment(comment);
  return Save(std::move(table));
}

SqlStatus Definer::CommentOnRelation(const PgQuery__CommentStmt& s) {
  const auto* const what = std::ranges::find(kCommentable, s.objtype, &Commentable::type);
  if (what == std::end(kCommentable)) return RefuseObjectType("COMMENT ON", s.objtype);
  const bool column = s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN;
  const bool constraint = s.objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TABCONSTRAINT;
  std::vector<std::string> name = CommentedName(s);
  const std::string part = name.back();
  if (column || constraint) name.pop_back();
  if (name.empty()) return Refuse("42601", "column name must be qualified");
  COT_TRY(CheckQualifier(names(), name));
  const TablePtr table = LookUpTable(names(), name);
  if (table == nullptr || table->oid() < kFirstUserOid)
    return Refuse("42P01", fmt::format("relation \"{}\" does not exist", name.back()));
  if (!what->kinds.contains(table->kind()))
    return Refuse("42809", fmt::format("\"{}\" is not a {}", table->name(), what->word));
  Relation changed = table->stored;
  if (constraint) {
    COT_TRY(CommentOnConstraint(part, s.comment, &changed));
  } else if (column) {
    const int at = table->ColumnOf(part);
    if (at < 0) {
      return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist", part,
                                         table->name()));
    }
    changed.mutable_columns(at)->set_comment(s.comment);
  } else {
    changed.set_comment(s.comment);
  }
  return Save(std::move(changed));
}

}  // namespace coterie::sql
