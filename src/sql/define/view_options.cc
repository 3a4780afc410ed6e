#include "sql/define/view_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>

#include "sql/bind/write_target.h"
#include "sql/catalog/view_options.h"
#include "sql/types/texts.h"
#include "sql/types/type.h"

namespace coterie::sql {
namespace {

void NoteWhetherBarrier(catalog::Relation* view) {
  view->set_mergeable(!IsViewOptionOn(*view, kSecurityBarrier));
}

std::string ViewOptionValue(const Node* value) {
  if (value == nullptr) return "true";
  if (value->node_case == COT_NODE(INTEGER)) return std::to_string(value->integer->ival);
  if (value->node_case == COT_NODE(TYPE_NAME))
    return std::string(LastWord(COT_NODES(value->type_name, names)));
  return std::string(WordOf(value));
}

void EraseViewOption(std::string_view name, catalog::Relation* view) {
  auto& all = *view->mutable_options();
  const std::string prefix = fmt::format("{}=", name);
  const auto found = std::find_if(all.begin(), all.end(),
                                  [&](const std::string& one) { return one.starts_with(prefix); });
  if (found != all.end()) all.erase(found);
}

SqlStatus AddCheckOption(std::string_view value, catalog::Relation* view) {
  if (value != "local" && value != "cascaded") {
    return Refuse("22023",
                  fmt::format("invalid value for enum option \"{}\": {}", kCheckOption, value));
  }
  EraseViewOption(kCheckOption, view);
  view->add_options(fmt::format("{}={}", kCheckOption, value));
  return {};
}

}  // namespace

SqlStatus SetViewOptions(Nodes options, catalog::Relation* view) {
  for (const Node* node : options) {
    const std::string_view name = node->def_elem->defname;
    const std::string value = ViewOptionValue(node->def_elem->arg);
    if (name == kCheckOption) {
      COT_TRY(AddCheckOption(ToLower(value), view));
      continue;
    }
    const SqlResult<Datum> on = FromText(type_oid::kBool, -1, value, {});
    if (!on) {
      return Refuse("22023",
                    fmt::format("invalid value for boolean option \"{}\": {}", name, value));
    }
    EraseViewOption(name, view);
    view->add_options(fmt::format("{}={}", name, value));
    if (name == kSecurityBarrier) NoteWhetherBarrier(view);
  }
  return {};
}

SqlStatus ReplaceViewOptions(Nodes options, catalog::Relation* view) {
  view->clear_options();
  NoteWhetherBarrier(view);
  return SetViewOptions(options, view);
}

void ResetViewOptions(Nodes options, catalog::Relation* view) {
  for (const Node* node : options) {
    const std::string_view name = node->def_elem->defname;
    if (*node->def_elem->defnamespace != '\0') continue;
    EraseViewOption(name, view);
    if (name == kSecurityBarrier) NoteWhetherBarrier(view);
  }
}

SqlStatus SetCheckOption(PgQuery__ViewCheckOption option, SessionState& session,
                         catalog::Relation* view) {
  if (option > PG_QUERY__VIEW_CHECK_OPTION__NO_CHECK_OPTION) {
    const bool local = option == PG_QUERY__VIEW_CHECK_OPTION__LOCAL_CHECK_OPTION;
    COT_TRY(AddCheckOption(local ? "local" : "cascaded", view));
  }
  return CheckCheckOption(session, *view);
}

SqlStatus CheckCheckOption(SessionState& session, const catalog::Relation& view) {
  if (CheckOptionOf(view).empty()) return {};
  Binder binder(session, {}, {});
  binder.BypassSecurity();
  std::optional<std::string> reason =
      WriteTarget(binder).WhyNotThrough(std::make_shared<const Table>(view));
  if (!reason) return {};
  return std::unexpected(
      SqlError{.state = "0A000",
               .message = "WITH CHECK OPTION is supported only on automatically updatable views",
               .hint = std::move(*reason)});
}

}  // namespace coterie::sql
