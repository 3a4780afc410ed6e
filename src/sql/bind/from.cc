#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "sql/bind/binder.h"
#include "sql/bind/cluster_calls.h"
#include "sql/bind/index_entry.h"
#include "sql/bind/outdated.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/row_markers.h"
#include "sql/bind/system_columns.h"
#include "sql/bind/trace.h"
#include "sql/catalog/building.h"
#include "sql/catalog/index_key.h"
#include "sql/catalog/system_tables.h"
#include "sql/expr/collations.h"
#include "sql/guard.h"
#include "sql/logical/expressions.h"
#include "sql/parse/parser.h"
#include "sql/scoped_assign.h"
#include "sql/state/binding_scope.h"
#include "sql/state/sequences.h"
#include "sql/state/trigger_data.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// Ordering the joins of a query takes time that grows with the square of this.
constexpr std::size_t kSourcesMax = 500;

/// Other sessions do not see a temporary view, so they can drop what it reads. Error: 42703.
SqlStatus CheckUsedColumns(const Table& view, const Catalog& catalog) {
  for (const catalog::Bindings::Name& name : view.stored.bindings().names()) {
    const TablePtr table = catalog.Find(name.oid());
    if (table == nullptr) continue;  // binding reports it
    for (const std::uint32_t number : name.used()) {
      if (!table->stored.columns(static_cast<int>(number) - 1).dropped()) continue;
      return Refuse("42703", fmt::format("view \"{}\" reads a column of \"{}\" that was dropped",
                                         view.name(), table->name()));
    }
  }
  return {};
}

/// The names of a NATURAL JOIN whose sides have the columns from `left` and from `right` on.
std::vector<std::string> CommonColumnNames(std::span<const VisibleColumn> visible, std::size_t left,
                                           std::size_t right) {
  std::vector<std::string> names;
  for (const VisibleColumn& column : visible.subspan(left, right - left)) {
    if (std::ranges::count(visible.subspan(right), column.name, &VisibleColumn::name) > 0)
      names.push_back(column.name);
  }
  return names;
}

/// Some system tables have gained columns since version 10, and client addresses were text then.
bool HasLostItsColumns(const Query& query, const Table& view) {
  if (view.oid() < kFirstUserOid || view.stored.bindings().exact_text_rules()) return false;
  const std::string& text = view.stored.query();
  const bool expands =
      text.contains('*') && (text.contains("information_schema") || text.contains("pg_stat"));
  if (expands && query.columns.size() != view.types.size()) return true;
  return text.contains("client_addr") &&
         !std::ranges::equal(query.columns, view.types, {}, &Column::type);
}

/// Leaves the unnamed columns of the view that was entered last only in its whole row.
void HideLaterColumns(QueryLevel* level) {
  Source& source = level->sources.back();
  while (!source.columns.empty() && source.columns.back().name.empty()) {
    if (source.current_columns.empty()) source.current_columns = source.columns;
    source.columns.pop_back();
    level->visible.pop_back();
  }
}

}  // namespace

bool RefersTo(const FromItem& item, Places places) {
  if (item.kind == FromItem::Kind::kJoin)
    return RefersTo(*item.left, places) || RefersTo(*item.right, places);
  bool refers = false;
  if (item.rows != nullptr) {
    item.rows->outer.ForEach([&](ColumnId column) {
      refers = refers || (column >= places.first && column < places.first + places.count);
    });
  }
  return refers;
}

std::shared_ptr<const logical::Scan> Binder::ScanOf(const FromItem& table) const {
  const Source& source = level_->sources[static_cast<std::size_t>(table.source)];
  const int key = source.reads_keys ? source.places.first + source.places.count : table.key_place;
  return std::make_shared<const logical::Scan>(logical::Scan{.table = source.table,
                                                             .alias = source.name,
                                                             .first = source.places.first,
                                                             .key = key,
                                                             .forms = source.forms,
                                                             .tree = source.tree,
                                                             .has_version = source.reads_version});
}

