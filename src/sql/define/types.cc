// Enums, and the statements that all of users' types share.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/object_descriptions.h"
#include "sql/define/clauses.h"
#include "sql/define/statements.h"
#include "sql/define/type_definer.h"
#include "sql/types/arrays.h"
#include "sql/types/enums.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kLabelBytesMax = 63;
constexpr PgQuery__ObjectType kTypeObject = PG_QUERY__OBJECT_TYPE__OBJECT_TYPE,
                              kDomainObject = PG_QUERY__OBJECT_TYPE__OBJECT_DOMAIN;

SqlStatus CheckLabel(std::string_view label) {
  if (label.size() <= kLabelBytesMax) return {};
  SqlError error{.state = "42602", .message = fmt::format("invalid enum label \"{}\"", label)};
  error.detail = "Labels must be 63 bytes or less.";
  return std::unexpected(std::move(error));
}

/// The number of values if it has none with the label.
int PositionOfLabel(const catalog::Enum& type, std::string_view label) {
  return static_cast<int>(std::ranges::find(type.values(), label, &catalog::EnumValue::label) -
                          type.values().begin());
}

std::unexpected<SqlError> RefuseMissingLabel(std::string_view label) {
  return Refuse("22023", fmt::format("\"{}\" is not an existing enum label", label));
}

std::string AlterTagOf(PgQuery__ObjectType object) {
  return object == kDomainObject ? "ALTER DOMAIN" : "ALTER TYPE";
}

template <auto kMethod, auto kStatement>
SqlStatus RunTypeStatement(Definer& definer, const Node& statement) {
  return (TypeDefiner(&definer).*kMethod)(*(statement.*kStatement));
}

template <auto kMethod, auto kStatement>
runtime::Task<SqlStatus> StartTypeStatement(Definer* definer, const Node* statement) {
  TypeDefiner types(definer);
  co_return co_await (types.*kMethod)(statement->*kStatement);
}

}  // namespace

std::span<const DefinitionStatement> TypeStatements() {
  using T = TypeDefiner;
  constexpr auto kRename = RunTypeStatement<&T::Rename, &Node::rename_stmt>;
  constexpr auto kMove = RunTypeStatement<&T::SetSchema, &Node::alter_object_schema_stmt>;
  constexpr auto kComment = RunTypeStatement<&T::Comment, &Node::comment_stmt>;
  constexpr auto kDrop = RunTypeStatement<&T::Drop, &Node::drop_stmt>;
  constexpr auto kOfConstraint = PG_QUERY__OBJECT_TYPE__OBJECT_DOMCONSTRAINT;
  static constexpr DefinitionStatement kAll[] = {
      {.node = COT_NODE(CREATE_ENUM_STMT),
       .run = RunTypeStatement<&T::CreateEnum, &Node::create_enum_stmt>},
      {.node = COT_NODE(ALTER_ENUM_STMT),
       .start = StartTypeStatement<&T::AlterEnum, &Node::alter_enum_stmt>},
      {.node = COT_NODE(CREATE_DOMAIN_STMT),
       .run = RunTypeStatement<&T::CreateDomain, &Node::create_domain_stmt>},
      {.node = COT_NODE(ALTER_DOMAIN_STMT),
       .start = StartTypeStatement<&T::AlterDomain, &Node::alter_domain_stmt>},
      {.node = COT_NODE(COMPOSITE_TYPE_STMT),
       .run = RunTypeStatement<&T::CreateComposite, &Node::composite_type_stmt>},
      {.node = COT_NODE(ALTER_TABLE_STMT),
       .object = kTypeObject,
       .start = StartTypeStatement<&T::AlterComposite, &Node::alter_table_stmt>},
      {COT_NODE(RENAME_STMT), kTypeObject, kRename},
      {COT_NODE(RENAME_STMT), kDomainObject, kRename},
      {COT_NODE(RENAME_STMT), kOfConstraint,
       RunTypeStatement<&T::RenameDomainConstraint, &Node::rename_stmt>},
      {COT_NODE(RENAME_STMT), PG_QUERY__OBJECT_TYPE__OBJECT_ATTRIBUTE,
       RunTypeStatement<&T::RenameAttribute, &Node::rename_stmt>},
      {COT_NODE(ALTER_OBJECT_SCHEMA_STMT), kTypeObject, kMove},
      {COT_NODE(ALTER_OBJECT_SCHEMA_STMT), kDomainObject, kMove},
      {COT_NODE(COMMENT_STMT), kTypeObject, kComment},
      {COT_NODE(COMMENT_STMT), kDomainObject, kComment},
      {COT_NODE(COMMENT_STMT), kOfConstraint,
       RunTypeStatement<&T::CommentOnDomainConstraint, &Node::comment_stmt>},
      {COT_NODE(DROP_STMT), kTypeObject, kDrop},
      {COT_NODE(DROP_STMT), kDomainObject, kDrop},
  };
  return kAll;
}

