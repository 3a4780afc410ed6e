// Assignment to a subscript of jsonb [PG15 §8.14.5].
#include <algorithm>
#include <charconv>
#include <optional>

#include "base/status.h"
#include "sql/types/json_limits.h"
#include "sql/types/subscripts.h"
#include "sql/types/value_size.h"

namespace coterie::sql {
namespace {

std::optional<std::int64_t> JsonIndexOf(const std::string& text) {
  std::int32_t index = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), index);
  if (read.ec != std::errc{} || read.ptr != text.data() + text.size()) return std::nullopt;
  return index;
}

struct JsonItem {
  Json* item;
  bool is_new;
};

JsonItem FindOrAddMember(Json& object, const std::string& key) {
  const bool is_new = std::ranges::count(object.keys, key) == 0;
  if (is_new) {
    object.keys.push_back(key);
    object.items.emplace_back();
    Normalize(object);
  }
  const auto at = std::ranges::find(object.keys, key) - object.keys.begin();
  return {&object.items[static_cast<std::size_t>(at)], is_new};
}

/// `position`: of the subscript, from 1. `*added` counts the elements that fill gaps.
SqlResult<JsonItem> FindOrAddElement(JsonItem array, const std::string& text, std::size_t position,
                                     std::size_t* added) {
  std::vector<Json>& items = array.item->items;
  std::optional<std::int64_t> index = JsonIndexOf(text);
  if (!index) {
    return Refuse(state::kBadText, fmt::format("path element at position {} is not an integer: "
                                               "\"{}\"",
                                               position, text));
  }
  if (*index < 0) index = array.is_new ? 0 : *index + std::ssize(items);
  if (*index < 0) {
    return Refuse(state::kBadParameter,
                  fmt::format("path element at position {} is out of range: {}", position, text));
  }
  const auto at = static_cast<std::size_t>(*index);
  const bool is_new = at >= items.size();
  if (is_new) {
    *added += at + 1 - items.size();
    COT_TRY(CheckJsonShape(position, *added));
    items.resize(at + 1);
  }
  return JsonItem{&items[at], is_new};
}

}  // namespace

SqlResult<Datum> SetAtJsonbPath(std::string_view document, std::span<const Datum> path,
                                const Datum& value, const CallContext& context) {
  COT_ASSIGN(Json root, ParseJsonb(document));
  JsonItem at{.item = &root, .is_new = false};
  std::size_t added = 0;
  for (std::size_t i = 0; i < path.size(); ++i) {
    COT_TRY(CheckJsonShape(i + 1, added));
    const std::string& step = path[i].text();
    if (at.is_new) at.item->kind = JsonIndexOf(step) ? Json::Kind::kArray : Json::Kind::kObject;
    if (!at.item->is_container())
      return Refuse(state::kBadParameter, "cannot replace existing key");
    if (at.item->kind == Json::Kind::kObject) {
      at = FindOrAddMember(*at.item, step);
    } else {
      COT_ASSIGN(at, FindOrAddElement(at, step, i + 1, &added));
    }
  }
  COT_ASSIGN(*at.item, ParseJsonb(value.is_null() ? "null" : std::string_view(value.text())));
  std::string text = PrintJsonb(root);
  COT_TRY(CheckJson(text));  // it may be nested too deep now
  return CheckedResult(std::move(text), context);
}

}  // namespace coterie::sql
