// CREATE OPERATOR and CREATE CAST.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/definer.h"
#include "sql/define/routines/routine_clauses.h"
#include "sql/define/routines/routine_lookup.h"
#include "sql/define/routines/routine_statements.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// They tell PostgreSQL's planner about an operator, and change no result.
constexpr std::string_view kOperatorHints[] = {"commutator", "negator", "restrict", "join",
                                               "hashes",     "merges",  "sort1",    "sort2",
                                               "ltcmp",      "gtcmp"};

/// The schema of a user's type; 0: it is built in.
Oid SchemaOfUserType(const Catalog& catalog, Oid type) {
  const Oid defining = DefiningType(type);
  if (const EnumPtr found = catalog.FindEnum(defining)) return found->schema();
  if (const DomainPtr found = catalog.FindDomain(defining)) return found->schema();
  const TablePtr found = IsRowType(defining) ? catalog.FindRowType(defining) : nullptr;
  return found == nullptr ? 0 : found->stored.schema();
}

SqlResult<Oid> FindCastFunction(Definer& definer, const PgQuery__ObjectWithArgs& named, Oid source,
                                Oid target) {
  std::vector<Oid> types;
  for (const Node* node : COT_NODES(&named, objargs)) {
    COT_ASSIGN(const TypeRef type, definer.NewBinder().FindTypeOf(*node->type_name));
    types.push_back(type.type);
  }
  if (named.args_unspecified) {
    COT_ASSIGN(const FunctionPtr only,
               FindRoutine(definer, named, PG_QUERY__OBJECT_TYPE__OBJECT_FUNCTION));
    for (const catalog::Argument& input : only->arguments()) types.push_back(input.type());
  }
  COT_ASSIGN(const SupportFunction found,
             FindSupportFunction(definer, COT_NODES(&named, objname), types, /*exact=*/true));
  const char* problem = nullptr;
  if (types.empty() || types.size() > 3) {
    problem = "cast function must take one to three arguments";
  } else if (!NeedsNoConversion(source, types[0], definer.names())) {
    problem = "argument of cast function must match or be binary-coercible from source data type";
  } else if (types.size() > 1 && types[1] != type_oid::kInt4) {
    problem = "second argument of cast function must be type integer";
  } else if (types.size() > 2 && types[2] != type_oid::kBool) {
    problem = "third argument of cast function must be type boolean";
  } else if (!NeedsNoConversion(found.result, target, definer.names())) {
    problem =
        "return data type of cast function must match or be binary-coercible to target data type";
  } else if (found.set) {
    problem = "cast function must not return a set";
  }
  if (problem != nullptr) return Refuse("42P17", problem);
  return found.oid;
}

}  // namespace

SqlStatus CreateOperator(Definer& definer, const Node& statement) {
  const PgQuery__DefineStmt& s = *statement.define_stmt;
  definer.SetTag("CREATE OPERATOR");
  COT_ASSIGN(const Oid schema, SchemaForRoutine(definer, COT_NODES(&s, defnames)));
  Oid left = 0, right = 0;
  Nodes function;
  for (const Node* node : COT_NODES(&s, definition)) {
    const PgQuery__DefElem& attribute = *node->def_elem;
    const std::string_view name = attribute.defname;
    if (name == "leftarg" || name == "rightarg") {
      COT_ASSIGN(const Oid type, AttributeType(definer, attribute));
      (name == "leftarg" ? left : right) = type;
    } else if (name == "function" || name == "procedure") {
      COT_ASSIGN(function, AttributeName(attribute));
    } else if (std::ranges::count(kOperatorHints, name) == 0) {
      definer.session().Notice(
          "WARNING", {.state = "42601",
                      .message = fmt::format("operator attribute \"{}\" not recognized", name)});
    }
  }
  if (function.empty()) return Refuse("42P13", "operator function must be specified");
  if (right == 0) {
    return Refuse("42P13", left == 0 ? "operator argument types must be specified"
                                     : "operator right argument type must be specified");
  }
  const std::vector<Oid> types = left == 0 ? std::vector{right} : std::vector{left, right};
  COT_ASSIGN(const SupportFunction found,
             FindSupportFunction(definer, function, types, /*exact=*/true));
  catalog::Function out;
  out.set_name(std::string(LastWord(COT_NODES(&s, defnames))));
  out.set_schema(schema);
  out.set_kind("o");
  out.set_result(found.result);
  out.set_implementation(found.oid);
  for (const Oid type : types) out.add_arguments()->set_type(type);
  if (FindSameSignature(definer.current(), out) != nullptr)
    return Refuse("42723", fmt::format("operator {} already exists", out.name()));
  return StoreRoutine(definer, /*replace=*/false, &out);
}

SqlStatus CreateCast(Definer& definer, const Node& statement) {
  const PgQuery__CreateCastStmt& s = *statement.create_cast_stmt;
  definer.SetTag("CREATE CAST");
  COT_ASSIGN(const TypeRef source, definer.NewBinder().FindTypeOf(*s.sourcetype));
  COT_ASSIGN(const TypeRef target, definer.NewBinder().FindTypeOf(*s.targettype));
  for (const Oid type : {source.type, target.type}) {
    if (CategoryOf(type) != 'P') continue;
    return Refuse("42809",
                  fmt::format("{} data type {} is a pseudo-type",
                              type == source.type ? "source" : "target", FormatType(type, -1)));
  }
  catalog::Function out;
  if (s.func != nullptr) {
    COT_ASSIGN(const Oid function, FindCastFunction(definer, *s.func, source.type, target.type));
    out.set_implementation(function);
  } else if (!s.inout) {
    return Refuse("0A000", "CREATE CAST ... WITHOUT FUNCTION is not supported");
  }
  if (source.type == target.type)
    return Refuse("42P17", "source data type and target data type are the same");
  if (IsDomain(source.type) || IsDomain(target.type))
    return Refuse("0A000", "a cast from or to a domain is not supported");
  // A cast has no schema of its own. It goes with the type, and so with that one's schema.
  out.set_schema(
      SchemaOfUserType(definer.current(), IsOfCatalog(target.type) ? target.type : source.type));
  if (out.schema() == 0)
    return Refuse("0A000", "a cast between two built-in types is not supported");
  if (out.schema() == kTemporary) definer.BeTemporary();
  out.set_name(std::string(kCastName));
  out.set_kind("c");
  out.add_arguments()->set_type(source.type);
  out.set_result(target.type);
  out.set_cast_context(s.context == PG_QUERY__COERCION_CONTEXT__COERCION_IMPLICIT     ? "i"
                       : s.context == PG_QUERY__COERCION_CONTEXT__COERCION_ASSIGNMENT ? "a"
                                                                                      : "e");
  if (FindSameSignature(definer.current(), out) == nullptr)
    return StoreRoutine(definer, /*replace=*/false, &out);
  return Refuse("42710", fmt::format("cast from type {} to type {} already exists",
                                     definer.NameOf(source.type), definer.NameOf(target.type)));
}

}  // namespace coterie::sql
