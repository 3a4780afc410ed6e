// Columns, whole rows and parameters, and their fields and elements.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sql/plan/expression.h"
#include "sql/print/printer.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/names.h"

namespace coterie::sql {

namespace {

bool IsSystemColumnWord(std::string_view name) {
  constexpr std::string_view kNames[] = {"tableoid", "ctid", "xmin", "xmax", "cmin", "cmax"};
  return std::ranges::count(kNames, name) > 0;
}

/// Whether a whole row or a system column is taken from the entry.
bool ReadsRangeEntry(const Expr& value, const RangeEntry& entry) {
  if (entry.left != nullptr)
    return ReadsRangeEntry(value, *entry.left) || ReadsRangeEntry(value, *entry.right);
  if (value.kind == Expr::Kind::kConstant && value.type == type_oid::kOid)
    return entry.relation != nullptr && value.value.integer() == entry.relation->oid();
  constexpr int kSystemPlaces = 3;  // behind the columns of a table
  const bool is_table = entry.relation != nullptr && entry.relation->is_table();
  const int end = entry.places.first + entry.places.count + (is_table ? kSystemPlaces : 0);
  bool reads = false;
  ForEachPlace(value, [&](Place place) {
    reads = reads || (place.slot >= entry.places.first && place.slot < end);
  });
  return reads && entry.node != nullptr;
}

std::string_view UsingAliasOf(const RangeEntry& entry) {
  const PgQuery__Alias* const alias =
      entry.left == nullptr ? nullptr : entry.node->join_expr->join_using_alias;
  return alias == nullptr ? "" : alias->aliasname;
}

}  // namespace

const RangeColumn* DefinitionPrinter::FindColumn(const Expr& value,
                                                 std::span<const std::string> words) const {
  const RangeColumn* by_name = nullptr;
  for (RangeTable* table = table_; table != nullptr; table = table->outer()) {
    for (const RangeEntry& entry : table->entries()) {
      const bool is_named =
          entry.node == nullptr && (words.size() == 1 || words[words.size() - 2] == entry.written);
      for (const RangeColumn& column : entry.columns) {
        if (column.value != nullptr && IsSameFromColumn(*column.value, value)) return &column;
        if (is_named && by_name == nullptr && !table->hidden && column.written == words.back())
          by_name = &column;
      }
    }
  }
  return by_name;
}

const RangeEntry* DefinitionPrinter::FindEntry(std::string_view name, const Expr& value) const {
  const RangeEntry* by_name = nullptr;
  for (RangeTable* table = table_; table != nullptr; table = table->outer()) {
    if (table->hidden) continue;
    const RangeEntry* found = nullptr;
    for (const RangeEntry& entry : table->entries()) {
      const bool is_named = name.empty()
                                ? entry.relation != nullptr && entry.relation->kind() != 'v'
                                : entry.written == name || UsingAliasOf(entry) == name;
      if (!is_named || entry.is_open) continue;
      // A join comes after the entries that its alias hides.
      if (ReadsRangeEntry(value, entry)) found = &entry;
      if (by_name == nullptr) by_name = &entry;
    }
    if (found != nullptr) return found;
  }
  return by_name;
}

DefinitionPrinter::Term DefinitionPrinter::MakeColumn(const RangeColumn& column) const {
  const RangeColumn* seen = &column;
  for (const RangeColumn* above = column.output; above != nullptr; above = above->output) {
    if (above->entry->has_alias && !above->entry->is_open) seen = above;
  }
  const std::string& table = seen->entry->shown;
  return {.text = (qualifies_ && !table.empty() ? Quoted(table) + "." : "") + Quoted(seen->shown),
          .form = Form::kColumn,
          .type = column.type.type,
          .modifier = column.type.modifier,
          .word = seen->shown};
}

DefinitionPrinter::Term DefinitionPrinter::MakeWholeRow(const RangeEntry& entry) {
  const Oid type = entry.relation == nullptr ? 0 : entry.relation->stored.row_type();
  const std::string_view name = entry.shown.empty() ? UsingAliasOf(entry) : entry.shown;
  return {.text = Quoted(name) + ".*",
          .form = Form::kWholeRow,
          .type = type == 0 ? type_oid::kRecord : type,
          .entry = &entry};
}

DefinitionPrinter::Term DefinitionPrinter::PrintReference(const Node* node) {
  const Expr& value = Bound(node);
  Name words = NameOf(COT_NODES(node->column_ref, fields));
  const bool is_star = words.back().empty();
  if (is_star) words.pop_back();
  if (std::optional<Term> variable = PrintVariable(words, value)) return std::move(*variable);
  if (const RangeColumn* const column = is_star ? nullptr : FindColumn(value, words))
    return MakeColumn(*column);
  const std::string& name = words.back();
  if (is_star || words.size() == 1) {
    if (const RangeEntry* const entry = FindEntry(name, value)) return MakeWholeRow(*entry);
    if (name == "value") return {.text = "VALUE"};
  }
  const RangeEntry* const entry = FindEntry(words.size() > 1 ? words[words.size() - 2] : "", value);
  if (entry == nullptr) return Fail();
  if (IsSystemColumnWord(name))
    return {.text = qualifies_ ? Quoted(entry->shown) + "." + name : name,
            .form = Form::kColumn,
            .word = name};
  // The name is that of a function, which takes the whole row.
  if (entry->node == nullptr) return MakeFieldCall(name, MakeWholeRow(*entry));
  const Source& source = trace_.items.at(entry->node).source;
  Term row = source.scalar ? MakeColumn(entry->columns.front()) : MakeWholeRow(*entry);
  if (source.row_type != 0) row.type = source.row_type;
  return MakeFieldCall(name, std::move(row));
}

std::optional<DefinitionPrinter::Term> DefinitionPrinter::PrintVariable(
    std::span<const std::string> words, const Expr& value) {
  if (function_ == nullptr) return std::nullopt;
  const Expr* root = &value;
  while (!root->arguments.empty()) root = root->arguments[0].get();
  if (root->kind != Expr::Kind::kParameter) return std::nullopt;
  Term out = MakeParameter(root->place.slot);
  // The function's name may come before that of the parameter.
  const bool is_qualified = words.size() > 1 && (words[0] != out.word || root == &value);
  for (const std::string& field : words.subspan(is_qualified ? 2 : 1))
    out = SelectField(std::move(out), field);
  return out;
}

DefinitionPrinter::Term DefinitionPrinter::MakeParameter(int position) {
  if (function_ == nullptr || position >= function_->arguments_size()) return Fail();
  const catalog::Argument& input = function_->arguments(position);
  bool has_tables = false, is_hidden = input.name().empty();
  for (RangeTable* table = table_; table != nullptr; table = table->outer()) {
    for (const RangeEntry& entry : table->entries()) {
      has_tables = true;
      is_hidden =
          is_hidden || (entry.shown == function_->name() &&
                        std::ranges::count(entry.columns, input.name(), &RangeColumn::shown) > 0);
    }
  }
  return {.text = is_hidden
                      ? fmt::format("${}", position + 1)
                      : (has_tables ? Quoted(function_->name()) + "." : "") + Quoted(input.name()),
          .type = input.type(),
          .word = input.name()};
}

DefinitionPrinter::Outputs DefinitionPrinter::ExpandStar(const Node* node) {
  Outputs out;
  Name words;
  Term record;
  if (node->node_case == COT_NODE(COLUMN_REF)) {
    words = NameOf(COT_NODES(node->column_ref, fields));
  } else {
    const Nodes steps = COT_NODES(node->a_indirection, indirection);
    record = PrintSteps(Print(node->a_indirection->arg), steps.first(steps.size() - 1));
  }
  const auto print = [&](const VisibleColumn& one) {
    if (words.empty()) return SelectField(record, one.name);
    words.back() = one.name;
    if (std::optional<Term> field = PrintVariable(words, *one.value)) return std::move(*field);
    const RangeColumn* const column = FindColumn(*one.value, words);
    return column != nullptr ? MakeColumn(*column) : Fail();
  };
  for (const VisibleColumn& one : trace_.stars.at(node)) {
    // A policy's own table has no names for the columns that were added later.
    if (one.name.empty()) continue;
    out.push_back({.value = print(one), .name = one.name});
    out.back().value.type = one.value->type;
  }
  return out;
}

DefinitionPrinter::Term DefinitionPrinter::PrintSteps(Term value, Nodes steps, bool is_target) {
  const auto is_field = [](const Node* step) { return step->node_case != COT_NODE(A_INDICES); };
  while (!steps.empty()) {
    const Nodes subscripts(steps.begin(), std::ranges::find_if(steps, is_field));
    value = subscripts.empty()
                ? SelectField(std::move(value), std::string(WordOf(steps[0])), is_target)
                : PrintSubscripts(std::move(value), subscripts, is_target);
    steps = steps.subspan(std::max<std::size_t>(subscripts.size(), 1));
  }
  return value;
}

DefinitionPrinter::Term DefinitionPrinter::PrintSubscripts(Term value, Nodes subscripts,
                                                           bool is_target) {
  const Oid container = BaseOf(value.type);
  const bool has_keys = container == type_oid::kJsonb || container == type_oid::kHstore;
  const bool is_slice =
      std::ranges::any_of(subscripts, [](const Node* one) { return one->a_indices->is_slice; });
  const auto print = [&](const Node* index) {
    return index == nullptr
               ? ""
               : Typed(Print(index), has_keys ? type_oid::kText : type_oid::kInt4).text;
  };
  if (!is_target && value.form != Form::kColumn && value.form != Form::kField)
    value.text = "(" + value.text + ")";
  for (const Node* node : subscripts) {
    const PgQuery__AIndices& one = *node->a_indices;
    value.text += "[";
    if (is_slice) value.text += one.is_slice ? print(one.lidx) + ":" : "1:";
    value.text += print(one.uidx) + "]";
  }
  value.form = Form::kSubscript;
  value.type = container == type_oid::kHstore ? type_oid::kText
               : has_keys || is_slice         ? container
                                              : ElementOf(container);
  return value;
}

std::optional<Field> DefinitionPrinter::FindField(const Term& record, std::string_view name) const {
  const Oid type = BaseOf(record.type);
  if (const TablePtr relation = IsRowType(type) ? session_.catalog->FindRowType(type) : nullptr) {
    for (const CatalogNames::VisibleField& field : names_.FieldsOf(*relation)) {
      if (field.name == name)
        return relation->shape->fields()[static_cast<std::size_t>(field.position)];
    }
    return std::nullopt;
  }
  for (std::size_t i = 0; record.form == Form::kRow && i < record.parts.size(); ++i) {
    if (name == fmt::format("f{}", i + 1))
      return Field{std::string(name), record.parts[i].type, record.parts[i].modifier};
  }
  const RowShapePtr shape = binder_.FieldsOf(type, record.modifier);
  const int position = shape == nullptr ? -1 : shape->Find(name);
  if (position < 0) return std::nullopt;
  return shape->fields()[static_cast<std::size_t>(position)];
}

DefinitionPrinter::Term DefinitionPrinter::SelectField(Term record, const std::string& name,
                                                       bool is_target) {
  const std::optional<Field> field = FindField(record, name);
  if (record.form == Form::kWholeRow &&
      (record.type == type_oid::kRecord || record.entry->relation != nullptr)) {
    for (const RangeColumn& column : record.entry->columns) {
      if (record.type == type_oid::kRecord ? column.written == name
                                           : field && column.actual == field->name)
        return MakeColumn(column);
    }
  }
  if (!field && !ChooseFunction({.name = {name}, .types = {record.type}}, nullptr).types.empty())
    return MakeFieldCall(name, std::move(record));
  const bool is_bare = is_target || record.form == Form::kField || record.form == Form::kSubscript;
  // The fields of a row constructor within another one are not known here.
  const Field shown = field.value_or(Field{.name = name, .type = type_oid::kRecord});
  return {.text = (is_bare ? record.text : "(" + record.text + ")") + "." + Quoted(shown.name),
          .form = Form::kField,
          .type = shown.type,
          .modifier = shown.modifier};
}

}  // namespace coterie::sql