SqlStatus Definer::RefuseTakenType(Oid schema, std::string_view name) const {
  const TablePtr table = catalog_->Find(schema, name);
  if (catalog_->FindEnum(schema, name) == nullptr &&
      catalog_->FindDomain(schema, name) == nullptr &&
      catalog_->FindObject(ObjectKind::kType, schema, name) == nullptr &&
      (table == nullptr || table->stored.row_type() == 0)) {
    return {};
  }
  return Refuse("42710", fmt::format("type \"{}\" already exists", name));
}

SqlResult<Oid> TypeDefiner::Find(Nodes name) const {
  const std::vector<std::string> words = DottedNameOf(name);
  const CatalogNames names = definer_.names();
  COT_TRY(CheckQualifier(names, words));
  if (const Oid type = names.FindType(words)) return type;
  if (MayNameBuiltIn(words) && FindType(words.back()) != nullptr)
    return Refuse("42501", fmt::format("must be owner of type {}", words.back()));
  return Refuse("42704", fmt::format("type \"{}\" does not exist", fmt::join(words, ".")));
}

SqlResult<Oid> TypeDefiner::FindAltered(Nodes name, PgQuery__ObjectType as) const {
  COT_ASSIGN(const Oid type, Find(name));
  const std::string shown = definer_.NameOf(type);
  if (as == kDomainObject && !IsDomain(type))
    return Refuse("42809", fmt::format("{} is not a domain", shown));
  if (IsCatalogArray(type) || EntryOfMember(type) != type)
    return Refuse("42809", fmt::format("cannot alter array type {}", shown));
  if (!IsRowType(type) || definer_.current().FindRowType(type)->kind() == 'c') return type;
  return std::unexpected(SqlError{.state = "42809",
                                  .message = fmt::format("{} is a table's row type", shown),
                                  .hint = "Use ALTER TABLE instead."});
}

SqlResult<Oid> TypeDefiner::SchemaOfNew(Nodes name) const {
  const std::vector<std::string> words = DottedNameOf(name);
  COT_TRY(CheckObjectName(words, session_.start.database));
  COT_ASSIGN(const Oid schema, session_.CreationSchema(WrittenSchema(words)));
  COT_TRY(definer_.RefuseTakenType(schema, words.back()));
  return schema;
}

SqlStatus TypeDefiner::CreateEnum(const PgQuery__CreateEnumStmt& s) {
  definer_.SetTag("CREATE TYPE");
  const Nodes name = COT_NODES(&s, type_name);
  COT_ASSIGN(const Oid schema, SchemaOfNew(name));
  catalog::Enum type;
  type.set_oid(kFirstEnum + (2 * definer_.current().NewOid()));
  type.set_name(std::string(LastWord(name)));
  type.set_schema(schema);
  std::string place;
  for (const Node* node : COT_NODES(&s, vals)) {
    const std::string label(WordOf(node));
    COT_TRY(CheckLabel(label));
    if (PositionOfLabel(type, label) < type.values_size()) {
      return Refuse("23505",
                    "duplicate key value violates unique constraint \"pg_enum_typid_label_index\"");
    }
    catalog::EnumValue& value = *type.add_values();
    value.set_oid(definer_.current().NewOid());
    value.set_label(label);
    place = PlaceBetween(place, "");
    value.set_place(place);
  }
  return definer_.Store(std::move(type));
}

