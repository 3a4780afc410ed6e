#include "sql/logical/session_effects.h"

#include <algorithm>
#include <cctype>
#include <string_view>
#include <utility>

#include "base/user_text.h"
#include "sql/catalog/triggers.h"
#include "sql/expr/routine_call.h"
#include "sql/expr/type_checks.h"
#include "sql/guard.h"

namespace coterie::sql {

namespace {

/// NULL unless it is a constant.
Datum FirstConstantArgument(const Expr& call) {
  const bool is_known = !call.arguments.empty() && call.arguments[0]->kind == Expr::Kind::kConstant;
  return is_known ? call.arguments[0]->value : Datum();
}

/// Whether casts and built-in functions read the setting without naming it.
bool IsCallSetting(std::string_view name) {
  constexpr std::string_view kNames[] = {
      "bytea_output",       "datestyle",     "default_text_search_config",
      "extra_float_digits", "intervalstyle", "quote_all_identifiers",
      "search_path",        "timezone"};
  return name.starts_with("pg_trgm.") || std::ranges::count(kNames, name) > 0;
}

bool MayShareName(const std::set<std::string>& a, const std::set<std::string>& b) {
  return !b.empty() && std::ranges::any_of(a, [&b](const std::string& name) {
    return name.empty() || b.contains(name) || b.contains("");
  });
}

/// The identifiers and operators of a text, also within its literals, which may be executed.
std::set<std::string> PossibleNamesIn(std::string_view text) {
  const auto class_of = [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0 || c == '_' || byte >= 0x80) return 'w';
    return std::string_view("+-*/<>=~!@#%^&|`?").contains(c) ? 'o' : ' ';
  };
  std::set<std::string> names;
  for (std::size_t at = 0, end = 1; at < text.size(); at = end++) {
    if (text[at] == '"') names.emplace(text.substr(end, text.find('"', end) - end));
    const char kind = class_of(text[at]);
    if (kind == ' ') continue;
    while (end < text.size() && class_of(text[end]) == kind) ++end;
    names.insert(user_text::Lowercase(text.substr(at, end - at)));
  }
  return names;
}

}  // namespace

void SessionEffects::Add(std::span<const ExprPtr> expressions) {
  for (const ExprPtr& e : expressions) {
    if (e == nullptr) continue;
    if (e->routine != nullptr) {
      Add(*e->routine->function);
    } else if (e->session != nullptr) {
      AddBuiltInCall(*e);
      // A streamed call checks the domains of its columns.
      for (std::size_t i = 0; e->checks != nullptr && i < e->checks->fields.size(); ++i) {
        for (const TypeChecks::Constraint& one : e->checks->fields[i].second->constraints)
          Add(one.holds);
      }
    } else if (e->checks != nullptr) {
      for (const TypeChecks::Constraint& one : e->checks->constraints) Add(one.holds);
    } else if (e->query != nullptr) {
      Add(*e->query->root);
    }
    Add(e->arguments);
  }
}

void SessionEffects::Add(const logical::Node& tree) {
  ForEachExpression(tree, [this](const ExprPtr& e) { Add(std::span(&e, 1)); });
  for (const logical::NodePtr& input : tree.inputs) Add(*input);
}

void SessionEffects::Add(const catalog::Function& function) {
  if (function.implementation() != 0)
    return AddObject(function.implementation(), /*may_write=*/true);
  // IMMUTABLE is not trusted: programs declare it falsely, to use a function in an index.
  if (function.extension() != 0 || !seen_.insert(function.oid()).second) return;
  const bool may_write = function.volatility() == "v";
  if (function.statements().empty()) AddText(function.body(), {}, may_write);
  for (const catalog::Function::Statement& one : function.statements())
    AddText(one.text(), one.bindings(), may_write);
}

void SessionEffects::AddOwnRules(const Table& descendant) {
  for (const catalog::Check& check : descendant.stored.checks()) {
    if (!check.only_inherited()) AddText(check.expression(), check.bindings(), /*may_write=*/false);
  }
  for (const catalog::Trigger& trigger : descendant.stored.triggers()) {
    if (trigger.parent() != 0 || !IsForRows(trigger)) continue;
    AddText(trigger.condition(), trigger.bindings(), /*may_write=*/false);
    if ((trigger.type() & trigger_type::kBefore) != 0)
      AddObject(trigger.function(), /*may_write=*/true);
  }
}

void SessionEffects::AddObject(Oid oid, bool may_write) {
  if (const FunctionPtr function = catalog_->FindFunction(oid)) return Add(*function);
  const TablePtr table = oid < kFirstUserOid ? nullptr : catalog_->Find(oid);
  if (table == nullptr || (table->is_table() && !may_write) || !seen_.insert(oid).second) return;
  if (!table->is_table()) AddText(table->stored.query(), table->stored.bindings(), may_write);
  if (!may_write) return;
  for (const catalog::Column& column : table->stored.columns()) {
    if (column.sequence() == 0)
      AddText(column.default_text(), column.bindings(), /*may_write=*/false);
  }
  for (const catalog::Check& check : table->stored.checks())
    AddText(check.expression(), check.bindings(), /*may_write=*/false);
  for (const catalog::Trigger& trigger : table->stored.triggers())
    AddObject(trigger.function(), may_write);
}

void SessionEffects::AddText(std::string_view text, const catalog::Bindings& bindings,
                             bool may_write) {
  // A statement may have many calls, so any further text is assumed to name everything.
  constexpr std::size_t kSearchedBytesMax = 32U << 10U;
  searched_bytes_ += text.size();
  const bool gives_up = searched_bytes_ > kSearchedBytesMax || !HasStack();
  const std::set<std::string> words = PossibleNamesIn(gives_up ? "" : text);
  // EXECUTE can compute any name.
  const bool names_all = gives_up || words.contains("execute");
  const auto names = [&](const char* name) { return names_all || words.contains(name); };
  if (names("currval") || names("lastval")) sequences_.read.emplace();
  if (names("nextval") || names("setval") || (may_write && names("insert")))
    sequences_.changed.emplace();
  if (names("current_setting") || names("show")) settings_.read.emplace();
  if (names("set_config") || (may_write && names("set"))) settings_.changed.emplace();
  if (gives_up) return;
  for (const catalog::Bindings::Name& name : bindings.names()) AddObject(name.oid(), may_write);
  for (const std::string& word : words) {
    for (const FunctionPtr& function : catalog_->FunctionsNamed(word)) Add(*function);
    for (const TablePtr& table : catalog_->TablesNamed(word)) AddObject(table->oid(), may_write);
  }
}

void SessionEffects::AddBuiltInCall(const Expr& call) {
  const std::string_view name = call.session->name;
  const bool advances = name == "nextval" || name == "setval";
  if (advances || name == "currval" || name == "lastval") {
    const Datum oid = FirstConstantArgument(call);
    (advances ? sequences_.changed : sequences_.read)
        .insert(oid.is_integer() ? std::to_string(oid.integer()) : "");
  } else if (name == "set_limit") {
    settings_.changed.emplace("pg_trgm.similarity_threshold");
  } else if (name == "set_config" || name == "current_setting") {
    const Datum setting = FirstConstantArgument(call);
    (name == "set_config" ? settings_.changed : settings_.read)
        .insert(setting.is_text() ? user_text::Lowercase(setting.text()) : "");
  }
}

bool SessionEffects::DependsOn(const SessionEffects& other) const {
  return MayShareName(sequences_.read, other.sequences_.changed) ||
         MayShareName(settings_.read, other.settings_.changed) ||
         std::ranges::any_of(other.settings_.changed, IsCallSetting);
}

}  // namespace coterie::sql
