#include "sql/bind/session_calls.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/feature.h"
#include "sql/bind/hooks.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/system_columns.h"
#include "sql/catalog/session_function.h"
#include "sql/types/coercion.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Whether a call with these types may mean the function; 0 stands for any type.
bool SessionFunctionTakes(const SessionFunction& function, std::span<const Oid> types,
                          const ObjectNames* names) {
  const std::size_t most = function.arguments.size();
  if (types.size() > most || types.size() + function.defaults < most) return false;
  for (std::size_t i = 0; i < types.size(); ++i) {
    const Oid wanted = function.arguments[i];
    if (wanted != 0 && types[i] != wanted && types[i] != type_oid::kUnknown &&
        !ConvertsImplicitly(types[i], wanted, names)) {
      return false;
    }
  }
  return true;
}

/// Session functions get only values, so one that must check its arguments of any type gets their
/// types as further arguments.
void AppendArgumentTypes(const SessionFunction& function, std::vector<ExprPtr>& arguments) {
  const std::size_t given = arguments.size();
  for (std::size_t i = 0; i < given; ++i) {
    if (function.arguments[i] != 0) continue;
    arguments.push_back(Expr::Constant(type_oid::kOid, Datum(std::int64_t{arguments[i]->type})));
  }
}

}  // namespace

ExprPtr MakeSessionCall(const SessionFunction& function, std::vector<ExprPtr> arguments,
                        SessionState& session) {
  ExprPtr out = Expr::Make(Expr::Kind::kSession, function.result, std::move(arguments));
  out->session = &function;
  if (function.result != type_oid::kRecord || function.outputs.empty()) return out;
  std::vector<Field> fields;
  fields.reserve(function.outputs.size());
  for (const SessionFunction::Output& output : function.outputs)
    fields.push_back({.name = std::string(output.name), .type = output.type});
  out->modifier = session.record_types.ModifierOf(std::move(fields));
  return out;
}

SqlResult<ExprPtr> Binder::BindSessionFunction(std::string_view name, Exprs* arguments,
                                               int location) {
  const auto named = SessionFunctionsNamed(name);
  if (named.empty()) return ExprPtr();
  std::vector<Oid> types;
  for (const ExprPtr& argument : *arguments) types.push_back(TypeOf(*argument));
  const SessionFunction* found = nullptr;
  for (const SessionFunction* one : named) {
    if (!SessionFunctionTakes(*one, types, context_->names.get())) continue;
    const bool exact = std::ranges::equal(types, std::span(one->arguments).first(types.size()));
    if (found == nullptr || exact) found = one;
  }
  if (found == nullptr) return ExprPtr();
  for (std::size_t i = 0; i < arguments->size(); ++i) {
    ExprPtr& argument = (*arguments)[i];
    if (found->arguments[i] == 0) {
      COT_ASSIGN(argument, Settle(std::move(argument)));
      if (!found->on_keys || TypeOf(*argument) == type_oid::kBytea) continue;
      COT_ASSIGN(argument,
                 Coerce(std::move(argument), type_oid::kText, -1, CastContext::kExplicit));
    } else {
      COT_ASSIGN(argument,
                 Coerce(std::move(argument), found->arguments[i], -1, CastContext::kImplicit));
    }
  }
  if (name == "satisfies_hash_partition") AppendArgumentTypes(*found, *arguments);
  ExprPtr out = MakeSessionCall(*found, std::move(*arguments), session_);
  COT_TRY(SystemColumnBinder(*this).NoteCall(found->name));
  if (found->set) out->location = location;
  has_effects_ = has_effects_ || found->on_keys;
  calls_redis_ = calls_redis_ || found->on_keys;
  calls_routines_ = calls_routines_ || found->runs_queries;
  if (IsVolatile(*out)) ++volatiles_;
  return out;
}

}  // namespace coterie::sql
