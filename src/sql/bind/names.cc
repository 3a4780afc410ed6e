#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/bind/outdated.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/system_columns.h"
#include "sql/bind/type_binders.h"
#include "sql/catalog/resolver.h"
#include "sql/expr/collations.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// The table whose system column `table.tableoid`, or `tableoid` alone, names; null: there is no
/// such table in the query. Error: 42702.
SqlResult<const Source*> FindTableSource(const QueryLevel& level, SourceName table) {
  const Source* found = nullptr;
  for (const Source& source : std::span(level.sources).subspan(level.first_source)) {
    if (source.table == nullptr || source.table->oid() == 0 || !table.Matches(source)) continue;
    if (std::exchange(found, &source) != nullptr)
      return Refuse("42702", "column reference \"tableoid\" is ambiguous");
  }
  return found;
}

/// Unless descendants are read too, tableoid is a constant, except where an outer join found no
/// row. A NOT NULL column shows that. Error: 0A000, the table has none.
SqlResult<ExprPtr> TableOidOf(const Source& source) {
  if (source.tree != nullptr)
    return Expr::Slot(source.places.first + source.places.count + 1, type_oid::kOid, -1,
                      "tableoid");
  ExprPtr oid = Expr::Constant(type_oid::kOid, Datum(std::int64_t{source.table->oid()}));
  if (!source.nullable) return oid;
  for (const VisibleColumn& column : source.columns) {
    if (column.value->kind != Expr::Kind::kSlot) continue;
    if (!source.table->stored.columns(column.value->place.slot - source.places.first).not_null())
      continue;
    ExprPtr found = Expr::Make(Expr::Kind::kIsNotNull, type_oid::kBool,
                               {std::make_shared<Expr>(*column.value)});
    return Expr::Make(Expr::Kind::kCase, type_oid::kOid,
                      {std::move(found), std::move(oid), Expr::Constant(type_oid::kOid, Datum())});
  }
  return Refuse("0A000", "tableoid in an outer join is supported only with a NOT NULL column");
}

struct FoundSource {
  QueryLevel* level = nullptr;
  const Source* source = nullptr;  ///< null: there is none
  int depth = 0;
};

/// The innermost item of FROM that has the name.
FoundSource FindSourceNamed(QueryLevel* level, SourceName name) {
  const auto matches = [name](const Source& source) { return name.Matches(source); };
  for (int depth = 0; level != nullptr && !name.empty(); level = level->outer, ++depth) {
    if (level->hidden) continue;
    const auto sources = std::span(level->sources).subspan(level->first_source);
    const auto found = std::ranges::find_if(sources, matches);
    if (found != sources.end()) return {level, &*found, depth};
  }
  return {};
}

/// Whether the name means tables of two schemas in one FROM.
bool IsAmbiguousSource(QueryLevel* innermost, SourceName name) {
  const QueryLevel* const level = FindSourceNamed(innermost, name).level;
  return level != nullptr &&
         std::ranges::count_if(std::span(level->sources).subspan(level->first_source),
                               [name](const Source& source) { return name.Matches(source); }) > 1;
}

SqlError AmbiguousSource(std::string_view name) {
  return {.state = "42P09", .message = fmt::format("table reference \"{}\" is ambiguous", name)};
}

/// The fields of a source's whole row. Those of a table include the columns that were added after
/// the stored definition that names it.
std::vector<ExprPtr> WholeRowColumns(const Source& source) {
  std::vector<ExprPtr> out;
  if (source.row_type != 0 && !source.current_columns.empty()) {
    // Copies, because a whole row does not depend on the single fields.
    for (const VisibleColumn& column : source.current_columns)
      out.push_back(std::make_shared<Expr>(*column.value));
    return out;
  }
  const Table* const table = source.table.get();
  if (table == nullptr || source.columns.size() >= table->shape->fields().size()) {
    for (const VisibleColumn& column : source.columns) out.push_back(column.value);
    return out;
  }
  for (int i = 0; i < table->stored.columns_size(); ++i) {
    const catalog::Column& column = table->stored.columns(i);
    if (column.dropped()) continue;
    out.push_back(ColumnSlot(source.places.first + i, column));
  }
  return out;
}

}  // namespace

bool QueryLevel::Has(const Expr& expression, Computed what) const {
  if (computed.empty()) return false;
  bool has = false;
  ForEachPlace(expression, [&](Place place) {
    const auto found = place.depth == 0 ? computed.find(place.slot) : computed.end();
    has = has || (found != computed.end() && found->second == what);
  });
  return has;
}

