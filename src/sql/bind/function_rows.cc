// Functions in FROM, whose rows are read like those of a table.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "sql/bind/column_name.h"
#include "sql/bind/json_records.h"
#include "sql/bind/routine_binder.h"
#include "sql/bind/routine_inliner.h"
#include "sql/catalog/routines.h"
#include "sql/expr/result_fields.h"
#include "sql/expr/type_checks.h"
#include "sql/parse/fields.h"
#include "sql/scoped_assign.h"
#include "sql/types/names.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// The functions of an item of FROM. unnest of several arrays is one for each of them.
class CallsInFrom {
 public:
  struct Call {
    const Node* node;
    Nodes definitions;  ///< of its columns
  };

  explicit CallsInFrom(const PgQuery__RangeFunction& range) {
    for (const Node* node : COT_NODES(&range, functions)) {
      const Nodes pair = COT_NODES(node->list, items);
      const Node* const call = pair[0];
      const bool defines = pair.size() > 1 && pair[1]->node_case == COT_NODE(LIST);
      const bool several = call->node_case == COT_NODE(FUNC_CALL) && call->func_call->n_args > 1 &&
                           !defines && LastWord(COT_NODES(call->func_call, funcname)) == "unnest" &&
                           MayNameBuiltIn(DottedNameOf(COT_NODES(call->func_call, funcname)));
      if (!several) all_.push_back({call, defines ? COT_NODES(pair[1]->list, items) : Nodes()});
      for (std::size_t i = 0; several && i < call->func_call->n_args; ++i) {
        PgQuery__FuncCall& one = calls_.emplace_back(*call->func_call);
        one.n_args = 1;
        one.args += i;
        Node& made = nodes_.emplace_back(*call);
        made.func_call = &one;
        all_.push_back({&made, {}});
      }
    }
  }
  std::vector<Call>& all() { return all_; }

 private:
  std::deque<PgQuery__FuncCall> calls_;
  std::deque<Node> nodes_;
  std::vector<Call> all_;
};

/// The name of a function's only OUT parameter, which an alias does not replace; "": it has none.
std::string OutParameterOf(const Expr& call) {
  if (call.routine != nullptr) {
    const auto& outputs = call.routine->function->columns();
    return outputs.size() == 1 ? outputs[0].name() : "";
  }
  if (call.kind == Expr::Kind::kSession && call.session->outputs.size() == 1)
    return std::string(call.session->outputs[0].name);
  if (call.kind != Expr::Kind::kCall) return "";
  const std::string_view name = call.call.function->name;
  return name.contains("_array_elements")   ? "value"
         : name == "pg_partition_ancestors" ? "relid"
                                            : "";
}

bool IsStreamedCall(const Expr& call) {
  return call.kind == Expr::Kind::kSession && call.session->open != nullptr;
}

std::shared_ptr<const std::vector<std::string>> NamesOfFields(const RowShape& shape) {
  auto names = std::make_shared<std::vector<std::string>>();
  for (const Field& field : shape.fields()) names->push_back(field.name);
  return names;
}

/// (record, a record of the types that a column definition list names)
SqlResult<Datum> CheckDefinedFields(std::span<const Datum> arguments, Execution&) {
  COT_TRY(CheckReturnedFields(arguments[0].array(), arguments[1].array().fields));
  return arguments[0];
}

ExprPtr WithCheckedFields(ExprPtr record, const RowShape& shape) {
  static const SessionFunction check = {.name = "check_columns",
                                        .arguments = {type_oid::kRecord, type_oid::kRecord},
                                        .result = type_oid::kRecord,
                                        .call = CheckDefinedFields};
  ExprPtr pattern = Expr::Constant(type_oid::kRecord, shape.Record(Row(shape.fields().size())));
  ExprPtr out =
      Expr::Make(Expr::Kind::kSession, type_oid::kRecord, {std::move(record), std::move(pattern)});
  out->session = &check;
  return out;
}

}  // namespace

/// Binds one item of FROM that is a function or ROWS FROM.
class FunctionRowsBinder {
 public:
  FunctionRowsBinder(Binder& binder, const PgQuery__RangeFunction& range)
      : binder_(binder), range_(range) {}

