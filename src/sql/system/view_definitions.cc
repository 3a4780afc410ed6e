#include "sql/system/view_definitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/status.h"
#include "sql/bind/binder.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/inferred_bindings.h"
#include "sql/catalog/shown_text.h"
#include "sql/parse/parser.h"
#include "sql/scoped_assign.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

namespace {

std::string ShownViewQuery(const Table& view, const SessionState& session) {
  const Catalog& catalog = *session.catalog;
  const CatalogNames names(session.catalog, session.SearchPath());
  return ShownText(view.stored.query(), QueryBindings(view, catalog, names), catalog, names);
}

SqlResult<Query> BindShownQuery(const std::string& text, SessionState& session) {
  COT_ASSIGN(const Parsed parsed, Parse(text));
  return Binder(session, text, {}).BindStatement(parsed.statement);
}

}  // namespace

std::string ViewDefinition(const Table& view, SessionState& session) {
  const std::string text = ShownViewQuery(view, session);
  const auto& columns = view.stored.columns();
  const SqlResult<Query> query = BindShownQuery(text, session);
  const auto same_name = [](const Column& given, const catalog::Column& stored) {
    return given.name == stored.name();
  };
  if (columns.empty() || (query && std::ranges::equal(query->columns, columns, same_name)))
    return fmt::format(" {};", text);
  // The columns were named by a list or renamed later, which the query's text does not show.
  std::vector<std::string> names;
  for (const catalog::Column& column : columns) names.push_back(Quoted(column.name()));
  const std::string list = fmt::format("{}", fmt::join(names, ", "));
  return fmt::format(" SELECT {0} FROM ({1}) {2}({0});", list, text, Quoted(view.name()));
}

std::string ViewRuleAction(const Table& view, SessionState& session) {
  Binder binder(session, {}, {});
  binder.BypassSecurity();
  const SqlResult<Query> query = binder.BindView(view);
  std::vector<std::string> entries;
  for (std::size_t i = 0; query && i < query->columns.size(); ++i) {
    const Column& column = query->columns[i];
    entries.push_back(fmt::format("{{TARGETENTRY :resno {} :resorigtbl {} :resorigcol {}}}", i + 1,
                                  column.table, column.attribute));
  }
  return fmt::format("({{QUERY :commandType 1 :targetList ({})}})", fmt::join(entries, " "));
}

bool NeedsPrimaryKey(const Table& view, const Table& table, SessionState& session) {
  if (ImmediatePrimaryKey(table) == nullptr || !view.stored.query().contains("GROUP BY"))
    return false;
  const std::string text = ShownViewQuery(view, session);
  catalog::Relation keyless = table.stored;
  keyless.clear_indexes();
  auto changed = std::make_shared<Catalog>(*session.catalog);
  changed->Put(std::move(keyless));
  const ScopedAssign seen(session.catalog, std::move(changed));
  return !BindShownQuery(text, session).has_value();
}

}  // namespace coterie::sql
