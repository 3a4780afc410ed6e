// CREATE TYPE ... AS RANGE, which also creates a multirange type and the constructors of both.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/contains.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/index_classes.h"
#include "sql/catalog/type_nesting.h"
#include "sql/define/clauses.h"
#include "sql/define/routines/routine_lookup.h"
#include "sql/define/statements.h"
#include "sql/define/type_definer.h"
#include "sql/state/object_rights.h"
#include "sql/types/names.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// The value of each attribute that is written, as the words of a name.
class RangeAttributes {
 public:
  SqlStatus Read(Nodes written) {
    constexpr std::string_view kKnown[] = {"subtype",   "subtype_opclass", "collation",
                                           "canonical", "subtype_diff",    "multirange_type_name"};
    for (const Node* const node : written) {
      const PgQuery__DefElem& one = *node->def_elem;
      if (!RangeContains(kKnown, std::string_view(one.defname)))
        return Refuse("42601", fmt::format("type attribute \"{}\" not recognized", one.defname));
      if (!all_.emplace(one.defname, &one).second)
        return Refuse("42601", "conflicting or redundant options");
      if (one.arg == nullptr)
        return Refuse("42601", fmt::format("{} requires a parameter", one.defname));
      if (one.arg->node_case != COT_NODE(TYPE_NAME) && one.arg->node_case != COT_NODE(STRING))
        return Refuse("42601", fmt::format("argument of {} must be a name", one.defname));
    }
    if (!all_.contains("subtype")) return Refuse("42601", "type attribute \"subtype\" is required");
    return {};
  }

  /// Empty: it is not written.
  Nodes NameOf(std::string_view attribute) const {
    const auto found = all_.find(attribute);
    if (found == all_.end()) return {};
    const Node* const value = found->second->arg;
    if (value->node_case == COT_NODE(TYPE_NAME)) return COT_NODES(value->type_name, names);
    return {&found->second->arg, 1};
  }

  PgQuery__TypeName Subtype() const {
    const PgQuery__DefElem& one = *all_.at("subtype");
    if (one.arg->node_case == COT_NODE(TYPE_NAME)) return *one.arg->type_name;
    PgQuery__TypeName name = PG_QUERY__TYPE_NAME__INIT;
    name.n_names = 1;
    name.names = const_cast<PgQuery__Node**>(&one.arg);
    return name;
  }

 private:
  std::map<std::string_view, const PgQuery__DefElem*> all_;
};

/// Ranges order their bounds as the subtype does by default.
SqlStatus CheckRangeOperatorClass(const Definer& definer, Nodes name, Oid subtype) {
  if (name.empty()) return definer.CheckOrdered(subtype);
  std::vector<std::string> words;
  words.reserve(name.size());
  for (const Node* const word : name) words.emplace_back(WordOf(word));
  const OperatorClass* const named =
      LookUpOperatorClass(definer.names(), method_oid::kBtree, words);
  if (named == nullptr) {
    return Refuse("42704",
                  fmt::format("operator class \"{}\" does not exist for access method \"btree\"",
                              words.back()));
  }
  if (!AcceptsType(*named, RepresentationOf(subtype))) {
    return Refuse("42804", fmt::format("operator class \"{}\" does not accept data type {}",
                                       named->name, definer.NameOf(subtype)));
  }
  if (named == DefaultOperatorClass(method_oid::kBtree, RepresentationOf(subtype)))
    return definer.CheckOrdered(subtype);
  return Refuse("0A000", "a range type supports only the default operator class of its subtype");
}

