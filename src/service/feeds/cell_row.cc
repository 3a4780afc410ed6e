#include "service/feeds/cell_row.h"

#include <fmt/format.h>

#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "base/json_quote.h"
#include "clock/hybrid.h"
#include "model/cells/layout.h"

namespace coterie::node {

using cells::Kind;

namespace {

std::string FieldsJson(std::string_view encoded) {
  std::vector<std::pair<std::string, std::string>> fields;
  (void)cells::DecodeFields(encoded, &fields);
  std::string list;
  for (const auto& [name, value] : fields) {
    list += (list.empty() ? "" : ",") + Quote(name) + "," + Quote(value);
  }
  return list;
}

std::string ScoreJson(double score) {
  return std::isinf(score) ? Quote(score > 0 ? "inf" : "-inf") : fmt::format("{}", score);
}

struct Row {
  const char* table;
  std::string key{};   // behind the object's own
  std::string more{};  // what is there besides
};

Row RowOf(const cells::CellName& name, const std::optional<std::string>& text) {
  const std::string value = text ? R"(,"value":)" + Quote(*text) : "";
  switch (name.kind) {
    case Kind::kRegister:
      return {"string", "", value};
    case Kind::kField:
      return {"hash", R"(,"field":)" + Quote(name.element), value};
    case Kind::kMember:
      return {"set", R"(,"member":)" + Quote(name.element)};
    case Kind::kScored:
      return {
          "zset", R"(,"member":)" + Quote(name.element),
          text && text->size() == 8 ? R"(,"score":)" + ScoreJson(cells::DecodeScore(*text)) : ""};
    case Kind::kEntry: {
      const cells::StreamId id = cells::DecodeId(name.element);
      return {"stream", fmt::format(R"(,"id":"{}-{}")", id.ms, id.sequence),
              text ? fmt::format(R"(,"fields":[{}])", FieldsJson(*text)) : ""};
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
  const std::string key = R"({"key":)" + Quote(name->key) + row.key;
  feed::Change change;
  change.set_table(row.table);
  change.set_key(key + "}");
  if (!scanned) change.set_before(change.key());
  if (cell.text) change.set_after(key + row.more + "}");
  change.set_scanned(scanned);
  change.set_at(cell.at);
  change.set_time_ms(clock::PhysicalMs(clock::HybridTime(cell.at)));
  return change;
}

}  // namespace coterie::node