logical::NodePtr Binder::RowsOf(const FromItem* item) const {
  if (item == nullptr) return logical::Make({.kind = logical::Kind::kOneRow});
  if (item->kind == FromItem::Kind::kJoin)
    return MakeJoin(item->join, RowsOf(item->left.get()), RowsOf(item->right.get()),
                    item->conditions);
  NodePtr rows = item->rows;
  if (item->kind == FromItem::Kind::kTable) {
    rows = WithPolicies(logical::Make({.kind = logical::Kind::kScan, .scan = ScanOf(*item)}),
                        item->policies);
  }
  return WithRowMarker(std::move(rows), level_->sources[static_cast<std::size_t>(item->source)]);
}

SqlResult<FromItemPtr> Binder::BindFrom(Nodes items) {
  const std::string_view clause =
      std::exchange(level_->clause, "FROM clause of their own query level");
  FromItemPtr all;
  for (const Node* node : items) {
    COT_ASSIGN(FromItemPtr item, BindItem(node));
    if (all == nullptr) {
      all = std::move(item);
      continue;
    }
    auto join = std::make_unique<FromItem>();
    join->kind = FromItem::Kind::kJoin;
    join->left = std::move(all);
    join->right = std::move(item);
    all = std::move(join);
  }
  level_->clause = clause;
  return all;
}

SqlResult<FromItemPtr> Binder::BindItemNode(const Node* node) {
  COT_TRY(CheckStack());
  switch (node->node_case) {
    case COT_NODE(RANGE_VAR):
      return BindTable(*node->range_var);
    case COT_NODE(JOIN_EXPR):
      return BindJoin(*node->join_expr);
    case COT_NODE(RANGE_SUBSELECT):
      return BindRangeQuery(*node->range_subselect);
    case COT_NODE(RANGE_FUNCTION):
      return BindRangeFunction(*node->range_function);
    case COT_NODE(RANGE_TABLE_SAMPLE):
      return SystemColumnBinder(*this).BindSample(*node->range_table_sample);
    default:
      return Refuse("0A000", "XMLTABLE is not supported");
  }
}

SqlResult<TablePtr> Binder::FindTable(const PgQuery__RangeVar& name, Privileges needed) {
  const CatalogNames& names = *context_->names;
  SqlResult<TablePtr> found = ResolveTable(names, DottedNameOf(name));
  if (!found) return std::unexpected(At(std::move(found.error()), name.location));
  if (TablePtr table = std::move(*found)) {
    names.NoteTable(name.schemaname, *table, name.location);
    COT_TRY(UseRelation(*table, name, needed));
    return table;
  }
  const std::string_view schema = name.schemaname;
  return Refuse("42P01",
                fmt::format("relation \"{}{}{}\" does not exist", schema, schema.empty() ? "" : ".",
                            name.relname),
                name.location);
}

SqlStatus Binder::Rename(Source* source, const PgQuery__Alias* alias) {
  if (alias == nullptr) return {};
  source->name = alias->aliasname;
  source->named = 0;
  const Nodes names = COT_NODES(alias, colnames);
  if (names.size() > source->columns.size()) {
    return Refuse("42P10",
                  fmt::format("table \"{}\" has {} columns available but {} columns specified",
                              source->name, source->columns.size(), names.size()));
  }
  for (std::size_t i = 0; i < names.size(); ++i) source->columns[i].name = WordOf(names[i]);
  return {};
}

SqlStatus Binder::Enter(Source source) {
  if (level_->sources.size() >= kSourcesMax)
    return Refuse("54001", fmt::format("a FROM clause can have at most {} items", kSourcesMax));
  for (const Source& other : level_->sources) {
    if (other.name != source.name || other.hidden || source.name.empty()) continue;
    if (other.named == 0 || source.named == 0 || other.named == source.named ||
        context_->names->rules.is_unbound_definition) {
      return Refuse("42712",
                    fmt::format("table name \"{}\" specified more than once", source.name));
    }
  }
  const int number = static_cast<int>(level_->sources.size());
  for (VisibleColumn& column : source.columns) {
    column.source = number;
    level_->visible.push_back(column);
  }
  level_->sources.push_back(std::move(source));
  return {};
}

