#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "sql/parse/parser.h"
#include "sql/print/definitions.h"
#include "sql/run/execution.h"
#include "sql/state/actor.h"
#include "sql/system/system_security.h"
#include "sql/types/arrays.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

Datum ShownPolicyText(const TablePtr& table, const catalog::PolicyExpression& expression,
                      Execution& x) {
  return expression.text().empty() ? Datum() : Text(ShownPolicy(table, expression, x.session));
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
      const Datum condition = ShownPolicyText(table, policy.condition(), x);
      const Datum check = ShownPolicyText(table, policy.check(), x);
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
