#include "import/postgres/database.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace coterie::cli::postgres {
namespace {

constexpr const char* kDatabaseOwner = R"(
SELECT datdba::regrole, datacl IS NOT NULL FROM pg_database WHERE datname = current_database())";

/// The owner's own privileges come with the database.
constexpr const char* kDatabaseGrants = R"(
SELECT a.privilege_type, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END,
       a.is_grantable
FROM pg_database d, aclexplode(d.datacl) a
WHERE datname = current_database() AND a.grantee <> d.datdba ORDER BY 2, 1, 3)";

constexpr const char* kDatabaseSettings = R"(
SELECT CASE WHEN setrole <> 0 THEN setrole::regrole::text END, split_part(one, '=', 1),
       substr(one, strpos(one, '=') + 1)
FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase, unnest(s.setconfig) one
WHERE datname = current_database() ORDER BY 1, 2)";

/// The columns differ between versions. The provider `b` sorts by code points.
constexpr const char* kDatabaseLocale = R"(
SELECT coalesce(j ->> 'datlocprovider', 'c'), j ->> 'datcollate', j ->> 'datctype',
       coalesce(j ->> 'datlocale', j ->> 'daticulocale'), j ->> 'daticurules',
       replace(substring(j ->> 'datcollate' FROM '^([a-z]{2,3}(?:_[A-Z]{2})?)(?:[.]|$)'), '_', '-')
FROM (SELECT to_jsonb(d) AS j FROM pg_database d WHERE datname = current_database()) s)";

/// The roles that the database names; pg_shdepend leaves out the first superuser. The last column
/// tells whether others act with the role's rights, through a function or past a policy.
constexpr const char* kNamedRoles = R"(
WITH d AS (SELECT oid, datdba FROM pg_database WHERE datname = current_database()),
named(role) AS (
  SELECT refobjid FROM pg_shdepend s, d
  WHERE refclassid = 'pg_authid'::regclass
    AND (s.dbid = d.oid OR (classid = 'pg_database'::regclass AND objid = d.oid))
  UNION SELECT datdba FROM d
  UNION SELECT setrole FROM pg_db_role_setting s, d WHERE setdatabase = d.oid
  UNION SELECT relowner FROM pg_class WHERE oid >= 16384 AND relpersistence <> 't'
  UNION SELECT proowner FROM pg_proc WHERE oid >= 16384
  UNION SELECT typowner FROM pg_type WHERE oid >= 16384
  UNION SELECT nspowner FROM pg_namespace WHERE oid >= 16384 AND nspname !~ '^pg_')
SELECT rolname, quote_ident(rolname), rolsuper, rolbypassrls,
       concat(CASE WHEN rolcanlogin THEN ' LOGIN' END, CASE WHEN rolsuper THEN ' SUPERUSER' END,
              CASE WHEN rolbypassrls THEN ' BYPASSRLS' END,
              CASE WHEN NOT rolinherit THEN ' NOINHERIT' END),
       EXISTS (SELECT FROM pg_proc WHERE proowner = r.oid AND prosecdef)
       OR (EXISTS (SELECT FROM pg_class WHERE relowner = r.oid AND relkind IN ('v', 'm'))
           AND EXISTS (SELECT FROM pg_class WHERE relrowsecurity))
FROM pg_roles r WHERE oid IN (SELECT role FROM named) AND rolname !~ '^pg_' ORDER BY 1)";

constexpr const char* kMemberships = R"(
SELECT DISTINCT g.rolname, m.rolname, format('GRANT %I TO %I', g.rolname, m.rolname)
FROM pg_auth_members a JOIN pg_roles g ON g.oid = a.roleid JOIN pg_roles m ON m.oid = a.member
WHERE coalesce(to_jsonb(a) ->> 'inherit_option', 'true') = 'true' ORDER BY 1, 2)";

struct TextOrder {
  bool by_bytes = false;
  bool c_ctype = false;
  std::string icu{};  ///< "": no ICU locale corresponds to it
  std::string shown{};
};

PgResult<TextOrder> TextOrderOf(PgConnection& server) {
  COT_ASSIGN(const auto rows, server.Query(kDatabaseLocale));
  const std::vector<std::string>& row = rows[0];
  if (row[0] == "i") return TextOrder{.icu = row[4].empty() ? row[3] : "", .shown = row[3]};
  const auto is_c = [](const std::string& name) { return name == "C" || name == "POSIX"; };
  if (row[0] == "b") return TextOrder{.by_bytes = true, .c_ctype = is_c(row[3]), .shown = "bytes"};
  if (is_c(row[1]) || row[1].starts_with("C."))
    return TextOrder{.by_bytes = true, .c_ctype = is_c(row[2]), .shown = "bytes"};
  return TextOrder{.icu = row[5], .shown = row[1]};
}

bool IsSameIcuLocale(std::string a, std::string b) {
  std::ranges::replace(a, '_', '-');
  std::ranges::replace(b, '_', '-');
  return !a.empty() && a == b;
}

