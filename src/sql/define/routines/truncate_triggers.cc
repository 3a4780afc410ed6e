#include "sql/define/routines/truncate_triggers.h"

#include <algorithm>
#include <utility>

#include "sql/define/definer.h"
#include "sql/run/write/triggers.h"

namespace coterie::sql {

using runtime::Task;

namespace {

Task<SqlStatus> FireTruncateTriggers(SessionState* session, Work* work, std::vector<Oid> tables,
                                     std::uint32_t timing) {
  const Row none;
  for (const Oid oid : tables) {
    const TablePtr table = session->catalog->Find(oid);
    if (table == nullptr) continue;  // an earlier trigger has dropped it
    COT_CO_ASSIGN(const TableRulesPtr rules, Binder(*session, {}, {}).RulesOf(table));
    const TriggerList triggers = TriggersFor(*rules, timing, TriggerEvent::kTruncate, {}, *session);
    Execution x({.world = session->database.world(), .work = *work, .session = *session}, none,
                session->MakeContext());
    COT_CO_TRY(co_await FireTriggers(&x, &triggers,
                                     {.table = table, .event = TriggerEvent::kTruncate}, nullptr));
  }
  co_return SqlStatus();
}

}  // namespace

Task<SqlResult<std::vector<Oid>>> FireBeforeTruncate(SessionState* session, Work* work,
                                                     const PgQuery__TruncateStmt* statement) {
  // Its errors are left to the statement, which has their positions.
  std::vector<Oid> tables =
      Definer(*session, *work, {}).TruncatedTables(*statement).value_or(std::vector<Oid>());
  std::erase_if(tables, [session](Oid oid) {
    return std::ranges::none_of(
        session->catalog->Find(oid)->stored.triggers(),
        [](const catalog::Trigger& one) { return HasEvent(one, TriggerEvent::kTruncate); });
  });
  COT_CO_TRY(co_await FireTruncateTriggers(session, work, tables, trigger_type::kBefore));
  co_return tables;
}

Task<SqlStatus> FireAfterTruncate(SessionState* session, Work* work, std::vector<Oid> tables) {
  return FireTruncateTriggers(session, work, std::move(tables), trigger_type::kAfter);
}

}  // namespace coterie::sql
