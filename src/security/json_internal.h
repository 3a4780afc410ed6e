#pragma once

#include <simdjson.h>

#include <string_view>

namespace coterie::security {

/// Empty if the member is absent or not a string.
inline std::string_view StringMember(simdjson::dom::element object, std::string_view name) {
  std::string_view text;
  return object[name].get(text) == simdjson::SUCCESS ? text : std::string_view();
}

inline bool HasMember(simdjson::dom::element object, std::string_view name) {
  return object[name].error() == simdjson::SUCCESS;
}

/// False if `text` is not a JSON object. `object` is valid as long as `parser`.
inline bool ParseJsonObject(simdjson::dom::parser& parser, std::string_view text,
                            simdjson::dom::element& object) {
  return !text.empty() && parser.parse(text.data(), text.size()).get(object) == simdjson::SUCCESS &&
         object.is_object();
}

}  // namespace coterie::security
