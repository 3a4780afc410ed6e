#include "service/feeds/cell_row.h"

#include <fmt/format.h>

#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "clock/hybrid.h"
#include "json/writer.h"
#include "model/cells/layout.h"

namespace coterie::node {

using cells::Kind;

namespace {

json::Array FieldsJson(std::string_view encoded) {
  std::vector<std::pair<std::string, std::string>> fields;
  (void)cells::DecodeFields(encoded, &fields);
  json::Array list;
  for (const auto& [name, value] : fields) list.Add(name).Add(value);
  return list;
}

json::Value ScoreJson(double score) {
  if (std::isinf(score)) return score > 0 ? "inf" : "-inf";
  return json::Value::Raw(fmt::to_string(score));
}

struct Row {
  const char* table;
  json::Object key{};   // behind the object's own
  json::Object more{};  // what is there besides
};

Row RowOf(const cells::CellName& name, const std::optional<std::string>& text) {
  json::Object more;
  switch (name.kind) {
    case Kind::kRegister:
      if (text) more.Add("value", *text);
      return {"string", {}, more};
    case Kind::kField:
      if (text) more.Add("value", *text);
      return {"hash", json::Object({{"field", name.element}}), more};
    case Kind::kMember:
      return {"set", json::Object({{"member", name.element}})};
    case Kind::kScored:
      if (text && text->size() == 8) more.Add("score", ScoreJson(cells::DecodeScore(*text)));
      return {"zset", json::Object({{"member", name.element}}), more};
    case Kind::kEntry: {
      const cells::StreamId id = cells::DecodeId(name.element);
      if (text) more.Add("fields", FieldsJson(*text));
      return {"stream", json::Object({{"id", fmt::format("{}-{}", id.ms, id.sequence)}}), more};
    }
    default:
      return {"hyperloglog"};
  }
}

}  // namespace

std::optional<feed::Change> RowOfCell(const leaderless::ChangesReply::Change& cell, bool scanned) {
  std::string scratch;
  const auto name = cells::ParseCellKey(cell.cell, scratch);
  if (!name) return std::nullopt;
  const Row row = RowOf(*name, cell.text);
  json::Object object;
  object.Add("key", name->key).Merge(row.key);
  feed::Change change;
  change.set_table(row.table);
  change.set_key(object.text());
  if (!scanned) change.set_before(change.key());
  if (cell.text) change.set_after(object.Merge(row.more).text());
  change.set_scanned(scanned);
  change.set_at(cell.at);
  change.set_time_ms(clock::PhysicalMs(clock::HybridTime(cell.at)));
  return change;
}

}  // namespace coterie::node