std::string SettingStatement(const std::string& target, const std::string& role,
                             const std::string& name, const std::string& value) {
  const std::string alter = role.empty()
                                ? "ALTER DATABASE " + target
                                : fmt::format("ALTER ROLE {} IN DATABASE {}", role, target);
  if (name != "search_path")
    return fmt::format("{} SET {} = {};", alter, QuoteName(name), QuoteText(value));
  // A literal would be one schema's name, and the list must not become part of a statement.
  return fmt::format(
      "SELECT pg_catalog.set_config('search_path', {}, true); {} SET search_path FROM CURRENT; "
      "SET search_path = '';",
      QuoteText(value), alter);
}

}  // namespace

PgResult<std::vector<Definition>> DefineDatabase(PgConnection& source, const std::string& target) {
  const std::string name = QuoteName(target);
  COT_ASSIGN(const auto owner, source.Query(kDatabaseOwner));
  std::string access = fmt::format("ALTER DATABASE {} OWNER TO {};", name, owner[0][0]);
  if (owner[0][1] == "t") access += fmt::format(" REVOKE ALL ON DATABASE {} FROM PUBLIC;", name);
  COT_ASSIGN(const auto grants, source.Query(kDatabaseGrants));
  for (const std::vector<std::string>& row : grants) {
    access += fmt::format(" GRANT {} ON DATABASE {} TO {}{};", row[0], name, row[1],
                          row[2] == "t" ? " WITH GRANT OPTION" : "");
  }
  std::vector<Definition> out{{.name = "DATABASE " + target, .sql = std::move(access)}};
  COT_ASSIGN(const auto settings, source.Query(kDatabaseSettings));
  for (const std::vector<std::string>& row : settings) {
    out.push_back({.name = "SETTING " + row[1] + (row[0].empty() ? "" : " of " + row[0]),
                   .sql = SettingStatement(name, row[0], row[1], row[2])});
  }
  return out;
}

PgResult<std::string> LocaleOptionsOf(PgConnection& source) {
  COT_ASSIGN(const TextOrder order, TextOrderOf(source));
  if (order.c_ctype) return std::string(" TEMPLATE template0 LOCALE 'C'");
  if (order.icu.empty()) return std::string();
  return " TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE " + QuoteText(order.icu);
}

PgResult<std::string> FindLocaleObstacle(PgConnection& source, PgConnection& target) {
  COT_ASSIGN(const TextOrder theirs, TextOrderOf(source));
  COT_ASSIGN(const TextOrder ours, TextOrderOf(target));
  if (theirs.by_bytes ? ours.by_bytes : IsSameIcuLocale(theirs.icu, ours.icu)) return std::string();
  const bool can_create = theirs.by_bytes || !theirs.icu.empty();
  return fmt::format("the source sorts text by {}, and the target by {}. {} --ignore-locale",
                     theirs.shown, ours.shown,
                     can_create ? "Import into a new database, or add"
                                : "Create the target with the nearest ICU locale, and add");
}

PgResult<RoleObstacles> FindRoleObstacles(PgConnection& source, PgConnection& target) {
  COT_ASSIGN(const auto named, source.Query(kNamedRoles));
  COT_ASSIGN(const auto rows, target.Query("SELECT rolname, rolsuper, rolbypassrls FROM pg_roles"));
  std::map<std::string, std::vector<std::string>> here;
  for (const std::vector<std::string>& row : rows) here[row[0]] = row;
  RoleObstacles out;
  std::set<std::string> used;
  for (const std::vector<std::string>& role : named) {
    used.insert(role[0]);
    const auto found = here.find(role[0]);
    if (found == here.end()) {
      out.missing.push_back(role[0]);
      out.lines.push_back(fmt::format("ROLE {0}: it does not exist. Run here: CREATE ROLE {0}{1}",
                                      role[1], role[4]));
    } else if (role[5] == "t" && role[2] != "t" &&
               (found->second[1] == "t" || (found->second[2] == "t" && role[3] != "t"))) {
      out.lines.push_back(fmt::format(
          "ROLE {}: its views or functions would have more rights, because it has SUPERUSER or "
          "BYPASSRLS only here. Remove that, or give them another owner at the source",
          role[1]));
    }
  }
  // Without its membership, a role would escape the restrictive policies of the group.
  COT_ASSIGN(const auto theirs, source.Query(kMemberships));
  COT_ASSIGN(const auto ours, target.Query(kMemberships));
  const std::set<std::vector<std::string>> granted(ours.begin(), ours.end());
  for (const std::vector<std::string>& row : theirs) {
    const auto member = here.find(row[1]);
    const bool is_needed = member != here.end() ? member->second[1] != "t" : used.contains(row[1]);
    if (is_needed && used.contains(row[0]) && !granted.contains(row))
      out.lines.push_back(fmt::format("ROLE {}: it lacks a role. Run here: {}", row[1], row[2]));
  }
  return out;
}

}  // namespace coterie::cli::postgres
