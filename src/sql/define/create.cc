#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "sql/bind/no_parameters.h"
#include "sql/catalog/layout.h"
#include "sql/define/clauses.h"
#include "sql/define/definer.h"
#include "sql/define/materialized_views.h"
#include "sql/define/tables/table_commands.h"
#include "sql/define/tables/table_placement.h"
#include "sql/define/view_options.h"
#include "sql/parse/fields.h"
#include "sql/parse/parser.h"
#include "sql/plan/planner.h"
#include "sql/run/inserter.h"
#include "sql/run/open_plan.h"
#include "sql/state/binding_scope.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

void Definer::BeTemporary() {
  catalog_->DrawOids(&session_.next_temporary);
  if (!catalog_->SchemaName(kTemporary).empty()) return;
  catalog::Schema schema;
  schema.set_oid(kTemporary);
  schema.set_name("pg_temp");
  catalog_->Put(std::move(schema));
}

SqlStatus Definer::SetAtCommit(PgQuery__OnCommitAction action, const PgQuery__RangeVar& name) {
  using AtCommit = SessionState::Temporary::AtCommit;
  if (action > PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_NOOP && !BecomesTemporary(name))
    return Refuse("42P16", "ON COMMIT can only be used on temporary tables");
  at_commit_ = action == PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_DROP          ? AtCommit::kDrop
               : action == PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_DELETE_ROWS ? AtCommit::kEmpty
                                                                            : AtCommit::kKeep;
  return {};
}

bool Definer::IsTemporary(const PgQuery__RangeVar& name) {
  return name.relpersistence[0] == 't' || std::string_view(name.schemaname) == "pg_temp";
}

bool Definer::BecomesTemporary(const PgQuery__RangeVar& name) const {
  return IsTemporary(name) || (*name.schemaname == '\0' && session_.CreatesInTemporary());
}

bool Definer::MakesTemporary(const Node* statement) {
  if (statement->node_case == COT_NODE(CREATE_STMT))
    return IsTemporary(*statement->create_stmt->relation);
  const auto is_in_temporary = [](Nodes name) {
    return name.size() == 2 && WordOf(name[0]) == "pg_temp";
  };
  if (statement->node_case == COT_NODE(CREATE_FUNCTION_STMT))
    return is_in_temporary(COT_NODES(statement->create_function_stmt, funcname));
  if (statement->node_case == COT_NODE(DROP_STMT)) {
    return std::ranges::all_of(COT_NODES(statement->drop_stmt, objects), [&](const Node* object) {
      return object->node_case == COT_NODE(OBJECT_WITH_ARGS) &&
             is_in_temporary(COT_NODES(object->object_with_args, objname));
    });
  }
  if (statement->node_case == COT_NODE(VIEW_STMT)) return IsTemporary(*statement->view_stmt->view);
  return statement->node_case == COT_NODE(CREATE_TABLE_AS_STMT) &&
         IsTemporary(*statement->create_table_as_stmt->into->rel);
}

SqlResult<Oid> Definer::SchemaFor(const PgQuery__RangeVar& name) {
  COT_TRY(CheckDatabaseName(name.catalogname, session_.start.database));
  if (!BecomesTemporary(name)) return session_.CreationSchema(name.schemaname);
  if (*name.schemaname != '\0' && std::string_view(name.schemaname) != "pg_temp")
    return Refuse("42P16", "cannot create temporary relation in non-temporary schema");
  if (name.relpersistence[0] == 'u')
    return Refuse("42P16", "only temporary relations may be created in temporary schemas");
  BeTemporary();
  return kTemporary;
}

SqlResult<catalog::Relation> Definer::NewRelation(const PgQuery__RangeVar& name,
                                                  std::string_view kind) {
  COT_ASSIGN(const Oid schema, SchemaFor(name));
  if (catalog_->IsTaken(schema, name.relname)) {
    return Refuse("42P07", fmt::format("relation \"{}\" already exists", name.relname));
  }
  COT_TRY(RefuseTakenType(schema, name.relname));
  Relation out = EmptyRelation(name.relname, schema, kind);
  out.set_unlogged(name.relpersistence[0] == 'u');
  return out;
}

catalog::Relation Definer::EmptyRelation(std::string_view name, Oid schema, std::string_view kind) {
  Relation out;
  out.set_oid(catalog_->NewOid());
  out.set_name(std::string(name));
  out.set_schema(schema);
  out.set_kind(std::string(kind));
  out.set_owner(kPostgresRole);
  if (kind != "S") out.set_row_type(catalog_->NewOid());
  if (schema != kTemporary)
    out.set_identity(fmt::format("{:016x}", session_.database.world().random().Next()));
  return out;
}

