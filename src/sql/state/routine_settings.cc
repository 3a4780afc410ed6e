#include "sql/state/routine_settings.h"

#include <fmt/format.h>

#include <ranges>
#include <utility>

#include "base/status.h"
#include "sql/catalog/names.h"
#include "sql/types/reals.h"

namespace coterie::sql {

SqlResult<std::string> ValueOfSet(std::string_view name, Nodes arguments) {
  const bool of_names = IsWord(name, "search_path");
  if (arguments.size() > 1 && !of_names && !IsWord(name, "datestyle")) {
    return Refuse("22023", fmt::format("SET {} takes only one argument", name));
  }
  std::string out;
  for (const Node* node : arguments) {
    // The grammar allows a cast only in SET TIME ZONE INTERVAL '...'.
    if (node->node_case == COT_NODE(TYPE_CAST)) {
      COT_ASSIGN(const std::string text, ValueOfSet(name, Nodes(&node->type_cast->arg, 1)));
      const bool hours = node->type_cast->type_name->n_typmods > 0 && RealFromText(text, false);
      return hours ? text : fmt::format("INTERVAL '{}'", text);
    }
    if (node->node_case != COT_NODE(A_CONST))
      return Refuse("0A000", "only constants are supported as values of settings");
    const PgQuery__AConst& value = *node->a_const;
    if (!out.empty()) out += ", ";
    if (value.val_case == PG_QUERY__A__CONST__VAL_IVAL) out += std::to_string(value.ival->ival);
    if (value.val_case == PG_QUERY__A__CONST__VAL_FVAL) out += value.fval->fval;
    if (value.val_case == PG_QUERY__A__CONST__VAL_BOOLVAL)
      out += value.boolval->boolval ? "on" : "off";
    if (value.val_case == PG_QUERY__A__CONST__VAL_SVAL) {
      out += of_names ? Quoted(value.sval->sval) : std::string(value.sval->sval);
    }
  }
  return out;
}

RoutineSettings::~RoutineSettings() {
  for (Settings::Saved& one : std::views::reverse(saved_)) settings_.Restore(std::move(one));
}

SqlStatus RoutineSettings::Apply(const catalog::Function& function) {
  for (const catalog::Function::Setting& one : function.settings()) {
    COT_ASSIGN(Settings::Saved saved, settings_.Override(one.name(), one.value()));
    saved_.push_back(std::move(saved));
  }
  return {};
}

}  // namespace coterie::sql
