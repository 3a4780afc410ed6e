#include "sql/bind/overloads.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "sql/catalog/routines.h"
#include "sql/run/session_functions.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// The built-in functions whose parameters have names in PostgreSQL, as "name" or "name=default".
struct NamedParameters {
  std::string_view function;
  std::array<std::string_view, 7> parameters;
};
constexpr NamedParameters kNamedParameters[] = {
    {"json_array_elements", {"from_json"}},
    {"json_array_elements_text", {"from_json"}},
    {"json_each", {"from_json"}},
    {"json_each_text", {"from_json"}},
    {"json_extract_path", {"from_json", "path_elems"}},
    {"json_extract_path_text", {"from_json", "path_elems"}},
    {"json_populate_record", {"base", "from_json", "use_json_as_text"}},
    {"json_populate_recordset", {"base", "from_json", "use_json_as_text"}},
    {"jsonb_array_elements", {"from_json"}},
    {"jsonb_array_elements_text", {"from_json"}},
    {"jsonb_each", {"from_json"}},
    {"jsonb_each_text", {"from_json"}},
    {"jsonb_extract_path", {"from_json", "path_elems"}},
    {"jsonb_extract_path_text", {"from_json", "path_elems"}},
    {"jsonb_insert", {"jsonb_in", "path", "replacement", "insert_after"}},
    {"jsonb_set", {"jsonb_in", "path", "replacement", "create_if_missing"}},
    {"jsonb_set_lax",
     {"jsonb_in", "path", "replacement", "create_if_missing=true", "null_value_treatment"}},
    {"make_date", {"year", "month", "day"}},
    {"make_interval", {"years=0", "months=0", "weeks=0", "days=0", "hours=0", "mins=0", "secs=0"}},
    {"make_time", {"hour", "min", "sec"}},
    {"make_timestamp", {"year", "month", "mday", "hour", "min", "sec"}},
    {"make_timestamptz", {"year", "month", "mday", "hour", "min", "sec", "timezone"}},
    {"parse_ident", {"str", "strict"}},
};

struct RankedOverload {
  Overload overload;
  int path_position = 0;
  bool is_ambiguous = false;  ///< another one takes the same types
};

bool PlaceNamedArguments(const CallSignature& call, Overload* out) {
  const std::size_t positional = call.types.size() - call.names.size();
  for (std::size_t i = 0; i < call.names.size(); ++i) {
    const auto found = std::ranges::find(out->parameters, call.names[i], &catalog::Argument::name);
    const auto at = static_cast<std::size_t>(found - out->parameters.begin());
    if (found == out->parameters.end() || at < positional) return false;
    out->positions[positional + i] = at;
  }
  return true;
}

/// Sets the positions and the types. False: the arguments do not fit the parameters, of which the
/// last `defaults` may be left out.
bool PlaceArguments(const CallSignature& call, std::size_t defaults, bool variadic, Overload* out) {
  const std::size_t given = call.types.size();
  const std::size_t count = out->parameters.size();
  const bool expands = variadic && !call.variadic && !call.exact_count;
  if ((expands && !call.names.empty()) || (given > count && !expands)) return false;
  out->gathers = expands && given >= count;
  out->positions.resize(given);
  for (std::size_t i = 0; i < given; ++i) out->positions[i] = std::min(i, count - 1);
  if (!PlaceNamedArguments(call, out)) return false;
  for (std::size_t at = 0; at + (call.exact_count ? 0 : defaults) < count; ++at) {
    if (std::ranges::count(out->positions, at) == 0) return false;
  }
  for (const std::size_t at : out->positions) {
    const Oid declared = out->parameters[at].type();
    out->types.push_back(out->gathers && at + 1 == count ? GatheredType(declared) : declared);
  }
  return true;
}

std::vector<catalog::Argument> BuiltInParameters(std::string_view function,
                                                 std::span<const Oid> types) {
  const auto* const named =
      std::ranges::find(kNamedParameters, function, &NamedParameters::function);
  std::vector<catalog::Argument> out(types.size());
  for (std::size_t i = 0; i < types.size(); ++i) {
    out[i].set_type(types[i] == 0 ? Oid{type_oid::kAny} : types[i]);
    if (named == std::end(kNamedParameters) || i >= named->parameters.size()) continue;
    const std::string_view text = named->parameters[i];
    const std::size_t sign = text.find('=');
    out[i].set_name(std::string(text.substr(0, sign)));
    if (sign != std::string_view::npos) out[i].set_default_text(std::string(text.substr(sign + 1)));
  }
  return out;
}

/// The functions that take a call's number and names of arguments, without the hidden ones.
class OverloadSet {
 public:
  explicit OverloadSet(const CallSignature& call) : call_(call) {}

  void AddBuiltIn(int path_position) {
    const std::string& name = call_.name.back();
    for (const Function& one : FunctionsNamed(name)) {
      Add({.built_in = &one, .parameters = BuiltInParameters(name, one.arguments)}, one.defaults,
          one.variadic, path_position);
    }
    for (const Aggregate& one : AggregatesNamed(name))
      Add({.parameters = BuiltInParameters(name, one.arguments)}, 0, false, path_position);
    for (const auto& all :
         {SessionFunctions(), CatalogFunctions(), SequenceFunctions(), SharedFunctions()}) {
      for (const SessionFunction& one : all) {
        if (one.name != name) continue;
        Add({.parameters = BuiltInParameters(name, one.arguments)}, one.defaults, false,
            path_position);
      }
    }
  }