bool Definer::SkipsExisting(const SqlResult<Relation>& fresh) {
  if (fresh || fresh.error().state != "42P07") return false;
  session_.Notice("NOTICE", {.state = "42P07", .message = fresh.error().message + ", skipping"});
  return true;
}

SqlStatus Definer::AddColumns(const std::vector<Column>& columns, Nodes names, Relation* relation) {
  if (names.size() > columns.size()) return Refuse("42601", "too many column names were specified");
  if (columns.size() > kColumnsMax) return Refuse("54011", "tables can have at most 1600 columns");
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const std::string name = i < names.size() ? std::string(WordOf(names[i])) : columns[i].name;
    if (std::ranges::count(relation->columns(), name, &catalog::Column::name) > 0) {
      return Refuse("42701", "column \"" + name + "\" specified more than once");
    }
    if (relation->kind() != "v") COT_TRY(CheckColumnName(name));
    COT_TRY(CheckColumnOf(*relation, name, columns[i].type));
    catalog::Column& column = *relation->add_columns();
    column.set_name(name);
    column.set_type(columns[i].type);
    column.set_modifier(columns[i].modifier);
    if (columns[i].collation == kIndeterminateCollation) {
      return std::unexpected(
          SqlError{.state = "42P22",
                   .message = "no collation was derived for column \"" + name + "\"",
                   .hint = "Use the COLLATE clause to set the collation explicitly."});
    }
    column.set_collation(columns[i].collation);
  }
  return {};
}

Task<SqlStatus> Definer::CreateTableAs(const PgQuery__CreateTableAsStmt* s) {
  if (s->query->node_case != COT_NODE(SELECT_STMT))
    co_return Refuse("0A000", "CREATE TABLE AS EXECUTE is not supported");
  COT_CO_TRY(CheckFields(
      s->into->base, "rel col_names access_method options on_commit table_space_name skip_data"));
  COT_CO_TRY(CheckPlacement(s->into->table_space_name, s->into->access_method));
  COT_CO_TRY(CheckStorageOptions(COT_NODES(s->into, options), 'r'));
  COT_CO_TRY(SetAtCommit(s->into->on_commit, *s->into->rel));
  auto fresh = NewRelation(*s->into->rel, "r");
  if (s->if_not_exists && SkipsExisting(fresh)) {
    tag_ = "CREATE TABLE AS";
    co_return SqlStatus();
  }
  COT_CO_TRY(fresh);
  Relation table = std::move(*fresh);
  SetStoredOptions(COT_NODES(s->into, options), table.mutable_options());
  Binder binder = NewBinder();
  binder.SetVariables(session_.command_variables);
  COT_CO_ASSIGN(const Query query, binder.BindStatement(s->query));
  COT_CO_TRY(CheckRights(session_, binder.uses(), binder.locks()));
  COT_CO_TRY(co_await LockQueryTables(&binder.uses()));
  COT_CO_TRY(RefuseParameters(binder));
  COT_CO_TRY(AddColumns(query.columns, COT_NODES(s->into, col_names), &table));
  COT_CO_TRY(co_await Place(&table));
  const Oid oid = table.oid();
  COT_CO_TRY(Save(std::move(table)));
  tag_ = "CREATE TABLE AS";
  if (s->into->skip_data) co_return SqlStatus();
  COT_CO_TRY(CheckPopulated(*catalog_, binder.uses()));
  COT_CO_ASSIGN(PlanPtr rows, PlanQuery(query, binder.column_ids(), session_));
  COT_CO_ASSIGN(const std::uint64_t count, co_await InsertAll(std::move(rows), oid));
  tag_ = fmt::format("SELECT {}", count);
  co_return SqlStatus();
}

