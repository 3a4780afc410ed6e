#include "sql/logical/session_effects.h"

#include <algorithm>
#include <cctype>
#include <string_view>
#include <utility>

#include "sql/expr/routine_call.h"
#include "sql/expr/type_checks.h"

namespace coterie::sql {

namespace {

std::string LowerAsciiOf(std::string text) {
  for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return text;
}

/// NULL unless it is a constant.
Datum FirstConstantArgument(const Expr& call) {
  const bool is_known = !call.arguments.empty() && call.arguments[0]->kind == Expr::Kind::kConstant;
  return is_known ? call.arguments[0]->value : Datum();
}

/// Whether casts and built-in functions read the setting without naming it.
bool IsCallSetting(std::string_view name) {
  constexpr std::string_view kNames[] = {
      "bytea_output",       "datestyle",     "default_text_search_config",
      "extra_float_digits", "intervalstyle", "timezone"};
  return name.starts_with("pg_trgm.") || std::ranges::count(kNames, name) > 0;
}

bool MayShareName(const std::set<std::string>& a, const std::set<std::string>& b) {
  return !b.empty() && std::ranges::any_of(a, [&b](const std::string& name) {
    return name.empty() || b.contains(name) || b.contains("");
  });
}

}  // namespace

void SessionEffects::Add(std::span<const ExprPtr> expressions) {
  for (const ExprPtr& e : expressions) {
    if (e == nullptr) continue;
    if (e->routine != nullptr) {
      Add(*e->routine->function);
    } else if (e->session != nullptr) {
      AddBuiltInCall(*e);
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
  // A statement may have many calls, so a longer body is assumed to name everything.
  constexpr std::size_t kSearchedBytesMax = 16U << 10U;
  if (function.volatility() == "i") return;
  std::string body = function.body().substr(0, kSearchedBytesMax);
  for (const catalog::Function::Statement& one : function.statements())
    body.append(one.text(), 0, kSearchedBytesMax - body.size());
  body = LowerAsciiOf(std::move(body));
  const auto names = [&body](std::string_view name) {
    return body.size() == kSearchedBytesMax || body.contains(name);
  };
  if (names("currval") || names("lastval")) sequences_.read.emplace();
  if (names("nextval") || names("setval") || names("insert")) sequences_.changed.emplace();
  if (names("current_setting")) settings_.read.emplace();
  if (names("set_config") || names("set local")) settings_.changed.emplace();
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
        .insert(setting.is_text() ? LowerAsciiOf(setting.text()) : "");
  }
}

bool SessionEffects::DependsOn(const SessionEffects& other) const {
  return MayShareName(sequences_.read, other.sequences_.changed) ||
         MayShareName(settings_.read, other.settings_.changed) ||
         std::ranges::any_of(other.settings_.changed, IsCallSetting);
}

}  // namespace coterie::sql
