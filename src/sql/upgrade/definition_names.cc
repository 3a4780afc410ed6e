// Stores what the names in old definitions mean: all of them for version 9, and the literals of
// regproc and similar types for versions 10 and 11.
#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "sql/catalog/building.h"
#include "sql/catalog/old_definitions.h"
#include "sql/catalog/stored_text.h"
#include "sql/define/type_definer.h"
#include "sql/types/type.h"
#include "sql/upgrade/definitions.h"

namespace coterie::sql {

using runtime::Task;

namespace {

using OldTexts = std::vector<TypeDefiner::StoredText>;

bool MayBeBoolean(const Node& operand, const Table& table, const catalog::Bindings& bound,
                  const Catalog& catalog) {
  if (operand.node_case != COT_NODE(COLUMN_REF))
    return operand.node_case == COT_NODE(A_EXPR) || operand.node_case == COT_NODE(NULL_TEST);
  const auto has_it = [name = LastWord(COT_NODES(operand.column_ref, fields))](const Table& one) {
    const int column = one.ColumnOf(name);
    return column >= 0 && one.types[static_cast<std::size_t>(column)] == type_oid::kBool;
  };
  return has_it(table) || std::ranges::any_of(bound.names(), [&](const auto& name) {
           const TablePtr other = catalog.Find(name.oid());
           return other != nullptr && has_it(*other);
         });
}

/// Version 9 stored `(a OR b) IS NULL` as `a OR b IS NULL`, which cannot be told from the latter.
bool MayLackParentheses(const std::string& text, const Table& table, const catalog::Bindings& bound,
                        const Catalog& catalog) {
  const ParsedText parsed(text);
  return std::ranges::any_of(parsed.nodes(), [&](const ProtobufCMessage* node) {
    if (node->descriptor != &pg_query__bool_expr__descriptor) return false;
    const Node& last = *COT_NODES(reinterpret_cast<const PgQuery__BoolExpr*>(node), args).back();
    return last.node_case == COT_NODE(BOOLEAN_TEST) ||
           (last.node_case == COT_NODE(NULL_TEST) &&
            MayBeBoolean(*last.null_test->arg, table, bound, catalog));
  });
}

/// `texts`: those of one definition. Nullopt: some name means nothing along the path.
std::optional<catalog::Bindings> RecordAlong(Definer& definer, const Table& table,
                                             const OldTexts& texts, const std::string& path) {
  if (!definer.session().settings.Set("search_path", path)) return std::nullopt;
  std::string all;
  for (const TypeDefiner::StoredText& one : texts) all += *one.text;
  const auto bind = [&texts](Binder& binder) -> SqlStatus {
    for (const TypeDefiner::StoredText& one : texts) COT_TRY(one.bind(binder, *one.text));
    return {};
  };
  SqlResult<catalog::Bindings> bound = definer.Record(table.stored, all, bind);
  if (!bound) return std::nullopt;
  return std::move(*bound);
}

/// Each caller's search_path used to decide. A guess could show one tenant's table to all, so a
/// name that may mean several objects gets empty bindings: it fails when it is used, and is listed.
catalog::Bindings InferOldBindings(Definer& definer, const Table& table, const OldTexts& texts) {
  const Catalog& catalog = definer.current();
  const std::string own = Quoted(catalog.SchemaName(table.stored.schema()));
  const std::string path = own + ", public";
  std::optional<catalog::Bindings> bound = RecordAlong(definer, table, texts, path);
  if (bound) {
    const auto reversed = RecordAlong(definer, table, texts, "public, " + own);
    if (reversed && reversed->SerializeAsString() != bound->SerializeAsString()) return {};
  } else {
    int matches = 0;
    for (const auto& [oid, schema] : catalog.schemas()) {
      auto other = RecordAlong(definer, table, texts, path + ", " + Quoted(schema.name()));
      if (!other) continue;
      ++matches;
      bound = std::move(other);
    }
    if (matches != 1) return {};
  }
  bound->set_exact_text_rules(false);  // its rows are not converted yet
  for (const TypeDefiner::StoredText& one : texts) {
    if (MayLackParentheses(*one.text, table, *bound, catalog))
      bound->set_may_lack_parentheses(true);
  }
  return std::move(*bound);
}

SqlStatus BindUnboundDefinitions(Definer& definer, const TablePtr& table) {
  catalog::Relation copy = table->stored;
  std::vector<catalog::Bindings*> unbound;
  const auto add = [&unbound](auto& definition, bool has_text) {
    if (has_text && !definition.has_bindings()) unbound.push_back(definition.mutable_bindings());
  };
  add(copy, !copy.query().empty() && copy.source() == 0);
  for (catalog::Column& column : *copy.mutable_columns())
    add(column, !column.default_text().empty() && !column.dropped() && column.sequence() == 0);
  for (catalog::Check& check : *copy.mutable_checks()) add(check, true);
  for (catalog::Index& index : *copy.mutable_indexes()) add(index, IsComputedIndex(index));
  // The rest of the step runs users' functions, which need the session's path again.
  const std::string path(definer.session().settings.Get("search_path"));
  const OldTexts all = TypeDefiner::TextsOf(table, &copy);
  for (catalog::Bindings* const bindings : unbound) {
    OldTexts own = all;
    std::erase_if(own, [bindings](const auto& one) { return one.bindings != bindings; });
    *bindings = InferOldBindings(definer, *table, own);
  }
  COT_TRY(definer.session().settings.Set("search_path", path));
  COT_TRY(definer.Save(std::move(copy)));
  definer.Show();
  return {};
}

/// Adds the literals that name an object to the text's bindings. False: they have all of them.
bool BindObjectLiterals(const CatalogPtr& catalog, const TypeDefiner::StoredText& stored) {
  constexpr std::string_view kTypes[] = {"regcollation", "regnamespace", "regoper",
                                         "regoperator",  "regproc",      "regprocedure"};
  if (stored.bindings == nullptr || stored.bindings->exact_names() || !stored.text->contains("reg"))
    return false;
  const int before = stored.bindings->literals_size();
  const auto names = CatalogNames::Recording(catalog, {kPgCatalog}, stored.bindings);
  const ParsedText parsed(*stored.text);
  for (const ProtobufCMessage* const node : parsed.nodes()) {
    if (node->descriptor != &pg_query__type_cast__descriptor) continue;
    const auto& cast = *reinterpret_cast<const PgQuery__TypeCast*>(node);
    const std::string_view type = LastWord(COT_NODES(cast.type_name, names));
    if (std::ranges::contains(kTypes, type) && cast.arg->node_case == COT_NODE(A_CONST) &&
        cast.arg->a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL) {
      std::ignore = names->Find(FindType(type)->oid, cast.arg->a_const->sval->sval);
    }
  }
  return stored.bindings->literals_size() != before;
}

bool LacksBindings(const CatalogPtr& catalog, Oid entry) {
  const TablePtr table = catalog->Find(entry);
  if (table != nullptr && HasUnboundDefinitions(table->stored)) return true;
  catalog::Entry copy;
  return std::ranges::any_of(TypeDefiner::TextsOfEntry(*catalog, entry, &copy),
                             [&](const auto& text) { return BindObjectLiterals(catalog, text); });
}

Task<SqlStatus> StoreOldBindings(Definer* definer, Oid entry) {
  const TablePtr table = definer->current().Find(entry);
  if (table != nullptr && HasUnboundDefinitions(table->stored))
    COT_CO_TRY(BindUnboundDefinitions(*definer, table));
  const auto bind = [definer](const TypeDefiner::StoredText& text) {
    return BindObjectLiterals(definer->before(), text);
  };
  COT_CO_TRY(TypeDefiner(definer).ChangeTexts(entry, bind));
  co_return SqlStatus();
}

}  // namespace

Task<SqlResult<bool>> BindOldNames(MigratedDatabase* database, Oid entry) {
  if (!LacksBindings(database->catalog(), entry)) co_return false;
  const auto store = [entry](Definer* definer) { return StoreOldBindings(definer, entry); };
  COT_CO_TRY(co_await database->Change(store));
  co_return true;
}

}  // namespace coterie::sql
