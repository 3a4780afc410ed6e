// ALTER TABLE, VIEW, MATERIALIZED VIEW and SEQUENCE with a list of commands.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "sql/define/clauses.h"
#include "sql/define/routines/triggers.h"
#include "sql/define/security/security.h"
#include "sql/define/tables/table_commands.h"

namespace coterie::sql {

using runtime::Task;

namespace {

#define COT_ALTER(form) PG_QUERY__ALTER_TABLE_TYPE__AT_##form

SqlStatus AlterSetNotNull(const AlterCommand& c) {
  return SetNotNull(c.drafts, c.table, c.written.name, c.recurses);
}
SqlStatus AlterTableOwner(const AlterCommand& c) {
  return ChangeRelationOwner(c.definer(), *c.written.newowner, &c.draft().table);
}
SqlStatus AlterRowSecurity(const AlterCommand& c) {
  return SetRowSecurity(c.definer(), c.written.subtype, &c.draft().table);
}
SqlStatus AlterTriggerState(const AlterCommand& c) {
  return SetTriggerState(c.drafts, c.table, c.written, c.recurses);
}
SqlStatus AlterClusterOn(const AlterCommand& c) {
  return MarkClustered(c.definer().current(), c.written.name, &c.draft().table);
}
SqlStatus AlterTablespace(const AlterCommand& c) { return CheckPlacement(c.written.name); }
SqlStatus AlterAccessMethod(const AlterCommand& c) { return CheckPlacement("", c.written.name); }
SqlStatus AlterWithoutOids(const AlterCommand& /*command*/) { return {}; }

struct AlterForm {
  PgQuery__AlterTableType type;
  std::string_view words;
  std::string_view kinds;  ///< of the relations that it suits
  /// PostgreSQL does the commands of one ALTER TABLE in passes, however they are ordered.
  int pass;
  SqlStatus (*run)(const AlterCommand&);  ///< null: `start`, or it is not supported
  Definer::Done (*start)(const AlterCommand*) = nullptr;
};
constexpr int kDropPass = 0, kKeyPass = 4, kAddPass = 5, kLastPass = 6;
constexpr AlterForm kAlterForms[] = {
    {COT_ALTER(DropColumn), "DROP COLUMN", "r", kDropPass, AlterDropColumn},
    {COT_ALTER(DropConstraint), "DROP CONSTRAINT", "r", kDropPass, AlterDropConstraint},
    {COT_ALTER(DropNotNull), "ALTER COLUMN ... DROP NOT NULL", "r", kDropPass, AlterDropNotNull},
    {COT_ALTER(DropIdentity), "ALTER COLUMN ... DROP IDENTITY", "r", kDropPass,
     AlterAddOrDropIdentity},
    {COT_ALTER(DropExpression), "ALTER COLUMN ... DROP EXPRESSION", "r", kDropPass,
     AlterDropExpression},
    {COT_ALTER(DropOids), "SET WITHOUT OIDS", "r", kDropPass, AlterWithoutOids},
    {COT_ALTER(AlterColumnType), "ALTER COLUMN ... SET DATA TYPE", "r", 1, AlterColumnType},
    {COT_ALTER(AddColumn), "ADD COLUMN", "r", 2, AlterAddColumn},
    {COT_ALTER(SetNotNull), "ALTER COLUMN ... SET NOT NULL", "r", 3, AlterSetNotNull},
    {COT_ALTER(AddConstraint), "ADD CONSTRAINT", "r", kAddPass, AlterAddConstraint},
    {COT_ALTER(ColumnDefault), "ALTER COLUMN ... SET DEFAULT", "rv", kAddPass, AlterDefault},
    {COT_ALTER(AddIdentity), "ALTER COLUMN ... ADD IDENTITY", "r", kAddPass,
     AlterAddOrDropIdentity},
    {COT_ALTER(SetIdentity), "ALTER COLUMN ... SET", "r", kLastPass, nullptr, AlterSetIdentity},
    {COT_ALTER(ValidateConstraint), "VALIDATE CONSTRAINT", "r", kLastPass, AlterValidateConstraint},
    {COT_ALTER(AlterConstraint), "ALTER CONSTRAINT", "r", kLastPass, AlterDeferral},
    {COT_ALTER(SetStatistics), "ALTER COLUMN ... SET STATISTICS", "rm", kLastPass,
     AlterColumnStorage},
    {COT_ALTER(SetStorage), "ALTER COLUMN ... SET STORAGE", "rm", kLastPass, AlterColumnStorage},
    {COT_ALTER(SetCompression), "ALTER COLUMN ... SET COMPRESSION", "rm", kLastPass,
     AlterColumnStorage},
    {COT_ALTER(SetOptions), "ALTER COLUMN ... SET", "rm", kLastPass, AlterColumnStorage},
    {COT_ALTER(ResetOptions), "ALTER COLUMN ... RESET", "rm", kLastPass, AlterColumnStorage},
    {COT_ALTER(SetRelOptions), "SET", "rvm", kLastPass, AlterRelationOptions},
    {COT_ALTER(ResetRelOptions), "RESET", "rvm", kLastPass, AlterRelationOptions},
    {COT_ALTER(SetLogged), "SET LOGGED", "rS", kLastPass, AlterPersistence},
    {COT_ALTER(SetUnLogged), "SET UNLOGGED", "rS", kLastPass, AlterPersistence},
    {COT_ALTER(ReplicaIdentity), "REPLICA IDENTITY", "rm", kLastPass, AlterReplicaIdentity},
    {COT_ALTER(ClusterOn), "CLUSTER ON", "rm", kLastPass, AlterClusterOn},
    {COT_ALTER(DropCluster), "SET WITHOUT CLUSTER", "rm", kLastPass, AlterClusterOn},
    {COT_ALTER(SetTableSpace), "SET TABLESPACE", "rm", kLastPass, AlterTablespace},
    {COT_ALTER(SetAccessMethod), "SET ACCESS METHOD", "rm", kLastPass, AlterAccessMethod},
    {COT_ALTER(AddInherit), "INHERIT", "r", kLastPass, AlterInherit},
    {COT_ALTER(DropInherit), "NO INHERIT", "r", kLastPass, AlterInherit},
    {COT_ALTER(AddOf), "OF", "r", kLastPass, AlterOfType},
    {COT_ALTER(DropOf), "NOT OF", "r", kLastPass, AlterOfType},
    {COT_ALTER(AttachPartition), "ATTACH PARTITION", "r", kLastPass, nullptr, AlterAttachPartition},
    {COT_ALTER(DetachPartition), "DETACH PARTITION", "r", kLastPass, AlterDetachPartition},
    {COT_ALTER(DetachPartitionFinalize), "DETACH PARTITION ... FINALIZE", "r", kLastPass,
     AlterDetachPartition},
    {COT_ALTER(ChangeOwner), "OWNER TO", "rvSm", kLastPass, AlterTableOwner},
    {COT_ALTER(EnableRowSecurity), "ENABLE ROW SECURITY", "r", kLastPass, AlterRowSecurity},
    {COT_ALTER(DisableRowSecurity), "DISABLE ROW SECURITY", "r", kLastPass, AlterRowSecurity},
    {COT_ALTER(ForceRowSecurity), "FORCE ROW SECURITY", "r", kLastPass, AlterRowSecurity},
    {COT_ALTER(NoForceRowSecurity), "NO FORCE ROW SECURITY", "r", kLastPass, AlterRowSecurity},
    {COT_ALTER(EnableTrig), "ENABLE TRIGGER", "r", kLastPass, AlterTriggerState},
    {COT_ALTER(EnableAlwaysTrig), "ENABLE ALWAYS TRIGGER", "r", kLastPass, AlterTriggerState},
    {COT_ALTER(EnableReplicaTrig), "ENABLE REPLICA TRIGGER", "r", kLastPass, AlterTriggerState},
    {COT_ALTER(EnableTrigAll), "ENABLE TRIGGER ALL", "r", kLastPass, AlterTriggerState},
    {COT_ALTER(EnableTrigUser), "ENABLE TRIGGER USER", "r", kLastPass, AlterTriggerState},
    {COT_ALTER(DisableTrig), "DISABLE TRIGGER", "r", kLastPass, AlterTriggerState},
    {COT_ALTER(DisableTrigAll), "DISABLE TRIGGER ALL", "r", kLastPass, AlterTriggerState},
    {COT_ALTER(DisableTrigUser), "DISABLE TRIGGER USER", "r", kLastPass, AlterTriggerState},
    {COT_ALTER(EnableRule), "ENABLE RULE", "r", kLastPass, nullptr},
    {COT_ALTER(EnableAlwaysRule), "ENABLE ALWAYS RULE", "r", kLastPass, nullptr},
    {COT_ALTER(EnableReplicaRule), "ENABLE REPLICA RULE", "r", kLastPass, nullptr},
    {COT_ALTER(DisableRule), "DISABLE RULE", "r", kLastPass, nullptr},
    {COT_ALTER(GenericOptions), "OPTIONS", "", kLastPass, nullptr},
    {COT_ALTER(AlterColumnGenericOptions), "ALTER COLUMN ... OPTIONS", "", kLastPass, nullptr},
};

int PassOf(const AlterForm& form, const PgQuery__AlterTableCmd& c) {
  if (c.subtype == COT_ALTER(ColumnDefault) && c.def == nullptr) return kDropPass;
  if (c.subtype != COT_ALTER(AddConstraint)) return form.pass;
  const PgQuery__ConstrType type = c.def->constraint->contype;
  const bool is_key =
      type == PG_QUERY__CONSTR_TYPE__CONSTR_PRIMARY || type == PG_QUERY__CONSTR_TYPE__CONSTR_UNIQUE;
  return is_key ? kKeyPass : kAddPass;
}

SqlResult<const AlterForm*> FindAlterForm(const PgQuery__AlterTableCmd& c, const Table& table) {
  const auto* const form = std::ranges::find(kAlterForms, c.subtype, &AlterForm::type);
  if (form == std::end(kAlterForms))
    return Refuse("0A000", "this form of ALTER TABLE is not supported");
  if (!form->kinds.contains(table.kind())) {
    return Refuse("42809", fmt::format("ALTER action {} cannot be performed on relation \"{}\"",
                                       form->words, table.name()));
  }
  const std::string words = fmt::format("ALTER TABLE ... {}", form->words);
  if (form->run == nullptr && form->start == nullptr)
    return Refuse("0A000", words + " is not supported");
  return form;
}

struct Alterable {
  PgQuery__ObjectType type;
  std::string_view tag;
  std::string_view kinds;
};
constexpr Alterable kAlterable[] = {
    {PG_QUERY__OBJECT_TYPE__OBJECT_TABLE, "ALTER TABLE", "rvSm"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_INDEX, "ALTER INDEX", "i"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_VIEW, "ALTER VIEW", "v"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW, "ALTER MATERIALIZED VIEW", "m"},
    {PG_QUERY__OBJECT_TYPE__OBJECT_SEQUENCE, "ALTER SEQUENCE", "S"},
};

}  // namespace

Task<SqlStatus> Definer::AlterTable(const PgQuery__AlterTableStmt* s) {
  const auto* const what = std::ranges::find(kAlterable, s->objtype, &Alterable::type);
  if (what == std::end(kAlterable))
    co_return Refuse("0A000", "altering this kind of object is not supported");
  tag_ = what->tag;
  const bool names_index = FindIndex(*s->relation).index != nullptr;
  if (what->kinds == "i" || (names_index && s->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE))
    co_return co_await AlterIndex(this, s);
  const auto found = Find(*s->relation, what->kinds);
  if (s->missing_ok && SkipsMissing(found)) co_return SqlStatus();
  COT_CO_TRY(found);
  const Oid oid = (*found)->oid();
  std::multimap<int, std::pair<const AlterForm*, const PgQuery__AlterTableCmd*>> by_pass;
  bool cascade = false, changes_types = false;
  for (const Node* node : COT_NODES(s, cmds)) {
    const PgQuery__AlterTableCmd* const c = node->alter_table_cmd;
    COT_CO_ASSIGN(const AlterForm* const form, FindAlterForm(*c, **found));
    by_pass.emplace(PassOf(*form, *c), std::pair(form, c));
    cascade = cascade || c->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    changes_types = changes_types || c->subtype == COT_ALTER(AlterColumnType);
  }
  TableDrafts drafts(*this);
  for (const auto& [pass, one] : by_pass) {
    const AlterCommand command{drafts, oid, *one.second, s->relation->inh != 0};
    if (one.first->run != nullptr) {
      COT_CO_TRY(one.first->run(command));
    } else {
      COT_CO_TRY(co_await one.first->start(&command));
    }
  }
  if (changes_types) {
    for (const Oid table : drafts.TreeOf(oid)) COT_CO_TRY(FinishNewTypes(drafts, table));
  }
  co_return co_await drafts.Finish(cascade);
}

#undef COT_ALTER

}  // namespace coterie::sql
