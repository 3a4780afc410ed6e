#include "door/common/change_json.h"

#include <fmt/format.h>

#include "base/json_quote.h"

namespace coterie::door {

std::string ChangeJson(std::string_view keyspace, const feed::Change& change) {
  const bool held = change.has_before(), holds = change.has_after();
  const char* const op = change.scanned() ? "r"
                         : held && holds  ? "u"
                         : held           ? "d"
                         : holds          ? "c"
                                          : "t";
  const std::string time = change.time_ms() == 0 ? "null" : fmt::format("{}", change.time_ms());
  const auto text = [&](const std::string& bytes) {
    return change.table().empty() ? Quote(bytes) : bytes;
  };
  const std::string more =
      change.table().empty() ? "" : fmt::format(R"("table":{},)", Quote(change.table()));
  return fmt::format(
      R"({{"op":"{}","key":{},"before":{},"after":{},"ts_ms":{},"source":{{"keyspace":{},{})"
      R"("shard":{},"position":"{}"}},"transaction":{{"id":"{}"}}{}}})",
      op, text(change.key()), change.has_before() ? text(change.before()) : "null",
      change.has_after() ? text(change.after()) : "null", time, Quote(keyspace), more,
      change.shard(), change.position(), change.at(),
      change.mutation().empty() ? "" : R"(,"mutation":)" + change.mutation());
}

}  // namespace coterie::door
