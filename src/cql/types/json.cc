#include "cql/types/json.h"

#include <algorithm>
#include <cmath>

#include "base/json_quote.h"
#include "base/user_text.h"
#include "cql/types/number.h"
#include "cql/types/text.h"
#include "sql/types/json_walk.h"

namespace coterie::cql {
namespace {

/// Each level of keys within keys doubles the quotes, so a small value can have a huge text.
constexpr std::size_t kJsonTextBytesMax = 64U << 20;

std::string ScalarToJson(const Type& type, std::string_view bytes) {
  std::string text = ScalarToText(type, bytes);
  if (bytes.empty() && type.id != TypeId::kBlob) return "\"\"";
  if ((type.id == TypeId::kFloat || type.id == TypeId::kDouble) &&
      !std::isfinite(DecodeReal(bytes))) {
    return "null";
  }
  if (type.id == TypeId::kTimestamp) std::ranges::replace(text, 'T', ' ');
  return type.is_number() || type.id == TypeId::kBoolean ? text : Quote(text);
}

/// SQL's reader refuses the escape of NUL, so it reads the pieces between those.
CqlResult<std::string> Unquote(std::string_view quoted) {
  constexpr std::string_view kNul = "\\u0000";
  std::string text;
  for (std::string_view rest = quoted.substr(1, quoted.size() - 2);; text += '\0') {
    std::size_t end = rest.find('\\');
    while (end != rest.npos && !rest.substr(end).starts_with(kNul)) end = rest.find('\\', end + 2);
    const auto piece = sql::ReadJsonString(fmt::format("\"{}\"", rest.substr(0, end)));
    if (!piece) return Invalid("Could not decode JSON string: {}", piece.error().message);
    text += *piece;
    if (end == rest.npos) return text;
    rest.remove_prefix(end + kNul.size());
  }
}

/// A key in double quotes keeps its case.
CqlResult<std::string> IdentifierOf(std::string_view key) {
  COT_ASSIGN(const std::string name, Unquote(key));
  const bool quoted = name.size() >= 2 && name.front() == '"' && name.back() == '"';
  return quoted ? name.substr(1, name.size() - 2) : user_text::Lowercase(name);
}

CqlStatus CheckJson(std::string_view json) {
  const auto checked = sql::CheckJson(json);
  if (!checked) return Invalid("Could not decode JSON string: {}", checked.error().message);
  return {};
}

CqlResult<Value> Convert(const Type& type, std::string_view json);

CqlResult<Values> ConvertParts(const Type& type, std::string_view json) {
  Values parts(type.id == TypeId::kUser ? type.parts.size() : 0);
  for (sql::JsonWalk walk(json); walk.Next();) {
    if (type.id == TypeId::kUser) {
      COT_ASSIGN(const std::string name, IdentifierOf(walk.key()));
      const std::optional<std::size_t> field = type.FindField(name);
      if (!field) return Invalid("Unknown field '{}' in value of type {}", name, type.name);
      COT_ASSIGN(parts[*field], Convert(type.parts[*field], walk.value()));
      continue;
    }
    if (type.id == TypeId::kMap) {
      COT_ASSIGN(parts.emplace_back(), Convert(type.parts.front(), walk.key()));
    }
    COT_ASSIGN(Value part, Convert(PartType(type, parts.size()), walk.value()));
    parts.push_back(std::move(part));
  }
  if (type.has_fields() && parts.size() != type.parts.size()) {
    return Invalid("A {} needs {} items, not {}", ToText(type), type.parts.size(), parts.size());
  }
  return parts;
}

CqlResult<Value> Convert(const Type& type, std::string_view json) {
  const char kind = sql::KindOfJson(json);
  if (kind == 'n') return Value();
  if (kind == '"') {
    COT_ASSIGN(const std::string text, Unquote(json));
    if (type.is_scalar()) return ParseScalar(type, text);
    COT_TRY(CheckJson(text));
    if (sql::KindOfJson(user_text::Trimmed(text)) != '"')
      return Convert(type, user_text::Trimmed(text));
  } else if (kind == '-' ? type.is_number() || type.id == TypeId::kTimestamp
                         : (kind == 't' || kind == 'f') && type.id == TypeId::kBoolean) {
    return ParseScalar(type, json);
  } else if (!type.is_scalar() &&
             kind == (type.id == TypeId::kMap || type.id == TypeId::kUser ? '{' : '[')) {
    COT_ASSIGN(Values parts, ConvertParts(type, json));
    return JoinChecked(type, std::move(parts));
  }
  return Invalid("This JSON value is not a valid {}", ToText(type));
}

}  // namespace

std::string JsonKey(std::string_view name) {
  return Quote(name == user_text::Lowercase(name) ? std::string(name)
                                                  : fmt::format("\"{}\"", name));
}

CqlResult<std::string> ToJson(const Type& type, const Value& value) {
  if (!value) return "null";
  if (type.is_scalar()) return ScalarToJson(type, *value);
  const Values parts = Split(type, *value).value_or(Values());
  const bool is_object = type.id == TypeId::kMap || type.id == TypeId::kUser;
  std::string json = is_object ? "{" : "[";
  for (std::size_t i = 0; i < parts.size(); ++i) {
    COT_ASSIGN(std::string part, ToJson(PartType(type, i), parts[i]));
    if (type.id == TypeId::kMap && i % 2 == 1) {
      json += ": ";
    } else {
      if (i > 0) json += ", ";
      if (type.id == TypeId::kUser) json += JsonKey(type.fields[i]) + ": ";
      if (type.id == TypeId::kMap && !part.starts_with('"')) part = Quote(part);
    }
    if (json.size() + part.size() > kJsonTextBytesMax) {
      return Invalid("The JSON text of a value exceeds 64 MiB");
    }
    json += part;
  }
  return json + (is_object ? "}" : "]");
}

CqlResult<Value> FromJson(const Type& type, std::string_view json) {
  COT_TRY(CheckJson(json));
  return Convert(type, user_text::Trimmed(json));
}

CqlResult<std::vector<std::pair<std::string, std::string>>> SplitJsonObject(std::string_view json) {
  COT_TRY(CheckJson(json));
  if (sql::KindOfJson(user_text::Trimmed(json)) != '{')
    return Invalid("Could not decode JSON string as a map");
  std::vector<std::pair<std::string, std::string>> members;
  for (sql::JsonWalk walk(user_text::Trimmed(json)); walk.Next();) {
    COT_ASSIGN(std::string name, IdentifierOf(walk.key()));
    members.emplace_back(std::move(name), walk.value());
  }
  return members;
}

}  // namespace coterie::cql