/// Only the planner of PostgreSQL calls it. Here it is kept for dumps.
SqlResult<Oid> FindDifferenceFunction(Definer& definer, Nodes name, Oid subtype) {
  COT_ASSIGN(const SupportFunction found,
             FindSupportFunction(definer, name, {subtype, subtype}, /*exact=*/true));
  const auto refuse = [&](std::string_view rule) {
    return Refuse("42P17", fmt::format("range subtype diff function {0}({1}, {1}) must {2}",
                                       LastWord(name), definer.NameOf(subtype), rule));
  };
  if (found.result != type_oid::kFloat8) return refuse("return type double precision");
  const FunctionPtr user = definer.current().FindFunction(found.oid);
  const bool immutable =
      user != nullptr ? user->volatility() == "i" : FindFunction(found.oid)->volatility == 'i';
  if (!immutable) return refuse("be immutable");
  return found.oid;
}

SqlResult<catalog::RangeType> ReadRangeType(Definer& definer, const RangeAttributes& attributes) {
  COT_ASSIGN(const TypeRef written, definer.NewBinder().FindTypeOf(attributes.Subtype()));
  const Oid subtype = written.type;
  if (CategoryOf(subtype) == 'P' || subtype == type_oid::kUnknown ||
      subtype == type_oid::kRecordArray)
    return Refuse("42804", fmt::format("range subtype cannot be {}", definer.NameOf(subtype)));
  COT_TRY(CheckRangeOperatorClass(definer, attributes.NameOf("subtype_opclass"), subtype));
  catalog::RangeType out;
  out.set_subtype(subtype);
  if (const Nodes name = attributes.NameOf("collation"); !name.empty()) {
    if (CategoryOf(ElementOf(subtype) != 0 ? ElementOf(subtype) : subtype) != 'S')
      return Refuse("42809", "range collation specified but subtype does not support collation");
    COT_TRY(CheckCollation(name, subtype));
    out.set_collation(FindBuiltInCollation(LastWord(name))->oid);
  }
  if (attributes.NameOf("collation").empty() &&
      !IsLegacyCollation(CollationOfType(definer.current(), subtype))) {
    return Refuse("0A000", "a range over a domain with this collation is not supported");
  }
  COT_ASSIGN(const CollationRules rules, RulesOfCollation(definer.current(), out.collation()));
  if (rules.is_icu && IsCollatable(subtype))
    return Refuse("0A000",
                  "in a database with an ICU locale, a range of texts needs COLLATION = \"C\"");
  if (!attributes.NameOf("canonical").empty())
    return Refuse("42P17", "cannot specify a canonical function without a pre-created shell type");
  if (const Nodes name = attributes.NameOf("subtype_diff"); !name.empty()) {
    COT_ASSIGN(const Oid function, FindDifferenceFunction(definer, name, subtype));
    out.set_difference_function(function);
  }
  return out;
}

std::string DefaultMultirangeName(std::string name) {
  constexpr std::string_view kSuffix = "_multirange";
  const std::size_t at = name.find("range");
  if (at == std::string::npos)
    return std::string(Clipped(name, kNameMax - kSuffix.size())).append(kSuffix);
  return std::string(Clipped(name.insert(at, "multi"), kNameMax));
}

SqlStatus AddRangeConstructor(Definer& definer, const catalog::Object& type, std::string body,
                              const std::vector<Oid>& arguments) {
  catalog::Function function;
  function.set_oid(definer.current().NewOid());
  function.set_name(type.name());
  // As in PostgreSQL, a multirange's constructors are in the range's schema.
  function.set_schema(definer.current().FindObject(RangeOf(type.oid()))->schema());
  function.set_result(type.oid());
  function.set_language("internal");
  function.set_body(std::move(body));
  function.set_volatility("i");
  function.set_parallel("s");
  function.set_strict(IsMultirange(type.oid()));
  for (const Oid argument : arguments) {
    function.add_arguments()->set_type(argument);
    catalog::Argument& parameter = *function.add_parameters();
    parameter.set_type(argument);
    parameter.set_mode(argument == PartnerOf(RangeOf(type.oid())) ? "v" : "i");
  }
  if (FindSameSignature(definer.current(), function) != nullptr) {
    return Refuse("42723", fmt::format("function \"{}\" already exists with same argument types",
                                       type.name()));
  }
  return definer.Store(std::move(function));
}

