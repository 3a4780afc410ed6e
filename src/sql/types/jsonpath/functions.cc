// The type jsonpath, and the functions that evaluate it [PG15 §9.16.1].
#include "base/status.h"
#include "sql/types/arrays.h"
#include "sql/types/json.h"
#include "sql/types/jsonpath/evaluator.h"
#include "sql/types/texts.h"
#include "sql/types/type_methods.h"

namespace coterie::sql {
namespace {

constexpr char kJsonpathWireVersion = 1;

SqlResult<std::string> JsonpathFromBinary(Oid /*type*/, std::string_view bytes, const TextStyle&) {
  if (!bytes.starts_with(kJsonpathWireVersion))
    return Refuse(state::kBadBinary, "unsupported jsonpath version number");
  COT_TRY(CheckText(bytes.substr(1)));
  return ParseJsonpath(bytes.substr(1));
}

enum class JsonpathCaller : std::uint8_t { kFunction, kFunctionWithZone, kOperator };

/// The arguments of a function: a document, a path, and perhaps variables and `silent`. An operator
/// is silent, and its variables are all null.
class JsonpathCall {
 public:
  JsonpathCall(Arguments a, JsonpathCaller caller, const CallContext& context)
      : context_(context),
        variables_(a.size() > 2 ? std::string_view(a[2].text()) : "{}"),
        silent_(caller == JsonpathCaller::kOperator || (a.size() > 3 && a[3].boolean())),
        evaluator_(a[1].text(), a[0].text(),
                   caller == JsonpathCaller::kOperator ? std::nullopt : std::optional(variables_),
                   caller == JsonpathCaller::kFunctionWithZone, silent_, context) {}

  SqlResult<Datum> Exists() {
    COT_TRY(CheckVariables());
    bool exists = false;
    const JsonpathFault fault = evaluator_.Exists(exists);
    COT_TRY(Report(fault));
    return fault == nullptr ? Datum(exists) : Datum();
  }

  SqlResult<Datum> Match() {
    COT_ASSIGN(const JsonpathItems items, Query());
    const char kind = items.size() == 1 ? items[0].kind() : '\0';
    if (kind == 't' || kind == 'f') return Datum(kind == 't');
    if (kind == 'n' || silent_) return Datum();
    return Refuse("22038", "single boolean result is expected");
  }

  SqlResult<Datum> First() {
    COT_ASSIGN(const JsonpathItems items, Query());
    if (items.empty()) return Datum();
    COT_TRY(CheckItems(std::span(items).first(1), 0));
    return Datum::Text(items[0].json);
  }

  SqlResult<Datum> Rows() {
    COT_ASSIGN(const JsonpathItems items, Query());
    COT_TRY(CheckItems(items, 0));
    Row rows;
    rows.reserve(items.size());
    for (const JsonpathItem item : items) rows.push_back(Datum::Text(item.json));
    return ArrayOf(type_oid::kJsonb, std::move(rows));
  }

  SqlResult<Datum> AsArray() {
    COT_ASSIGN(const JsonpathItems items, Query());
    COT_TRY(CheckItems(items, 1));
    std::string out = "[";
    for (const JsonpathItem item : items) out.append(out.size() > 1 ? ", " : "").append(item.json);
    return Datum(std::move(out) + ']');
  }

 private:
  SqlStatus CheckVariables() const {
    if (variables_.starts_with('{')) return {};
    return std::unexpected(SqlError{
        .state = state::kBadParameter,
        .message = "\"vars\" argument is not an object",
        .detail = "Jsonpath parameters should be encoded as key-value pairs of \"vars\" object."});
  }

  SqlStatus Report(const JsonpathFault& fault) const {
    if (fault == nullptr || (silent_ && fault->suppressible)) return {};
    return std::unexpected(std::move(fault->error));
  }

  SqlResult<JsonpathItems> Query() {
    COT_TRY(CheckVariables());
    JsonpathItems items;
    COT_TRY(Report(evaluator_.Query(items)));
    return items;
  }

  /// Errors: 54000; 54001, an item is too deep for a jsonb inside `depth` more containers.
  SqlStatus CheckItems(std::span<const JsonpathItem> items, std::size_t depth) const {
    std::size_t bytes = 0;
    for (const JsonpathItem item : items) {
      bytes += item.json.size() + 2;
      COT_TRY(CheckSize(bytes, context_));
      // Only the array of the result and the objects of keyvalue() add a level.
      const bool grew = depth > 0 || item.json.starts_with(R"({"id")");
      if (!grew || item.json.size() < 2 * std::size_t{kJsonDepthMax}) continue;
      COT_TRY(CheckJson(depth == 0 ? std::string(item.json) : fmt::format("[{}]", item.json)));
    }
    return {};
  }

  const CallContext& context_;
  const std::string_view variables_;
  const bool silent_;
  JsonpathEvaluator evaluator_;
};

}  // namespace

namespace functions {

COT_SQL_TYPE(kJsonpathMethods, "jsonpath"){
    .from_text = [](Oid, std::string_view text, const TextStyle&) { return ParseJsonpath(text); },
    .to_text = [](Oid, std::string_view path, const TextStyle&) { return PrintJsonpath(path); },
    .from_binary = JsonpathFromBinary,
    .to_binary = [](Oid,
                    std::string_view path) { return kJsonpathWireVersion + PrintJsonpath(path); },
    .is_valid = [](Oid, std::string_view bytes) { return IsJsonpath(bytes); },
    .ordered = false};

COT_SQL(JsonpathExists, "jsonb_path_exists") {
  return JsonpathCall(a, JsonpathCaller::kFunction, context).Exists();
}
COT_SQL(JsonpathExistsWithZone, "jsonb_path_exists_tz") {
  return JsonpathCall(a, JsonpathCaller::kFunctionWithZone, context).Exists();
}
COT_SQL(JsonpathExistsOperator, "jsonb_path_exists_opr") {
  return JsonpathCall(a, JsonpathCaller::kOperator, context).Exists();
}
COT_SQL(JsonpathMatch, "jsonb_path_match") {
  return JsonpathCall(a, JsonpathCaller::kFunction, context).Match();
}
COT_SQL(JsonpathMatchWithZone, "jsonb_path_match_tz") {
  return JsonpathCall(a, JsonpathCaller::kFunctionWithZone, context).Match();
}
COT_SQL(JsonpathMatchOperator, "jsonb_path_match_opr") {
  return JsonpathCall(a, JsonpathCaller::kOperator, context).Match();
}
COT_SQL(JsonpathRows, "jsonb_path_query") {
  return JsonpathCall(a, JsonpathCaller::kFunction, context).Rows();
}
COT_SQL(JsonpathRowsWithZone, "jsonb_path_query_tz") {
  return JsonpathCall(a, JsonpathCaller::kFunctionWithZone, context).Rows();
}
COT_SQL(JsonpathAsArray, "jsonb_path_query_array") {
  return JsonpathCall(a, JsonpathCaller::kFunction, context).AsArray();
}
COT_SQL(JsonpathAsArrayWithZone, "jsonb_path_query_array_tz") {
  return JsonpathCall(a, JsonpathCaller::kFunctionWithZone, context).AsArray();
}
COT_SQL(JsonpathFirst, "jsonb_path_query_first") {
  return JsonpathCall(a, JsonpathCaller::kFunction, context).First();
}
COT_SQL(JsonpathFirstWithZone, "jsonb_path_query_first_tz") {
  return JsonpathCall(a, JsonpathCaller::kFunctionWithZone, context).First();
}

}  // namespace functions
}  // namespace coterie::sql
