// pg_has_role, the has_..._privilege functions, and those of ACLs [PG15 §9.26].

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <string>
#include <utility>

#include "sql/catalog/session_function.h"
#include "sql/run/execution.h"
#include "sql/state/object_rights.h"
#include "sql/state/rights.h"
#include "sql/system/system_security.h"
#include "sql/types/arrays.h"
#include "sql/types/reals.h"
#include "sql/types/texts.h"

namespace coterie::sql {

namespace {

constexpr Oid kRegprocedureType = 2202;

/// A call ([user,] object..., privileges), in which users and objects are names or OIDs.
struct Inquiry {
  Execution& x;
  ActorPtr actor;
  std::span<const Datum> objects;
  std::string_view privileges;

  const Catalog& catalog() const { return *x.session.catalog; }
};

/// Calls `take` with each word of the list in lower case, and whether it has WITH GRANT OPTION or
/// WITH ADMIN OPTION. Error: 22023, `take` does not know one.
template <class Take>
SqlStatus ReadPrivilegeList(std::string_view list, bool of_role, Take take) {
  if (list.empty()) return Refuse("22023", "unrecognized privilege type: \"\"");
  for (const auto part : std::views::split(list, ',')) {
    const std::string_view given = Trimmed(std::string_view(part));
    std::string word = ToLower(given);
    const bool option =
        word.ends_with(" with grant option") || (of_role && word.ends_with(" with admin option"));
    if (option) word.resize(word.rfind(" with "));
    if (!take(word, option))
      return Refuse("22023", fmt::format("unrecognized privilege type: \"{}\"", given));
  }
  return {};
}

SqlResult<HeldPrivileges> WantedBy(const Inquiry& in, AclKind kind) {
  HeldPrivileges wanted;
  COT_TRY(ReadPrivilegeList(in.privileges, false, [&](std::string_view word, bool option) {
    const Privileges named = privilege::Named(word) & AllPrivilegesOf(kind);
    (option ? wanted.grantable : wanted.privileges) |= named;
    return named != 0 || (kind == AclKind::kTable && word == "rule");
  }));
  return wanted;
}

Datum HasAnyOf(HeldPrivileges held, HeldPrivileges wanted) {
  return Datum((held.privileges & wanted.privileges) != 0 ||
               (held.grantable & wanted.grantable) != 0);
}

SqlResult<Oid> OidNamedBy(const Execution& x, Oid reg_type, const Datum& named) {
  if (named.is_text()) return x.call.style.names->Find(reg_type, named.text());
  return static_cast<Oid>(named.integer());
}

/// Null: there is none with that OID. Error: 42P01.
SqlResult<TablePtr> RelationNamedBy(const Execution& x, const Datum& named) {
  COT_ASSIGN(const Oid oid, OidNamedBy(x, type_oid::kRegclass, named));
  const Catalog& catalog = *x.session.catalog;
  if (TablePtr table = catalog.Find(oid)) return table;
  for (const auto& [name, view] : InformationViews()) {
    if (view->oid() == oid) return view;
  }
  return catalog.FindIndex(oid).table;
}

SqlResult<Datum> HasTablePrivilege(const Inquiry& in) {
  COT_ASSIGN(const TablePtr table, RelationNamedBy(in.x, in.objects[0]));
  COT_ASSIGN(const HeldPrivileges wanted, WantedBy(in, AclKind::kTable));
  return table == nullptr ? Datum() : HasAnyOf(HeldOn(in.x.session, *in.actor, *table), wanted);
}

SqlResult<Datum> HasSequencePrivilege(const Inquiry& in) {
  COT_ASSIGN(const HeldPrivileges wanted, WantedBy(in, AclKind::kSequence));
  COT_ASSIGN(const TablePtr sequence, RelationNamedBy(in.x, in.objects[0]));
  if (sequence == nullptr) return Datum();
  if (sequence->kind() != 'S')
    return Refuse("42809", fmt::format("\"{}\" is not a sequence", sequence->name()));
  return HasAnyOf(HeldOn(in.x.session, *in.actor, *sequence), wanted);
}

/// From 0; -1: it is dropped, or there is none of that number. Error: 42703.
SqlResult<int> ColumnNamedBy(const Table& table, const Datum& named) {
  if (named.is_integer()) {
    const bool exists = named.integer() >= 1 && named.integer() <= table.stored.columns_size();
    const int column = exists ? static_cast<int>(named.integer()) - 1 : -1;
    return exists && !table.stored.columns(column).dropped() ? column : -1;
  }
  const int column = table.ColumnOf(named.text());
  if (column >= 0 || std::string_view(named.text()).starts_with("........pg.dropped."))
    return column;
  return Refuse("42703", fmt::format("column \"{}\" of relation \"{}\" does not exist",
                                     named.text(), table.name()));
}

/// Of one column, or of any if the call names none.
SqlResult<Datum> HasColumnPrivilege(const Inquiry& in) {
  COT_ASSIGN(const TablePtr table, RelationNamedBy(in.x, in.objects[0]));
  // The columns of information_schema's views are known only once they are bound.
  const bool of_one =
      table != nullptr && in.objects.size() > 1 && table->stored.schema() != kInformationSchema;
  COT_ASSIGN(const int column, of_one ? ColumnNamedBy(*table, in.objects[1]) : SqlResult<int>(0));
  COT_ASSIGN(const HeldPrivileges wanted, WantedBy(in, AclKind::kColumn));
  if (table == nullptr || column < 0) return Datum();
  HeldPrivileges held = HeldOn(in.x.session, *in.actor, *table);
  for (int i = column; i < (of_one ? column + 1 : table->stored.columns_size()); ++i)
    held |= HeldOnColumn(*in.actor, *table, i);
  return HasAnyOf(held, wanted);
}

SqlResult<Datum> HasSchemaPrivilege(const Inquiry& in) {
  const Datum& named = in.objects[0];
  const Oid oid =
      named.is_text() ? in.catalog().SchemaOf(named.text()) : static_cast<Oid>(named.integer());
  if (named.is_text() && oid == 0)
    return Refuse("3F000", fmt::format("schema \"{}\" does not exist", named.text()));
  COT_ASSIGN(const HeldPrivileges wanted, WantedBy(in, AclKind::kSchema));
  const auto schema = in.catalog().schemas().find(oid);
  if (schema != in.catalog().schemas().end())
    return HasAnyOf(HeldOnSchema(*in.actor, schema->second), wanted);
  return in.catalog().SchemaName(oid).empty() ? Datum() : Datum(true);
}

SqlResult<Datum> HasFunctionPrivilege(const Inquiry& in) {
  COT_ASSIGN(const Oid oid, OidNamedBy(in.x, kRegprocedureType, in.objects[0]));
  COT_ASSIGN(const HeldPrivileges wanted, WantedBy(in, AclKind::kRoutine));
  const FunctionPtr routine = in.catalog().FindFunction(oid);
  if (routine == nullptr && (oid == 0 || oid >= kFirstUserOid)) return Datum();
  const catalog::Security security = routine != nullptr ? routine->security() : catalog::Security();
  return HasAnyOf(HeldOn(*in.actor, security, AclKind::kRoutine), wanted);
}

SqlResult<Datum> HasTypePrivilege(const Inquiry& in) {
  COT_ASSIGN(const Oid oid, OidNamedBy(in.x, type_oid::kRegtype, in.objects[0]));
  COT_ASSIGN(const HeldPrivileges wanted, WantedBy(in, AclKind::kType));
  const std::optional<SecuredEntry> type = FindSecuredType(in.catalog(), oid);
  const bool exists = IsOfCatalog(oid)
                          ? type || in.catalog().FindRowType(DefiningType(oid)) != nullptr
                          : FindType(oid) != nullptr;
  if (!exists) return Datum();
  return HasAnyOf(HeldOn(*in.actor, type ? type->security : catalog::Security(), AclKind::kType),
                  wanted);
}

SqlResult<Datum> HasLanguagePrivilege(const Inquiry& in) {
  constexpr std::pair<Oid, std::string_view> kLanguages[] = {
      {12, "internal"}, {13, "c"}, {14, "sql"}, {13563, "plpgsql"}};
  const Datum& named = in.objects[0];
  const auto* const language = std::ranges::find_if(kLanguages, [&](const auto& one) {
    return named.is_text() ? one.second == named.text() : one.first == named.integer();
  });
  if (named.is_text() && language == std::end(kLanguages))
    return Refuse("42704", fmt::format("language \"{}\" does not exist", named.text()));
  COT_ASSIGN(const HeldPrivileges wanted, WantedBy(in, AclKind::kLanguage));
  if (language == std::end(kLanguages)) return Datum();
  return HasAnyOf(HeldOnLanguage(*in.actor, in.catalog(), language->second), wanted);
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
  COT_ASSIGN(const HeldPrivileges wanted, WantedBy(in, AclKind::kDatabase));
  if (name == names.end()) return Datum();
  return HasAnyOf(HeldOnDatabase(in.x.session, *in.actor, *name), wanted);
}

/// The only tablespace is the default one, on which nothing is granted.
SqlResult<Datum> HasTablespacePrivilege(const Inquiry& in) {
  constexpr Oid kDefaultTablespace = 1663;
  const Datum& named = in.objects[0];
  if (named.is_text() && named.text() != "pg_default")
    return Refuse("42704", fmt::format("tablespace \"{}\" does not exist", named.text()));
  COT_TRY(ReadPrivilegeList(in.privileges, true,
                            [](std::string_view word, bool) { return word == "create"; }));
  if (!named.is_text() && named.integer() != kDefaultTablespace) return Datum();
  return Datum(in.actor->unrestricted);
}

/// There are no foreign servers and no foreign-data wrappers.
template <bool kServer>
SqlResult<Datum> HasForeignPrivilege(const Inquiry& in) {
  if (!in.objects[0].is_text()) return Datum();
  return Refuse("42704",
                fmt::format("{} \"{}\" does not exist", kServer ? "server" : "foreign-data wrapper",
                            in.objects[0].text()));
}

SqlResult<RoleId> RoleNamedBy(const Execution& x, const Datum& role) {
  if (role.is_text()) return RoleIdOf(x.session, role.text());
  return RoleOfShownOid(x.session, static_cast<Oid>(role.integer()));
}

SqlResult<Datum> HasRole(const Inquiry& in) {
  const SessionState& session = in.x.session;
  COT_ASSIGN(const RoleId role, RoleNamedBy(in.x, in.objects[0]));
  bool has = false;
  COT_TRY(ReadPrivilegeList(in.privileges, true, [&](std::string_view word, bool option) {
    has = has || in.actor->unrestricted ||
          (role != kPublicRoleId && (option            ? IsAdminOf(session, *in.actor, role)
                                     : word == "usage" ? in.actor->roles.contains(role)
                                                       : IsMemberOf(session, *in.actor, role)));
    return word == "member" || word == "usage";
  }));
  return Datum(has);
}

/// An OID that no role has may do what PUBLIC may.
SqlResult<ActorPtr> ActorNamedBy(const Execution& x, const Datum& role) {
  if (role.is_text() && role.text() == "public") return ActorOf(x.session, kPublicRoleId);
  COT_ASSIGN(const RoleId id, RoleNamedBy(x, role));
  ActorPtr current = CurrentActor(x.session);
  return current->id == id && id != kPublicRoleId ? current : ActorOf(x.session, id);
}

template <SqlResult<Datum> (*kAnswer)(const Inquiry&), std::size_t kObjects>
SqlResult<Datum> Inquire(std::span<const Datum> arguments, Execution& x) {
  if (!std::ranges::all_of(arguments, [](const Datum& a) { return a.is_text() || a.is_integer(); }))
    return Refuse("42883", "privileges can be tested only for names and OIDs");
  Inquiry in{.x = x,
             .actor = CurrentActor(x.session),
             .objects = arguments.last(kObjects + 1).first(kObjects),
             .privileges = arguments.back().text()};
  if (arguments.size() > kObjects + 1) {
    COT_ASSIGN(in.actor, ActorNamedBy(x, arguments[0]));
  }
  return kAnswer(in);
}

template <SqlResult<Datum> (*kAnswer)(const Inquiry&), std::size_t kObjects = 1>
void AddInquiry(std::string_view name, Since since, std::vector<SessionFunction>* all) {
  for (const std::size_t users : {0, 1}) {
    std::vector<Oid> arguments(users + kObjects, 0);
    arguments.push_back(type_oid::kText);
    all->push_back({.name = name,
                    .since = since,
                    .arguments = std::move(arguments),
                    .result = type_oid::kBool,
                    .call = Inquire<kAnswer, kObjects>});
  }
}

SqlResult<Datum> RowSecurityActive(std::span<const Datum> arguments, Execution& x) {
  if (!arguments[0].is_text() && !arguments[0].is_integer())
    return Refuse("42883", "row_security_active takes a table's name or OID");
  COT_ASSIGN(const TablePtr table, RelationNamedBy(x, arguments[0]));
  return Datum(table != nullptr && IsRowSecurityActive(x.session, *table));
}

std::string NameOfRoleOid(const Datum& oid, const Execution& x) {
  const std::string name = RoleNameOf(x.session, static_cast<Oid>(oid.integer()));
  return name.empty() ? fmt::format("unknown (OID={})", oid.integer()) : name;
}

SqlResult<Datum> UserById(std::span<const Datum> arguments, Execution& x) {
  return Text(NameOfRoleOid(arguments[0], x));
}

SqlResult<Datum> MakeAclItemText(std::span<const Datum> arguments, Execution& x) {
  const Privileges named = privilege::Named(ToLower(arguments[2].text()));
  if (named == 0)
    return Refuse("22023", fmt::format("unrecognized privilege type: \"{}\"", arguments[2].text()));
  return Text(AclItemText(arguments[0].integer() == 0 ? "" : NameOfRoleOid(arguments[0], x),
                          {named, arguments[3].boolean() ? named : 0},
                          NameOfRoleOid(arguments[1], x)));
}

/// The privileges that an object of a kind has until somebody changes them [PG15 §5.7].
SqlResult<Datum> AclDefault(std::span<const Datum> arguments, Execution& x) {
  constexpr std::string_view kOwn = "crsdflnT", kKinds = "crSdflnT";
  // Kinds of objects that do not exist here.
  constexpr std::pair<char, std::string_view> kOthers[] = {
      {'L', "rw"}, {'p', "sA"}, {'t', "C"}, {'F', "U"}, {'S', "U"}};
  const auto letter = static_cast<char>(arguments[0].integer());
  const auto owner = static_cast<Oid>(arguments[1].integer());
  if (const std::size_t at = kOwn.find(letter); at != std::string_view::npos)
    return ShownAcl(DefaultAclOf(static_cast<AclKind>(kKinds[at]), owner), owner, x);
  for (const auto& [kind, letters] : kOthers) {
    if (kind != letter) continue;
    return ArrayOf(type_oid::kText,
                   {Text(fmt::format("{0}={1}/{0}", NameOfRoleOid(arguments[1], x), letters))});
  }
  return Refuse("22023", "unrecognized object type abbreviation");
}

void AddPrivilegeFunctions(std::vector<SessionFunction>* all) {
  AddInquiry<HasTablePrivilege>("has_table_privilege", 10, all);
  AddInquiry<HasColumnPrivilege>("has_any_column_privilege", 10, all);
  AddInquiry<HasColumnPrivilege, 2>("has_column_privilege", 10, all);
  AddInquiry<HasSequencePrivilege>("has_sequence_privilege", 10, all);
  AddInquiry<HasSchemaPrivilege>("has_schema_privilege", 10, all);
  AddInquiry<HasFunctionPrivilege>("has_function_privilege", 11, all);
  AddInquiry<HasTypePrivilege>("has_type_privilege", 11, all);
  AddInquiry<HasLanguagePrivilege>("has_language_privilege", 11, all);
  AddInquiry<HasDatabasePrivilege>("has_database_privilege", 10, all);
  AddInquiry<HasTablespacePrivilege>("has_tablespace_privilege", 11, all);
  AddInquiry<HasForeignPrivilege<true>>("has_server_privilege", 11, all);
  AddInquiry<HasForeignPrivilege<false>>("has_foreign_data_wrapper_privilege", 11, all);
  AddInquiry<HasRole>("pg_has_role", 10, all);
  all->push_back({.name = "row_security_active",
                  .arguments = {0},
                  .result = type_oid::kBool,
                  .call = RowSecurityActive});
}

}  // namespace

std::span<const SessionFunction> PrivilegeCatalogFunctions() {
  using namespace type_oid;
  static const std::vector<SessionFunction> functions = {{.name = "pg_get_userbyid",
                                                          .since = 10,
                                                          .arguments = {kOid},
                                                          .result = kName,
                                                          .call = UserById},
                                                         {.name = "acldefault",
                                                          .since = 10,
                                                          .arguments = {kChar, kOid},
                                                          .result = kTextArray,
                                                          .call = AclDefault},
                                                         {.name = "makeaclitem",
                                                          .arguments = {kOid, kOid, kText, kBool},
                                                          .result = kText,
                                                          .call = MakeAclItemText}};
  return functions;
}

/// pg_has_role and the has_..._privilege functions [PG15 §9.26].
std::span<const SessionFunction> PrivilegeFunctions() {
  static const std::vector<SessionFunction> functions = [] {
    std::vector<SessionFunction> all;
    AddPrivilegeFunctions(&all);
    return all;
  }();
  return functions;
}

}  // namespace coterie::sql