SqlResult<SourceName> Binder::QualifierOf(const PgQuery__ColumnRef& reference) {
  const Nodes words = COT_NODES(&reference, fields).first(reference.n_fields - 1);
  SourceName out{.table = LastWord(words)};
  if (words.size() > 1) {
    COT_ASSIGN(out, QualifierWithSchema(words, reference.location));
  }
  if (!IsAmbiguousSource(level_, out)) return out;
  return std::unexpected(At(AmbiguousSource(out.table), reference.location));
}

SqlResult<SourceName> Binder::QualifierWithSchema(Nodes words, int location) {
  const CatalogNames& names = *context_->names;
  const SourceName bare{.table = LastWord(words)};
  if (names.rules.is_unbound_definition) return bare;
  const DottedName name = DottedNameOf(words);
  if (names.has_old_bindings()) {
    COT_TRY(CheckIgnoredSchema(names, level_, name));
    return bare;
  }
  if (names.bound() != nullptr) {
    if (const Oid recorded = names.BoundTo("q", name)) return SourceName{bare.table, recorded};
  }
  const TablePtr relation = LookUpTable(names, name);
  const SourceName exact{.table = bare.table,
                         .relation = relation == nullptr ? 0 : relation->oid()};
  if (names.bound() != nullptr) return exact;
  // FROM has checked USAGE. In a routine, the words may also be the fields of a variable.
  if (const SqlStatus valid = CheckQualifier(names, name);
      !valid && (valid.error().Is("42601") || valid.error().Is("0A000"))) {
    return Refuse(variables_ == nullptr ? valid.error().state : "42P01", valid.error().message,
                  location);
  }
  const Source* const nearest = FindSourceNamed(level_, bare).source;
  const Source* const meant = relation == nullptr ? nullptr : FindSourceNamed(level_, exact).source;
  if (meant == nullptr) {
    return Refuse("42P01",
                  fmt::format("{} FROM-clause entry for table \"{}\"",
                              nearest == nullptr ? "missing" : "invalid reference to", bare.table),
                  location);
  }
  if (meant != nearest || IsAmbiguousSource(level_, bare)) {
    names.Record("q", name, exact.relation);
  }
  return exact;
}

SqlResult<ExprPtr> Binder::FindVisible(SourceName table, std::string_view name, int location) {
  int depth = 0;
  bool shadowed = false;  // the innermost table of that name lacks the column
  for (QueryLevel* level = level_; level != nullptr; level = level->outer, ++depth) {
    if (level->hidden || (shadowed && !level->arguments)) continue;
    auto found = FindColumn(*level, table, name);
    if (!found) return std::unexpected(At(std::move(found.error()), location));
    if (*found == nullptr) {
      shadowed = !table.empty() &&
                 std::ranges::any_of(std::span(level->sources).subspan(level->first_source),
                                     [&](const Source& source) { return table.Matches(source); });
      continue;
    }
    Use(*level, **found);
    Capture(depth, **found);
    auto out = std::make_shared<Expr>(*Deepened(*found, depth));
    out->location = location;
    return out;
  }
  return ExprPtr();
}

SqlResult<ExprPtr> Binder::BindColumn(const PgQuery__ColumnRef& reference) {
  const Nodes fields = COT_NODES(&reference, fields);
  COT_ASSIGN(const SourceName table, QualifierOf(reference));
  if (fields.back()->node_case == COT_NODE(A_STAR)) {
    if (ExprPtr row = FindRow(table, reference.location)) return row;
    return Refuse("42P01", fmt::format("missing FROM-clause entry for table \"{}\"", table.table),
                  reference.location);
  }
  const std::string_view name = LastWord(fields);
  COT_ASSIGN(ExprPtr found, FindVisible(table, name, reference.location));
  if (found != nullptr) return found;
  int depth = 0;
  for (QueryLevel* level = level_; level != nullptr && name == "tableoid";
       level = level->outer, ++depth) {
    if (level->hidden) continue;
    COT_ASSIGN(const Source* const source, FindTableSource(*level, table));
    if (source == nullptr) continue;
    COT_ASSIGN(const ExprPtr oid, TableOidOf(*source));
    Use(*level, *oid);
    Capture(depth, *oid);
    return Deepened(oid, depth);
  }
  if (table.empty()) {
    if (IsAmbiguousSource(level_, {.table = name}))
      return std::unexpected(At(AmbiguousSource(name), reference.location));
    if (ExprPtr row = FindRow({.table = name}, reference.location, true)) return row;
    COT_ASSIGN(found, SystemColumnBinder(*this).BindColumn(reference));
    if (found != nullptr) return found;
    return Refuse("42703", fmt::format("column \"{}\" does not exist", name), reference.location);
  }
  COT_ASSIGN(found, SystemColumnBinder(*this).BindColumn(reference));
  if (found != nullptr) return found;
  if (ExprPtr row = FindRow(table, reference.location, true)) {
    COT_ASSIGN(ExprPtr call, BindFieldCall(std::move(row), name, reference.location));
    if (call != nullptr) return call;
    return Refuse("42703", fmt::format("column {}.{} does not exist", table.table, name),
                  reference.location);
  }
  return Refuse("42P01", fmt::format("missing FROM-clause entry for table \"{}\"", table.table),
                reference.location);
}

