// CREATE AGGREGATE [PG15 §38.12].
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "sql/define/definer.h"
#include "sql/define/routines/routine_clauses.h"
#include "sql/define/routines/routine_lookup.h"
#include "sql/define/routines/routine_statements.h"
#include "sql/types/coercion.h"
#include "sql/types/names.h"
#include "sql/types/reals.h"

namespace coterie::sql {

namespace {

constexpr std::string_view kAggregateAttributes[] = {"basetype",
                                                     "combinefunc",
                                                     "deserialfunc",
                                                     "finalfunc",
                                                     "finalfunc_extra",
                                                     "finalfunc_modify",
                                                     "hypothetical",
                                                     "initcond",
                                                     "mfinalfunc",
                                                     "mfinalfunc_extra",
                                                     "mfinalfunc_modify",
                                                     "minitcond",
                                                     "minvfunc",
                                                     "msfunc",
                                                     "msspace",
                                                     "mstype",
                                                     "parallel",
                                                     "serialfunc",
                                                     "sfunc",
                                                     "sortop",
                                                     "sspace",
                                                     "stype"};

class AggregateDefinition {
 public:
  AggregateDefinition(Definer& definer, const PgQuery__DefineStmt& statement)
      : definer_(definer), statement_(statement) {}

  SqlResult<catalog::Function> Read() {
    const Nodes name = COT_NODES(&statement_, defnames);
    COT_ASSIGN(const Oid schema, SchemaForRoutine(definer_, name));
    out_.set_name(std::string(LastWord(name)));
    out_.set_schema(schema);
    out_.set_kind("a");
    out_.set_volatility("i");
    COT_TRY(CollectAttributes());
    COT_TRY(ReadArguments());
    if (Has("parallel")) {
      COT_ASSIGN(const std::string word, AttributeText(*attributes_["parallel"]));
      COT_TRY(SetParallel(word, &out_));
    }
    COT_ASSIGN(const Oid result, ReadSteps("", out_.mutable_aggregate()));
    out_.set_result(result);
    COT_TRY(CheckDetermined(result, out_, "result"));
    COT_TRY(ReadCombineFunction());
    if (!Has("mstype")) return std::move(out_);
    COT_ASSIGN(const Oid moving, ReadSteps("m", out_.mutable_moving_aggregate()));
    if (moving == result) return std::move(out_);
    return Invalid(
        fmt::format("moving-aggregate implementation returns type {}, but plain "
                    "implementation returns type {}",
                    definer_.NameOf(moving), definer_.NameOf(result)));
  }

 private:
  using Steps = catalog::Function::Aggregate;

  static std::unexpected<SqlError> Invalid(std::string message) {
    return Refuse("42P13", std::move(message));
  }
  bool Has(const std::string& attribute) const { return attributes_.contains(attribute); }

  SqlStatus CollectAttributes() {
    for (const Node* node : COT_NODES(&statement_, definition)) {
      std::string name = node->def_elem->defname;
      if (name == "sfunc1" || name == "stype1" || name == "initcond1") name.pop_back();
      if (std::ranges::count(kAggregateAttributes, name) > 0) {
        attributes_[name] = node->def_elem;
        continue;
      }
      definer_.session().Notice(
          "WARNING", {.state = "42601",
                      .message = fmt::format("aggregate attribute \"{}\" not recognized", name)});
    }
    for (const char* const needed : {"stype", "sfunc"}) {
      if (!Has(needed)) return Invalid(fmt::format("aggregate {} must be specified", needed));
    }
    if (Has("serialfunc") != Has("deserialfunc"))
      return Invalid("must specify both or neither of serialization and deserialization functions");
    for (const char* const moving : {"msfunc", "minvfunc"}) {
      if (Has("mstype") && !Has(moving))
        return Invalid(
            fmt::format("aggregate {} must be specified when mstype is specified", moving));
    }
    for (const char* const moving : {"msfunc", "minvfunc", "mfinalfunc", "msspace", "minitcond"}) {
      if (Has(moving) && !Has("mstype"))
        return Invalid(fmt::format("aggregate {} must not be specified without mstype", moving));
    }
    return {};
  }

  SqlStatus ReadArguments() {
    if ((statement_.oldstyle != 0) != Has("basetype")) {
      return Invalid(statement_.oldstyle
                         ? "aggregate input type must be specified"
                         : "basetype is redundant with aggregate input type specification");
    }
    if (statement_.oldstyle) {
      COT_ASSIGN(const std::string word, AttributeText(*attributes_["basetype"]));
      if (IsWord(word, "any")) return {};
      COT_ASSIGN(const Oid type, AttributeType(definer_, *attributes_["basetype"]));
      out_.add_arguments()->set_type(type);
      return {};
    }
    if (statement_.args[1]->integer->ival >= 0)
      return Refuse("0A000", "ordered-set aggregates are not supported");
    if (Has("hypothetical")) return Invalid("only ordered-set aggregates can be hypothetical");
    if (statement_.args[0]->node_case != COT_NODE(LIST)) return {};
    COT_TRY(ReadParameters(definer_, COT_NODES(statement_.args[0]->list, items), &out_));
    for (const catalog::Argument& parameter : out_.parameters()) {
      if (parameter.mode() == "v" && parameter.type() == type_oid::kAny)
        return Refuse("0A000", "aggregates of VARIADIC \"any\" are not supported");
    }
    return {};
  }