FromItemPtr Binder::AddTable(const TablePtr& table, std::string name) {
  Source source{.name = std::move(name), .table = table, .named = table->oid()};
  source.places.count = static_cast<int>(table->types.size());
  source.places.first = ids_->Take(source.places.count + logical::kHiddenColumns);
  for (int i = 0; i < source.places.count; ++i) {
    const catalog::Column& column = table->stored.columns(i);
    const std::string_view called = context_->names->ColumnName(*table, i);
    if (called.empty()) continue;
    source.columns.push_back(
        {.name = std::string(called), .value = ColumnSlot(source.places.first + i, column)});
  }
  auto item = std::make_unique<FromItem>();
  item->source = static_cast<int>(level_->sources.size());
  level_->sources.push_back(std::move(source));
  return item;
}

SqlResult<FromItemPtr> Binder::BindTable(const PgQuery__RangeVar& name) {
  if (*name.schemaname == '\0') {
    if (const SharedName* const shared = FindShared(name.relname))
      return BindSharedScan(*shared, name);
  }
  COT_ASSIGN(FromItemPtr of_cluster, ClusterCallBinder(*this).BindAsTable(name));
  if (of_cluster != nullptr) return of_cluster;
  const bool sees_transition = *name.schemaname == '\0' && depth_ == 0;
  TablePtr table = sees_transition ? FindTransitionTable(session_, name.relname) : nullptr;
  const bool is_transition = table != nullptr;
  if (!is_transition) {
    COT_ASSIGN(table, FindTable(name));
  }
  if (table->kind() == 'c')
    return Refuse("42809", fmt::format("\"{}\" is a composite type", table->name()), name.location);
  if (table->kind() == 'v') {
    const char* const called = name.alias != nullptr ? name.alias->aliasname : name.relname;
    COT_ASSIGN(Query view, BindView(*table, level_->LockingOf(called)));
    COT_ASSIGN(FromItemPtr item, AddQuery(std::move(view), name.alias, name.relname, table->oid()));
    level_->sources.back().row_type = table->stored.row_type();
    HideLaterColumns(level_);
    COT_TRY(SecureItem(table, name, item.get()));
    return item;
  }
  FromItemPtr item = AddTable(table->kind() == 'S' ? SequenceAsTable(*table) : table, name.relname);
  Source source = std::move(level_->sources.back());
  level_->sources.pop_back();
  source.named = is_transition ? 0 : table->oid();
  source.gives_keys = !is_transition && table->is_table() && !table->is_system();
  AddForms(&source);
  IncludeDescendants(&source, name.inh && !is_transition);
  COT_TRY(Rename(&source, name.alias));
  COT_TRY(Enter(std::move(source)));
  if (!is_transition) COT_TRY(SecureItem(table, name, item.get()));
  return item;
}

std::map<Oid, logical::IndexForm> IndexFormsOf(SessionState& session, const TablePtr& table,
                                               ColumnId first) {
  std::map<Oid, logical::IndexForm> forms;
  for (const catalog::Index& index : table->stored.indexes()) {
    if (index.predicate().empty() && std::ranges::all_of(index.parts(), IsPlainIndexPart)) continue;
    if (IsBuilding(index)) continue;
    const auto entry = BindStoredIndex(session, table, index);
    if (!entry || entry->is_outdated) continue;
    logical::IndexForm& form = forms[index.oid()];
    form.may_drift = entry->drift == IndexDrift::kAnyTime;
    for (int i = 0; i < index.parts_size(); ++i) {
      const ExprPtr& value = entry->parts[static_cast<std::size_t>(i)];
      form.parts.push_back(IsPlainIndexPart(index.parts(i)) ? nullptr : Shifted(value, first));
    }
    for (const ExprPtr& one : Conjuncts(entry->predicate))
      form.predicate.push_back(Shifted(one, first));
  }
  return forms;
}

