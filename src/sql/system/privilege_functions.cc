#include "sql/system/privilege_functions.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>
#include <ranges>
#include <string>
#include <utility>

#include "access/rights.h"
#include "node/access/access_control.h"
#include "sql/run/execution.h"
#include "sql/state/rights.h"
#include "sql/system/system_rows.h"
#include "sql/types/reals.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

/// A call ([user,] object..., privileges), in which users and objects are names or OIDs.
struct Inquiry {
  Execution& x;
  std::string user;
  RightsPtr rights;  ///< null: a superuser's
  std::span<const Datum> objects;
  std::string_view privileges;
};

struct NamedPrivilege {
  std::string_view word;
  Privileges bits;
};

/// The bits of the privileges in the list. One WITH GRANT OPTION counts only for a user who may
/// grant. Error: 22023.
SqlResult<Privileges> WantedBy(const Inquiry& in, std::initializer_list<NamedPrivilege> known) {
  Privileges wanted = 0;
  for (const auto part : std::views::split(in.privileges, ',')) {
    const std::string_view given = Trimmed(std::string_view(part));
    std::string word = ToLower(given);
    const bool of_role = known.begin()->word == "member";
    const bool option =
        word.ends_with(" with grant option") || (of_role && word.ends_with(" with admin option"));
    if (option) word.resize(word.rfind(" with "));
    const auto* const found = std::ranges::find(known, word, &NamedPrivilege::word);
    if (found == known.end())
      return Refuse("22023", fmt::format("unrecognized privilege type: \"{}\"", given));
    if (!option || in.rights == nullptr || in.rights->administers()) wanted |= found->bits;
  }
  if (in.privileges.empty()) return Refuse("22023", "unrecognized privilege type: \"\"");
  return wanted;
}

/// Null: there is none with that OID. Error: 42P01.
SqlResult<TablePtr> RelationOf(const Inquiry& in) {
  const Datum& named = in.objects[0];
  Oid oid = named.is_integer() ? static_cast<Oid>(named.integer()) : 0;
  if (named.is_text()) {
    COT_ASSIGN(oid, in.x.call.style.names->Find(type_oid::kRegclass, named.text()));
  }
  const Catalog& catalog = *in.x.session.catalog;
  if (TablePtr table = catalog.Find(oid)) return table;
  for (const auto& [name, view] : InformationViews()) {
    if (view->oid() == oid) return view;
  }
  return catalog.FindIndex(oid).table;
}

Datum HasOnRelation(const Inquiry& in, const TablePtr& relation, Privileges wanted) {
  if (relation == nullptr) return {};
  return Datum(HasAnyPrivilege(in.x.session, in.rights.get(), *relation, wanted));
}

SqlResult<Datum> HasTablePrivilege(const Inquiry& in) {
  COT_ASSIGN(const TablePtr table, RelationOf(in));
  const auto of = [](std::string_view word) {
    return NamedPrivilege{word, privilege::Named(word)};
  };
  COT_ASSIGN(const Privileges wanted,
             WantedBy(in, {of("select"), of("insert"), of("update"), of("delete"), of("truncate"),
                           of("references"), of("trigger")}));
  return HasOnRelation(in, table, wanted);
}

/// There are no grants on columns, so those on the table decide.
SqlResult<Datum> HasColumnPrivilege(const Inquiry& in) {
  COT_ASSIGN(TablePtr table, RelationOf(in));
  // The columns of information_schema's views are known only once they are bound.
  if (table != nullptr && in.objects.size() > 1 && table->stored.schema() != kInformationSchema) {
    const Datum& column = in.objects[1];
    if (column.is_text() && table->ColumnOf(column.text()) < 0) {
      return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist",
                                         column.text(), table->name()));
    }
    if (column.is_integer() &&
        (column.integer() < 1 || column.integer() > table->stored.columns_size() ||
         table->stored.columns(static_cast<int>(column.integer()) - 1).dropped())) {
      table = nullptr;
    }
  }
  const auto of = [](std::string_view word) {
    return NamedPrivilege{word, privilege::Named(word)};
  };
  COT_ASSIGN(const Privileges wanted,
             WantedBy(in, {of("select"), of("insert"), of("update"), of("references")}));
  return HasOnRelation(in, table, wanted);
}

SqlResult<Datum> HasSequencePrivilege(const Inquiry& in) {
  COT_ASSIGN(const Privileges wanted, WantedBy(in, {{"select", privilege::kSelect},
                                                    {"usage", privilege::kUsage},
                                                    {"update", privilege::kUpdate}}));
  COT_ASSIGN(const TablePtr sequence, RelationOf(in));
  if (sequence != nullptr && sequence->kind() != 'S')
    return Refuse("42809", fmt::format("\"{}\" is not a sequence", sequence->name()));
  return HasOnRelation(in, sequence, wanted);
}

constexpr Privileges kMayUse = 1, kMayCreate = 2;

bool MayCreateIn(const Inquiry& in, const std::string& database) {
  return in.rights == nullptr || HasAllOfDatabase(*in.rights, database);
}

