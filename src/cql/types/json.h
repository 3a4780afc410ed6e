#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cql/types/value.h"

namespace coterie::cql {

/// As SELECT JSON and toJson().
/// Error kInvalid: the text exceeds 64 MiB.
CqlResult<std::string> ToJson(const Type& type, const Value& value);
/// The name of a column or field as a key of a JSON object, with its quotes.
std::string JsonKey(std::string_view name);

/// As fromJson(). It takes the form that ToJson gives, and a scalar's text in a JSON string.
CqlResult<Value> FromJson(const Type& type, std::string_view json);
/// The members of an object: each name as a CQL identifier, and the JSON text of its value.
CqlResult<std::vector<std::pair<std::string, std::string>>> SplitJsonObject(std::string_view json);

}  // namespace coterie::cql
