#include "sql/bind/overloads.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "sql/catalog/extension_members.h"
#include "sql/catalog/routines.h"
#include "sql/catalog/session_function.h"
#include "sql/types/function_parameters.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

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

/// `function` 0: one whose parameters have no names.
std::vector<catalog::Argument> BuiltInParameters(Oid function, std::span<const Oid> types) {
  std::vector<catalog::Argument> out(types.size());
  for (std::size_t i = 0; i < types.size(); ++i)
    out[i].set_type(types[i] == 0 ? Oid{type_oid::kAny} : types[i]);
  std::size_t at = 0;
  for (const BuiltInParameter& parameter : BuiltInParametersOf(function)) {
    if (!parameter.is_input() || at == out.size()) continue;
    out[at].set_name(std::string(parameter.name));
    out[at++].set_default_text(std::string(parameter.default_text));
  }
  return out;
}

/// The functions that take a call's number and names of arguments, without the hidden ones.
class OverloadSet {
 public:
  /// `of_version_10`: without the functions that were added since.
  OverloadSet(const CallSignature& call, bool of_version_10)
      : call_(call), of_version_10_(of_version_10) {}

  void AddBuiltIn(int path_position) {
    const std::string& name = call_.name.back();
    for (const Function& one : FunctionsNamed(name)) {
      if (of_version_10_ && one.since > kSinceBase) continue;
      Add({.built_in = &one, .parameters = BuiltInParameters(one.oid, one.arguments)}, one.defaults,
          one.variadic, path_position);
    }
    for (const Aggregate& one : AggregatesNamed(name)) {
      if (of_version_10_ && one.since > kSinceBase) continue;
      Add({.parameters = BuiltInParameters(0, one.arguments)}, 0, false, path_position);
    }
    for (const SessionFunction* one : SessionFunctionsNamed(name)) {
      if (of_version_10_ && one->since > kSinceBase) continue;
      Add({.parameters = BuiltInParameters(0, one->arguments)}, one->defaults, false,
          path_position);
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
      const bool yields = one.overload.user != nullptr && YieldsToUsers(*one.overload.user);
      return std::tuple(one.path_position, yields, one.overload.gathers);
    };
    if (rank(added) < rank(*same)) {
      *same = std::move(added);
    } else if (rank(added) == rank(*same) && added.overload.user != nullptr) {
      same->is_ambiguous = true;
    }
  }

  const CallSignature& call_;
  const bool of_version_10_;
  std::vector<RankedOverload> all_;
};

std::string_view WordForCall(const CallSignature& call) {
  return call.procedure ? "procedure" : "function";
}

/// Whether a function that format version 10 lacks has the call's name.
bool HasNewNamesake(const CallSignature& call, const std::vector<FunctionPtr>& visible) {
  const std::string& name = call.name.back();
  const auto is_new = [](const auto& one) { return one.since > kSinceBase; };
  return std::ranges::any_of(FunctionsNamed(name), is_new) ||
         std::ranges::any_of(AggregatesNamed(name), is_new) ||
         std::ranges::any_of(SessionFunctionsNamed(name),
                             [](const auto* one) { return one->since > kSinceBase; }) ||
         std::ranges::any_of(visible, [](const FunctionPtr& one) { return YieldsToUsers(*one); });
}

SqlResult<std::optional<Overload>> ChooseAmong(const CallSignature& call,
                                               const std::vector<FunctionPtr>& visible,
                                               bool of_version_10, const CatalogNames& names) {
  OverloadSet set(call, of_version_10);
  if (MayNameBuiltIn(call.name)) set.AddBuiltIn(PathPositionOf(names, kPgCatalog));
  for (const FunctionPtr& one : visible) {
    if (of_version_10 && YieldsToUsers(*one)) continue;
    set.AddUser(one, PathPositionOf(names, one->schema()));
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

}  // namespace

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
                                                  const CatalogNames& names) {
  COT_TRY(CheckQualifier(names, call.name));
  const std::vector<FunctionPtr> visible =
      FunctionsInScope(names, RoutineKind::kFunction, call.name);
  // A call that meant a user's function in an earlier release keeps that meaning.
  const auto is_older = [](const FunctionPtr& one) {
    return one->extension() == 0 && HidesNewerBuiltIns(one->security());
  };
  if (std::ranges::any_of(visible, is_older) && HasNewNamesake(call, visible) &&
      std::ranges::none_of(call.types, [](Oid type) { return SinceOfType(type) > kSinceBase; })) {
    auto chosen = ChooseAmong(call, visible, /*of_version_10=*/true, names);
    if (chosen && *chosen && (*chosen)->user != nullptr && is_older((*chosen)->user)) return chosen;
  }
  return ChooseAmong(call, visible, /*of_version_10=*/false, names);
}

SqlResult<FunctionPtr> ChooseOperatorAmong(const std::vector<FunctionPtr>& candidates,
                                           const DottedName& name, Oid left, Oid right,
                                           const CatalogNames& names) {
  if (candidates.empty()) return FunctionPtr();
  const std::string& sign = name.back();
  const std::vector<Oid> given = left == 0 ? std::vector{right} : std::vector{left, right};
  std::vector<std::vector<Oid>> declared;
  for (const Operator& one : OperatorsNamed(sign)) {
    if ((one.left == 0) != (left == 0) || !MayNameBuiltIn(name)) continue;
    declared.push_back(one.left == 0 ? std::vector{one.right} : std::vector{one.left, one.right});
  }
  std::vector<FunctionPtr> owners(declared.size());
  for (const FunctionPtr& one : candidates) {
    std::vector<Oid> types = InputTypesOf(*one);
    if (types.size() != given.size()) continue;
    const auto same =
        static_cast<std::size_t>(std::ranges::find(declared, types) - declared.begin());
    if (same == declared.size()) {
      declared.push_back(std::move(types));
      owners.push_back(one);
    } else if (owners[same] == nullptr &&
               PathPositionOf(names, one->schema()) < PathPositionOf(names, kPgCatalog)) {
      owners[same] = one;
    }
  }
  // First as if a literal had the other operand's type.
  std::vector<Oid> assumed = given;
  if (assumed.front() == type_oid::kUnknown) assumed.front() = assumed.back();
  if (assumed.back() == type_oid::kUnknown) assumed.back() = assumed.front();
  auto exact = std::ranges::find(declared, assumed);
  if (exact == declared.end() && assumed != given) {
    for (Oid& type : assumed) type = BaseType(type, &names);
    exact = std::ranges::find(declared, assumed);
  }
  if (exact != declared.end()) return owners[static_cast<std::size_t>(exact - declared.begin())];
  const std::vector<std::size_t> best = BestCandidates(declared, given, &names);
  if (best.size() == 1) return owners[best[0]];
  if (std::ranges::all_of(best, [&](std::size_t at) { return owners[at] == nullptr; }))
    return FunctionPtr();
  return Refuse("42725", fmt::format("operator is not unique: {}{} {}",
                                     given.size() == 1 ? "" : FormatType(given[0], -1) + " ", sign,
                                     FormatType(given.back(), -1)));
}

SqlResult<FunctionPtr> ChooseCatalogOperator(const DottedName& name, Oid left, Oid right,
                                             const CatalogNames& names) {
  return ChooseOperatorAmong(FunctionsInScope(names, RoutineKind::kOperator, name), name, left,
                             right, names);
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