  SqlResult<FromItemPtr> Bind() {
    CallsInFrom written(range_);
    COT_TRY(AssignDefinitions(&written.all()));
    for (const CallsInFrom::Call& call : written.all()) COT_TRY(AddCall(call));
    const Call& first = calls_.front();
    const bool single = calls_.size() == 1 && !range_.ordinality;
    FromItemPtr item;
    if (single && HasPresentFields(first)) {
      COT_ASSIGN(item, Inline());
    }
    if (item == nullptr) {
      COT_ASSIGN(item, Scan());
    }
    item->kind = FromItem::Kind::kFunction;
    Source& source = binder_.level_->sources.back();
    source.scalar = single && first.shape == nullptr;
    if (single && first.shape != nullptr && first.value->type != type_oid::kRecord)
      source.row_type = first.value->type;
    return item;
  }

 private:
  struct Call {
    std::string name;
    ExprPtr value;
    RowShapePtr shape{};   ///< null: it gives a scalar
    bool checked = false;  ///< nothing says that its records have that shape
  };

  /// A list behind the alias belongs to the only function.
  SqlStatus AssignDefinitions(std::vector<CallsInFrom::Call>* calls) const {
    if (range_.n_coldeflist == 0) return {};
    const char* problem = nullptr;
    if (range_.ordinality) problem = "WITH ORDINALITY cannot be used with a column definition list";
    if (!calls->front().definitions.empty())
      problem = "multiple column definition lists are not allowed for the same function";
    if (calls->size() > 1) {
      problem = range_.is_rowsfrom
                    ? "ROWS FROM() with multiple functions cannot have a column definition list"
                    : "UNNEST() with multiple arguments cannot have a column definition list";
    }
    if (problem != nullptr) return Refuse("42601", problem);
    calls->front().definitions = COT_NODES(&range_, coldeflist);
    return {};
  }

  SqlResult<RowShapePtr> ShapeOfDefinitions(Nodes definitions) {
    if (definitions.size() > kColumnsMax) {
      return Refuse(
          "54011", fmt::format("column definition lists can have at most {} entries", kColumnsMax));
    }
    std::vector<Field> fields;
    for (const Node* node : definitions) {
      const PgQuery__ColumnDef& column = *node->column_def;
      if (column.type_name->setof)
        return Refuse("42P16",
                      fmt::format("column \"{}\" cannot be declared SETOF", column.colname));
      COT_ASSIGN(const TypeRef type, binder_.FindTypeOf(*column.type_name));
      if (std::ranges::count(fields, column.colname, &Field::name) > 0) {
        return Refuse("42701",
                      fmt::format("column name \"{}\" specified more than once", column.colname));
      }
      if (CategoryOf(type.type) == 'P' && type.type != type_oid::kRecord &&
          type.type != type_oid::kRecordArray) {
        return Refuse("42P16", fmt::format("column \"{}\" has pseudo-type {}", column.colname,
                                           FormatType(type.type, -1)));
      }
      COT_ASSIGN(
          const Oid collation,
          binder_.FindCollation(column.coll_clause, IsCollatable(type.type) ? type.type : 0));
      fields.push_back({column.colname, type.type, type.modifier, collation});
    }
    return std::make_shared<const RowShape>(std::move(fields));
  }

  /// Lets the scan spread the fields of a streamed call (SpreadFieldsOf), and check their domains.
  SqlStatus PrepareStream(Call* call) {
    const std::vector<Field>& fields = call->shape->fields();
    TypeChecks checks;
    for (std::size_t i = 0; i < fields.size(); ++i) {
      COT_ASSIGN(const ExprPtr checked, binder_.CheckInput(Expr::Slot(0, fields[i].type)));
      if (checked->checks != nullptr) checks.fields.emplace_back(i, checked->checks);
    }
    call->value = std::make_shared<Expr>(*call->value);
    call->value->modifier = binder_.session_.record_types.ModifierOf(fields);
    call->value->names = NamesOfFields(*call->shape);
    if (!checks.fields.empty())
      call->value->checks = std::make_shared<const TypeChecks>(std::move(checks));
    return {};
  }