void Binder::AddForms(Source* source) {
  source->forms = IndexFormsOf(session_, source->table, source->places.first);
}

void Binder::IncludeDescendants(Source* source, bool wanted) {
  const TablePtr& table = source->table;
  if (!wanted || (!table->is_partitioned() && !session_.catalog->HasChildren(table->oid()))) return;
  source->tree = TableTree::Of(session_.catalog, table);
}

const SharedName* Binder::FindShared(std::string_view name) const {
  for (const SharedScope* scope = shared_; scope != nullptr; scope = scope->outer) {
    const auto found =
        std::ranges::find(scope->names.rbegin(), scope->names.rend(), name, &SharedName::name);
    if (found != scope->names.rend()) return &*found;
  }
  return nullptr;
}

SqlResult<Query> Binder::BindView(const Table& view, const LockingClauses& locking) {
  constexpr int kViewsMax = 32;
  if (depth_ >= kViewsMax) return Refuse("54001", "views are nested too deep");
  COT_ASSIGN(const Parsed parsed, Parse(view.stored.query()));
  if (session_.bind_trace != nullptr) session_.bind_trace->KeepTree(parsed);
  const BindingScope scope(session_, BindingsOf(view.stored));
  if (view.is_temporary()) COT_TRY(CheckUsedColumns(view, *session_.catalog));
  // A view means what it meant when it was made, whatever stands around it.
  Binder inner(session_, view.stored.query(), {});
  inner.EnterView(view, *this);
  inner.inlining_ = inlining_;
  inner.inlined_ = inlined_;
  inner.locked_query_ = {.select = parsed.statement->select_stmt, .clauses = locking};
  COT_ASSIGN(Query query, inner.BindStatement(parsed.statement));
  AddNeeds(inner);
  COT_TRY(SystemColumnBinder(*this).NoteView(inner));
  if (HasLostItsColumns(query, view))
    return RefuseOldDefinition(fmt::format("the columns of view \"{}\" have changed", view.name()));
  if (std::cmp_less(query.columns.size(), view.stored.columns_size())) {
    return Refuse("42P16",
                  fmt::format("along this search_path, view \"{}\" lacks columns", view.name()));
  }
  if (view.stored.schema() == kInformationSchema) return query;  // it has no stored columns
  if (view.oid() >= kFirstUserOid && !view.stored.mergeable())
    query.root = logical::Make({.kind = logical::Kind::kBarrier, .inputs = {query.root}});
  // Those that were added after the definition that names the view get no name.
  const auto shown = static_cast<std::size_t>(view.stored.columns_size());
  for (std::size_t i = 0; i < shown; ++i)
    query.columns[i].name = context_->names->ColumnName(view, static_cast<int>(i));
  query.outputs.resize(shown);
  query.columns.resize(shown);
  return query;
}

SqlResult<FromItemPtr> Binder::AddQuery(Query query, const PgQuery__Alias* alias, std::string name,
                                        Oid view) {
  Source source{.name = std::move(name), .named = view};
  source.places.count = static_cast<int>(query.columns.size());
  source.places.first = ids_->Take(source.places.count);
  std::vector<ColumnId> columns;
  for (std::size_t i = 0; i < query.columns.size(); ++i) {
    const Column& column = query.columns[i];
    const Oid type = column.type == type_oid::kUnknown ? Oid{type_oid::kText} : column.type;
    columns.push_back(source.places.first + static_cast<int>(i));
    source.columns.push_back(
        {.name = column.name,
         .value = Expr::Slot(columns.back(), type, column.modifier, column.name)});
    source.columns.back().value->collation = Derivation::Implicit(column.collation);
  }
  COT_TRY(Rename(&source, alias));
  auto item = std::make_unique<FromItem>();
  item->kind = FromItem::Kind::kQuery;
  item->source = static_cast<int>(level_->sources.size());
  item->locks = std::move(query.locks);
  source.marker = FindRowMarker(*query.root);
  item->rows = MakeCompute(std::move(query.root), std::move(columns), std::move(query.outputs));
  COT_TRY(Enter(std::move(source)));
  return item;
}

