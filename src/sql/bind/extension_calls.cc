// Calls of functions that the catalog names, but that are built in: those of extensions, and the
// constructors of users' range types.
#include <algorithm>
#include <utility>

#include "sql/bind/hooks.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/session_calls.h"
#include "sql/types/coercion.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"

namespace coterie::sql {

// [PG15 §10.3], step 2.
bool RoutineBinder::IsCastToExtensionType(const CallSignature& call) const {
  if (call.types.size() != 1 || !call.names.empty() || call.variadic || call.procedure ||
      FindAvailableExtension(call.name.back()) == nullptr) {
    return false;
  }
  const CatalogNames& names = *binder_.context_->names;
  const Oid from = call.types[0];
  const auto is_exact = [from](const FunctionPtr& one) {
    return one->arguments_size() == 1 && one->arguments(0).type() == from;
  };
  if (std::ranges::any_of(FunctionsInScope(names, RoutineKind::kFunction, call.name), is_exact))
    return false;
  const Oid type = names.FindType(call.name);
  if (!IsExtensionMember(type) || IsComposite(from)) return false;
  const Pathway::Kind way = FindPathway(from, type, CastContext::kExplicit, &names).kind;
  return from == type_oid::kUnknown || way == Pathway::Kind::kSame || way == Pathway::Kind::kText;
}

SqlResult<ExprPtr> RoutineBinder::CallBuiltIn(const Function& function, Resolved resolved) {
  const RoutineCall& call = resolved.call;
  COT_ASSIGN(
      ExprPtr out,
      binder_.BindResolved({.function = &function, .arguments = call.types, .result = call.result},
                           std::move(resolved.arguments), resolved.location));
  if (call.result == type_oid::kRecord && !call.columns.empty())
    out->modifier = RecordModifierFor(call.columns, binder_.session_);
  if (!IsExtensionMember(function.oid) || !IsPolymorphic(function.result)) return out;
  // populate_record reads the fields from text, as a cast to their types would.
  out->modifier = out->arguments[0]->modifier;
  return binder_.CheckInput(std::move(out));
}

SqlResult<ExprPtr> RoutineBinder::CallOfExtension(Resolved resolved) {
  const catalog::Function& entry = *resolved.call.function;
  const Function* const member = FindExtensionFunction(entry.oid());
  if (member != nullptr && member->call != nullptr)
    return CallBuiltIn(*member, std::move(resolved));
  const SessionFunction* const function = Hooks<BindHooks>().find_extension_function(entry);
  if (function == nullptr) return binder_.BindFunction("gen_random_uuid", {}, resolved.location);
  ExprPtr out = MakeSessionCall(*function, std::move(resolved.arguments), binder_.session_);
  if (IsVolatile(*out)) ++binder_.volatiles_;
  binder_.calls_routines_ = binder_.calls_routines_ || function->runs_queries;
  return out;
}

}  // namespace coterie::sql