  SqlStatus Define(Nodes definitions, Call* call) {
    const Expr& value = *call->value;
    const bool has_outputs = value.routine != nullptr   ? !value.routine->columns.empty()
                             : value.session != nullptr ? !value.session->outputs.empty()
                                                        : SpreadFieldsOf(value) > 0;
    if (value.type != type_oid::kRecord || has_outputs) {
      return binder_.Refuse(
          "42601",
          !IsComposite(value.type)
              ? "a column definition list is only allowed for functions returning \"record\""
          : value.type == type_oid::kRecord
              ? "a column definition list is redundant for a function with OUT parameters"
              : "a column definition list is redundant for a function returning a named composite "
                "type",
          definitions[0]->column_def->location);
    }
    COT_ASSIGN(call->shape, ShapeOfDefinitions(definitions));
    if (IsStreamedCall(value)) return PrepareStream(call);
    if (value.routine == nullptr) {
      COT_ASSIGN(call->value, WithRecordShape(call->value, call->shape));
      call->checked = true;
      return {};
    }
    RoutineCall routine = *value.routine;
    for (const Field& field : call->shape->fields())
      routine.columns.push_back({.name = field.name,
                                 .type = field.type,
                                 .modifier = field.modifier,
                                 .collation = field.collation});
    call->value = MakeRoutineCall(std::move(routine), value.arguments);
    return {};
  }

  SqlStatus AddCall(const CallsInFrom::Call& written) {
    const ScopedAssign clause(binder_.level_->clause, "functions in FROM");
    binder_.takes_sets_ = true;
    Call& call = calls_.emplace_back(Call{.name = NameFor(written.node), .value = nullptr});
    COT_ASSIGN(call.value, binder_.Bind(written.node));
    COT_ASSIGN(call.value, binder_.Settle(std::move(call.value)));
    if (!written.definitions.empty()) return Define(written.definitions, &call);
    call.shape = binder_.FieldsOf(call.value->type, call.value->modifier);
    if (call.shape != nullptr && IsStreamedCall(*call.value)) return PrepareStream(&call);
    if (call.shape != nullptr || call.value->type != type_oid::kRecord) return {};
    return binder_.Refuse("42601",
                          "a column definition list is required for functions returning \"record\"",
                          call.value->location);
  }

  /// A function of one column has it under the alias, unless an OUT parameter names it.
  std::string ColumnNameOf(const Call& call) const {
    std::string out = OutParameterOf(*call.value);
    if (!out.empty()) return out;
    return range_.alias != nullptr && calls_.size() == 1 ? range_.alias->aliasname : call.name;
  }

  /// Null: the only function cannot be inlined.
  SqlResult<FromItemPtr> Inline() {
    const Call& call = calls_.front();
    if (call.value->routine == nullptr) return FromItemPtr();
    COT_ASSIGN(std::optional<Query> query,
               RoutineInliner(binder_).AsQuery(*call.value->routine, call.value->arguments));
    if (!query) return FromItemPtr();
    if (call.shape == nullptr) query->columns[0].name = ColumnNameOf(call);
    return binder_.AddQuery(std::move(*query), range_.alias, call.name);
  }

  /// Takes the fields of a call that the scan gives whole, in `whole`, into `columns`.
  SqlStatus SelectFields(const Call& call, ColumnId whole, std::span<const VisibleColumn> columns) {
    ExprPtr record = Expr::Slot(whole, call.value->type, call.value->modifier, call.name);
    if (call.checked) record = WithCheckedFields(std::move(record), *call.shape);
    record->names = NamesOfFields(*call.shape);
    for (std::size_t i = 0; i < columns.size(); ++i) {
      const Expr& column = *columns[i].value;
      ExprPtr field = Expr::Make(Expr::Kind::kField, column.type, {record});
      field->place.slot = static_cast<int>(i);
      field->modifier = column.modifier;
      if (IsJsonRecordCall(*call.value)) {
        COT_ASSIGN(field, binder_.CheckInput(std::move(field)));
      }
      field_columns_.push_back(column.place.slot);
      fields_.push_back(std::move(field));
    }
    return {};
  }

  /// Null: the call returns no row type of a relation.
  TablePtr RelationOf(const Call& call) const {
    const Oid type = call.shape == nullptr ? 0 : call.shape->row_type();
    return IsRowType(type) ? binder_.session_.catalog->FindRowType(type) : nullptr;
  }