SqlResult<FromItemPtr> Binder::BindRangeQuery(const PgQuery__RangeSubselect& range) {
  if (range.alias == nullptr) {
    SqlError error{.state = "42601", .message = "subquery in FROM must have an alias"};
    error.hint = "For example, FROM (SELECT ...) [AS] foo.";
    return std::unexpected(std::move(error));
  }
  const ScopedAssign locked(locked_query_,
                            LockedQuery{.select = range.subquery->select_stmt,
                                        .clauses = level_->LockingOf(range.alias->aliasname)});
  const bool hidden = std::exchange(level_->hidden, !range.lateral);
  auto query = BindSelect(*range.subquery->select_stmt, level_);
  level_->hidden = hidden;
  COT_TRY(query);
  return AddQuery(std::move(*query), range.alias, {});
}

SqlResult<FromItemPtr> Binder::BindJoin(const PgQuery__JoinExpr& join) {
  const std::size_t begin = level_->visible.size();
  const std::size_t first_source = level_->sources.size();
  auto item = std::make_unique<FromItem>();
  item->kind = FromItem::Kind::kJoin;
  Places left_places{.first = ids_->size()};
  COT_ASSIGN(item->left, BindItem(join.larg));
  left_places.count = ids_->size() - left_places.first;
  const std::size_t middle = level_->visible.size();
  const std::size_t middle_source = level_->sources.size();
  COT_ASSIGN(item->right, BindItem(join.rarg));
  const bool keeps_right = join.jointype == PG_QUERY__JOIN_TYPE__JOIN_RIGHT ||
                           join.jointype == PG_QUERY__JOIN_TYPE__JOIN_FULL;
  if (keeps_right && RefersTo(*item->right, left_places))
    return Refuse("42P10", "the join type must be INNER or LEFT for a LATERAL reference");
  for (std::size_t i = first_source; i < level_->sources.size(); ++i) {
    const bool left = i < middle_source;
    level_->sources[i].nullable |=
        join.jointype == PG_QUERY__JOIN_TYPE__JOIN_FULL ||
        join.jointype == (left ? PG_QUERY__JOIN_TYPE__JOIN_RIGHT : PG_QUERY__JOIN_TYPE__JOIN_LEFT);
  }
  if (join.jointype == PG_QUERY__JOIN_TYPE__JOIN_LEFT ||
      join.jointype == PG_QUERY__JOIN_TYPE__JOIN_RIGHT) {
    item->join = JoinKind::kLeft;
  } else if (join.jointype == PG_QUERY__JOIN_TYPE__JOIN_FULL) {
    item->join = JoinKind::kFull;
  }
  std::vector<std::string> names;
  for (const Node* node : COT_NODES(&join, using_clause)) names.emplace_back(WordOf(node));
  if (join.is_natural) names = CommonColumnNames(level_->visible, begin, middle);
  const bool right_join = join.jointype == PG_QUERY__JOIN_TYPE__JOIN_RIGHT;
  const std::size_t merged = names.size();
  if (!names.empty()) COT_TRY(BindUsing(std::move(names), begin, middle, right_join, item.get()));
  if (join.join_using_alias != nullptr) {
    const auto columns = std::span(level_->visible).subspan(begin, merged);
    COT_TRY(Enter({.name = join.join_using_alias->aliasname,
                   .columns = {columns.begin(), columns.end()},
                   .is_join = true}));
    level_->visible.resize(level_->visible.size() - merged);  // they are visible already
  }
  if (join.quals != nullptr) {
    level_->first_source = first_source;
    level_->first_visible = begin;
    COT_ASSIGN(ExprPtr condition, BindBool(join.quals, "JOIN/ON"));
    level_->first_source = level_->first_visible = 0;
    item->conditions.push_back(std::move(condition));
  }
  if (right_join) std::swap(item->left, item->right);
  if (join.alias == nullptr) return item;
  Source source{.name = {}, .is_join = true};
  source.columns.assign(level_->visible.begin() + static_cast<std::ptrdiff_t>(begin),
                        level_->visible.end());
  level_->visible.resize(begin);
  for (std::size_t i = first_source; i < level_->sources.size(); ++i)
    level_->sources[i].hidden = true;
  COT_TRY(Rename(&source, join.alias));
  COT_TRY(Enter(std::move(source)));
  return item;
}

