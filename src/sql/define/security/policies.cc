// CREATE, ALTER and DROP POLICY, and the commands that turn row-level security on.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/define/definer.h"
#include "sql/define/security/access_changes.h"
#include "sql/define/security/security.h"
#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/state/rights.h"

namespace coterie::sql {

namespace {

constexpr int kPoliciesMax = 1000;  ///< of one table
/// ParseExpression parses the text behind this, and the tree's locations count it.
constexpr auto kExpressionPrefixBytes =
    static_cast<std::uint32_t>(std::string_view("SELECT ").size());

/// Adds the places in the text at which it names the columns with ids below `width`.
void AddColumnOffsets(const ExprPtr& root, int width, std::set<int>* out) {
  std::vector<const Expr*> expressions = {root.get()};
  std::vector<const logical::Node*> nodes;
  const auto add = [&](const ExprPtr& one) {
    if (one != nullptr) expressions.push_back(one.get());
  };
  while (!expressions.empty() || !nodes.empty()) {
    if (expressions.empty()) {
      const logical::Node& node = *nodes.back();
      nodes.pop_back();
      ForEachExpression(node, add);
      for (const logical::NodePtr& input : node.inputs) nodes.push_back(input.get());
      continue;
    }
    const Expr& e = *expressions.back();
    expressions.pop_back();
    if (e.kind == Expr::Kind::kSlot && e.place.slot < width && e.location >= 0)
      out->insert(e.location);
    std::ranges::for_each(e.arguments, add);
    if (e.query != nullptr) nodes.push_back(e.query->root.get());
  }
}

SqlResult<catalog::PolicyExpression> DefinePolicyExpression(Definer& definer, const TablePtr& table,
                                                            const Node* written) {
  catalog::PolicyExpression out;
  COT_TRY(CheckQueryFields(*written));
  COT_ASSIGN(*out.mutable_text(), TextOfExpression(written));
  if (out.text().contains("tableoid"))
    return Refuse("0A000", "tableoid is not supported in a policy");
  COT_ASSIGN(const Parsed parsed, ParseExpression(out.text()));
  out.set_table_name(table->name());
  for (const catalog::Column& column : table->stored.columns())
    out.add_column_names(column.dropped() ? "" : column.name());
  const int width = table->stored.columns_size();
  ExprPtr bound;
  const auto bind = [&](Binder& binder) -> SqlStatus {
    SqlResult<ExprPtr> result;
    const auto names = definer.session().scoped_names;
    const SqlStatus contained = Contain([&] { result = binder.BindPolicy(table, out, 0); });
    definer.session().scoped_names = names;
    COT_TRY(contained);
    COT_ASSIGN(bound, std::move(result));
    return {};
  };
  COT_ASSIGN(catalog::Bindings bindings, definer.Record(table->stored, out.text(), bind));
  *out.mutable_bindings() = std::move(bindings);
  ColumnsOf(*bound).ForEach([&](ColumnId column) {
    if (column < width) out.add_used(static_cast<std::uint32_t>(column) + 1);
  });
  std::set<int> offsets;
  AddColumnOffsets(bound, width, &offsets);
  // Those of an inlined function or a view are in another text.
  const std::vector<const ProtobufCMessage*> nodes = NodesBelow(*parsed.statement);
  std::set<int> named;
  for (const ProtobufCMessage* node : nodes) {
    if (node->descriptor == &pg_query__column_ref__descriptor)
      named.insert(reinterpret_cast<const PgQuery__ColumnRef*>(node)->location);
  }
  std::erase_if(offsets, [&named](int offset) { return !named.contains(offset); });
  for (const int offset : offsets)
    out.add_offsets(static_cast<std::uint32_t>(offset) - kExpressionPrefixBytes);
  for (catalog::Bindings::Name& name : *out.mutable_bindings()->mutable_names()) {
    for (std::uint32_t& offset : *name.mutable_offsets()) offset -= kExpressionPrefixBytes;
  }
  return out;
}

SqlStatus SetPolicyRoles(SessionState& session, Nodes roles, catalog::Policy* policy) {
  policy->clear_roles();
  for (const Node* node : roles) {
    if (node->role_spec->roletype != PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC) {
      COT_ASSIGN(const RoleId role, RoleIdOf(session, *node->role_spec));
      policy->add_roles(role);
      continue;
    }
    if (roles.size() > 1) {
      session.Notice("WARNING",
                     {.state = "22023", .message = "ignoring specified roles other than PUBLIC"});
    }
    policy->clear_roles();
    policy->add_roles(kPublicRoleId);
    break;
  }
  return {};
}

/// Sets the parts that the statement has.
template <class Statement>
SqlStatus FillPolicyParts(Definer& definer, const TablePtr& table, const Statement& s,
                          catalog::Policy* policy) {
  const std::string& command = policy->command();
  if (s.with_check != nullptr && (command == "r" || command == "d"))
    return Refuse("42601", "WITH CHECK cannot be applied to SELECT or DELETE");
  if (s.qual != nullptr && command == "a")
    return Refuse("42601", "only WITH CHECK expression allowed for INSERT");
  if (s.n_roles > 0) COT_TRY(SetPolicyRoles(definer.session(), COT_NODES(&s, roles), policy));
  if (s.qual != nullptr) {
    COT_ASSIGN(*policy->mutable_condition(), DefinePolicyExpression(definer, table, s.qual));
  }
  if (s.with_check != nullptr) {
    COT_ASSIGN(*policy->mutable_check(), DefinePolicyExpression(definer, table, s.with_check));
  }
  return {};
}

SqlResult<TablePtr> FindPolicyTable(Definer& definer, const PgQuery__RangeVar& name) {
  COT_ASSIGN(TablePtr table, definer.Find(name, "r"));
  COT_TRY(CheckOwner(definer.session(), *table));
  return table;
}

/// Of `[schema.]table.policy`, as DROP and COMMENT have it. They check the owner only once they
/// have found the policy.
SqlResult<TablePtr> FindPolicyTable(Definer& definer, Nodes name) {
  if (name.size() > 4) return Refuse("42601", "improper relation name (too many dotted names)");
  PgQuery__RangeVar table = PG_QUERY__RANGE_VAR__INIT;
  table.location = -1;
  table.relname = name[name.size() - 2]->string->sval;
  if (name.size() > 2) table.schemaname = name[name.size() - 3]->string->sval;
  if (name.size() > 3) table.catalogname = name[0]->string->sval;
  return definer.Find(table, "r");
}

/// Error: 42704.
SqlResult<catalog::Policy*> FindPolicyIn(catalog::Relation* table, std::string_view name) {
  auto& all = *table->mutable_policies();
  const auto found = std::ranges::find(all, name, &catalog::Policy::name);
  if (found != all.end()) return &*found;
  return Refuse("42704",
                fmt::format("policy \"{}\" for table \"{}\" does not exist", name, table->name()));
}

SqlStatus RefuseTakenPolicy(const catalog::Relation& table, std::string_view name) {
  if (std::ranges::count(table.policies(), name, &catalog::Policy::name) == 0) return {};
  return Refuse("42710",
                fmt::format("policy \"{}\" for table \"{}\" already exists", name, table.name()));
}

void NotePolicyChange(Definer& definer, const catalog::Relation& table) {
  if (table.schema() == kTemporary) return;
  if (table.row_security()) NoteAccessChange(definer.session());
  AuditAtCommit(definer.session(), definer.text(), "a change of row-level security");
}

/// Sorted by name, which is the order in which restrictive ones are checked.
SqlStatus SavePolicies(Definer& definer, catalog::Relation table, std::string tag) {
  auto& all = *table.mutable_policies();
  std::sort(
      all.pointer_begin(), all.pointer_end(),
      [](const catalog::Policy* a, const catalog::Policy* b) { return a->name() < b->name(); });
  definer.SetTag(std::move(tag));
  NotePolicyChange(definer, table);
  return definer.Save(std::move(table));
}

}  // namespace

SqlStatus SetRowSecurity(Definer& definer, PgQuery__AlterTableType command,
                         catalog::Relation* table) {
  if (table->kind() != "r" || !table->query().empty())
    return Refuse("42809", fmt::format("\"{}\" is not a table", table->name()));
  const bool enables = command == PG_QUERY__ALTER_TABLE_TYPE__AT_EnableRowSecurity;
  if (enables || command == PG_QUERY__ALTER_TABLE_TYPE__AT_DisableRowSecurity) {
    table->set_row_security(enables);
  } else {
    table->set_force_row_security(command == PG_QUERY__ALTER_TABLE_TYPE__AT_ForceRowSecurity);
  }
  NotePolicyChange(definer, *table);
  return {};
}

SqlStatus CreatePolicy(Definer& definer, const Node& statement) {
  const PgQuery__CreatePolicyStmt& s = *statement.create_policy_stmt;
  COT_ASSIGN(const TablePtr table, FindPolicyTable(definer, *s.table));
  if (table->stored.policies_size() >= kPoliciesMax)
    return Refuse("54000", fmt::format("a table can have at most {} policies", kPoliciesMax));
  catalog::Policy policy;
  policy.set_name(s.policy_name);
  policy.set_restrictive(s.permissive == 0);
  const Privileges command = privilege::Named(s.cmd_name);
  policy.set_command(std::string(
      1, command == 0 ? '*'
                      : privilege::kLetters[static_cast<std::size_t>(std::countr_zero(command))]));
  COT_TRY(FillPolicyParts(definer, table, s, &policy));
  COT_TRY(RefuseTakenPolicy(table->stored, policy.name()));
  policy.set_oid(definer.current().NewOid());
  catalog::Relation changed = table->stored;
  *changed.add_policies() = std::move(policy);
  return SavePolicies(definer, std::move(changed), "CREATE POLICY");
}

SqlStatus AlterPolicy(Definer& definer, const Node& statement) {
  const PgQuery__AlterPolicyStmt& s = *statement.alter_policy_stmt;
  COT_ASSIGN(const TablePtr table, FindPolicyTable(definer, *s.table));
  catalog::Relation changed = table->stored;
  COT_ASSIGN(catalog::Policy* const policy, FindPolicyIn(&changed, s.policy_name));
  COT_TRY(FillPolicyParts(definer, table, s, policy));
  return SavePolicies(definer, std::move(changed), "ALTER POLICY");
}

SqlStatus RenamePolicy(Definer& definer, const Node& statement) {
  const PgQuery__RenameStmt& s = *statement.rename_stmt;
  COT_ASSIGN(const TablePtr table, FindPolicyTable(definer, *s.relation));
  catalog::Relation changed = table->stored;
  COT_TRY(RefuseTakenPolicy(changed, s.newname));
  COT_ASSIGN(catalog::Policy* const policy, FindPolicyIn(&changed, s.subname));
  policy->set_name(s.newname);
  return SavePolicies(definer, std::move(changed), "ALTER POLICY");
}

SqlStatus CommentOnPolicy(Definer& definer, const Node& statement) {
  const PgQuery__CommentStmt& s = *statement.comment_stmt;
  const Nodes name = COT_NODES(s.object->list, items);
  COT_ASSIGN(const TablePtr table, FindPolicyTable(definer, name));
  catalog::Relation changed = table->stored;
  COT_ASSIGN(catalog::Policy* const policy, FindPolicyIn(&changed, LastWord(name)));
  COT_TRY(CheckOwner(definer.session(), *table));
  policy->set_comment(s.comment);
  definer.SetTag("COMMENT");
  return definer.Save(std::move(changed));
}

SqlStatus DropPolicy(Definer& definer, const Node& statement) {
  const PgQuery__DropStmt& s = *statement.drop_stmt;
  const Nodes name = COT_NODES(s.objects[0]->list, items);
  definer.SetTag("DROP POLICY");
  const SqlResult<TablePtr> table = FindPolicyTable(definer, name);
  if (s.missing_ok && definer.SkipsMissing(table)) return {};
  COT_TRY(table);
  catalog::Relation changed = (*table)->stored;
  const SqlResult<catalog::Policy*> policy = FindPolicyIn(&changed, LastWord(name));
  if (!policy && s.missing_ok) {
    definer.session().Notice("NOTICE",
                             {.state = "00000", .message = policy.error().message + ", skipping"});
    return {};
  }
  COT_TRY(policy);
  COT_TRY(CheckOwner(definer.session(), **table));
  auto& all = *changed.mutable_policies();
  all.erase(std::ranges::find(all, (*policy)->oid(), &catalog::Policy::oid));
  return SavePolicies(definer, std::move(changed), "DROP POLICY");
}

}  // namespace coterie::sql
