#include "sql/define/definer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/define/clauses.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/run/prepared.h"
#include "sql/run/rights.h"

namespace coterie::sql {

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
    case COT_NODE(CREATE_ENUM_STMT):
    case COT_NODE(ALTER_ENUM_STMT):
    case COT_NODE(CREATE_FUNCTION_STMT):
      return true;
    default:
      return false;
  }
}

Task<SqlResult<std::string>> Definer::Run(const Node* statement) {
  Done done;
  switch (statement->node_case) {
    case COT_NODE(CREATE_STMT):
      done = CreateTable(statement->create_stmt);
      break;
    case COT_NODE(CREATE_TABLE_AS_STMT):
      done = statement->create_table_as_stmt->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_MATVIEW
                 ? CreateInlineView(statement->create_table_as_stmt)
                 : CreateTableAs(statement->create_table_as_stmt);
      break;
    case COT_NODE(REFRESH_MAT_VIEW_STMT):  // none is ever behind
      tag_ = "REFRESH MATERIALIZED VIEW";
      COT_CO_TRY(CheckFields(statement->refresh_mat_view_stmt->base, "relation concurrent"));
      COT_CO_TRY(Find(*statement->refresh_mat_view_stmt->relation, "m"));
      break;
    case COT_NODE(VIEW_STMT):
      done = CreateView(statement->view_stmt);
      break;
    case COT_NODE(CREATE_SCHEMA_STMT):
      done = CreateSchema(statement->create_schema_stmt);
      break;
    case COT_NODE(INDEX_STMT):
      done = CreateIndex(statement->index_stmt);
      break;
    case COT_NODE(ALTER_TABLE_STMT):
      done = AlterTable(statement->alter_table_stmt);
      break;
    case COT_NODE(RENAME_STMT):
      COT_CO_TRY(Rename(*statement->rename_stmt));
      break;
    case COT_NODE(DROP_STMT):
      done = Drop(statement->drop_stmt);
      break;
    case COT_NODE(TRUNCATE_STMT):
      done = Truncate(statement->truncate_stmt);
      break;
    case COT_NODE(CREATE_SEQ_STMT):
      tag_ = "CREATE SEQUENCE";
      COT_CO_TRY(CreateSequence(*statement->create_seq_stmt));
      break;
    case COT_NODE(ALTER_SEQ_STMT):
      done = AlterSequence(statement->alter_seq_stmt);
      break;
    case COT_NODE(CREATE_ENUM_STMT):
      COT_CO_TRY(CreateEnum(*statement->create_enum_stmt));
      break;
    case COT_NODE(ALTER_ENUM_STMT):
      COT_CO_TRY(AddValue(*statement->alter_enum_stmt));
      break;
    case COT_NODE(CREATE_FUNCTION_STMT):
      COT_CO_TRY(CreateFunction(*statement->create_function_stmt));
      break;
    default:
      done = Comment(statement->comment_stmt);
      break;
  }
  if (done) COT_CO_TRY(co_await std::move(done));
  COT_CO_TRY(co_await PlaceSequences());
  if (touched_) COT_CO_TRY(CheckInlineViews());
  if (touched_) COT_CO_TRY(co_await SparePrepared());
  COT_CO_TRY(NoteVersion());
  co_return std::move(tag_);
}

SqlStatus Definer::NoteVersion() {
  if (touched_) COT_TRY(work_.Put(VersionKey(), catalog_->VersionRecord()));
  Show();
  return {};
}

/// What is prepared was written for tables as they are.
Task<SqlStatus> Definer::SparePrepared() {
  COT_CO_ASSIGN(const std::vector<PreparedTransaction> all, co_await ListPrepared(&work_, nullptr));
  if (all.empty()) co_return SqlStatus();
  for (const auto& [oid, table] : before_->tables()) {
    const TablePtr now = catalog_->Find(oid);
    if (now == table) continue;
    for (const PreparedTransaction& one : all) {
      const auto& indexes = table->stored.indexes();
      const bool uses = one.storages.contains(table->stored.storage()) ||
                        std::ranges::any_of(indexes, [&](const catalog::Index& index) {
                          return one.storages.contains(index.storage());
                        });
      if (!uses) continue;
      SqlError error{.state = "55006"};
      error.message = fmt::format(
          "cannot change \"{}\" because it is being used by the prepared transaction \"{}\"",
          table->name(), one.gid);
      error.hint = "COMMIT PREPARED or ROLLBACK PREPARED ends it.";
      co_return std::unexpected(std::move(error));
    }
  }
  co_return SqlStatus();
}