TypeDefiner::Done TypeDefiner::AlterEnum(const PgQuery__AlterEnumStmt* s) {
  definer_.SetTag("ALTER TYPE");
  COT_CO_ASSIGN(const Oid oid, Find(COT_NODES(s, type_name)));
  const EnumPtr type = definer_.current().FindEnum(oid);
  if (type == nullptr)
    co_return Refuse("42809", fmt::format("{} is not an enum", definer_.NameOf(oid)));
  COT_CO_TRY(CheckLabel(s->new_val));
  if (*s->old_val == '\0') co_return AddValue(*type, *s);
  co_return co_await RenameValue(*type, s->old_val, s->new_val);
}

SqlStatus TypeDefiner::AddValue(catalog::Enum type, const PgQuery__AlterEnumStmt& s) {
  const int count = type.values_size();
  if (PositionOfLabel(type, s.new_val) < count) {
    const std::string message = fmt::format("enum label \"{}\" already exists", s.new_val);
    if (!s.skip_if_new_val_exists) return Refuse("42710", message);
    session_.Notice("NOTICE", {.state = "42710", .message = message + ", skipping"});
    return {};
  }
  int at = count;  // before which it comes
  if (*s.new_val_neighbor != '\0') {
    at = PositionOfLabel(type, s.new_val_neighbor);
    if (at == count) return RefuseMissingLabel(s.new_val_neighbor);
    if (s.new_val_is_after) ++at;
  }
  catalog::EnumValue& value = *type.add_values();
  value.set_oid(definer_.current().NewOid());
  value.set_label(s.new_val);
  value.set_place(PlaceBetween(at == 0 ? "" : type.values(at - 1).place(),
                               at == count ? "" : type.values(at).place()));
  for (int i = count; i > at; --i) type.mutable_values()->SwapElements(i, i - 1);
  return definer_.Store(std::move(type));
}

TypeDefiner::Done TypeDefiner::RenameValue(catalog::Enum type, std::string from, std::string to) {
  const int at = PositionOfLabel(type, from);
  if (at == type.values_size()) co_return RefuseMissingLabel(from);
  if (PositionOfLabel(type, to) < type.values_size())
    co_return Refuse("42710", fmt::format("enum label \"{}\" already exists", to));
  const Oid oid = type.oid();
  catalog::EnumValue was = type.values(at);
  type.mutable_values(at)->set_label(to);
  COT_CO_TRY(definer_.Store(std::move(type)));
  co_return co_await FollowLabel(oid, std::move(was), std::move(to));
}

template <class Change>
SqlStatus TypeDefiner::ChangeEntry(Oid type, Change change) {
  const Catalog& catalog = definer_.current();
  if (IsRowType(type)) {
    catalog::Relation relation = catalog.FindRowType(type)->stored;
    COT_TRY(change(relation));
    return definer_.Save(std::move(relation));
  }
  const auto store = [&](auto entry) -> SqlStatus {
    COT_TRY(change(entry));
    return definer_.Store(std::move(entry));
  };
  if (const ObjectPtr object = catalog.FindObject(type)) return store(*object);
  return IsEnum(type) ? store(*catalog.FindEnum(type)) : store(*catalog.FindDomain(type));
}

SqlStatus TypeDefiner::Rename(const PgQuery__RenameStmt& s) {
  definer_.SetTag(AlterTagOf(s.rename_type));
  COT_ASSIGN(const Oid type, FindAltered(COT_NODES(s.object->list, items), s.rename_type));
  const std::string old_name = definer_.NameOf(type);
  COT_TRY(ChangeEntry(type, [&](auto& entry) -> SqlStatus {
    if (IsRowType(type) && definer_.current().IsTaken(entry.schema(), s.newname))
      return Refuse("42P07", fmt::format("relation \"{}\" already exists", s.newname));
    entry.set_name(s.newname);
    return definer_.RefuseTakenType(entry.schema(), s.newname);
  }));
  return IsEnum(type) ? RenameInUnboundDefaults(type, old_name) : SqlStatus();
}

