// The texts of policies, triggers and routines, and the fields that stored texts rely on.
#include <algorithm>
#include <utility>

#include "sql/bind/argument_variables.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/trace.h"
#include "sql/bind/trigger_binder.h"
#include "sql/define/type_definer.h"
#include "sql/parse/fields.h"
#include "sql/scoped_assign.h"

namespace coterie::sql {

namespace {

/// Whether it has a function in FROM or a row constructor.
bool MayListFields(const std::string& text) {
  SqlResult<Parsed> parsed = Parse(text);
  if (!parsed) parsed = ParseExpression(text);
  return parsed &&
         std::ranges::any_of(NodesBelow(*parsed->statement), [](const ProtobufCMessage* node) {
           return node->descriptor == &pg_query__range_function__descriptor ||
                  node->descriptor == &pg_query__row_expr__descriptor;
         });
}

}  // namespace

void TypeDefiner::AddConditions(const TablePtr& table, catalog::Relation* copy,
                                std::vector<StoredText>* out) {
  const auto bind_when = [table](Binder& binder, const std::string& text) -> SqlStatus {
    COT_ASSIGN(const Parsed parsed, ParseExpression(text));
    COT_TRY(TriggerBinder::BindWhen(binder, table, parsed.statement));
    return {};
  };
  for (catalog::Trigger& trigger : *copy->mutable_triggers()) {
    if (trigger.has_bindings())
      out->push_back({trigger.mutable_condition(), trigger.mutable_bindings(), bind_when});
  }
  const auto add = [&](catalog::PolicyExpression* expression) {
    const auto bind = [table, expression](Binder& binder, const std::string& text) -> SqlStatus {
      catalog::PolicyExpression changed = *expression;
      changed.set_text(text);
      changed.clear_bindings();  // the caller's scope has them
      COT_TRY(binder.BindPolicy(table, changed, 0));
      return {};
    };
    out->push_back({expression->mutable_text(), expression->mutable_bindings(), bind,
                    expression->mutable_offsets()});
  };
  for (catalog::Policy& policy : *copy->mutable_policies()) {
    if (policy.has_condition()) add(policy.mutable_condition());
    if (policy.has_check()) add(policy.mutable_check());
  }
}

std::vector<TypeDefiner::StoredText> TypeDefiner::TextsOf(catalog::Function* copy) {
  std::vector<StoredText> out;
  std::vector<Oid> types;
  for (catalog::Argument& input : *copy->mutable_arguments()) {
    types.push_back(input.type());
    if (input.default_text().empty()) continue;
    const auto bind = [&input](Binder& binder, const std::string& text) -> SqlStatus {
      COT_ASSIGN(const Parsed parsed, ParseExpression(text));
      COT_TRY(RoutineBinder(binder).BindParameterDefault(parsed.statement, input.type()));
      return {};
    };
    out.push_back({input.mutable_default_text(),
                   input.has_bindings() ? input.mutable_bindings() : nullptr, bind});
  }
  const auto bind = [copy, types](Binder& binder, const std::string& text) -> SqlStatus {
    COT_ASSIGN(const Parsed parsed, Parse(text));
    ArgumentVariables variables(*copy, ArgumentVariables::Parameters(types));
    binder.SetVariables(&variables);
    COT_TRY(binder.BindStatement(parsed.statement));
    return {};
  };
  for (catalog::Function::Statement& statement : *copy->mutable_statements())
    out.push_back({statement.mutable_text(), statement.mutable_bindings(), bind});
  return out;
}

std::vector<TypeDefiner::StoredText> TypeDefiner::TextsOfEntry(const Catalog& catalog, Oid entry,
                                                               catalog::Entry* copy) {
  if (const TablePtr* const table = catalog.tables().Get(entry)) {
    *copy->mutable_relation() = (*table)->stored;
    return TextsOf(*table, copy->mutable_relation());
  }
  if (const DomainPtr domain = catalog.FindDomain(entry)) {
    *copy->mutable_domain() = *domain;
    return TextsOf(copy->mutable_domain());
  }
  if (const FunctionPtr function = catalog.FindFunction(entry))
    *copy->mutable_function() = *function;
  return TextsOf(copy->mutable_function());
}

SqlResult<bool> TypeDefiner::ChangeTexts(Oid entry,
                                         const std::function<bool(const StoredText&)>& change) {
  const Catalog& catalog = definer_.current();
  const auto changes = [&](const std::vector<StoredText>& texts) {
    if (std::ranges::count_if(texts, change) == 0) return false;
    definer_.guard().AllowAll();
    return true;
  };
  if (const TablePtr table = catalog.Find(entry)) {
    catalog::Relation copy = table->stored;
    if (!changes(TextsOf(table, &copy))) return false;
    COT_TRY(definer_.Save(std::move(copy)));
  } else if (const DomainPtr domain = catalog.FindDomain(entry)) {
    catalog::Domain copy = *domain;
    if (!changes(TextsOf(&copy))) return false;
    COT_TRY(definer_.Store(std::move(copy)));
  } else {
    const FunctionPtr function = catalog.FindFunction(entry);
    catalog::Function copy = function != nullptr ? *function : catalog::Function();
    if (!changes(TextsOf(&copy))) return false;
    COT_TRY(definer_.Store(std::move(copy)));
  }
  definer_.Show();
  return true;
}

bool TypeDefiner::RecordFieldsIn(const StoredText& stored) const {
  if (stored.bindings == nullptr || !MayListFields(*stored.text)) return false;
  catalog::Bindings completed = *stored.bindings;
  {
    const ScopedAssign before(session_.catalog, definer_.before());
    const ScopedAssign names(
        session_.scoped_names,
        CatalogNames::Replaying(session_.catalog, *stored.bindings, &completed));
    BindTrace unused;  // as in Rebind
    const ScopedAssign tracing(session_.bind_trace, &unused);
    Binder binder(session_, *stored.text, {});
    if (!stored.bind(binder, *stored.text)) return false;
  }
  // A permanent function may return a temporary row type, on which nothing permanent may depend.
  auto& all = *completed.mutable_names();
  const auto is_temporary = [](const auto& name) { return name.oid() >= kFirstTemporaryOid; };
  all.erase(std::remove_if(all.begin() + stored.bindings->names_size(), all.end(), is_temporary),
            all.end());
  if (completed.ByteSizeLong() == stored.bindings->ByteSizeLong()) return false;
  *stored.bindings = std::move(completed);
  return true;
}

}  // namespace coterie::sql