  /// Whether the text sees the result's fields as they are now, and records no use of them.
  bool HasPresentFields(const Call& call) const {
    const TablePtr relation = RelationOf(call);
    if (relation == nullptr) return true;
    const CatalogNames& names = *binder_.context_->names;
    const auto is_same = [](const CatalogNames::VisibleField& known, const Field& field) {
      return known.position >= 0 && known.name == field.name;
    };
    return names.NoteFields(*relation) == nullptr &&
           std::ranges::equal(names.OriginalFieldsOf(*relation), call.shape->fields(), is_same);
  }

  /// Gives the source the columns that the row types had when the text was stored.
  void UseOriginalFields(Source* source) const {
    const CatalogNames& names = *binder_.context_->names;
    source->current_columns = std::exchange(source->columns, {});
    std::span<const VisibleColumn> rest = source->current_columns;
    for (const Call& call : calls_) {
      const auto own = rest.first(call.shape == nullptr ? 1 : call.shape->fields().size());
      rest = rest.subspan(own.size());
      const TablePtr relation = RelationOf(call);
      if (relation == nullptr) {
        source->columns.insert(source->columns.end(), own.begin(), own.end());
        continue;
      }
      names.NoteFields(*relation);
      for (const CatalogNames::VisibleField& field : names.OriginalFieldsOf(*relation)) {
        // The text does not read a dropped field, but a list of aliases counts it.
        const ExprPtr value = field.position < 0
                                  ? Expr::Constant(type_oid::kText, Datum())
                                  : own[static_cast<std::size_t>(field.position)].value;
        source->columns.push_back({.name = std::string(field.name), .value = value});
        source->fields.push_back({.value = value, .relation = relation, .column = field.column});
      }
    }
    source->columns.insert(source->columns.end(), rest.begin(), rest.end());  // ordinality
  }

  SqlResult<FromItemPtr> Scan() {
    Source source{.name = calls_.front().name};
    source.places.first = binder_.ids_->size();
    const auto add = [&](const std::string& name, Oid type, std::int32_t modifier,
                         Oid collation = 0) {
      source.columns.push_back(
          {.name = name, .value = Expr::Slot(binder_.NewPlace(), type, modifier, name)});
      source.columns.back().value->collation = Derivation::Implicit(collation);
    };
    for (const Call& call : calls_) {
      if (call.shape == nullptr) {
        add(ColumnNameOf(call), call.value->type, -1, DerivationOf(*call.value).stored());
        source.columns.back().value->name = call.name;
        continue;
      }
      for (const Field& field : call.shape->fields())
        add(field.name, field.type, field.modifier, field.collation);
    }
    if (range_.ordinality) add("ordinality", type_oid::kInt8, -1);
    source.places.count = binder_.ids_->size() - source.places.first;

    logical::Node rows{.kind = logical::Kind::kFunction, .ordinality = range_.ordinality != 0};
    std::span<const VisibleColumn> rest = source.columns;
    for (const Call& call : calls_) {
      const auto own = rest.first(call.shape == nullptr ? 1 : call.shape->fields().size());
      rest = rest.subspan(own.size());
      rows.values.push_back(call.value);
      if (call.shape != nullptr && SpreadFieldsOf(*call.value) == 0) {
        rows.columns.push_back(binder_.NewPlace());
        COT_TRY(SelectFields(call, rows.columns.back(), own));
        continue;
      }
      for (const VisibleColumn& column : own) rows.columns.push_back(column.value->place.slot);
    }
    if (range_.ordinality) rows.columns.push_back(rest.front().value->place.slot);
    if (binder_.session_.scoped_names != nullptr) UseOriginalFields(&source);
    COT_TRY(binder_.Rename(&source, range_.alias));
    auto item = std::make_unique<FromItem>();
    item->rows = MakeCompute(Make(std::move(rows)), std::move(field_columns_), std::move(fields_));
    item->source = static_cast<int>(binder_.level_->sources.size());
    COT_TRY(binder_.Enter(std::move(source)));
    return item;
  }

  Binder& binder_;
  const PgQuery__RangeFunction& range_;
  std::vector<Call> calls_;
  std::vector<ColumnId> field_columns_;  // that are computed from whole results
  std::vector<ExprPtr> fields_;
};

SqlResult<FromItemPtr> Binder::BindRangeFunction(const PgQuery__RangeFunction& range) {
  return FunctionRowsBinder(*this, range).Bind();
}

}  // namespace coterie::sql