SqlStatus TypeDefiner::SetSchema(const PgQuery__AlterObjectSchemaStmt& s) {
  definer_.SetTag(AlterTagOf(s.object_type));
  COT_ASSIGN(const Oid type, FindAltered(COT_NODES(s.object->list, items), s.object_type));
  COT_ASSIGN(const Oid schema, session_.CreationSchema(s.newschema));
  const std::string old_name = definer_.NameOf(type);
  COT_TRY(ChangeEntry(type, [&](auto& entry) -> SqlStatus {
    if (entry.schema() == schema) return {};
    if (entry.schema() == kTemporary)
      return Refuse("0A000", "cannot move objects into or out of temporary schemas");
    COT_TRY(definer_.RefuseTakenType(schema, entry.name()));
    if (IsRowType(type) && definer_.current().IsTaken(schema, entry.name()))
      return Refuse("42P07", fmt::format("relation \"{}\" already exists", entry.name()));
    entry.set_schema(schema);
    return {};
  }));
  return IsEnum(type) ? RenameInUnboundDefaults(type, old_name) : SqlStatus();
}

// A definition from before format version 10 finds the enum by its name.
SqlStatus TypeDefiner::RenameInUnboundDefaults(Oid type, const std::string& old_name) {
  definer_.guard().AllowAll();
  const std::string was = "::" + old_name, is = "::" + definer_.NameOf(type);
  for (const Holder& holder : HoldersOf({type, PartnerOf(type)})) {
    catalog::Relation changed = holder.table->stored;
    for (const int at : holder.columns) {
      catalog::Column& column = *changed.mutable_columns(at);
      std::string& text = *column.mutable_default_text();
      if (!column.has_bindings() && text.ends_with(was))
        text.replace(text.size() - was.size(), was.size(), is);
    }
    COT_TRY(definer_.Save(std::move(changed)));
    definer_.Show();
    if (!RebindEntry(holder.table->oid())) {
      return Refuse("0A000", fmt::format("renaming a type that constraints of table {} name is "
                                         "not supported",
                                         holder.table->name()));
    }
  }
  return {};
}

SqlStatus TypeDefiner::Comment(const PgQuery__CommentStmt& s) {
  definer_.SetTag("COMMENT");
  const Nodes name = COT_NODES(s.object->type_name, names);
  COT_ASSIGN(const Oid type, Find(name));
  if (s.objtype == kDomainObject && !IsDomain(type))
    return Refuse("42809", fmt::format("\"{}\" is not a domain", LastWord(name)));
  if (s.object->type_name->n_array_bounds > 0 || !FindAltered(name, kTypeObject))
    return Refuse("0A000", "comments on array types and on tables' row types are not supported");
  return ChangeEntry(type, [&](auto& entry) -> SqlStatus {
    entry.set_comment(s.comment);
    return {};
  });
}

SqlStatus TypeDefiner::Drop(const PgQuery__DropStmt& s) {
  definer_.SetTag(s.remove_type == kDomainObject ? "DROP DOMAIN" : "DROP TYPE");
  std::set<Oid> entries;
  for (const Node* const object : COT_NODES(&s, objects)) {
    const Nodes name = COT_NODES(object->type_name, names);
    const SqlResult<Oid> found = Find(name);
    if (!found && s.missing_ok &&
        (found.error().state == "42704" || found.error().state == "3F000")) {
      session_.Notice("NOTICE",
                      {.state = "00000", .message = found.error().message + ", skipping"});
      continue;
    }
    if (!found) return std::unexpected(found.error());
    const Oid type = object->type_name->n_array_bounds > 0
                         ? ArrayTypeOf(EntryOfMember(DefiningType(*found)))
                         : *found;
    if (s.remove_type == kDomainObject && !IsDomain(type))
      return Refuse("42809", fmt::format("\"{}\" is not a domain", LastWord(name)));
    const TablePtr relation = definer_.current().FindRowType(type);
    const Oid owner = relation != nullptr && relation->kind() != 'c'
                          ? relation->oid()
                          : EntryOfMember(DefiningType(type));
    if (owner != type) {
      return Refuse("2BP01",
                    fmt::format("cannot drop type {} because {} requires it", definer_.NameOf(type),
                                DescribeObject(owner, definer_.current(), definer_.names())));
    }
    entries.insert(relation != nullptr ? relation->oid() : type);
  }
  for (const Oid entry : entries) {
    if (!IsUserMultirange(entry) || entries.contains(RangeOf(entry))) continue;
    return Refuse("2BP01", fmt::format("cannot drop type {} because type {} requires it",
                                       definer_.NameOf(entry), definer_.NameOf(RangeOf(entry))));
  }
  for (const Oid entry : entries) COT_TRY(definer_.Forget(entry));
  return {};
}

}  // namespace coterie::sql
