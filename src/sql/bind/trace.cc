// The entry points of the binder that fill a BindTrace.
#include "sql/bind/trace.h"

#include <utility>

#include "base/status.h"
#include "sql/bind/binder.h"
#include "sql/bind/type_binders.h"
#include "sql/state/session_state.h"

namespace coterie::sql {

SqlResult<ExprPtr> Binder::Bind(const Node* node) {
  SqlResult<ExprPtr> out = BindNode(node);
  // The trace takes a copy, because callers change the expression in place.
  if (session_.bind_trace != nullptr && out)
    session_.bind_trace->values[node] = std::make_shared<Expr>(**out);
  return out;
}

SqlResult<FromItemPtr> Binder::BindItem(const Node* node) {
  if (session_.bind_trace == nullptr) return BindItemNode(node);
  const std::ptrdiff_t first = std::ssize(level_->visible);
  COT_ASSIGN(FromItemPtr item, BindItemNode(node));
  BindTrace::Item& traced = session_.bind_trace->items[node];
  traced.columns.assign(level_->visible.begin() + first, level_->visible.end());
  if (node->node_case != COT_NODE(JOIN_EXPR)) traced.source = level_->sources.back();
  if (node->node_case == COT_NODE(RANGE_TABLE_SAMPLE)) node = node->range_table_sample->relation;
  if (node->node_case == COT_NODE(RANGE_VAR) && !item->shared) {
    COT_ASSIGN(traced.relation, FindTable(*node->range_var));
  }
  return item;
}

SqlStatus RowBinder::ExpandStar(const Node& node, std::vector<Binder::Target>* out) {
  const std::size_t first = out->size();
  COT_TRY(ExpandStarNode(node, out));
  if (binder_.session_.bind_trace == nullptr) return {};
  std::vector<VisibleColumn>& columns = binder_.session_.bind_trace->stars[&node];
  columns.clear();
  for (const Binder::Target& target : std::span(*out).subspan(first))
    columns.push_back({.name = target.name, .value = std::make_shared<Expr>(*target.value)});
  return {};
}

}  // namespace coterie::sql