SqlResult<Datum> HasSchemaPrivilege(const Inquiry& in) {
  const SessionState& session = in.x.session;
  const Datum& named = in.objects[0];
  const Oid schema =
      named.is_text() ? session.catalog->SchemaOf(named.text()) : static_cast<Oid>(named.integer());
  if (named.is_text() && schema == 0)
    return Refuse("3F000", fmt::format("schema \"{}\" does not exist", named.text()));
  COT_ASSIGN(const Privileges wanted, WantedBy(in, {{"usage", kMayUse}, {"create", kMayCreate}}));
  if (session.catalog->SchemaName(schema).empty()) return Datum();
  return Datum((wanted & kMayUse) != 0 ||
               (wanted != 0 && (schema == kTemporary || MayCreateIn(in, session.start.database))));
}

SqlResult<Datum> HasDatabasePrivilege(const Inquiry& in) {
  const std::string& own = in.x.session.start.database;
  std::vector<std::string> names = in.x.session.database.host.databases();
  names.push_back(own);
  const Datum& named = in.objects[0];
  const auto name = std::ranges::find_if(names, [&](const std::string& one) {
    return named.is_text() ? one == named.text() : OidOfDatabase(one, own) == named.integer();
  });
  if (named.is_text() && name == names.end())
    return Refuse("3D000", fmt::format("database \"{}\" does not exist", named.text()));
  COT_ASSIGN(const Privileges wanted, WantedBy(in, {{"connect", kMayUse},
                                                    {"temp", kMayUse},
                                                    {"temporary", kMayUse},
                                                    {"create", kMayCreate}}));
  if (name == names.end()) return Datum();
  return Datum((wanted != 0 && MayCreateIn(in, *name)) ||
               ((wanted & kMayUse) != 0 && in.rights->AllowsSome(*name)));
}

std::string RoleNamedBy(const Datum& role, const Execution& x) {
  return role.is_text() ? role.text() : NameOfRole(static_cast<Oid>(role.integer()), x);
}

/// Every role is inherited, so MEMBER and USAGE mean the same.
SqlResult<Datum> HasRole(const Inquiry& in) {
  const std::string role = RoleNamedBy(in.objects[0], in.x);
  if (role == "public") return Refuse("42704", "role \"public\" does not exist");
  if (in.objects[0].is_text()) COT_TRY(RightsOf(in.x.session, role));
  COT_ASSIGN(const Privileges wanted, WantedBy(in, {{"member", kMayUse}, {"usage", kMayUse}}));
  if (wanted == 0) return Datum(false);
  if (in.rights == nullptr || in.rights->root() || role == in.user) return Datum(true);
  const node::AccessControl* const access = in.x.session.database.host.access;
  const access::User* const user = access == nullptr ? nullptr : access->users().Find(in.user);
  return Datum(user != nullptr && user->roles.contains(role));
}

template <SqlResult<Datum> (*kAnswer)(const Inquiry&), std::size_t kObjects>
SqlResult<Datum> Inquire(std::span<const Datum> arguments, Execution& x) {
  if (!std::ranges::all_of(arguments, [](const Datum& a) { return a.is_text() || a.is_integer(); }))
    return Refuse("42883", "privileges can be tested only for names and OIDs");
  Inquiry in{.x = x,
             .user = x.session.CurrentUser(),
             .rights = nullptr,
             .objects = arguments.last(kObjects + 1).first(kObjects),
             .privileges = arguments.back().text()};
  if (arguments.size() > kObjects + 1) in.user = RoleNamedBy(arguments[0], x);
  // An OID that no role has may do what PUBLIC may.
  if (in.user.empty() && arguments[0].is_integer()) in.user = "public";
  COT_ASSIGN(in.rights, RightsOf(x.session, in.user));
  return kAnswer(in);
}

template <SqlResult<Datum> (*kAnswer)(const Inquiry&), std::size_t kObjects = 1>
void AddInquiry(std::string_view name, std::vector<SessionFunction>* all) {
  for (const std::size_t users : {0, 1}) {
    std::vector<Oid> arguments(users + kObjects, 0);
    arguments.push_back(type_oid::kText);
    all->push_back({.name = name,
                    .arguments = std::move(arguments),
                    .result = type_oid::kBool,
                    .call = Inquire<kAnswer, kObjects>});
  }
}

}  // namespace

void AddPrivilegeFunctions(std::vector<SessionFunction>* all) {
  AddInquiry<HasTablePrivilege>("has_table_privilege", all);
  AddInquiry<HasColumnPrivilege>("has_any_column_privilege", all);
  AddInquiry<HasColumnPrivilege, 2>("has_column_privilege", all);
  AddInquiry<HasSequencePrivilege>("has_sequence_privilege", all);
  AddInquiry<HasSchemaPrivilege>("has_schema_privilege", all);
  AddInquiry<HasDatabasePrivilege>("has_database_privilege", all);
  AddInquiry<HasRole>("pg_has_role", all);
}

}  // namespace coterie::sql
