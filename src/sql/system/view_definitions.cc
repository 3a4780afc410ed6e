#include "sql/system/view_definitions.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/status.h"
#include "sql/bind/binder.h"
#include "sql/catalog/collations.h"
#include "sql/print/definitions.h"
#include "sql/scoped_assign.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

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
  catalog::Relation keyless = table.stored;
  keyless.clear_indexes();
  auto changed = std::make_shared<Catalog>(*session.catalog);
  changed->Put(std::move(keyless));
  const ScopedAssign seen(session.catalog, std::move(changed));
  return !IsPrintable(view, session);
}

}  // namespace coterie::sql