ExprPtr Binder::FindRow(SourceName table, int location, bool as_value) {
  const auto [level, source, depth] = FindSourceNamed(level_, table);
  if (source == nullptr) return nullptr;
  Exprs columns = WholeRowColumns(*source);
  for (ExprPtr& column : columns) {
    Use(*level, *column);
    Capture(depth, *column);
    column = std::make_shared<Expr>(*Deepened(column, depth));
  }
  if (as_value && source->scalar) return columns[0];
  ExprPtr out = RowBinder(*this).WholeRow(*source, std::move(columns));
  out->location = location;
  return out;
}

/// Null: there is none.
SqlResult<ExprPtr> Binder::FindColumn(QueryLevel& level, SourceName table, std::string_view name) {
  ExprPtr found;
  const auto take = [&](const VisibleColumn& column) {
    if (column.name != name) return true;
    if (found != nullptr) return false;
    found = column.value;
    return true;
  };
  bool single = true;
  if (table.empty()) {
    for (const VisibleColumn& column : std::span(level.visible).subspan(level.first_visible))
      single = take(column) && single;
  } else {
    for (const Source& source : std::span(level.sources).subspan(level.first_source)) {
      if (!table.Matches(source)) continue;
      for (const VisibleColumn& column : source.columns) single = take(column) && single;
    }
  }
  if (single) return found;
  return Refuse("42702", fmt::format("column reference \"{}\" is ambiguous", name));
}

/// Notes which columns of a table its rows are read for.
void Binder::Use(QueryLevel& level, const Expr& column) {
  for (Source& source : level.sources) {
    for (const FieldOrigin& field : source.fields) {
      if (field.value.get() == &column) context_->names->NoteField(*field.relation, field.column);
    }
    for (std::size_t i = 0; source.is_computed && i < source.columns.size(); ++i) {
      if (source.columns[i].value.get() == &column) source.used.insert(static_cast<int>(i));
    }
  }
  ForEachPlace(column, [&](Place place) {
    if (place.depth != 0) return;
    for (Source& source : level.sources) {
      const int at = place.slot - source.places.first;
      if (at < 0 || at >= source.places.count) continue;
      source.used.insert(at);
      if (source.relation != 0)
        uses_[source.relation].Of(source.role).AddColumn(privilege::kSelect, at);
      if (source.table != nullptr) context_->names->NoteColumn(*source.table, at);
    }
  });
}

/// Every query between a column and who names it looks at the rows around it.
void Binder::Capture(int depth, const Expr& column) {
  if (depth == 0) return;
  ForEachPlace(column, [&](Place place) {
    QueryLevel* level = level_;
    for (int out = depth - 1; out >= 0; --out, level = level->outer) {
      level->captures.insert({.depth = out + place.depth, .slot = place.slot});
    }
  });
}

SqlStatus Binder::ExpandStar(const PgQuery__ColumnRef& reference, std::vector<Target>* out) {
  const Nodes fields = COT_NODES(&reference, fields);
  const auto add = [&](const VisibleColumn& column) {
    if (column.skipped_by_star) return;
    Use(*level_, *column.value);
    out->push_back({.name = column.name, .value = std::make_shared<Expr>(*column.value)});
  };
  if (fields.size() == 1) {
    if (level_->sources.empty()) {
      return Refuse("42601", "SELECT * with no tables specified is not valid", reference.location);
    }
    for (const VisibleColumn& column : level_->visible) add(column);
    return {};
  }
  COT_ASSIGN(const SourceName table, QualifierOf(reference));
  if (const auto [level, source, depth] = FindSourceNamed(level_, table); source != nullptr) {
    for (const VisibleColumn& column : source->columns) {
      if (column.skipped_by_star) continue;
      Use(*level, *column.value);
      Capture(depth, *column.value);
      out->push_back({column.name, std::make_shared<Expr>(*Deepened(column.value, depth))});
    }
    return {};
  }
  return Refuse("42P01", fmt::format("missing FROM-clause entry for table \"{}\"", table.table),
                reference.location);
}

}  // namespace coterie::sql
