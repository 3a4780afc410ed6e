#include "sql/define/routines/routine_lookup.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "base/user_text.h"
#include "sql/bind/overloads.h"
#include "sql/catalog/extension_members.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"
#include "sql/types/ranges/range_types.h"

namespace coterie::sql {

namespace {

/// A procedure may also be named by the types of all its parameters, unless a mode is written.
bool HasWrittenTypes(const catalog::Function& function, const PgQuery__ObjectWithArgs& named,
                     PgQuery__ObjectType type, const std::vector<Oid>& types) {
  const bool procedure = KindOf(function) == RoutineKind::kProcedure;
  if (named.args_unspecified) {
    return type == PG_QUERY__OBJECT_TYPE__OBJECT_ROUTINE ||
           procedure == (type == PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE);
  }
  if (InputTypesOf(function) == types) return true;
  const auto has_mode = [](const Node* node) {
    return node->function_parameter->mode != PG_QUERY__FUNCTION_PARAMETER_MODE__FUNC_PARAM_DEFAULT;
  };
  const bool by_all = type == PG_QUERY__OBJECT_TYPE__OBJECT_ROUTINE ||
                      (type == PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE && procedure);
  return by_all && std::ranges::none_of(COT_NODES(&named, objfuncargs), has_mode) &&
         std::ranges::equal(ParametersOf(function), types, {}, &catalog::Argument::type);
}

SqlStatus CheckRoutineKind(const catalog::Function& function, PgQuery__ObjectType type,
                           std::string_view shown) {
  const RoutineKind kind = KindOf(function);
  if (type == PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION && kind == RoutineKind::kProcedure)
    return Refuse("42809", fmt::format("{} is not a function", shown));
  if (type == PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE && kind != RoutineKind::kProcedure)
    return Refuse("42809", fmt::format("{} is not a procedure", shown));
  if (type == PG_QUERY__OBJECT_TYPE__OBJECT_AGGREGATE && kind != RoutineKind::kAggregate)
    return Refuse("42809", fmt::format("function {} is not an aggregate", shown));
  return {};
}

bool IsBuiltInRoutine(const CallSignature& call, bool any_types) {
  if (!MayNameBuiltIn(call.name)) return false;
  const auto fits = [&](const auto& one) {
    return any_types || std::ranges::equal(one.arguments, call.types);
  };
  return std::ranges::any_of(FunctionsNamed(call.name.back()), fits) ||
         std::ranges::any_of(AggregatesNamed(call.name.back()), fits);
}

SqlResult<FunctionPtr> FindUserCast(Definer& definer, Nodes types) {
  catalog::Function cast;
  cast.set_name(std::string(kCastName));
  cast.set_kind("c");
  COT_ASSIGN(const TypeRef source, definer.NewBinder().FindTypeOf(*types[0]->type_name));
  COT_ASSIGN(const TypeRef target, definer.NewBinder().FindTypeOf(*types[1]->type_name));
  cast.add_arguments()->set_type(source.type);
  cast.set_result(target.type);
  if (FunctionPtr found = FindSameSignature(definer.current(), cast)) return found;
  if (const ExtensionCast* const member = FindExtensionCast(source.type, target.type)) {
    if (FunctionPtr found = definer.current().FindFunction(member->oid)) return found;
  }
  return Refuse("42704", fmt::format("cast from type {} to type {} does not exist",
                                     definer.NameOf(source.type), definer.NameOf(target.type)));
}

/// An aggregate's polymorphic types stand for one type that is not known yet. To find its
/// functions, enums that do not exist take their places: those convert to no other type.
constexpr Oid kSomeType = kLastEnum - 5;

Oid StandInFor(Oid type) {
  using namespace type_oid;
  if (type == kAnyarray) return PartnerOf(kSomeElement);
  if (type == kAnycompatiblearray) return PartnerOf(kSomeCompatible);
  if (type == kAnycompatible || type == kAnycompatiblenonarray) return kSomeCompatible;
  if (type == kAnyrange) return kSomeRange;
  if (type == kAnymultirange) return MultirangeOf(kSomeRange);
  if (type == kAnycompatiblerange) return kSomeCompatibleRange;
  if (type == kAnycompatiblemultirange) return MultirangeOf(kSomeCompatibleRange);
  if (type == kAny) return kSomeType;
  return IsPolymorphic(type) ? kSomeElement : type;
}

Oid PolymorphicFor(Oid stand_in, const std::vector<Oid>& given) {
  using namespace type_oid;
  const auto same = std::ranges::find(given, stand_in, StandInFor);
  if (same != given.end()) return *same;
  for (const Oid type : {kAnyelement, kAnyarray, kAnycompatible, kAnycompatiblearray, kAnyrange,
                         kAnymultirange, kAnycompatiblerange, kAnycompatiblemultirange}) {
    if (StandInFor(type) == stand_in) return type;
  }
  return stand_in;
}

}  // namespace

std::string_view KeywordOfRoutine(PgQuery__ObjectType type) {
  switch (type) {
    case PG_QUERY__OBJECT_TYPE__OBJECT_PROCEDURE:
      return "PROCEDURE";
    case PG_QUERY__OBJECT_TYPE__OBJECT_ROUTINE:
      return "ROUTINE";
    case PG_QUERY__OBJECT_TYPE__OBJECT_AGGREGATE:
      return "AGGREGATE";
    case PG_QUERY__OBJECT_TYPE__OBJECT_OPERATOR:
      return "OPERATOR";
    case PG_QUERY__OBJECT_TYPE__OBJECT_CAST:
      return "CAST";
    default:
      return "FUNCTION";
  }
}

SqlResult<Oid> SchemaForRoutine(Definer& definer, Nodes name) {
  const SessionState& session = definer.session();
  const DottedName words = DottedNameOf(name);
  COT_TRY(CheckObjectName(words, session.start.database));
  const std::string_view schema = WrittenSchema(words);
  if (schema.empty() ? !session.CreatesInTemporary() : schema != "pg_temp")
    return session.CreationSchema(schema);
  definer.BeTemporary();
  return kTemporary;
}

FunctionPtr FindSameSignature(const Catalog& catalog, const catalog::Function& function) {
  const bool cast = KindOf(function) == RoutineKind::kCast;
  for (const FunctionPtr& other : catalog.FunctionsNamed(function.name())) {
    if (!YieldsToUsers(*other) && SystemTableOf(*other) == SystemTableOf(function) &&
        InputTypesOf(*other) == InputTypesOf(function) &&
        (cast ? other->result() == function.result() : other->schema() == function.schema())) {
      return other;
    }
  }
  return nullptr;
}

SqlResult<FunctionPtr> FindRoutine(Definer& definer, const PgQuery__ObjectWithArgs& named,
                                   PgQuery__ObjectType type) {
  const bool operators = type == PG_QUERY__OBJECT_TYPE__OBJECT_OPERATOR;
  CallSignature call{.name = DottedNameOf(COT_NODES(&named, objname))};
  for (const Node* node : COT_NODES(&named, objargs)) {
    if (node->node_case != COT_NODE(TYPE_NAME)) continue;  // the NONE of a prefix operator
    COT_ASSIGN(const TypeRef found, definer.NewBinder().FindTypeOf(*node->type_name));
    call.types.push_back(found.type);
  }
  if (operators && named.objargs[1]->node_case != COT_NODE(TYPE_NAME))
    return Refuse("42601", "postfix operators are not supported");
  COT_ASSIGN(
      std::vector<FunctionPtr> found,
      ResolveFunctions(definer.names(), operators ? RoutineKind::kOperator : RoutineKind::kFunction,
                       call.name));
  std::erase_if(found, [&](const FunctionPtr& one) {
    return !HasWrittenTypes(*one, named, type, call.types);
  });
  const auto yields = [](const FunctionPtr& one) { return YieldsToUsers(*one); };
  if (!std::ranges::all_of(found, yields)) std::erase_if(found, yields);
  const std::string shown = definer.names().WithNames(DescribeCall(call));
  if (found.size() == 1) {
    COT_TRY(CheckRoutineKind(*found[0], type, shown));
    return found[0];
  }
  std::string word = user_text::Lowercase(KeywordOfRoutine(type));
  const std::string name = fmt::format("{}", fmt::join(call.name, "."));
  if (found.size() > 1) {
    return std::unexpected(SqlError{
        .state = "42725",
        .message = fmt::format("{} name \"{}\" is not unique", word, name),
        .hint = fmt::format("Specify the argument list to select the {} unambiguously.", word)});
  }
  if (!operators && IsBuiltInRoutine(call, named.args_unspecified != 0))
    return Refuse("0A000", fmt::format("changing the built-in function {} is not supported", name));
  if (type == PG_QUERY__OBJECT_TYPE__OBJECT_ROUTINE) word = "function";
  if (named.args_unspecified)
    return Refuse("42883", fmt::format("could not find a {} named \"{}\"", word, name));
  return Refuse("42883", fmt::format("{} {} does not exist", word, shown));
}

SqlResult<FunctionPtr> FindRoutine(Definer& definer, const Node& object, PgQuery__ObjectType type) {
  if (type == PG_QUERY__OBJECT_TYPE__OBJECT_CAST)
    return FindUserCast(definer, COT_NODES(object.list, items));
  return FindRoutine(definer, *object.object_with_args, type);
}

bool NeedsNoConversion(Oid from, Oid to, const CatalogNames& names) {
  return from == to || to == type_oid::kAny || (to == type_oid::kRecord && IsComposite(from)) ||
         (!IsDomain(to) &&
          FindPathway(from, to, CastContext::kImplicit, &names).kind == Pathway::Kind::kSame);
}

SqlResult<SupportFunction> FindSupportFunction(Definer& definer, Nodes name,
                                               const std::vector<Oid>& types, bool exact) {
  const CatalogNames names = definer.names();
  const CallSignature written{.name = DottedNameOf(name), .types = types};
  CallSignature call{.name = written.name, .types = types, .exact_count = true};
  if (!exact) std::ranges::transform(types, call.types.begin(), StandInFor);
  COT_TRY(CheckQualifier(names, call.name));
  const auto chosen = ChooseOverload(call, names);
  const std::string shown = names.WithNames(DescribeCall(written));
  if (!chosen || !*chosen || (exact && (*chosen)->types != types) ||
      ((*chosen)->user != nullptr && KindOf(*(*chosen)->user) != RoutineKind::kFunction)) {
    return Refuse("42883", fmt::format("function {} does not exist", shown));
  }
  const Overload& found = **chosen;
  SupportFunction out{.types = found.types};
  if (found.user != nullptr) {
    out = {found.user->oid(), found.types, found.user->result(), found.user->strict(),
           found.user->set()};
  } else if (const Function* const function = found.built_in) {
    out = {function->oid, found.types, function->result, function->strict, function->set};
  } else {
    return Refuse("0A000", fmt::format("function {} is not supported here", shown));
  }
  if (exact) return out;
  std::vector<Oid> actual = found.types;
  COT_ASSIGN(const Oid result, SettleTypes(call.types, actual, out.result, &names));
  out.result = PolymorphicFor(result, types);
  for (std::size_t i = 0; i < actual.size(); ++i) {
    if (NeedsNoConversion(call.types[i], actual[i], names)) continue;
    return Refuse("42804", fmt::format("function {} requires run-time type coercion", shown));
  }
  return out;
}

}  // namespace coterie::sql
