// Names and $n that mean the variables of a routine.
#include <fmt/format.h>

#include <utility>
#include <vector>

#include "sql/bind/binder.h"

namespace coterie::sql {

namespace {

void NoteVariableTypes(const Expr& e, std::vector<Oid>* parameters) {
  if (e.kind == Expr::Kind::kParameter) {
    const auto slot = static_cast<std::size_t>(e.place.slot);
    if (parameters->size() <= slot) parameters->resize(slot + 1);
    (*parameters)[slot] = e.type;
  }
  for (const ExprPtr& argument : e.arguments) NoteVariableTypes(*argument, parameters);
}

std::vector<std::string_view> WordsBeforeStar(const PgQuery__ColumnRef& reference) {
  std::vector<std::string_view> words;
  for (const Node* node : COT_NODES(&reference, fields)) {
    if (node->node_case != COT_NODE(A_STAR)) words.push_back(WordOf(node));
  }
  return words;
}

bool IsMissingName(const SqlError& error) {
  return error.state == "42703" || error.state == "42P01";
}

SqlError AmbiguousVariable(const PgQuery__ColumnRef& reference) {
  const std::vector<std::string_view> words = WordsBeforeStar(reference);
  return {.state = "42702",
          .message = fmt::format("column reference \"{}{}\" is ambiguous", fmt::join(words, "."),
                                 words.size() < reference.n_fields ? ".*" : ""),
          .detail = "It could refer to either a PL/pgSQL variable or a table column."};
}

}  // namespace

ExprPtr Binder::AdoptVariable(ExprPtr value, int location) {
  NoteVariableTypes(*value, &parameters_);
  value->location = location;
  if (value->kind != Expr::Kind::kSlot) return value;
  // The argument of an inlined function is a column of the row around the function's query.
  int depth = 0;
  for (const QueryLevel* level = level_; level != nullptr && !level->arguments;
       level = level->outer) {
    ++depth;
  }
  Capture(depth, *value);
  return Deepened(value, depth);
}

SqlResult<ExprPtr> Binder::FindVariable(const PgQuery__ColumnRef& reference) {
  const std::vector<std::string_view> words = WordsBeforeStar(reference);
  if (words.empty()) return ExprPtr();
  SqlResult<Variables::Found> found = variables_->Find(words);
  if (!found) return std::unexpected(At(std::move(found.error()), reference.location));
  if (found->value == nullptr) return ExprPtr();
  ExprPtr value = AdoptVariable(std::move(found->value), reference.location);
  if (found->words < reference.n_fields && !IsComposite(value->type)) return ExprPtr();
  for (const std::string_view field : std::span(words).subspan(found->words)) {
    COT_ASSIGN(value, SelectField(std::move(value), field, reference.location));
  }
  return value;
}

SqlResult<ExprPtr> Binder::BindColumnOrVariable(const PgQuery__ColumnRef& reference) {
  if (variables_ == nullptr) return BindColumn(reference);
  const Variables::Conflict conflict = variables_->conflict();
  const bool has_columns =
      level_ != nullptr && (!level_->sources.empty() || level_->outer != nullptr);
  if (conflict == Variables::Conflict::kUseVariable || !has_columns) {
    COT_ASSIGN(ExprPtr variable, FindVariable(reference));
    if (variable != nullptr) return variable;
    return BindColumn(reference);
  }
  SqlResult<ExprPtr> column = BindColumn(reference);
  if (column ? conflict == Variables::Conflict::kUseColumn : !IsMissingName(column.error()))
    return column;
  SqlResult<ExprPtr> variable = FindVariable(reference);
  if (variable ? *variable == nullptr : column.has_value()) return column;
  if (!column) return variable;
  return std::unexpected(At(AmbiguousVariable(reference), reference.location));
}

SqlResult<ExprPtr> Binder::BindParameterOrVariable(const PgQuery__ParamRef& parameter) {
  if (variables_ == nullptr) return BindParameter(parameter);
  SqlResult<ExprPtr> value = variables_->FindNumbered(parameter.number);
  if (!value) return std::unexpected(At(std::move(value.error()), parameter.location));
  if (*value != nullptr) return AdoptVariable(std::move(*value), parameter.location);
  return Refuse("42P02", fmt::format("there is no parameter ${}", parameter.number),
                parameter.location);
}

SqlStatus Binder::ExpandStarOrVariable(const PgQuery__ColumnRef& reference,
                                       std::vector<Target>* out) {
  if (variables_ == nullptr || reference.n_fields == 1) return ExpandStar(reference, out);
  const Variables::Conflict conflict = variables_->conflict();
  std::vector<Target> targets;
  SqlStatus columns = ExpandStar(reference, &targets);
  if (!columns && !IsMissingName(columns.error())) return columns;
  ExprPtr record;
  if (!columns || conflict != Variables::Conflict::kUseColumn) {
    SqlResult<ExprPtr> variable = FindVariable(reference);
    if (!variable && !columns) return std::unexpected(std::move(variable.error()));
    record = variable.value_or(nullptr);
  }
  if (record == nullptr && !columns) return columns;
  if (record != nullptr) {
    if (columns && conflict == Variables::Conflict::kError)
      return std::unexpected(At(AmbiguousVariable(reference), reference.location));
    COT_ASSIGN(targets, ExpandFields(std::move(record)));
  }
  std::ranges::move(targets, std::back_inserter(*out));
  return {};
}

}  // namespace coterie::sql
