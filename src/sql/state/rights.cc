#include "sql/state/rights.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "node/access/access_control.h"
#include "sql/state/locks/schema_locks.h"
#include "sql/state/object_rights.h"
#include "sql/state/past_reads.h"

namespace coterie::sql {

namespace {

/// Spreads a number over all bits, so that stamps made of several do not coincide.
constexpr std::uint64_t kStampMultiplier = 0x9e37'79b9'7f4a'7c15U;

/// Temporary tables are the session's own.
bool ChangesSharedTables(const SessionState& session, const TableUses& uses, bool locks) {
  return std::ranges::any_of(uses, [&](const auto& use) {
    const bool changes = locks || (Privileges{use.second} & privilege::kChanges) != 0;
    const TablePtr table = changes ? session.catalog->Find(use.first) : nullptr;
    return table != nullptr && !table->is_temporary();
  });
}

/// The relation as the newest known catalog has it, since privileges do not follow snapshots. Null:
/// the session's is the newest.
TablePtr NewerRelation(const SessionState& session, const Table& relation) {
  const Catalog* const newest = NewerCatalogFor(session, relation.oid());
  return newest != nullptr ? newest->Find(relation.oid()) : nullptr;
}

HeldPrivileges HeldNow(const SessionState& session, const Actor& actor, const Table& relation) {
  const TablePtr newer = NewerRelation(session, relation);
  return HeldOn(session, actor, newer != nullptr ? *newer : relation);
}

bool HasOnColumns(const Actor& actor, const Table& relation, Privileges privilege,
                  const ColumnSet& columns) {
  const auto has = [&](int column) {
    return (HeldOnColumn(actor, relation, column).privileges & privilege) != 0;
  };
  bool allowed = !columns.empty();
  columns.ForEach([&](int column) { allowed = allowed && has(column); });
  for (int i = 0; columns.empty() && !allowed && i < relation.stored.columns_size(); ++i)
    allowed = has(i);
  return allowed;
}

SqlStatus CheckNeeds(const SessionState& session, const Actor& actor, const Table& relation,
                     const RelationNeeds& needs) {
  if (needs.privileges == 0) return {};
  Privileges missing = needs.privileges & ~HeldOn(session, actor, relation).privileges;
  for (const auto& [privilege, columns] : {std::pair(privilege::kSelect, &needs.selected),
                                           std::pair(privilege::kInsert, &needs.inserted),
                                           std::pair(privilege::kUpdate, &needs.updated)}) {
    if ((missing & privilege) != 0 && HasOnColumns(actor, relation, privilege, *columns))
      missing &= ~privilege;
  }
  if (missing == 0) return {};
  return DenyPrivilege(WordOfRelation(relation), relation.name());
}

std::string PoliciesRecord(const Table& table) {
  std::string out;
  for (const catalog::Policy& policy : table.stored.policies()) out += policy.SerializeAsString();
  return out;
}

bool ArePoliciesEqualFor(const Actor& actor, const Table& then, const Table& now) {
  const PolicyScope scope = PolicyScopeOf(actor, now);
  return scope == PolicyScopeOf(actor, then) &&
         (scope == PolicyScope::kNone || PoliciesRecord(then) == PoliciesRecord(now));
}

/// A plan has the policies of its catalog, and must not see what later ones hide.
SqlStatus CheckPastPolicies(const SessionState& session, const Actor& actor, const Table& then,
                            const Table& now) {
  if (&then == &now || ArePoliciesEqualFor(actor, then, now)) return {};
  const Settings& settings = session.settings;
  if (PastReadTime(session) == clock::HybridTime()) {
    // Below repeatable read, the catalog is as new as the statement.
    if (settings.Get("transaction_isolation").starts_with("read ")) return {};
    return Refuse("40001", fmt::format("could not serialize access due to a concurrent change of "
                                       "the row-level security of table \"{}\"",
                                       now.name()));
  }
  if (PolicyScopeOf(actor, now) != PolicyScope::kAll) return {};
  return Refuse("42501", fmt::format("cannot read table \"{}\" as of a time before its row-level "
                                     "security changed",
                                     now.name()));
}

/// An inline view gets all rows of its source, so its owner must still be allowed to read them.
SqlStatus CheckInlineViewOwner(const SessionState& session, const Table& view) {
  const ActorPtr owner = ActorOf(session, OwnerOf(view.stored.security()));
  TablePtr source = session.catalog->Find(view.stored.source());
  if (source == nullptr) return {};
  if (TablePtr newer = NewerRelation(session, *source)) source = std::move(newer);
  if ((HeldOn(session, *owner, *source).privileges & privilege::kSelect) != 0 &&
      PolicyScopeOf(*owner, *source) != PolicyScope::kAll) {
    return {};
  }
  SqlError error = DenyPrivilege("materialized view", view.name()).error();
  error.detail = fmt::format("Its owner may not read all of table {}.", source->name());
  return std::unexpected(std::move(error));
}

SqlStatus CheckUse(const SessionState& session, const Actor& actor, const Table& seen,
                   const TableUse& use) {
  const TablePtr newer = NewerRelation(session, seen);
  const Table& relation = newer != nullptr ? *newer : seen;
  const auto check = [&](const Actor& who, const RelationNeeds& needs) -> SqlStatus {
    COT_TRY(CheckNeeds(session, who, relation, needs));
    if (newer == nullptr || needs.privileges == 0) return {};
    return CheckPastPolicies(session, who, seen, relation);
  };
  COT_TRY(check(actor, use.own));
  for (const RelationNeeds& needs : use.of_owners)
    COT_TRY(check(*ActorOf(session, needs.role), needs));
  if (!relation.is_inline_view() || actor.unrestricted) return {};
  return CheckInlineViewOwner(session, relation);
}

SqlStatus CheckUses(const SessionState& session, const Actor& actor, const TableUses& uses) {
  for (const auto& [oid, use] : uses) {
    if (use.policy_error != nullptr) return std::unexpected(*use.policy_error);
  }
  for (const auto& [oid, use] : uses) {
    // A view has the privileges of its owner even for a superuser.
    if (actor.unrestricted && use.of_owners.empty()) continue;
    if (const TablePtr relation = session.catalog->Find(oid))
      COT_TRY(CheckUse(session, actor, *relation, use));
  }
  return {};
}

SqlStatus CheckMayBecome(const SessionState& session, bool session_user, std::string_view name) {
  if (!session_user && name == "none") return {};
  if (session_user && name == session.start.user) return {};
  const std::optional<RoleId> id = FindRoleId(session, name);
  if (!id) return Refuse("22023", fmt::format("role \"{}\" does not exist", name));
  const ActorPtr login = LoginActor(session);
  if (session_user) {
    if (login->unrestricted) return {};
    return Refuse("42501",
                  fmt::format("permission denied to set session authorization \"{}\"", name));
  }
  const std::string user = SessionUserOf(session);
  const std::optional<RoleId> user_id = FindRoleId(session, user);
  const ActorPtr from = user == session.start.user ? login : ActorOf(session, user_id.value_or(0));
  if (name == user || IsMemberOf(session, *from, *id)) return {};
  return Refuse("42501", fmt::format("permission denied to set role \"{}\"", name));
}

}  // namespace

const std::string& CurrentUserOf(const SessionState& session) {
  if (session.roles.switched) return session.roles.switched->name;
  return CurrentRoles(session).outer_user;
}

const std::string& SessionUserOf(const SessionState& session) {
  return CurrentRoles(session).session_user;
}

UserSwitch::UserSwitch(SessionState& session, const catalog::Security& of_object, bool restricted)
    : roles_(session.roles), outer_(roles_.switched) {
  const RoleId id = OwnerOf(of_object);
  const ActorPtr login = LoginActor(session);
  std::string name = login->id == id ? login->name : ActorOf(session, id)->name;
  if (name.empty()) name = fmt::format("unknown (OID={})", id);
  roles_.switched = {.id = id,
                     .name = std::move(name),
                     .restricted = restricted || (outer_ && outer_->restricted)};
}

SqlStatus CheckNotRestricted(const SessionState& session, std::string_view action) {
  if (!session.roles.switched || !session.roles.switched->restricted) return {};
  return Refuse("42501", fmt::format("cannot {} within security-restricted operation", action));
}

SqlStatus CheckSettingChange(const SessionState& session, std::string_view name,
                             std::string_view value) {
  if (name == "session_replication_role" || name == "coterie.backlog_limit") {
    if (CurrentActor(session)->owns_all() || value == "origin") return {};
    return Refuse("42501", fmt::format("permission denied to set parameter \"{}\"", name));
  }
  if (session.roles.switched) {
    return Refuse("42501",
                  fmt::format("cannot set parameter \"{}\" within {}", name,
                              session.roles.switched->restricted ? "security-restricted operation"
                                                                 : "security-definer function"));
  }
  return CheckMayBecome(session, name == "session_authorization", value);
}

std::uint64_t PlanStamp(const SessionState& session) {
  const RoleState& roles = CurrentRoles(session);
  const std::uint64_t others =
      (session.database.revocations_seen << 32U) | (roles.switched ? roles.switched->id : 0);
  return ((roles.users_revision << 1U) | (roles.row_security ? 1U : 0U)) ^
         ((others ^ (PastPlanStamp(session) * kStampMultiplier)) * kStampMultiplier);
}

SqlStatus CheckMayChange(const SessionState& session) {
  const node::AccessControl* const access = session.database.host.access;
  const Status current = access == nullptr ? Ok() : access->Current();
  if (current) return {};
  return Refuse("57P03", current.error().message);
}

bool AreRightsStale(const SessionState& session) {
  return CurrentRoles(session).revocations != session.database.revocations_seen &&
         !CurrentActor(session)->superuser;
}

runtime::Task<SqlStatus> RefreshRights(SessionState* session) {
  // The count rises after the catalog's change has committed, so this read sees that change.
  const std::uint64_t revocations = CurrentRoles(*session).revocations;
  COT_CO_TRY(co_await session->database.LatestCatalog(session));
  session->database.revocations_seen = revocations;
  co_return SqlStatus();
}

const Catalog* NewerCatalogFor(const SessionState& session, Oid entry) {
  const Catalog* const newest = session.database.catalog().get();
  const Catalog& own = *session.catalog;
  if (!session.catalog_changed) return newest->version() > own.version() ? newest : nullptr;
  if (session.schema_locks == nullptr) return nullptr;
  const Catalog& base = *session.schema_locks->base();
  if (newest->version() <= base.version() || base.Find(entry) != own.Find(entry)) return nullptr;
  const std::optional<SecuredEntry> was = FindSecured(base, entry), is = FindSecured(own, entry);
  const bool same =
      was && is && was->security.SerializeAsString() == is->security.SerializeAsString();
  return same ? newest : nullptr;
}

bool HasNewPolicies(const SessionState& session, const Catalog& newest, Oid relation) {
  const TablePtr then = session.catalog->Find(relation), now = newest.Find(relation);
  if (then == nullptr || now == nullptr) return false;
  // A view's query limits its readers as a policy does.
  return (now->kind() == 'v' && then != now) ||
         !ArePoliciesEqualFor(*CurrentActor(session), *then, *now);
}

std::uint64_t RightsRevision(const SessionState& session) {
  return UsersRevision(session) ^ (session.database.catalog()->version() * kStampMultiplier);
}

SqlStatus CheckRights(const SessionState& session, const TableUses& uses, bool locks) {
  if (uses.empty()) return {};
  SqlStatus known = CheckMayChange(session);
  if (!known && ChangesSharedTables(session, uses, locks)) return known;
  const ActorPtr actor = CurrentActor(session);
  COT_TRY(CheckUses(session, *actor, uses));
  return CheckPastUses(session, *actor, uses);
}

SqlStatus CheckRightsOf(const SessionState& session, std::string_view role, const TableUses& uses,
                        bool /*locks*/) {
  if (uses.empty()) return {};
  COT_ASSIGN(const ActorPtr actor, ActorNamed(session, role));
  COT_TRY(CheckUses(session, *actor, uses));
  return CheckPastUses(session, *actor, uses);
}

bool HasAnyPrivilege(const SessionState& session, const Table& relation, Privileges privileges) {
  return (HeldNow(session, *CurrentActor(session), relation).privileges & privileges) != 0;
}

SqlStatus CheckAnyPrivilege(const SessionState& session, const Table& relation,
                            Privileges privileges) {
  if (HasAnyPrivilege(session, relation, privileges)) return {};
  return DenyPrivilege(WordOfRelation(relation), relation.name());
}

SqlStatus CheckSequenceRights(const SessionState& session, const Table& sequence,
                              Privileges sufficient) {
  if (HasAnyPrivilege(session, sequence, sufficient)) return {};
  const TablePtr owner = session.catalog->Find(sequence.stored.sequence().owner_table());
  const TablePtr newer = NewerRelation(session, sequence);
  const bool exact = (newer != nullptr ? *newer : sequence).stored.security().exact();
  if ((sufficient & privilege::kUsage) != 0 && owner != nullptr && !exact) {
    const ActorPtr actor = CurrentActor(session);
    if (HasAnyPrivilege(session, *owner, privilege::kInsert | privilege::kUpdate) ||
        HasOnColumns(*actor, *owner, privilege::kInsert, {})) {
      return {};
    }
  }
  return DenyPrivilege("sequence", sequence.name());
}

bool IsOwner(const SessionState& session, const catalog::Security& of_object) {
  return CurrentActor(session)->Owns(OwnerOf(of_object));
}

SqlStatus CheckOwner(const SessionState& session, const Table& relation) {
  if (BelongsToSession(relation) || IsOwner(session, relation.stored.security())) return {};
  return DenyOwnership(WordOfRelation(relation), relation.name());
}

SqlStatus CheckMayExecute(const SessionState& session, const catalog::Function& function) {
  COT_TRY(CheckPastCall(session, function));
  const Catalog* const newest = NewerCatalogFor(session, function.oid());
  const FunctionPtr newer = newest != nullptr ? newest->FindFunction(function.oid()) : nullptr;
  const catalog::Security& security = (newer != nullptr ? *newer : function).security();
  if (!security.has_acl() ||
      HeldOn(*CurrentActor(session), security, AclKind::kRoutine).privileges != 0) {
    return {};
  }
  const std::optional<SecuredEntry> entry = FindSecured(*session.catalog, function.oid());
  return DenyPrivilege(entry ? entry->word : "function", function.name());
}

SqlStatus CheckMayDefine(const SessionState& session) {
  COT_TRY(CheckMayChange(session));
  if (CurrentActor(session)->owns_all()) return {};
  SqlError error = DenyPrivilege("database", session.start.database).error();
  error.detail = "Only a superuser or a role with all permissions on the keyspace may do this.";
  return std::unexpected(std::move(error));
}

bool IsRowSecurityActive(const SessionState& session, const Table& table) {
  return table.stored.row_security() &&
         PolicyScopeOf(*CurrentActor(session), table) == PolicyScope::kAll;
}

bool MayShowColumn(const SessionState& session, const Table& table, int column) {
  const TablePtr newer = NewerRelation(session, table);
  const Table& now = newer != nullptr ? *newer : table;
  if (IsRowSecurityActive(session, now)) return false;
  const ActorPtr actor = CurrentActor(session);
  if (!MayShowPastColumn(session, *actor, table, column)) return false;
  const Privileges held =
      HeldOn(session, *actor, now).privileges | HeldOnColumn(*actor, now, column).privileges;
  return (held & privilege::kSelect) != 0;
}

const access::Rights* CurrentRights(const SessionState& session) {
  return RightsOf(session, *CurrentActor(session));
}

}  // namespace coterie::sql
