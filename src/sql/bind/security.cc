// What a statement needs on the relations and routines that it names, and the conditions that
// row-level security adds to it [PG15 §5.8].
#include "sql/bind/security.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/no_parameters.h"
#include "sql/bind/trace.h"
#include "sql/catalog/view_options.h"
#include "sql/expr/collations.h"
#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/mutants.h"
#include "sql/parse/parser.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

/// Null: the policy says nothing about the command, or not to this role.
const catalog::PolicyExpression* ExpressionFor(const catalog::Policy& policy, const Actor& actor,
                                               Privileges command, PolicyClause clause) {
  const char letter = privilege::kLetters[static_cast<std::size_t>(std::countr_zero(command))];
  const auto is_member = [&actor](RoleId role) { return actor.roles.contains(role); };
  if ((policy.command() != "*" && policy.command()[0] != letter) ||
      std::ranges::none_of(policy.roles(), is_member)) {
    return nullptr;
  }
  if (clause == PolicyClause::kWithCheck && policy.has_check()) return &policy.check();
  return policy.has_condition() ? &policy.condition() : nullptr;
}

ExprPtr NoRowPasses() { return Expr::Constant(type_oid::kBool, Datum(false)); }

ExprPtr TrueOrFalse(ExprPtr condition) {
  return Expr::Make(Expr::Kind::kIsTrue, type_oid::kBool, {std::move(condition)});
}

bool AdmitsEveryRow(const ExprPtr& condition) {
  return condition->kind == Expr::Kind::kConstant && condition->value.is_boolean() &&
         condition->value.boolean();
}

bool IsExpanding(const Authority& authority, Oid table) {
  for (const Authority::Expanding* one = authority.expanding; one != nullptr; one = one->outer) {
    if (one->table == table) return true;
  }
  return false;
}

SqlError RowSecurityIsOff(const Table& table, const Actor& actor) {
  SqlError error{.state = "42501"};
  error.message = fmt::format(
      "query would be affected by row-level security policy for table \"{}\"", table.name());
  if (actor.roles.contains(OwnerOf(table.stored.security()))) {
    error.hint =
        "To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY.";
  }
  return error;
}

/// A policy may name its own table, if the policies that apply there have no subquery in turn.
SqlStatus CheckPolicyRecursion(const Authority& authority, const Table& table,
                               const catalog::PolicyExpression& expression) {
  if (!IsExpanding(authority, table.oid())) return {};
  const auto is_relation = [](const catalog::Bindings::Name& name) { return name.kind() == "r"; };
  if (std::ranges::none_of(expression.bindings().names(), is_relation)) return {};
  return Refuse("42P17", fmt::format("infinite recursion detected in policy for relation \"{}\"",
                                     table.name()));
}

}  // namespace

void Binder::UseNames(CatalogNames names) {
  names.roles = &session_.roles;
  const ScopedAssign scope(session_.scoped_names,
                           std::make_shared<const CatalogNames>(std::move(names)));
  context_ = session_.MakeContext();
}

void Binder::BypassSecurity() {
  authority_.role = kBootstrapRole;
  CatalogNames unchecked = *context_->names;
  unchecked.rules.may_use = nullptr;
  UseNames(std::move(unchecked));
}

void Binder::EnterView(const Table& view, const Binder& outer) {
  ids_ = outer.ids_;
  depth_ = outer.depth_ + 1;
  // Any role can replace a view that belongs to the session, so that gives no rights to its tables.
  const bool invoker = BelongsToSession(view) || IsViewOptionOn(view.stored, kSecurityInvoker);
  view_schema_ = invoker ? 0 : view.stored.schema();
  authority_ = {.role = invoker ? kCurrentRole : OwnerOf(view.stored.security()),
                .expanding = outer.authority_.expanding};
  if (invoker || context_->names->bound() != nullptr) return;
  if (view.oid() < kFirstUserOid) {
    UseNames({session_.catalog, {kPgCatalog, kInformationSchema}});
    return;
  }
  // Until the migration binds it, a view of version 9 is read among what all sessions see.
  std::vector<Oid> path = session_.SearchPath();
  std::erase(path, kTemporary);
  UseNames({session_.catalog, std::move(path), {.is_unbound_definition = true}});
}