/// [PG15 §7.2.1.1]: the columns that are joined by come once, and first.
SqlStatus Binder::BindUsing(std::vector<std::string> names, std::size_t left, std::size_t right,
                            bool right_join, FromItem* item) {
  std::vector<VisibleColumn>& visible = level_->visible;
  std::vector<VisibleColumn> merged;
  const auto find = [&](std::size_t begin, std::size_t end,
                        const std::string& name) -> SqlResult<ExprPtr> {
    ExprPtr found;
    for (std::size_t i = begin; i < end; ++i) {
      if (visible[i].name != name) continue;
      if (found != nullptr) {
        return Refuse("42702",
                      fmt::format("common column name \"{}\" appears more than once", name));
      }
      found = visible[i].value;
    }
    if (found != nullptr) return found;
    return Refuse("42703",
                  fmt::format("column \"{}\" specified in USING clause does not exist", name));
  };
  for (const std::string& name : names) {
    if (std::ranges::find(merged, name, &VisibleColumn::name) != merged.end()) {
      return Refuse("42701",
                    fmt::format("column name \"{}\" appears more than once in USING clause", name));
    }
    COT_ASSIGN(const ExprPtr a, find(left, right, name));
    COT_ASSIGN(const ExprPtr b, find(right, visible.size(), name));
    Use(*level_, *a);
    Use(*level_, *b);
    COT_ASSIGN(const Oid type, Common(std::vector<ExprPtr>{a, b}, "JOIN/USING"));
    COT_ASSIGN(ExprPtr equal,
               Operate("=", std::make_shared<Expr>(*a), std::make_shared<Expr>(*b), -1));
    item->conditions.push_back(std::move(equal));
    ExprPtr value = right_join ? b : a;
    if (item->join == JoinKind::kFull || a->type != b->type || a->modifier != b->modifier) {
      COT_ASSIGN(ExprPtr x, Coerce(std::make_shared<Expr>(*a), type, -1, CastContext::kImplicit));
      COT_ASSIGN(ExprPtr y, Coerce(std::make_shared<Expr>(*b), type, -1, CastContext::kImplicit));
      const std::int32_t modifier = CommonModifier(std::vector<ExprPtr>{x, y});
      // An inner join takes the side that needs no cast.
      const auto fits = [&](const Expr& side) {
        return side.type == type && side.modifier == modifier;
      };
      const bool inner = item->join == JoinKind::kInner;
      value = right_join || (inner && !fits(*a) && fits(*b)) ? y : x;
      if (item->join == JoinKind::kFull)
        value = Expr::Make(Expr::Kind::kCoalesce, type, {std::move(x), std::move(y)});
      value->modifier = modifier;
    }
    merged.push_back({.name = name, .value = std::move(value)});
  }
  for (std::size_t i = left; i < visible.size(); ++i) {
    if (std::ranges::find(names, visible[i].name) == names.end()) merged.push_back(visible[i]);
  }
  visible.resize(left);
  std::ranges::move(merged, std::back_inserter(visible));
  return {};
}

}  // namespace coterie::sql