  void AddUser(const FunctionPtr& function, int path_position) {
    Overload one = PositionalOverload(function);
    one.positions.clear();
    one.types.clear();
    if (call_.procedure && KindOf(*function) == RoutineKind::kProcedure)
      one.parameters = ParametersOf(*function);
    const auto defaults = std::ranges::count_if(
        function->arguments(), [](const auto& input) { return !input.default_text().empty(); });
    Add(std::move(one), static_cast<std::size_t>(defaults), IsVariadic(*function), path_position);
  }

  std::vector<RankedOverload>& all() { return all_; }

 private:
  void Add(Overload overload, std::size_t defaults, bool variadic, int path_position) {
    if (!PlaceArguments(call_, defaults, variadic, &overload)) return;
    const auto same = std::ranges::find_if(
        all_, [&](const RankedOverload& other) { return other.overload.types == overload.types; });
    RankedOverload added{.overload = std::move(overload), .path_position = path_position};
    if (same == all_.end()) {
      all_.push_back(std::move(added));
      return;
    }
    const auto rank = [](const RankedOverload& one) {
      return std::pair(one.path_position, one.overload.gathers);
    };
    if (rank(added) < rank(*same)) {
      *same = std::move(added);
    } else if (rank(added) == rank(*same) && added.overload.user != nullptr) {
      same->is_ambiguous = true;
    }
  }

  const CallSignature& call_;
  std::vector<RankedOverload> all_;
};

std::string_view WordForCall(const CallSignature& call) {
  return call.procedure ? "procedure" : "function";
}

}  // namespace

std::vector<FunctionPtr> VisibleFunctions(const std::vector<std::string>& name,
                                          const Catalog& catalog, const CatalogNames& names) {
  std::vector<FunctionPtr> out;
  if (names.bound() == nullptr) {
    out = catalog.FunctionsNamed(name.back());
    std::erase_if(
        out, [&](const FunctionPtr& one) { return IsRoutine(*one) && !names.MayMean(name, *one); });
    return out;
  }
  // They may have been renamed since.
  for (const catalog::Bindings::Name& one : names.bound()->names()) {
    if (one.kind() != "f" || !std::ranges::equal(one.words(), name)) continue;
    if (FunctionPtr function = catalog.FindFunction(one.oid())) out.push_back(std::move(function));
  }
  return out;
}

int PathPositionOf(Oid schema, const SessionState& session, const CatalogNames& names) {
  if (names.bound() != nullptr) return schema == kPgCatalog ? 1 : 0;
  const std::vector<Oid>& path = session.SearchPath();
  return static_cast<int>(std::ranges::find(path, schema) - path.begin());
}

Overload PositionalOverload(FunctionPtr function) {
  Overload out;
  for (const catalog::Argument& input : function->arguments()) {
    out.positions.push_back(out.parameters.size());
    out.types.push_back(input.type());
    catalog::Argument& parameter = out.parameters.emplace_back();
    parameter.set_name(input.name());
    parameter.set_type(input.type());
    parameter.set_mode("i");
  }
  out.user = std::move(function);
  return out;
}

SqlResult<std::optional<Overload>> ChooseOverload(const CallSignature& call,
                                                  const SessionState& session,
                                                  const CatalogNames& names) {
  OverloadSet set(call);
  if (call.name.size() == 1 || call.name[call.name.size() - 2] == "pg_catalog")
    set.AddBuiltIn(PathPositionOf(kPgCatalog, session, names));
  for (const FunctionPtr& one : VisibleFunctions(call.name, *session.catalog, names)) {
    if (IsRoutine(*one)) set.AddUser(one, PathPositionOf(one->schema(), session, names));
  }
  std::vector<std::vector<Oid>> declared;
  for (const RankedOverload& one : set.all()) declared.push_back(one.overload.types);
  const auto exact = std::ranges::find(declared, call.types);
  const std::vector<std::size_t> best =
      exact != declared.end() ? std::vector{static_cast<std::size_t>(exact - declared.begin())}
                              : BestCandidates(declared, call.types, &names);
  if (best.empty()) return std::nullopt;
  if (best.size() == 1 && !set.all()[best[0]].is_ambiguous)
    return std::move(set.all()[best[0]].overload);
  return std::unexpected(SqlError{
      .state = "42725",
      .message = fmt::format("{} {} is not unique", WordForCall(call), DescribeCall(call)),
      .hint = fmt::format(
          "Could not choose a best candidate {}. You might need to add explicit type casts.",
          WordForCall(call))});
}

std::string DescribeCall(const CallSignature& call) {
  std::vector<std::string> arguments;
  const std::size_t positional = call.types.size() - call.names.size();
  for (std::size_t i = 0; i < call.types.size(); ++i) {
    const std::string type = FormatType(call.types[i], -1);
    arguments.push_back(i < positional ? type
                                       : fmt::format("{} => {}", call.names[i - positional], type));
  }
  return fmt::format("{}({})", fmt::join(call.name, "."), fmt::join(arguments, ", "));
}

SqlError NoSuchFunction(const CallSignature& call) {
  return {.state = "42883",
          .message = fmt::format("{} {} does not exist", WordForCall(call), DescribeCall(call)),
          .hint = fmt::format("No {} matches the given name and argument types. You might need to "
                              "add explicit type casts.",
                              WordForCall(call))};
}

}  // namespace coterie::sql
