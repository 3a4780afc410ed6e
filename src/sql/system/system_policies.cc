#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "sql/catalog/shown_text.h"
#include "sql/parse/parser.h"
#include "sql/run/execution.h"
#include "sql/state/actor.h"
#include "sql/system/system_security.h"
#include "sql/types/arrays.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// The length of the qualified name with which the text begins.
std::size_t LengthOfColumnName(std::string_view text) {
  bool quoted = false;
  const auto end = std::ranges::find_if(text, [&quoted](unsigned char c) {
    quoted = quoted != (c == '"');
    return !quoted && c != '"' && c != '.' && c != '_' && c != '$' && c < 0x80 &&
           std::isalnum(c) == 0;
  });
  return static_cast<std::size_t>(end - text.begin());
}

/// Writes the present names of the table and its columns where the text has former ones.
void FollowRenames(const Table& table, catalog::PolicyExpression* expression) {
  std::string& text = *expression->mutable_text();
  const auto& old_names = expression->column_names();
  for (const std::uint32_t offset : std::views::reverse(expression->offsets())) {
    const std::size_t length = LengthOfColumnName(std::string_view(text).substr(offset));
    const SqlResult<std::vector<std::string>> words = SplitName(text.substr(offset, length));
    const auto column = words ? std::ranges::find(old_names, words->back()) : old_names.end();
    if (column == old_names.end()) continue;
    const std::string& name =
        table.stored.columns(static_cast<int>(column - old_names.begin())).name();
    if (name == *column && (words->size() == 1 || table.name() == expression->table_name()))
      continue;
    // The new name alone might mean a column of a subquery.
    const std::string now = Quoted(table.name()) + "." + Quoted(name);
    text.replace(offset, length, now);
    for (catalog::Bindings::Name& bound : *expression->mutable_bindings()->mutable_names()) {
      for (std::uint32_t& at : *bound.mutable_offsets()) {
        if (at > offset) at = static_cast<std::uint32_t>(at + now.size() - length);
      }
    }
  }
}

Datum ShownPolicyText(const Table& table, catalog::PolicyExpression expression,
                      const Catalog& catalog, const Execution& x) {
  if (expression.text().empty()) return {};
  const SqlResult<Parsed> parsed = ParseExpression(expression.text());
  const auto kind = parsed ? parsed->statement->node_case : COT_NODE(A_EXPR);
  const bool is_operand =
      kind == COT_NODE(A_CONST) || kind == COT_NODE(COLUMN_REF) || kind == COT_NODE(FUNC_CALL);
  FollowRenames(table, &expression);
  const std::string text =
      ShownText(expression.text(), expression.bindings(), catalog, *x.context()->names);
  return Text(is_operand ? text : "(" + text + ")");
}

}  // namespace

void FillPolicies(const Catalog& catalog, Execution& x, Rows& rows) {
  for (const TablePtr& table : rows.Relations(catalog)) {
    for (const catalog::Policy& policy : table->stored.policies()) {
      std::vector<Oid> oids;
      std::set<std::string> names;
      for (const RoleId role : policy.roles()) {
        std::string name = role == kPublicRoleId ? "public" : RoleNameOf(x.session, role);
        if (name.empty()) continue;
        oids.push_back(ShownRoleOid(x.session, role));
        names.insert(std::move(name));
      }
      // It applies to nobody any more. A dump needs some role, and policies never limit this one.
      if (oids.empty()) {
        oids.push_back(kBootstrapRole);
        names.insert(RoleNameOf(x.session, kBootstrapRole));
      }
      Row roles;
      for (const std::string& name : names) roles.push_back(Text(name));
      const std::size_t command = privilege::kLetters.find(policy.command());
      const Datum condition = ShownPolicyText(*table, policy.condition(), catalog, x);
      const Datum check = ShownPolicyText(*table, policy.check(), catalog, x);
      rows.Add(
          {{"oid", Number(policy.oid())},
           {"polname", Text(policy.name())},
           {"polrelid", Number(table->oid())},
           {"polcmd", Letter(policy.command()[0])},
           {"polpermissive", Datum(!policy.restrictive())},
           {"polroles", NumberArray(type_oid::kOid, oids)},
           {"polqual", condition},
           {"polwithcheck", check},
           {"schemaname", Text(catalog.SchemaName(table->stored.schema()))},
           {"tablename", Text(table->name())},
           {"policyname", Text(policy.name())},
           {"permissive", Text(policy.restrictive() ? "RESTRICTIVE" : "PERMISSIVE")},
           {"roles", ArrayOf(type_oid::kName, std::move(roles))},
           {"cmd",
            Text(command == std::string_view::npos ? "ALL" : ToUpper(privilege::kWords[command]))},
           {"qual", condition},
           {"with_check", check}});
    }
  }
}

}  // namespace coterie::sql
