// Functions in FROM, whose rows are read like those of a table.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <utility>

#include "sql/bind/binder.h"
#include "sql/bind/column_name.h"
#include "sql/catalog/set_functions.h"
#include "sql/types/type.h"

namespace coterie::sql {

namespace {

/// The functions of an item of FROM. unnest of several arrays is one for each of them.
class CallsInFrom {
 public:
  explicit CallsInFrom(const PgQuery__RangeFunction& range) {
    for (const Node* node : COT_NODES(&range, functions)) {
      const Node* const call = node->list->items[0];
      const bool several = call->node_case == COT_NODE(FUNC_CALL) && call->func_call->n_args > 1 &&
                           LastWord(COT_NODES(call->func_call, funcname)) == "unnest";
      if (!several) all_.push_back(call);
      for (std::size_t i = 0; several && i < call->func_call->n_args; ++i) {
        PgQuery__FuncCall& one = calls_.emplace_back(*call->func_call);
        one.n_args = 1;
        one.args += i;
        Node& made = nodes_.emplace_back(*call);
        made.func_call = &one;
        all_.push_back(&made);
      }
    }
  }
  const std::vector<const Node*>& all() const { return all_; }

 private:
  std::deque<PgQuery__FuncCall> calls_;
  std::deque<Node> nodes_;
  std::vector<const Node*> all_;
};

/// The name of a function's only OUT parameter, which an alias does not replace; "": it has none.
std::string OutParameterOf(const Expr& call) {
  if (call.kind != Expr::Kind::kCall) return "";
  const std::string_view name = call.call.function->name;
  return name.contains("_array_elements")   ? "value"
         : name == "pg_partition_ancestors" ? "relid"
                                            : "";
}

}  // namespace

SqlResult<FromItemPtr> Binder::BindRangeFunction(const PgQuery__RangeFunction& range) {
  COT_ASSIGN(FromItemPtr own, BindOwnRows(range));
  if (own != nullptr) return own;
  auto item = std::make_unique<FromItem>();
  item->kind = FromItem::Kind::kFunction;
  logical::Node rows{.kind = logical::Kind::kFunction, .ordinality = range.ordinality != 0};
  Source source;
  const std::string_view clause = std::exchange(level_->clause, "functions in FROM");
  CallsInFrom calls(range);
  for (const Node* const call : calls.all()) {
    takes_sets_ = true;
    COT_ASSIGN(ExprPtr value, Bind(call));
    COT_ASSIGN(rows.values.emplace_back(), Settle(std::move(value)));
  }
  source.places.first = ids_->size();
  for (std::size_t i = 0; i < rows.values.size(); ++i) {
    const ExprPtr& value = rows.values[i];
    const std::vector<RecordField> fields = RecordFieldsOf(value->type, value->modifier);
    if (value->type == type_oid::kRecord && fields.empty()) {
      return Refuse("0A000", "a record is not supported in FROM: write its fields");
    }
    const std::string name = NameFor(calls.all()[i]);
    if (source.name.empty()) source.name = name;
    for (const RecordField& field : fields) {
      const std::string column(field.name);
      source.columns.push_back(
          {.name = column, .value = Expr::Slot(NewPlace(), field.type, -1, column)});
    }
    if (fields.empty()) {
      const std::string out = OutParameterOf(*value);
      source.columns.push_back({.name = out.empty() ? name : out,
                                .value = Expr::Slot(NewPlace(), value->type, -1, name)});
    }
  }
  level_->clause = clause;
  if (range.ordinality) {
    source.columns.push_back(
        {.name = "ordinality", .value = Expr::Slot(NewPlace(), type_oid::kInt8, -1, "ordinality")});
  }
  source.places.count = ids_->size() - source.places.first;
  for (const VisibleColumn& column : source.columns)
    rows.columns.push_back(column.value->place.slot);
  // A function of one column has it under the alias.
  const bool one = rows.values.size() == 1 && rows.values[0]->type != type_oid::kRecord;
  if (range.alias != nullptr && one && OutParameterOf(*rows.values[0]).empty())
    source.columns[0].name = range.alias->aliasname;
  source.scalar = one && !range.ordinality;
  COT_TRY(Rename(&source, range.alias));
  item->rows = Make(std::move(rows));
  item->source = static_cast<int>(level_->sources.size());
  COT_TRY(Enter(std::move(source)));
  return item;
}

}  // namespace coterie::sql