RoleId Binder::RoleFor(const Table& relation, const PgQuery__RangeVar& name) const {
  // The names of a view that is not bound may mean other tables along another search path.
  const bool uncertain = view_schema_ != 0 && context_->names->bound() == nullptr &&
                         *name.schemaname == '\0' && relation.stored.schema() != view_schema_;
  return uncertain ? kCurrentRole : authority_.role;
}

SqlStatus Binder::UseRelation(const Table& relation, const PgQuery__RangeVar& name,
                              Privileges needed) {
  if (IsRestrictedSystemTable(relation) && authority_.role == kCurrentRole &&
      context_->names->bound() == nullptr)
    return CheckAnyPrivilege(session_, relation, privilege::kSelect);
  if (relation.oid() < kFirstUserOid) return {};
  uses_[relation.oid()].Of(RoleFor(relation, name)).privileges |= needed;
  return {};
}

void Binder::UseColumns(const Table& relation, Privileges privilege, std::span<const int> columns) {
  if (relation.oid() < kFirstUserOid) return;
  RelationNeeds& needs = uses_[relation.oid()].Of(authority_.role);
  needs.privileges |= privilege;
  for (const int column : columns) needs.AddColumn(privilege, column);
}

SqlStatus Binder::UseRoutine(const catalog::Function& function) {
  if (session_.bind_trace != nullptr) return {};
  if (context_->names->bound() == nullptr) COT_TRY(CheckOpenSchemaCall(session_, function));
  return CheckMayExecute(session_, function);
}

SqlResult<ExprPtr> Binder::BindPolicy(const TablePtr& table,
                                      const catalog::PolicyExpression& expression, ColumnId first) {
  COT_TRY(CheckStack());
  COT_ASSIGN(const Parsed parsed, ParseExpression(expression.text()));
  if (session_.bind_trace != nullptr) session_.bind_trace->KeepTree(parsed);
  // A new expression has no bindings yet, which the caller's scope records, and no statement has
  // taken the ids of its table's columns.
  std::optional<BindingScope> scope;
  if (expression.has_bindings()) {
    scope.emplace(session_, &expression.bindings());
  } else {
    ids_->Take(table->stored.columns_size());
  }
  Binder inner(session_, expression.text(), {});
  inner.ids_ = ids_;
  inner.depth_ = depth_ + 1;
  inner.inlining_ = inlining_;
  inner.inlined_ = inlined_;
  inner.queries_ = std::exchange(queries_, 0);
  inner.authority_ = authority_;
  QueryLevel level;
  inner.level_ = &level;
  // It reads the table's columns without any privilege on them. Those that were added later have no
  // name here, so that they hide nothing.
  Source source{.name = expression.table_name(), .table = table, .named = table->oid()};
  source.places = {.first = first, .count = table->stored.columns_size()};
  for (int i = 0; i < table->stored.columns_size(); ++i) {
    const catalog::Column& column = table->stored.columns(i);
    if (column.dropped()) continue;
    source.columns.push_back(
        {.name = i < expression.column_names_size() ? expression.column_names(i) : "",
         .value = ColumnSlot(first + i, column)});
  }
  COT_TRY(inner.Enter(std::move(source)));
  SqlResult<ExprPtr> bound = inner.BindBool(parsed.statement, "POLICY");
  AddNeeds(inner);
  if (!bound) bound.error().position = 0;  // that would be in another text
  if (bound) COT_TRY(RefuseParameters(inner));
  return bound;
}

