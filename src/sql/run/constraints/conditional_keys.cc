#include "sql/run/constraints/conditional_keys.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "sql/run/constraints/duplicate_key.h"
#include "sql/state/session_state.h"
#include "sql/state/work.h"

namespace coterie::sql {

using runtime::Task;

void ConditionalKeys::Set(TablePtr table, Batch rows, std::vector<Key> keys) {
  COT_ASSERT(empty());
  table_ = std::move(table);
  rows_ = std::move(rows);
  keys_ = std::move(keys);
}

Task<SqlError> ConditionalKeys::Explain(SessionState* session, SqlError error) {
  const std::vector<Key> keys = std::exchange(keys_, {});
  // After 40003 the rows may be the statement's own. The others leave no time for a lookup.
  if (error.Is("40003") || error.Is("58000") || error.state.starts_with("57")) co_return error;
  Work reader(session->database, txn::Isolation::kReadCommitted);
  reader.ChargeTo(session->memory);
  for (auto first = keys.begin(); first != keys.end();) {
    const auto last = std::find_if(first, keys.end(),
                                   [&first](const Key& one) { return one.index != first->index; });
    std::vector<std::string> wanted;
    for (auto one = first; one != last; ++one) wanted.push_back(one->key);
    const auto values = co_await reader.GetMany(std::move(wanted));
    if (!values) co_return error;
    for (auto value = values->begin(); first != last; ++first, ++value) {
      if (!value->has_value()) continue;
      session->activity.DiscardWrites();
      const Row none;
      Execution x({.world = session->database.world(), .work = reader, .session = *session}, none,
                  session->MakeContext());
      const SqlStatus refused =
          co_await RefuseDuplicateKey(&x, table_, first->index, &rows_[first->row]);
      co_return refused.error();
    }
  }
  co_return error;
}

}  // namespace coterie::sql
