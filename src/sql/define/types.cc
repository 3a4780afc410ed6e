// Types of users: enums.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/types/enums.h"

namespace coterie::sql {

namespace {

constexpr std::size_t kLabelBytesMax = 63;

std::vector<std::string> WordsOf(Nodes name) {
  std::vector<std::string> out;
  for (const Node* node : name) out.emplace_back(WordOf(node));
  return out;
}

SqlStatus CheckLabel(std::string_view label) {
  if (label.size() <= kLabelBytesMax) return {};
  SqlError error{.state = "42602", .message = fmt::format("invalid enum label \"{}\"", label)};
  error.detail = "Labels must be 63 bytes or less.";
  return std::unexpected(std::move(error));
}

}  // namespace

SqlStatus Definer::RefuseTakenType(Oid schema, std::string_view name) const {
  if (catalog_->FindEnum(schema, name) == nullptr) return {};
  return Refuse("42710", fmt::format("type \"{}\" already exists", name));
}

SqlResult<EnumPtr> Definer::FindEnum(Nodes name) {
  const std::vector<std::string> words = WordsOf(name);
  COT_TRY(CheckObjectName(words, session_.start.database));
  const Oid oid = CatalogNames(catalog_, session_.SearchPath()).FindType(words);
  if (EnumPtr found = catalog_->FindEnum(oid)) return found;
  if (sql::FindType(words.back()) != nullptr)
    return Refuse("42501", fmt::format("must be owner of type {}", words.back()));
  return Refuse("42704", fmt::format("type \"{}\" does not exist", fmt::join(words, ".")));
}

SqlStatus Definer::CreateEnum(const PgQuery__CreateEnumStmt& s) {
  tag_ = "CREATE TYPE";
  if (!session_.database.host.knows_types())
    return Refuse("0A000", "types are not supported before all nodes are upgraded");
  const std::vector<std::string> name = WordsOf(COT_NODES(&s, type_name));
  COT_TRY(CheckObjectName(name, session_.start.database));
  COT_ASSIGN(const Oid schema,
             session_.CreationSchema(name.size() > 1 ? name[name.size() - 2] : ""));
  COT_TRY(RefuseTakenType(schema, name.back()));
  // A table's row has a type of its name, too.
  const TablePtr table = catalog_->Find(schema, name.back());
  if (table != nullptr && table->stored.row_type() != 0)
    return Refuse("42710", fmt::format("type \"{}\" already exists", name.back()));
  catalog::Enum type;
  type.set_oid(kFirstEnum + 2 * catalog_->NewOid());
  type.set_name(name.back());
  type.set_schema(schema);
  std::string place;
  for (const Node* node : COT_NODES(&s, vals)) {
    const std::string label(WordOf(node));
    COT_TRY(CheckLabel(label));
    if (std::ranges::find(type.values(), label, &catalog::EnumValue::label) !=
        type.values().end()) {
      return Refuse("23505",
                    "duplicate key value violates unique constraint \"pg_enum_typid_label_index\"");
    }
    catalog::EnumValue& value = *type.add_values();
    value.set_oid(catalog_->NewOid());
    value.set_label(label);
    place = PlaceBetween(place, "");
    value.set_place(place);
  }
  return Store(std::move(type));
}

SqlStatus Definer::AddValue(const PgQuery__AlterEnumStmt& s) {
  tag_ = "ALTER TYPE";
  COT_ASSIGN(const EnumPtr old, FindEnum(COT_NODES(&s, type_name)));
  const auto place_of = [&](std::string_view label) {
    return static_cast<int>(std::ranges::find(old->values(), label, &catalog::EnumValue::label) -
                            old->values().begin());
  };
  const int count = old->values_size();
  if (*s.old_val != '\0') {
    SqlError error{.state = "0A000", .message = "renaming an enum's value is not supported"};
    error.hint = "Add the new one beside it, and UPDATE the rows that have the old one.";
    return std::unexpected(std::move(error));
  }
  COT_TRY(CheckLabel(s.new_val));
  if (place_of(s.new_val) < count) {
    const std::string message = fmt::format("enum label \"{}\" already exists", s.new_val);
    if (!s.skip_if_new_val_exists) return Refuse("42710", message);
    session_.Notice("NOTICE", {.state = "42710", .message = message + ", skipping"});
    return {};
  }
  int at = count;  // before which it comes
  if (*s.new_val_neighbor != '\0') {
    at = place_of(s.new_val_neighbor);
    if (at == count) {
      return Refuse("22023",
                    fmt::format("\"{}\" is not an existing enum label", s.new_val_neighbor));
    }
    if (s.new_val_is_after) ++at;
  }
  catalog::Enum type = *old;
  catalog::EnumValue& value = *type.add_values();
  value.set_oid(catalog_->NewOid());
  value.set_label(s.new_val);
  value.set_place(PlaceBetween(at == 0 ? "" : old->values(at - 1).place(),
                               at == count ? "" : old->values(at).place()));
  for (int i = count; i > at; --i) type.mutable_values()->SwapElements(i, i - 1);
  return Store(std::move(type));
}

SqlStatus Definer::RenameType(const PgQuery__RenameStmt& s) {
  tag_ = "ALTER TYPE";
  COT_ASSIGN(const EnumPtr old, FindEnum(COT_NODES(s.object->list, items)));
  COT_TRY(RefuseTakenType(old->schema(), s.newname));
  const TablePtr namesake = catalog_->Find(old->schema(), s.newname);
  if (namesake != nullptr && namesake->stored.row_type() != 0)
    return Refuse("42710", fmt::format("type \"{}\" already exists", s.newname));
  const std::string was = "::" + NameOf(old->oid());
  catalog::Enum type = *old;
  type.set_name(s.newname);
  const Oid oid = type.oid();
  COT_TRY(Store(std::move(type)));
  const std::string is = "::" + NameOf(oid);
  const std::map<Oid, TablePtr> all = catalog_->tables();
  for (const auto& [number, table] : all) {
    Relation changed = table->stored;
    bool has = false;
    for (catalog::Column& column : *changed.mutable_columns()) {
      if (column.type() != oid && column.type() != PartnerOf(oid)) continue;
      has = true;
      std::string text = column.default_text();
      if (column.has_bindings() || !text.ends_with(was)) continue;
      text.replace(text.size() - was.size(), was.size(), is);
      column.set_default_text(std::move(text));
    }
    if (!has) continue;
    COT_TRY(Save(std::move(changed)));
    Show();
    if (!NewBinder().RulesOf(catalog_->Find(number))) {
      return Refuse("0A000", fmt::format("renaming a type that constraints of table {} name is "
                                         "not supported",
                                         table->name()));
    }
  }
  return {};
}

SqlStatus Definer::DropType(Nodes name, bool missing_ok) {
  auto found = FindEnum(name);
  if (!found && found.error().state == "42704" && missing_ok) {
    session_.Notice("NOTICE", {.state = "00000", .message = found.error().message + ", skipping"});
    return {};
  }
  COT_TRY(found);
  return Forget((*found)->oid());
}

}  // namespace coterie::sql
