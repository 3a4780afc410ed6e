#include "sql/define/definer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/definitions.h"
#include "sql/catalog/extension_members.h"
#include "sql/catalog/inheritance.h"
#include "sql/catalog/insert_log.h"
#include "sql/catalog/layout.h"
#include "sql/catalog/object_descriptions.h"
#include "sql/define/clauses.h"
#include "sql/define/statements.h"
#include "sql/define/type_definer.h"
#include "sql/parse/parser.h"
#include "sql/state/catalog_reader.h"
#include "sql/state/locks/schema_locks.h"
#include "sql/state/prepared.h"
#include "sql/state/rights.h"

namespace coterie::sql {
namespace {

/// An outbox follows a name, but its mark stays with the table.
void WarnOfVacatedOutboxes(const Catalog& before, const Catalog& after, SessionState& session) {
  const auto check = [&](Oid oid) {
    const TablePtr was = before.Find(oid);
    if (was == nullptr || !HasOutboxMark(was->stored)) return;
    const Oid schema = after.SchemaOf(before.SchemaName(was->stored.schema()));
    if (schema != 0 && after.Find(schema, was->name()) != nullptr) return;
    for (const std::string& view : OutboxesOf(was->stored)) {
      SqlError warning{.state = "01000"};
      warning.message =
          fmt::format(R"(outbox "{}" no longer finds a table named "{}")", view, was->name());
      warning.detail =
          "For some seconds after another table takes the name, the outbox sees only the rows that "
          "each transaction leaves behind.";
      warning.hint =
          fmt::format("Run `coterie view rebuild {}` before you write to such a table.", view);
      session.Notice("WARNING", std::move(warning));
    }
  };
  for (const Oid oid : after.EntriesChangedSince(before)) {
    check(oid);
    if (before.schemas().contains(oid) && after.schemas().contains(oid) &&
        before.SchemaName(oid) != after.SchemaName(oid))
      std::ranges::for_each(before.MembersOf(oid), check);
  }
}

/// DROP and TRUNCATE free space by writing the catalog. Rows that the same transaction writes are
/// still refused on a full disk.
runtime::Task<SqlStatus> AllowCatalogWhenFull(Work* work) {
  constexpr std::size_t kKindBytes = 2;  // the layout's version, and the kind of record
  COT_CO_ASSIGN(node::RangeTransaction* const transaction, co_await work->Lend());
  for (const std::string& key :
       {VersionKey(), ChangesKey(0), EntryKey(0), SequenceKey(0), GarbageKey(0)})
    transaction->AllowWhenFull(key.substr(0, kKindBytes));
  co_return SqlStatus();
}

/// Of a statement that has changed columns. Any other than ALTER drops them only with CASCADE.
bool CascadesToDependents(const Node& statement) {
  return statement.node_case != COT_NODE(ALTER_TABLE_STMT) ||
         std::ranges::any_of(COT_NODES(statement.alter_table_stmt, cmds), [](const Node* one) {
           return one->alter_table_cmd->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
         });
}

}  // namespace

using runtime::Task;

Definer::Definer(SessionState& session, Work& work, std::string_view text)
    : session_(session),
      work_(work),
      text_(text),
      before_(session.catalog),
      catalog_(std::make_shared<Catalog>(*session.catalog)) {
  catalog_->DrawOids(nullptr);
}

bool Definer::Takes(const Node* statement) {
  if (FindDefinitionStatement(*statement) != nullptr) return true;
  switch (statement->node_case) {
    case COT_NODE(CREATE_STMT):
    case COT_NODE(CREATE_TABLE_AS_STMT):
    case COT_NODE(VIEW_STMT):
    case COT_NODE(REFRESH_MAT_VIEW_STMT):
    case COT_NODE(CREATE_SCHEMA_STMT):
    case COT_NODE(INDEX_STMT):
    case COT_NODE(ALTER_TABLE_STMT):
    case COT_NODE(RENAME_STMT):
    case COT_NODE(DROP_STMT):
    case COT_NODE(TRUNCATE_STMT):
    case COT_NODE(CREATE_SEQ_STMT):
    case COT_NODE(ALTER_SEQ_STMT):
    case COT_NODE(COMMENT_STMT):
      return true;
    default:
      return false;
  }
}

Task<SqlResult<std::string>> Definer::Run(const Node* statement) {
  COT_CO_TRY(guard_.Authorize(*statement));
  const DefinitionStatement* const listed = FindDefinitionStatement(*statement);
  if (listed != nullptr && listed->run != nullptr) {
    COT_CO_TRY(listed->run(*this, *statement));
  } else if (Done done = listed != nullptr ? listed->start(this, statement) : Start(statement)) {
    COT_CO_TRY(co_await std::move(done));
  } else {
    COT_CO_TRY(RunWithoutRows(statement));
  }
  const bool drops = statement->node_case == COT_NODE(DROP_STMT);
  if (drops) {
    const bool cascade = statement->drop_stmt->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    COT_CO_TRY(co_await DropDependents(cascade));
  }
  for (const auto& [was, is] : catalog_->TablesChangedSince(*before_)) {
    if (was == nullptr || is == nullptr) continue;
    TypeDefiner types(this);
    COT_CO_ASSIGN(const bool recorded, types.RecordFormerFields(*was, *is));
    if (recorded) COT_CO_TRY(co_await DropDependents(CascadesToDependents(*statement)));
    COT_CO_TRY(co_await types.FollowRowType(was));
  }
  COT_CO_TRY(co_await PlaceSequences());
  if (touched_) COT_CO_TRY(CheckInlineViews());
  if (touched_) COT_CO_TRY(co_await SparePrepared());
  WarnOfVacatedOutboxes(*before_, *catalog_, session_);
  COT_CO_TRY(NoteVersion());
  const bool deletes = drops || statement->node_case == COT_NODE(TRUNCATE_STMT);
  if (deletes && work_.has_written()) COT_CO_TRY(co_await AllowCatalogWhenFull(&work_));
  co_return std::move(tag_);
}

Task<SqlStatus> Definer::Start(const Node* statement) {
  switch (statement->node_case) {
    case COT_NODE(CREATE_STMT):
      return CreateTable(statement->create_stmt);
    case COT_NODE(CREATE_TABLE_AS_STMT):
      if (statement->create_table_as_stmt->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW)
        return CreateMaterializedView(statement->create_table_as_stmt);
      return CreateTableAs(statement->create_table_as_stmt);
    case COT_NODE(REFRESH_MAT_VIEW_STMT):
      return Refresh(statement->refresh_mat_view_stmt);
    case COT_NODE(VIEW_STMT):
      return CreateView(statement->view_stmt);
    case COT_NODE(CREATE_SCHEMA_STMT):
      return CreateSchema(statement->create_schema_stmt);
    case COT_NODE(INDEX_STMT):
      return CreateIndex(statement->index_stmt);
    case COT_NODE(ALTER_TABLE_STMT):
      return AlterTable(statement->alter_table_stmt);
    case COT_NODE(DROP_STMT):
      return Drop(statement->drop_stmt);
    case COT_NODE(TRUNCATE_STMT):
      return Truncate(statement->truncate_stmt);
    case COT_NODE(ALTER_SEQ_STMT):
      return AlterSequence(statement->alter_seq_stmt);
    default:
      return {};
  }
}

SqlStatus Definer::RunWithoutRows(const Node* statement) {
  switch (statement->node_case) {
    case COT_NODE(RENAME_STMT):
      return Rename(*statement->rename_stmt);
    case COT_NODE(CREATE_SEQ_STMT):
      tag_ = "CREATE SEQUENCE";
      return CreateSequence(*statement->create_seq_stmt);
    default:
      return Comment(*statement->comment_stmt);
  }
}

SqlStatus Definer::NoteVersion() {
  // Higher OIDs stand for other classes of types (types/user_types.h).
  if (catalog_->next_oid() > kLastRowType || session_.next_temporary > kLastTemporaryRowType)
    return Refuse("54000", "all object identifiers are used up");
  Show();
  return {};
}

/// What is prepared was written for tables as they are.
Task<SqlStatus> Definer::SparePrepared() {
  std::vector<TableChanged> changes = catalog_->TablesChangedSince(*before_);
  std::erase_if(changes, [this](const TableChanged& change) {
    return !IsAltered(change) || work_.HasBegun(change.was->stored.storage());
  });
  if (changes.empty()) co_return SqlStatus();
  COT_CO_ASSIGN(const std::vector<PreparedTransaction> all, co_await ListPrepared(&work_, nullptr));
  for (const TableChanged& change : changes) COT_CO_TRY(CheckNotPrepared(*change.was, all));
  co_return SqlStatus();
}

Task<SqlStatus> Definer::LockQueryTables(const TableUses* uses) {
  StatementLocks locks = LocksOfStatement(*catalog_, *uses);
  for (const LockRequest& parent : locks.parents) {
    for (const TablePtr& one : TableAndDescendants(*catalog_, catalog_->Find(parent.oid())))
      locks.named.push_back(RelationLock(one->oid(), parent.mode));
  }
  co_return co_await session_.schema_locks->UseUnchanged(&work_, std::move(locks.named));
}

SqlStatus Definer::Touch(Oid entry) {
  COT_TRY(CheckMayChange(session_));
  touched_ = true;
  if (catalog_->version() == 0) catalog_->SetPostgresWords(true);
  if (!std::exchange(session_.catalog_changed, true)) catalog_->NextVersion();
  catalog_->NoteChange(entry);
  written_entries_.push_back(entry);
  return {};
}

SqlStatus Definer::Save(Relation relation) {
  if (IsExtensionMember(relation.oid())) {
    COT_TRY(guard_.Admit(*catalog_, &relation));
    return StoreMember(relation.oid(), relation.security(), relation.comment());
  }
  if (catalog_->tables().size() >= kRelationsMax && !catalog_->tables().contains(relation.oid()))
    return Refuse("54000", "there are too many relations");
  if (relation.schema() != kTemporary) return Store(std::move(relation));
  COT_TRY(guard_.Admit(*catalog_, &relation));
  const Oid oid = relation.oid();
  catalog_->Put(std::move(relation));
  SessionState::Temporaries own = session_.temporary;
  own.try_emplace(oid, SessionState::Temporary{.table = nullptr, .at_commit = at_commit_});
  own[oid].table = catalog_->Find(oid);
  session_.ChangeTemporary(std::move(own));
  return {};
}

SqlStatus Definer::Store(catalog::Object object) {
  if (object.schema() == kTemporary) {
    return Refuse("0A000",
                  fmt::format("a temporary {} is not supported", WordOfObjectKind(KindOf(object))));
  }
  if (!IsExtensionMember(object.oid())) return Store<catalog::Object>(std::move(object));
  const ObjectPtr old = catalog_->FindObject(object.oid());
  if (object.name() != old->name() || object.schema() != old->schema() ||
      !object.has_built_in_kind()) {
    return Refuse("0A000", fmt::format("altering {}, a member of an extension, is not supported",
                                       DescribeObject(object.oid(), *catalog_, names())));
  }
  COT_TRY(guard_.Admit(*catalog_, &object));
  return StoreMember(object.oid(), object.security(), object.comment());
}

SqlStatus Definer::Store(catalog::Function function) {
  if (IsExtensionMember(function.oid())) {
    COT_TRY(guard_.Admit(*catalog_, &function));
    return StoreMember(function.oid(), function.security(), function.comment());
  }
  if (function.schema() != kTemporary) return Store<catalog::Function>(std::move(function));
  BeTemporary();
  COT_TRY(guard_.Admit(*catalog_, &function));
  const Oid oid = function.oid();
  catalog_->Put(std::move(function));
  std::map<Oid, FunctionPtr> own = session_.temporary_functions;
  own[oid] = catalog_->FindFunction(oid);
  session_.ChangeTemporaryFunctions(std::move(own));
  return {};
}

SqlStatus Definer::Forget(Oid oid) {
  COT_TRY(guard_.AdmitDrop(*catalog_, oid));
  if (const catalog::Extension* const extension = InstalledExtensionOf(*catalog_, oid)) {
    return std::unexpected(
        SqlError{.state = "2BP01",
                 .message = fmt::format("cannot drop {} because extension {} requires it",
                                        DescribeObject(oid, *catalog_, names()), extension->name()),
                 .hint = fmt::format("You can drop extension {} instead.", extension->name())});
  }
  catalog_->Remove(oid);
  if (session_.temporary.contains(oid)) {
    SessionState::Temporaries own = session_.temporary;
    own.erase(oid);
    session_.ChangeTemporary(std::move(own));
    return {};
  }
  if (session_.temporary_functions.contains(oid)) {
    std::map<Oid, FunctionPtr> own = session_.temporary_functions;
    own.erase(oid);
    session_.ChangeTemporaryFunctions(std::move(own));
    return {};
  }
  COT_TRY(Touch(oid));
  return work_.Remove(EntryKey(oid));
}

// Other sessions, and this one later, would not find what it needs.
SqlStatus Definer::RefuseTemporaryDependencies(Oid entry) const {
  for (const Dependency& one : DependenciesOfEntry(*catalog_, entry)) {
    if (one.object < kFirstTemporaryOid) continue;
    return Refuse("0A000",
                  fmt::format("{} cannot depend on the temporary {}",
                              DescribePart(entry, one.kind, one.at, *catalog_, names()),
                              DescribeObject(DefiningType(one.object), *catalog_, names())));
  }
  return {};
}

std::string Definer::NameOf(const Relation& table) const {
  return Quoted(catalog_->SchemaName(table.schema())) + "." + Quoted(table.name());
}

/// `kinds`: as pg_class has them; any of these.
SqlResult<TablePtr> Definer::Find(const PgQuery__RangeVar& name, std::string_view kinds) {
  COT_ASSIGN(TablePtr table, NewBinder().FindTable(name));
  if (table->oid() < kFirstUserOid) {
    return Refuse("42501",
                  fmt::format("permission denied: \"{}\" is a system catalog", table->name()));
  }
  if (table->is_temporary()) BeTemporary();
  if (kinds.contains(table->kind())) return table;
  return Refuse("42809", fmt::format("\"{}\" is not a {}", table->name(),
                                     kinds[0] == 'r'   ? "table"
                                     : kinds[0] == 'v' ? "view"
                                     : kinds[0] == 'm' ? "materialized view"
                                                       : "sequence"));
}

Catalog::Index Definer::FindIndex(const PgQuery__RangeVar& name) const {
  const DottedName words = DottedNameOf(name);
  if (!CheckQualifier(names(), words)) return {};
  return catalog_->FindIndex(names().FindRelation(words));
}

bool Definer::SkipsMissing(const SqlResult<TablePtr>& found) {
  if (found || found.error().state != "42P01") return false;
  session_.Notice("NOTICE", {.state = "00000", .message = found.error().message + ", skipping"});
  return true;
}

}  // namespace coterie::sql
