#include "door/common/change_json.h"

#include <fmt/format.h>

#include "json/writer.h"

namespace coterie::door {

std::string ChangeJson(std::string_view keyspace, const feed::Change& change) {
  const bool held = change.has_before(), holds = change.has_after();
  const char* const op = change.scanned() ? "r"
                         : held && holds  ? "u"
                         : held           ? "d"
                         : holds          ? "c"
                                          : "t";
  const auto text = [&](const std::string& bytes) {
    return change.table().empty() ? json::Value(bytes) : json::Value::Raw(bytes);
  };
  json::Object source{{"keyspace", keyspace}};
  if (!change.table().empty()) source.Add("table", change.table());
  source.Add({{"shard", change.shard()}, {"position", fmt::to_string(change.position())}});
  json::Object event{
      {"op", op},
      {"key", text(change.key())},
      {"before", held ? text(change.before()) : json::Value()},
      {"after", holds ? text(change.after()) : json::Value()},
      {"ts_ms", change.time_ms() == 0 ? json::Value() : json::Value(change.time_ms())},
      {"source", source},
      {"transaction", json::Object{{"id", fmt::to_string(change.at())}}}};
  if (!change.mutation().empty()) event.Add("mutation", json::Value::Raw(change.mutation()));
  return event.text();
}

}  // namespace coterie::door
