#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/catalog/layout.h"
#include "sql/define/definer.h"
#include "sql/parse/parser.h"
#include "sql/run/inserter.h"
#include "sql/run/rights.h"
#include "sql/types/type.h"

namespace coterie::sql {

using runtime::Task;

SqlStatus Definer::CheckSupported(const PgQuery__CreateStmt& s) {
  if (s.n_inh_relations > 0) return Refuse("0A000", "inheritance is not supported");
  if (s.partspec != nullptr || s.partbound != nullptr)
    return Refuse("0A000", "partitioned tables are not supported");
  if (s.of_typename != nullptr) return Refuse("0A000", "typed tables are not supported");
  if (*s.tablespacename != '\0') return Refuse("0A000", "tablespaces are not supported");
  return {};
}

void Definer::BeTemporary() {
  catalog_->DrawOids(&session_.next_temporary);
  if (!catalog_->SchemaName(kTemporary).empty()) return;
  catalog::Schema schema;
  schema.set_oid(kTemporary);
  schema.set_name("pg_temp");
  catalog_->Put(std::move(schema));
}

namespace {

SessionState::Temporary::AtCommit AtCommitOf(PgQuery__OnCommitAction action) {
  using AtCommit = SessionState::Temporary::AtCommit;
  return action == PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_DROP          ? AtCommit::kDrop
         : action == PG_QUERY__ON_COMMIT_ACTION__ONCOMMIT_DELETE_ROWS ? AtCommit::kEmpty
                                                                      : AtCommit::kKeep;
}

}  // namespace

bool Definer::IsTemporary(const PgQuery__RangeVar& name) {
  return name.relpersistence[0] == 't' || std::string_view(name.schemaname) == "pg_temp";
}

bool Definer::MakesTemporary(const Node* statement) {
  if (statement->node_case == COT_NODE(CREATE_STMT))
    return IsTemporary(*statement->create_stmt->relation);
  return statement->node_case == COT_NODE(CREATE_TABLE_AS_STMT) &&
         IsTemporary(*statement->create_table_as_stmt->into->rel);
}

SqlResult<catalog::Relation> Definer::NewRelation(const PgQuery__RangeVar& name,
                                                  std::string_view kind) {
  Oid schema = kTemporary;
  if (IsTemporary(name)) {
    BeTemporary();
  } else {
    COT_ASSIGN(schema, session_.CreationSchema(name.schemaname));
  }
  if (catalog_->IsTaken(schema, name.relname)) {
    return Refuse("42P07", fmt::format("relation \"{}\" already exists", name.relname));
  }
  COT_TRY(RefuseTakenType(schema, name.relname));
  Relation out;
  out.set_oid(catalog_->NewOid());
  out.set_name(name.relname);
  out.set_schema(schema);
  out.set_kind(std::string(kind));
  out.set_owner(kPostgresRole);
  if (kind != "S") out.set_row_type(catalog_->NewOid());
  return out;
}

bool Definer::SkipsExisting(const SqlResult<Relation>& fresh) {
  if (fresh || fresh.error().state != "42P07") return false;
  session_.Notice("NOTICE", {.state = "42P07", .message = fresh.error().message + ", skipping"});
  return true;
}

SqlStatus Definer::AddColumns(const std::vector<Column>& columns, Nodes names, Relation* relation) {
  if (names.size() > columns.size()) return Refuse("42601", "too many column names were specified");
  for (std::size_t i = 0; i < columns.size(); ++i) {
    const std::string name = i < names.size() ? std::string(WordOf(names[i])) : columns[i].name;
    if (std::ranges::count(relation->columns(), name, &catalog::Column::name) > 0) {
      return Refuse("42701", "column \"" + name + "\" specified more than once");
    }
    catalog::Column& column = *relation->add_columns();
    column.set_name(name);
    column.set_type(columns[i].type);
    column.set_modifier(columns[i].modifier);
  }
  return {};
}

Task<SqlStatus> Definer::CreateTable(const PgQuery__CreateStmt* s) {
  tag_ = "CREATE TABLE";
  COT_CO_TRY(CheckSupported(*s));
  at_commit_ = AtCommitOf(s->oncommit);
  auto fresh = NewRelation(*s->relation, "r");
  if (s->if_not_exists && SkipsExisting(fresh)) co_return SqlStatus();
  COT_CO_TRY(fresh);
  Relation table = std::move(*fresh);
  Todo todo;
  for (const Node* node : COT_NODES(s, table_elts)) {
    if (node->node_case == COT_NODE(TABLE_LIKE_CLAUSE))
      co_return Refuse("0A000", "LIKE is not supported in CREATE TABLE");
    if (node->node_case == COT_NODE(COLUMN_DEF))
      COT_CO_TRY(AddColumn(*node->column_def, &table, &todo));
  }
  for (const Nodes& list : {COT_NODES(s, table_elts), COT_NODES(s, constraints)}) {
    for (const Node* node : list) {
      if (node->node_case == COT_NODE(CONSTRAINT))
        COT_CO_TRY(AddConstraint(*node->constraint, "", &table, &todo));
    }
  }
  for (const Node* node : COT_NODES(s, options)) {
    const PgQuery__DefElem& option = *node->def_elem;
    const std::string_view name = option.defname;
    if (name == "partition" || name == "history" || name == "replicas" || name == "strict") {
      SqlError error{.state = "0A000"};
      error.message = fmt::format("\"{}\" is not a matter of one table", name);
      error.hint = "Tables have what the keyspace of their database promises: coterie explain.";
      co_return std::unexpected(std::move(error));
    }
    if (name != "fillfactor" && !name.starts_with("autovacuum_")) {
      co_return Refuse("22023", fmt::format("unrecognized parameter \"{}\"", name));
    }
  }
  COT_CO_TRY(co_await Place(&table));
  const Oid oid = table.oid();
  COT_CO_TRY(Save(std::move(table)));
  Show();
  COT_CO_TRY(NewBinder().RulesOf(catalog_->Find(oid)));  // whether its expressions mean something
  co_return SqlStatus();
}

Task<SqlStatus> Definer::CreateTableAs(const PgQuery__CreateTableAsStmt* s) {
  if (s->query->node_case != COT_NODE(SELECT_STMT))
    co_return Refuse("0A000", "CREATE TABLE AS EXECUTE is not supported");
  at_commit_ = AtCommitOf(s->into->on_commit);
  auto fresh = NewRelation(*s->into->rel, "r");
  if (s->if_not_exists && SkipsExisting(fresh)) {
    tag_ = "CREATE TABLE AS";
    co_return SqlStatus();
  }
  COT_CO_TRY(fresh);
  Relation table = std::move(*fresh);
  Binder binder = NewBinder();
  COT_CO_ASSIGN(Query query, binder.BindStatement(s->query));
  COT_CO_TRY(CheckRights(session_, binder.uses(), binder.locks()));
  COT_CO_TRY(AddColumns(query.columns, COT_NODES(s->into, col_names), &table));
  COT_CO_TRY(co_await Place(&table));
  const Oid oid = table.oid();
  COT_CO_TRY(Save(std::move(table)));
  // The query must not see the table, nor what it puts there.
  std::vector<int> columns(query.columns.size());
  for (std::size_t i = 0; i < columns.size(); ++i) columns[i] = static_cast<int>(i);
  COT_CO_ASSIGN(const auto plan, binder.BindCopy(catalog_->Find(oid), std::move(columns)));
  const Row none;
  Execution x({.world = session_.database.world(), .work = work_, .session = session_}, none,
              session_.MakeContext());
  const Frame frame{.row = &none};
  Inserter inserter(*plan, x, frame);
  const std::unique_ptr<Cursor> cursor = query.plan->Open(x, frame);
  for (Batch unused; !s->into->skip_data;) {
    COT_CO_ASSIGN(Batch rows, co_await cursor->Next(kBatchRows));
    if (rows.empty()) break;
    COT_CO_TRY(co_await inserter.Add(std::move(rows), &unused));
  }
  tag_ = fmt::format("SELECT {}", inserter.count());
  co_return SqlStatus();
}

Task<SqlStatus> Definer::CreateView(const PgQuery__ViewStmt* s) {
  tag_ = "CREATE VIEW";
  if (s->view->relpersistence[0] == 't')
    co_return Refuse("0A000", "temporary views are not supported");
  if (s->with_check_option > PG_QUERY__VIEW_CHECK_OPTION__NO_CHECK_OPTION) {
    co_return Refuse("0A000", "WITH CHECK OPTION is not supported");
  }
  Binder binder = NewBinder();
  COT_CO_ASSIGN(const Query query, binder.BindStatement(s->query));
  if (!session_.temporary.empty()) {
    const CatalogPtr seen = std::exchange(session_.catalog, catalog_->With({}));
    const bool lasts = NewBinder().BindStatement(s->query).has_value();
    session_.catalog = seen;
    if (!lasts) co_return Refuse("0A000", "views of temporary tables are not supported");
  }
  COT_CO_ASSIGN(std::string text, TextOfStatement(s->query));
  COT_CO_ASSIGN(const Oid schema, session_.CreationSchema(s->view->schemaname));
  const TablePtr old = catalog_->Find(schema, s->view->relname);
  Relation view;
  if (old != nullptr && s->replace && old->stored.kind() == "v") {
    view = old->stored;
    view.clear_columns();
  } else {
    COT_CO_ASSIGN(view, NewRelation(*s->view, "v"));
  }
  view.set_query(std::move(text));
  COT_CO_TRY(AddColumns(query.columns, COT_NODES(s, aliases), &view));
  if (old != nullptr) {
    const auto same = [](const catalog::Column& is, const catalog::Column& was) {
      return is.name() == was.name() && is.type() == was.type();
    };
    if (view.columns_size() < old->stored.columns_size() ||
        !std::equal(old->stored.columns().begin(), old->stored.columns().end(),
                    view.columns().begin(), same)) {
      co_return Refuse("42P16", "cannot change the columns of a view, only add some behind them");
    }
  }
  co_return Save(std::move(view));
}

Task<SqlStatus> Definer::CreateSchema(const PgQuery__CreateSchemaStmt* s) {
  tag_ = "CREATE SCHEMA";
  if (s->n_schema_elts > 0)
    co_return Refuse("0A000", "CREATE SCHEMA with elements is not supported");
  std::string name = s->schemaname;
  if (name.empty() && s->authrole != nullptr) name = s->authrole->rolename;
  if (catalog_->SchemaOf(name) != 0) {
    const std::string message = fmt::format("schema \"{}\" already exists", name);
    if (!s->if_not_exists) co_return Refuse("42P06", message);
    session_.Notice("NOTICE", {.state = "42P06", .message = message + ", skipping"});
    co_return SqlStatus();
  }
  if (name.starts_with("pg_"))
    co_return Refuse("42939", fmt::format("unacceptable schema name \"{}\"", name));
  catalog::Schema schema;
  schema.set_oid(catalog_->NewOid());
  schema.set_name(std::move(name));
  schema.set_owner(kPostgresRole);
  co_return Store(std::move(schema));
}

}  // namespace coterie::sql
