// Sort keys and windows.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/print/printer.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

/// Bits of the grammar's frame_options. A bound of the frame's end is the next higher bit.
namespace frame_bit {
constexpr int kWritten = 0x1, kRows = 0x4, kGroups = 0x8, kBetween = 0x10, kCurrentRow = 0x200,
              kOffsetPreceding = 0x800, kExcludeRow = 0x8000, kExcludePeers = 0x10000,
              kExcludeOtherPeers = 0x20000;
}  // namespace frame_bit

}  // namespace

std::string DefinitionPrinter::KeyText(const Term& key) const {
  // A bare number would mean a position, and a bare call could be read as CUBE or ROLLUP.
  if (key.form == Form::kConstant) return key.word + "::" + TypeText(key.type, key.modifier);
  if (key.form == Form::kColumn || key.form == Form::kWholeRow) return key.text;
  const bool is_call = key.form == Form::kCall || key.form == Form::kFunctionCast;
  return style_.pretty || is_call ? "(" + key.text + ")" : key.text;
}

std::size_t DefinitionPrinter::PositionOfKey(const Node* node, const Outputs& outputs) {
  std::size_t at = outputs.size();
  if (node->node_case == COT_NODE(A_CONST) &&
      node->a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL) {
    at = static_cast<std::size_t>(node->a_const->ival->ival) - 1;
  } else if (node->node_case == COT_NODE(COLUMN_REF)) {
    const auto found =
        std::ranges::find(outputs, LastWord(COT_NODES(node->column_ref, fields)), &Output::name);
    at = static_cast<std::size_t>(found - outputs.begin());
  }
  if (at >= outputs.size()) Fail();
  return at;
}

std::string DefinitionPrinter::PrintKey(const Node* node, const Outputs& outputs) {
  // The binder does not bind a key that names an output column.
  if (trace_.values.contains(node)) return KeyText(Settled(Print(node)));
  const std::size_t at = PositionOfKey(node, outputs);
  if (failed_) return "";
  // The bare name of a merged column could mean another output column.
  const Term& key = outputs[at].value;
  const auto captures = [&](const Output& one) {
    return Quoted(one.name) == key.text && one.value.text != key.text;
  };
  return std::ranges::any_of(outputs, captures) ? std::to_string(at + 1) : KeyText(key);
}

std::string DefinitionPrinter::DirectionOf(const PgQuery__SortBy& sort) {
  if (sort.sortby_dir == PG_QUERY__SORT_BY_DIR__SORTBY_DESC ||
      LastWord(COT_NODES(&sort, use_op)) == ">")
    return sort.sortby_nulls == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_LAST ? " DESC NULLS LAST"
                                                                           : " DESC";
  return sort.sortby_nulls == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_FIRST ? " NULLS FIRST" : "";
}

std::string DefinitionPrinter::PrintOrder(Nodes keys, const Outputs& outputs, bool by_position) {
  Name texts;
  std::set<std::string> seen;
  for (const Node* node : keys) {
    const PgQuery__SortBy& sort = *node->sort_by;
    const std::string key = by_position ? std::to_string(PositionOfKey(sort.node, outputs) + 1)
                                        : PrintKey(sort.node, outputs);
    if (seen.insert(key).second) texts.push_back(key + DirectionOf(sort));
  }
  return Listed(texts);
}

std::string DefinitionPrinter::PrintOver(const PgQuery__WindowDef& window) {
  if (*window.name != '\0') return Quoted(window.name);
  std::string text = PrintWindow(window);
  for (const Node* named : table_->windows) {
    if (PrintWindow(*named->window_def) == text) return Quoted(named->window_def->name);
  }
  return text;
}

std::string DefinitionPrinter::PrintWindow(const PgQuery__WindowDef& window) {
  Name parts, keys;
  if (*window.refname != '\0') parts.push_back(Quoted(window.refname));
  for (const Node* key : COT_NODES(&window, partition_clause)) keys.push_back(PrintKey(key, {}));
  if (!keys.empty()) parts.push_back("PARTITION BY " + Listed(keys));
  if (window.n_order_clause > 0)
    parts.push_back("ORDER BY " + PrintOrder(COT_NODES(&window, order_clause), {}));
  if ((window.frame_options & frame_bit::kWritten) != 0) parts.push_back(PrintFrame(window));
  return "(" + Listed(parts, " ") + ")";
}

Oid DefinitionPrinter::TypeOfFrameOffset(const PgQuery__WindowDef& window) {
  if ((window.frame_options & (frame_bit::kRows | frame_bit::kGroups)) != 0) return type_oid::kInt8;
  const PgQuery__WindowDef* ordered = &window;
  for (auto named = table_->windows.rbegin(); named != table_->windows.rend(); ++named) {
    if (ordered->n_order_clause == 0 &&
        std::string_view((*named)->window_def->name) == ordered->refname)
      ordered = (*named)->window_def;
  }
  if (ordered->n_order_clause == 0) return 0;
  const Oid key = BaseOf(Bound(ordered->order_clause[0]->sort_by->node).type);
  if (CategoryOf(key) != 'N') return type_oid::kInterval;
  return key == type_oid::kFloat4 ? type_oid::kFloat8 : key;
}

std::string DefinitionPrinter::PrintFrame(const PgQuery__WindowDef& window) {
  const auto has = [&](int bit) { return (window.frame_options & bit) != 0; };
  const auto bound = [&](const Node* offset, int shift) -> std::string {
    if (has(frame_bit::kCurrentRow << shift)) return "CURRENT ROW";
    if (offset == nullptr) return shift == 0 ? "UNBOUNDED PRECEDING" : "UNBOUNDED FOLLOWING";
    return Typed(Print(offset), TypeOfFrameOffset(window)).text +
           (has(frame_bit::kOffsetPreceding << shift) ? " PRECEDING" : " FOLLOWING");
  };
  std::string out = has(frame_bit::kRows)     ? "ROWS "
                    : has(frame_bit::kGroups) ? "GROUPS "
                                              : "RANGE ";
  if (has(frame_bit::kBetween)) out += "BETWEEN ";
  out += bound(window.start_offset, 0);
  if (has(frame_bit::kBetween)) out += " AND " + bound(window.end_offset, 1);
  if (has(frame_bit::kExcludeRow)) out += " EXCLUDE CURRENT ROW";
  if (has(frame_bit::kExcludePeers)) out += " EXCLUDE GROUP";
  if (has(frame_bit::kExcludeOtherPeers)) out += " EXCLUDE TIES";
  return out;
}

}  // namespace coterie::sql