SqlResult<PolicyConditions> Binder::BindPolicies(const TablePtr& table, ColumnId first,
                                                 Privileges command, PolicyClause clause) {
  if (!table->stored.row_security() || session_.bind_trace != nullptr) return PolicyConditions();
  const ActorPtr actor =
      authority_.role == kCurrentRole ? CurrentActor(session_) : ActorOf(session_, authority_.role);
  if (PolicyScopeOf(*actor, *table) == PolicyScope::kNone) return PolicyConditions();
  if (!CurrentRoles(session_).row_security)
    return std::unexpected(RowSecurityIsOff(*table, *actor));
  uses_[table->oid()].has_policies = true;
  const auto permits = [&](const catalog::Policy& policy) {
    return !policy.restrictive() && ExpressionFor(policy, *actor, command, clause) != nullptr;
  };
  // The restrictive policies are then not bound, so they cannot fail the statement.
  if (std::ranges::none_of(table->stored.policies(), permits))
    return PolicyConditions{{.policy = "", .holds = NoRowPasses()}};
  Exprs permissive;
  PolicyConditions out;
  const Authority::Expanding expanding{.table = table->oid(), .outer = authority_.expanding};
  const auto bind_policies = [&](bool restrictive) -> SqlStatus {
    for (const catalog::Policy& policy : table->stored.policies()) {
      const catalog::PolicyExpression* const expression =
          ExpressionFor(policy, *actor, command, clause);
      if (expression == nullptr || policy.restrictive() != restrictive) continue;
      COT_TRY(CheckPolicyRecursion(authority_, *table, *expression));
      const ScopedAssign<const Authority::Expanding*> within(authority_.expanding, &expanding);
      COT_ASSIGN(ExprPtr holds, BindPolicy(table, *expression, first));
      if (restrictive) {
        out.push_back({.policy = policy.name(), .holds = TrueOrFalse(std::move(holds))});
      } else {
        permissive.push_back(std::move(holds));
      }
    }
    return {};
  };
  const TableUses uses_before = uses_;
  COT_TRY(bind_policies(/*restrictive=*/false));
  // As in PostgreSQL, the other permissive policies then do not run, and need no privileges.
  if (std::ranges::any_of(permissive, AdmitsEveryRow)) {
    permissive = {Expr::Constant(type_oid::kBool, Datum(true))};
    // Callers hold references to the entries that were there.
    std::erase_if(uses_, [&](const auto& one) { return !uses_before.contains(one.first); });
    for (const auto& [oid, use] : uses_before) uses_[oid] = use;
  }
  COT_TRY(bind_policies(/*restrictive=*/true));
  ExprPtr any = permissive.size() == 1
                    ? permissive[0]
                    : Expr::Make(Expr::Kind::kOr, type_oid::kBool, std::move(permissive));
  out.insert(out.begin(), {.policy = "", .holds = TrueOrFalse(std::move(any))});
  return out;
}

SqlStatus Binder::SecureItem(const TablePtr& relation, const PgQuery__RangeVar& name,
                             FromItem* item) {
  if (relation->oid() < kFirstUserOid) return {};
  Source& source = level_->sources[static_cast<std::size_t>(item->source)];
  source.relation = relation->oid();
  source.role = RoleFor(*relation, name);
  if (!relation->stored.row_security()) return {};
  const ScopedAssign role(authority_.role, source.role);
  SqlResult<PolicyConditions> policies =
      BindPolicies(relation, source.places.first, privilege::kSelect, PolicyClause::kUsing);
  if (policies) {
    for (PolicyCondition& one : *policies) item->policies.push_back(std::move(one.holds));
    return {};
  }
  const bool waits = policies.error().state == "42501" || policies.error().state == "42P17";
  if (!waits || authority_.expanding != nullptr)
    return std::unexpected(std::move(policies.error()));
  uses_[relation->oid()].policy_error = std::make_shared<const SqlError>(policies.error());
  item->policies = {NoRowPasses()};
  return {};
}

SqlStatus Binder::SecureLocked(FromItem* item) {
  const Source& source = level_->sources[static_cast<std::size_t>(item->source)];
  if (source.relation == 0) return {};
  TableUse& use = uses_[source.relation];
  use.Of(source.role).privileges |= privilege::kUpdate;
  if (use.policy_error != nullptr || source.table == nullptr) return {};
  const ScopedAssign role(authority_.role, source.role);
  COT_ASSIGN(PolicyConditions policies, BindPolicies(source.table, source.places.first,
                                                     privilege::kUpdate, PolicyClause::kUsing));
  for (PolicyCondition& one : policies) item->policies.push_back(std::move(one.holds));
  return {};
}

logical::NodePtr Binder::WithPolicies(NodePtr rows, const Exprs& policies) {
  if (policies.empty()) return rows;
  Exprs conditions;
  // A filter drops NULL anyway, and an index can serve only the bare condition.
  for (const ExprPtr& one : policies)
    conditions.push_back(one->kind == Expr::Kind::kIsTrue ? one->arguments[0] : one);
  if (COT_SQL_MUTANT(kPolicyLeaks)) return MakeFilter(std::move(rows), conditions);
  return logical::Make(
      {.kind = logical::Kind::kBarrier, .inputs = {MakeFilter(std::move(rows), conditions)}});
}

}  // namespace coterie::sql