  /// `prefix`: of the attributes' names.
  SqlStatus ReadState(const std::string& prefix, Steps* steps) {
    COT_ASSIGN(const Oid state, AttributeType(definer_, *attributes_[prefix + "stype"]));
    if (state == type_oid::kInternal)
      return Refuse("0A000", "aggregates with a state of type internal are not supported");
    if (CategoryOf(state) == 'P' && !IsPolymorphic(state))
      return Invalid(
          fmt::format("aggregate transition data type cannot be {}", FormatType(state, -1)));
    if (Has("serialfunc") || Has("deserialfunc")) {
      return Invalid(
          "serialization functions may be specified only when the aggregate transition data type "
          "is internal");
    }
    steps->set_state_type(state);
    if (Has(prefix + "initcond")) {
      COT_ASSIGN(*steps->mutable_initial(), AttributeText(*attributes_[prefix + "initcond"]));
      steps->set_has_initial(true);
      if (CategoryOf(state) != 'P')
        COT_TRY(
            FromText(state, -1, steps->initial(), definer_.session().MakeContext()->call.style));
    }
    if (Has(prefix + "sspace")) {
      const Node* const value = attributes_[prefix + "sspace"]->arg;
      if (value == nullptr || value->node_case != COT_NODE(INTEGER))
        return Refuse("42601", fmt::format("{}sspace requires an integer value", prefix));
      steps->set_state_space(value->integer->ival);
    }
    return CheckDetermined(state, out_, "transition");
  }

  SqlResult<SupportFunction> Find(const std::string& attribute, const std::vector<Oid>& types) {
    COT_ASSIGN(const Nodes name, AttributeName(*attributes_[attribute]));
    COT_ASSIGN(SupportFunction found, FindSupportFunction(definer_, name, types, /*exact=*/false));
    if (!found.set) return found;
    return Refuse("42804", fmt::format("function {} returns a set", LastWord(name)));
  }

  /// One that gives the next state. `types`: the state's type first.
  SqlResult<SupportFunction> FindStep(const std::string& attribute, const std::vector<Oid>& types,
                                      std::string_view role) {
    COT_ASSIGN(SupportFunction found, Find(attribute, types));
    if (found.result == types[0]) return found;
    return Refuse("42804", fmt::format("return type of {} function {} is not {}", role,
                                       LastWord(*AttributeName(*attributes_[attribute])),
                                       definer_.NameOf(types[0])));
  }

  /// Returns the type of the aggregate's result.
  SqlResult<Oid> ReadSteps(const std::string& prefix, Steps* steps) {
    COT_TRY(ReadState(prefix, steps));
    std::vector<Oid> types = {steps->state_type()};
    for (const catalog::Argument& input : out_.arguments()) types.push_back(input.type());
    COT_ASSIGN(const SupportFunction transition, FindStep(prefix + "sfunc", types, "transition"));
    steps->set_transition_function(transition.oid);
    if (transition.strict && !steps->has_initial() &&
        (types.size() < 2 || !NeedsNoConversion(types[1], types[0], definer_.names()))) {
      return Invalid(
          "must not omit initial value when transition function is strict and transition type is "
          "not compatible with input type");
    }
    if (!prefix.empty()) {
      COT_ASSIGN(const SupportFunction inverse, FindStep("minvfunc", types, "inverse transition"));
      if (inverse.strict != transition.strict)
        return Invalid(
            "strictness of aggregate's forward and inverse transition functions must match");
      steps->set_inverse_function(inverse.oid);
    }
    COT_TRY(ReadFinalOptions(prefix, steps));
    if (!Has(prefix + "finalfunc")) return steps->state_type();
    if (!steps->final_extra()) types.resize(1);
    COT_ASSIGN(const SupportFunction last, Find(prefix + "finalfunc", types));
    if (steps->final_extra() && last.strict)
      return Invalid("final function with extra arguments must not be declared STRICT");
    steps->set_final_function(last.oid);
    return last.result;
  }

  SqlStatus ReadFinalOptions(const std::string& prefix, Steps* steps) {
    if (Has(prefix + "finalfunc_extra")) {
      const PgQuery__DefElem& extra = *attributes_[prefix + "finalfunc_extra"];
      COT_ASSIGN(const std::string word, extra.arg == nullptr ? "true" : AttributeText(extra));
      const SqlResult<Datum> on = FromText(type_oid::kBool, -1, word, {});
      if (!on) return Refuse("42601", fmt::format("{} requires a Boolean value", extra.defname));
      steps->set_final_extra(on->boolean());
    }
    if (!Has(prefix + "finalfunc_modify")) return {};
    COT_ASSIGN(const std::string word, AttributeText(*attributes_[prefix + "finalfunc_modify"]));
    if (word != "read_only" && word != "shareable" && word != "read_write") {
      return Refuse("42601", fmt::format("parameter \"{}finalfunc_modify\" must be READ_ONLY, "
                                         "SHAREABLE, or READ_WRITE",
                                         prefix));
    }
    steps->set_final_modify(word == "read_only" ? "r" : word == "shareable" ? "s" : "w");
    return {};
  }

  SqlStatus ReadCombineFunction() {
    if (!Has("combinefunc")) return {};
    const Oid state = out_.aggregate().state_type();
    COT_ASSIGN(const SupportFunction found, FindStep("combinefunc", {state, state}, "combine"));
    out_.mutable_aggregate()->set_combine_function(found.oid);
    return {};
  }

  Definer& definer_;
  const PgQuery__DefineStmt& statement_;
  std::map<std::string, const PgQuery__DefElem*> attributes_;
  catalog::Function out_;
};

}  // namespace

SqlStatus CreateAggregate(Definer& definer, const Node& statement) {
  definer.SetTag("CREATE AGGREGATE");
  COT_ASSIGN(catalog::Function aggregate,
             AggregateDefinition(definer, *statement.define_stmt).Read());
  return StoreRoutine(definer, statement.define_stmt->replace != 0, &aggregate);
}

}  // namespace coterie::sql
