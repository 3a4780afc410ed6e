#include "sql/views/query.h"

#include <algorithm>
#include <utility>

#include "sql/catalog/names.h"
#include "sql/catalog/old_definitions.h"
#include "sql/types/extensions/extension.h"

namespace coterie::sql {

namespace {

/// Without its extension's operators, a citext would be compared as text.
void PutExtensionOf(Oid type, Catalog* out) {
  const ExtensionDefinition* const definition = ExtensionOfMember(type);
  if (definition == nullptr) return;
  catalog::Extension extension;
  extension.set_oid(kLastRowType - definition->types.front().oid);  // no table has it
  extension.set_name(std::string(definition->name));
  extension.set_schema(kPgCatalog);
  if (out->FindExtension(definition->name) == nullptr) out->Put(std::move(extension));
}

/// Takes two numbers, from `oid` on.
void PutTable(const view::Definition& definition, Oid oid, Catalog* out) {
  catalog::Relation table;
  table.set_oid(oid);
  table.set_name(definition.table());
  table.set_schema(kPublic);
  table.set_kind("r");
  table.set_storage(oid);
  for (const view::Column& one : definition.columns()) {
    catalog::Column& column = *table.add_columns();
    column.set_name(one.name());
    column.set_type(one.type());
    column.set_collation(one.collation());
    column.set_modifier(-1);
    PutExtensionOf(one.type(), out);
  }
  if (out->SchemaOf(definition.schema()) == 0) {
    catalog::Schema schema;
    schema.set_oid(oid + 1);
    schema.set_name(definition.schema());
    out->Put(std::move(schema));
  }
  table.set_schema(out->SchemaOf(definition.schema()));
  out->Put(std::move(table));
}

/// What SQL sees: the tables that the view is made from, as a catalog has them.
CatalogPtr CatalogWith(const view::Definition& definition) {
  auto out = std::make_shared<Catalog>();
  catalog::Schema schema = out->schemas().at(kPgCatalog);
  if (schema.mutable_locale()->ParseFromString(definition.locale())) out->Put(std::move(schema));
  PutTable(definition, kFirstUserOid, out.get());
  if (definition.has_joined()) PutTable(definition.joined(), kFirstUserOid + 2, out.get());
  return out;
}

}  // namespace

ViewQuery::ViewQuery(runtime::World& world, node::Ranges& ranges, const std::string& name,
                     CatalogPtr catalog)
    : database_(world, ranges, name),
      session_(database_, {.user = "postgres", .database = name}),
      work_(database_),
      execution_({world, work_, session_}, parameters_, [&] {
        session_.catalog = std::move(catalog);
        session_.maintains_view = true;
        return session_.MakeContext();
      }()) {
  execution_.yields = false;  // its callers share rows, and yield between them
  // A refusal would count as a row that fails, and the view would be wrong for good.
  execution_.ExemptFromBudget();
}

SqlResult<std::unique_ptr<ViewQuery>> ViewQuery::Open(runtime::World& world, node::Ranges& ranges,
                                                      const view::Definition& definition) {
  std::unique_ptr<ViewQuery> out(
      new ViewQuery(world, ranges, definition.name(), CatalogWith(definition)));
  std::string select = definition.select();
  ConvertText(&select, /*ignores_collate=*/!definition.exact_text_rules());
  COT_ASSIGN(out->select_, TakeApart(out->session_, select));
  if (!out->select_.join) return out;
  const std::vector<std::size_t>& compared = out->select_.join->key;
  const auto& key = definition.joined().key();
  if (key.empty() || definition.key().empty() || !std::ranges::is_permutation(compared, key)) {
    return Refuse("0A000",
                  "a view joins two tables with primary keys by that of the second, and by nothing "
                  "else that is equal");
  }
  return out;
}

// It has a session of its own: the same row gives the same, whatever its writer has SET.
SqlResult<std::unique_ptr<ViewQuery>> ViewQuery::Open(const Database& database,
                                                      const Catalog& catalog,
                                                      const catalog::Relation& view) {
  const std::shared_ptr<Catalog> seen = catalog.With({});
  catalog::Relation source = seen->Find(view.source())->stored;
  std::string path = Quoted(seen->SchemaName(source.schema())) + ", public";
  for (const auto& [oid, extension] : seen->extensions()) {
    if (extension.schema() != kPgCatalog)
      path += ", " + Quoted(seen->SchemaName(extension.schema()));
  }
  source.clear_indexes();  // all of its conditions are to be asked of each row
  seen->Put(std::move(source));
  std::unique_ptr<ViewQuery> out(
      new ViewQuery(database.world(), database.ranges(), database.keyspace(), seen));
  COT_TRY(out->session_.settings.Set("search_path", path));
  COT_ASSIGN(out->select_, TakeApart(out->session_, view.query()));
  return out;
}

}  // namespace coterie::sql