Task<SqlResult<std::uint64_t>> Definer::InsertAll(PlanPtr rows, Oid oid) {
  const TablePtr table = catalog_->Find(oid);
  std::vector<int> columns(table->types.size());
  for (std::size_t i = 0; i < columns.size(); ++i) columns[i] = static_cast<int>(i);
  COT_CO_ASSIGN(const auto plan, NewBinder().BindCopy(table, std::move(columns), nullptr));
  const Row none;
  Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
              session_.MakeContext());
  if (work_.isolation() == txn::Isolation::kReadCommitted)
    COT_CO_TRY(co_await work_.FixSnapshot(&x.snapshot, {}));
  const Frame frame{.row = &none};
  Inserter inserter(*plan, x, frame);
  const std::unique_ptr<Cursor> cursor = OpenPlan(*rows, x, frame);
  for (Batch unused;;) {
    COT_CO_ASSIGN(Batch batch, co_await cursor->Next(kBatchRows.value()));
    if (batch.empty()) break;
    COT_CO_TRY(co_await inserter.Add(std::move(batch), &unused));
  }
  COT_CO_TRY(co_await inserter.Finish());
  co_return inserter.count();
}

namespace {

SqlStatus CheckViewClauses(const PgQuery__ViewStmt& s) {
  COT_TRY(CheckFields(s.base, "view aliases query replace options with_check_option"));
  if (s.view->relpersistence[0] == 'u')
    return Refuse("42601", "views cannot be unlogged because they do not have storage");
  if (const PgQuery__WithClause* const with = s.query->select_stmt->with_clause) {
    for (const Node* node : COT_NODES(with, ctes)) {
      if (node->common_table_expr->ctequery->node_case != COT_NODE(SELECT_STMT))
        return Refuse("0A000", "views must not contain data-modifying statements in WITH");
    }
  }
  return CheckStorageOptions(COT_NODES(&s, options), 'v');
}

bool ReadsTemporaryRelation(const Node* query, SessionState& session) {
  if (session.temporary.empty()) return false;
  catalog::Bindings bound;
  const BindingScope scope = BindingScope::Recording(session, &bound);
  return Binder(session, {}, {}).BindStatement(query) &&
         std::ranges::any_of(bound.names(), [](const catalog::Bindings::Name& name) {
           return name.kind() == "r" && name.oid() >= kFirstTemporaryOid;
         });
}

SqlStatus CheckSchemaElement(const Node& element, std::string_view schema) {
  const PgQuery__RangeVar* name = nullptr;
  if (element.node_case == COT_NODE(CREATE_SEQ_STMT)) name = element.create_seq_stmt->sequence;
  if (element.node_case == COT_NODE(CREATE_STMT)) name = element.create_stmt->relation;
  if (element.node_case == COT_NODE(VIEW_STMT)) name = element.view_stmt->view;
  if (element.node_case == COT_NODE(INDEX_STMT)) name = element.index_stmt->relation;
  if (element.node_case == COT_NODE(CREATE_TRIG_STMT)) name = element.create_trig_stmt->relation;
  if (!Definer::Takes(&element))
    return Refuse("0A000", "this GRANT is not supported within CREATE SCHEMA");
  if (name == nullptr) return {};
  if (*name->schemaname != '\0' && name->schemaname != schema) {
    return Refuse("42P15",
                  fmt::format("CREATE specifies a schema ({}) different from the one being "
                              "created ({})",
                              name->schemaname, schema));
  }
  if (!Definer::IsTemporary(*name)) return {};
  return Refuse("42P16", "cannot create temporary relation in non-temporary schema");
}

class RestoredSetting {
 public:
  RestoredSetting(Settings& settings, Settings::Saved saved)
      : settings_(settings), saved_(std::move(saved)) {}
  RestoredSetting(const RestoredSetting&) = delete;
  RestoredSetting& operator=(const RestoredSetting&) = delete;
  ~RestoredSetting() { settings_.Restore(std::move(saved_)); }

 private:
  Settings& settings_;
  Settings::Saved saved_;
};

}  // namespace

SqlStatus Definer::SetQuery(const Node* query, Relation* view) {
  COT_ASSIGN(const std::string text, TextOfStatement(query));
  view->set_query(text);
  // The stored text is what is bound, since the offsets are kept.
  const auto bind = [&text](Binder& binder) -> SqlStatus {
    COT_ASSIGN(const Parsed parsed, Parse(text));
    COT_TRY(binder.BindStatement(parsed.statement));
    return RefuseParameters(binder);
  };
  COT_ASSIGN(*view->mutable_bindings(), Record(*view, text, bind));
  return {};
}