SqlStatus Definer::Touch() {
  COT_TRY(CheckMayDefine(session_));
  touched_ = true;
  if (!std::exchange(session_.catalog_changed, true)) catalog_->NextVersion();
  return {};
}

SqlStatus Definer::Save(Relation relation) {
  if (catalog_->tables().size() >= kRelationsMax)
    return Refuse("54000", "there are too many relations");
  if (relation.schema() != kTemporary) return Store(std::move(relation));
  const Oid oid = relation.oid();
  catalog_->Put(std::move(relation));
  SessionState::Temporaries own = session_.temporary;
  own.try_emplace(oid, SessionState::Temporary{.table = nullptr, .at_commit = at_commit_});
  own[oid].table = catalog_->Find(oid);
  session_.ChangeTemporary(std::move(own));
  return {};
}

SqlStatus Definer::Forget(Oid oid) {
  catalog_->Remove(oid);
  SessionState::Temporaries own = session_.temporary;
  if (own.erase(oid) > 0) {
    session_.ChangeTemporary(std::move(own));
    return {};
  }
  COT_TRY(Touch());
  return work_.Remove(EntryKey(oid));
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
  if (!CheckDatabaseName(name.catalogname, session_.start.database)) return {};
  std::vector<std::string> words = {name.relname};
  if (*name.schemaname != '\0') words.insert(words.begin(), name.schemaname);
  return catalog_->FindIndex(CatalogNames(catalog_, session_.SearchPath()).FindRelation(words));
}

bool Definer::SkipsMissing(const SqlResult<TablePtr>& found) {
  if (found || found.error().state != "42P01") return false;
  session_.Notice("NOTICE", {.state = "00000", .message = found.error().message + ", skipping"});
  return true;
}

Task<SqlStatus> Definer::Comment(const PgQuery__CommentStmt* statement) {
  tag_ = "COMMENT";
  const bool column = statement->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_COLUMN;
  const bool whole = statement->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TABLE ||
                     statement->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_VIEW;
  if (statement->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_TYPE) {
    COT_CO_ASSIGN(const EnumPtr type, FindEnum(COT_NODES(statement->object->type_name, names)));
    catalog::Enum changed = *type;
    changed.set_comment(statement->comment);
    co_return Store(std::move(changed));
  }
  if (!column && !whole)
    co_return Refuse("0A000", "comments are supported on tables, views, columns and types only");
  std::vector<std::string> name;
  for (const Node* node : COT_NODES(statement->object->list, items))
    name.emplace_back(WordOf(node));
  const std::string last = column ? name.back() : "";
  if (column) name.pop_back();
  if (name.empty()) co_return Refuse("42601", "column name must be qualified");
  COT_CO_TRY(CheckObjectName(name, session_.start.database));
  const TablePtr table =
      session_.FindTable(name.size() > 1 ? name[name.size() - 2] : "", name.back());
  if (table == nullptr || table->oid() < kFirstUserOid) {
    co_return Refuse("42P01", fmt::format("relation \"{}\" does not exist", name.back()));
  }
  const bool view = statement->objtype == PG_QUERY__OBJECT_TYPE__OBJECT_VIEW;
  if (whole && table->kind() != (view ? 'v' : 'r') && !table->is_inline_view()) {
    co_return Refuse("42809",
                     fmt::format("\"{}\" is not a {}", table->name(), view ? "view" : "table"));
  }
  Relation changed = table->stored;
  if (column) {
    const int at = table->ColumnOf(last);
    if (at < 0) {
      co_return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist", last,
                                            table->name()));
    }
    changed.mutable_columns(at)->set_comment(statement->comment);
  } else {
    changed.set_comment(statement->comment);
  }
  co_return Save(std::move(changed));
}

}  // namespace coterie::sql