SqlStatus RunCreateRange(Definer& definer, const Node& statement) {
  return TypeDefiner(&definer).CreateRange(*statement.create_range_stmt);
}

}  // namespace

std::span<const DefinitionStatement> RangeStatements() {
  static constexpr DefinitionStatement kAll[] = {
      {.node = COT_NODE(CREATE_RANGE_STMT), .run = RunCreateRange}};
  return kAll;
}

SqlStatus TypeDefiner::CheckMayBeInRange(Oid type) const {
  const Catalog& catalog = definer_.current();
  for (const Oid one : TypesWithin(catalog, type)) {
    if (IsRange(one) || IsMultirange(one))
      return Refuse("0A000", "a range type whose subtype contains a range is not supported");
    const DomainPtr domain = catalog.FindDomain(one);
    if (domain != nullptr && (domain->not_null() || !domain->checks().empty()))
      return Refuse(
          "0A000",
          "a range type whose subtype contains a domain with constraints is not supported");
  }
  return {};
}

SqlStatus TypeDefiner::CheckRangesOver(Oid type, Oid member) const {
  SqlStatus fits = CheckMayBeInRange(member);
  if (fits || std::ranges::none_of(TypesContaining(definer_.current(), type), IsUserRange))
    return {};
  return fits;
}

SqlStatus TypeDefiner::CreateRange(const PgQuery__CreateRangeStmt& s) {
  definer_.SetTag("CREATE TYPE");
  const Nodes name = COT_NODES(&s, type_name);
  COT_ASSIGN(const Oid schema, SchemaOfNew(name));
  RangeAttributes attributes;
  COT_TRY(attributes.Read(COT_NODES(&s, params)));
  catalog::Object range;
  COT_ASSIGN(*range.mutable_range(), ReadRangeType(definer_, attributes));
  const Oid subtype = range.range().subtype();
  COT_TRY(CheckMayBeInRange(subtype));
  COT_TRY(CheckTypeUsage(session_, definer_.current(), subtype));
  const Oid serial = definer_.current().NewOid();
  if (serial >= (kLastRange - kFirstRange) / 4 - 2)
    return Refuse("54000", "the database has no OIDs left for range types");
  range.set_oid(kFirstRange + (4 * serial));
  range.set_name(std::string(LastWord(name)));
  range.set_schema(schema);
  COT_TRY(definer_.Store(range));

  catalog::Object multirange = range;
  multirange.set_oid(MultirangeOf(range.oid()));
  multirange.set_part_of(range.oid());
  multirange.set_name(DefaultMultirangeName(range.name()));
  if (const Nodes written = attributes.NameOf("multirange_type_name"); !written.empty()) {
    if (written.size() == 2 && WordOf(written[0]) == "pg_catalog" &&
        FindType(LastWord(written)) != nullptr)
      return Refuse("42710", fmt::format("type \"{}\" already exists", LastWord(written)));
    COT_ASSIGN(const Oid own_schema, SchemaOfNew(written));
    multirange.set_schema(own_schema);
    multirange.set_name(std::string(LastWord(written)));
  }
  COT_TRY(definer_.RefuseTakenType(multirange.schema(), multirange.name()));
  COT_TRY(definer_.Store(multirange));

  COT_TRY(AddRangeConstructor(definer_, range, "range_constructor2", {subtype, subtype}));
  COT_TRY(AddRangeConstructor(definer_, range, "range_constructor3",
                              {subtype, subtype, type_oid::kText}));
  COT_TRY(AddRangeConstructor(definer_, multirange, "multirange_constructor0", {}));
  COT_TRY(AddRangeConstructor(definer_, multirange, "multirange_constructor1", {range.oid()}));
  return AddRangeConstructor(definer_, multirange, "multirange_constructor2",
                             {PartnerOf(range.oid())});
}

}  // namespace coterie::sql