Task<SqlStatus> Definer::CreateView(const PgQuery__ViewStmt* s) {
  tag_ = "CREATE VIEW";
  COT_CO_TRY(CheckViewClauses(*s));
  COT_CO_ASSIGN(const Query query, NewBinder().BindStatement(s->query));
  PgQuery__RangeVar name = *s->view;
  std::string temporary = "t";
  if (!IsTemporary(name) && ReadsTemporaryRelation(s->query, session_)) {
    name.relpersistence = temporary.data();
    Notice(fmt::format("view \"{}\" will be a temporary view", name.relname));
  }
  COT_CO_ASSIGN(const Oid schema, SchemaFor(name));
  const TablePtr old = catalog_->Find(schema, s->view->relname);
  Relation view;
  if (old != nullptr && s->replace) {
    if (old->kind() != 'v')
      co_return Refuse("42809", fmt::format("\"{}\" is not a view", old->name()));
    view = old->stored;
    view.clear_columns();
  } else {
    COT_CO_ASSIGN(view, NewRelation(name, "v"));
  }
  COT_CO_TRY(ReplaceViewOptions(COT_NODES(s, options), &view));
  COT_CO_TRY(SetQuery(s->query, &view));
  COT_CO_TRY(AddColumns(query.columns, COT_NODES(s, aliases), &view));
  if (old != nullptr) {
    const auto same = [](const catalog::Column& is, const catalog::Column& was) {
      // Before format version 11, CASE, COALESCE and their like had no modifier.
      return is.name() == was.name() && is.type() == was.type() &&
             !AreInConflict(is.collation(), was.collation()) &&
             (is.collation() == was.collation() || is.collation() == 0 || was.collation() == 0) &&
             (is.modifier() == was.modifier() || was.modifier() == -1);
    };
    if (view.columns_size() < old->stored.columns_size() ||
        !std::equal(old->stored.columns().begin(), old->stored.columns().end(),
                    view.columns().begin(), same)) {
      co_return Refuse("42P16", "cannot change the columns of a view, only add some behind them");
    }
    std::ranges::copy(old->stored.columns(), view.mutable_columns()->begin());  // with comments
  }
  COT_CO_TRY(SetCheckOption(s->with_check_option, session_, &view));
  co_return Save(std::move(view));
}

Task<SqlStatus> Definer::CreateSchema(const PgQuery__CreateSchemaStmt* s) {
  tag_ = "CREATE SCHEMA";
  std::string name = s->schemaname;
  if (name.empty() && s->authrole != nullptr) name = s->authrole->rolename;
  if (name.empty()) name = session_.CurrentUser();  // AUTHORIZATION CURRENT_USER
  if (catalog_->SchemaOf(name) != 0) {
    const std::string message = fmt::format("schema \"{}\" already exists", name);
    if (!s->if_not_exists) co_return Refuse("42P06", message);
    session_.Notice("NOTICE", {.state = "42P06", .message = message + ", skipping"});
    co_return SqlStatus();
  }
  if (name.starts_with("pg_"))
    co_return Refuse("42939", fmt::format("unacceptable schema name \"{}\"", name));
  catalog::Schema schema;
  schema.set_oid(name == "public" ? kPublic : catalog_->NewOid());
  schema.set_name(name);
  schema.set_owner(kPostgresRole);
  schema.set_checks_usage(true);
  COT_CO_TRY(Store(std::move(schema)));
  if (s->n_schema_elts == 0) co_return SqlStatus();
  const std::string path = session_.settings.Get("search_path");
  COT_CO_ASSIGN(
      Settings::Saved saved,
      session_.settings.Override("search_path", Quoted(name) + (path.empty() ? "" : ", ") + path));
  const RestoredSetting restored(session_.settings, std::move(saved));
  COT_CO_TRY(co_await CreateSchemaElements(std::move(name), COT_NODES(s, schema_elts)));
  tag_ = "CREATE SCHEMA";
  co_return SqlStatus();
}

Task<SqlStatus> Definer::CreateSchemaElements(std::string schema, Nodes elements) {
  // PostgreSQL creates them by kind, so one may name another that is written after it.
  for (const auto kind : {COT_NODE(CREATE_SEQ_STMT), COT_NODE(CREATE_STMT), COT_NODE(VIEW_STMT),
                          COT_NODE(INDEX_STMT), COT_NODE(CREATE_TRIG_STMT), COT_NODE(GRANT_STMT)}) {
    for (const Node* element : elements) {
      if (element->node_case != kind) continue;
      COT_CO_TRY(CheckSchemaElement(*element, schema));
      Show();
      // Otherwise the element would be created in the next schema of the path.
      COT_CO_TRY(CheckSchemaUsage(session_, catalog_->SchemaOf(schema)));
      COT_CO_TRY(co_await Run(element));
    }
  }
  co_return SqlStatus();
}

}  // namespace coterie::sql
