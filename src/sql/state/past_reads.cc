#include "sql/state/past_reads.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>

#include "access/widening.h"
#include "sql/state/database.h"
#include "sql/state/object_rights.h"
#include "sql/state/work.h"

namespace coterie::sql {

namespace {

/// A stale read that is older than this consults the newest catalog.
constexpr std::int64_t kUncheckedStalenessMs = 30'000;

std::int64_t MillisecondsOf(clock::HybridTime at) {
  return static_cast<std::int64_t>(clock::PhysicalMs(at));
}

bool HasGainedSince(const SessionState& session, const Actor& actor, clock::HybridTime at) {
  return !actor.unrestricted &&
         access::LastWidenedMs(VisibleUsers(session), actor.roles) > MillisecondsOf(at);
}

/// What is certain of a role at that time. After a gain, only what the catalog gave to it by name.
Actor ActorAt(const SessionState& session, const Actor& actor, clock::HybridTime at) {
  Actor then = actor;
  if (HasGainedSince(session, actor, at)) {
    then = Actor{.id = actor.id,
                 .name = actor.name,
                 .roles = {actor.id},
                 .rights = std::make_shared<const access::Rights>()};
  }
  then.roles.erase(kDatabaseOwnerRole);  // nothing records since when it has owned the database
  return then;
}

std::unexpected<SqlError> DenyPastRead(std::string_view word, std::string_view name,
                                       std::string_view reason) {
  SqlError error = DenyPrivilege(word, name).error();
  error.detail = reason;
  return std::unexpected(std::move(error));
}

constexpr std::string_view kLackedThen =
    "A historical or stale read also needs the privilege at the time that it reads.";
constexpr std::string_view kGoneSince =
    "Only its owner can read what has since been dropped or replaced.";

bool MaySelectColumns(const SessionState& session, const Actor& actor, const Table& relation,
                      const ColumnSet& columns) {
  if ((HeldOn(session, actor, relation).privileges & privilege::kSelect) != 0) return true;
  const auto has = [&](int column) {
    return (HeldOnColumn(actor, relation, column).privileges & privilege::kSelect) != 0;
  };
  bool allowed = !columns.empty();
  columns.ForEach([&](int column) { allowed = allowed && has(column); });
  for (int i = 0; columns.empty() && !allowed && i < relation.stored.columns_size(); ++i)
    allowed = has(i);
  return allowed;
}

/// Whether a grant on keys, which has become an ACL entry since, gave it SELECT at that time.
bool HadSelectByKeys(const Actor& actor, const Table& then, const TablePtr& now) {
  const auto converted = [&actor](const Table& relation) {
    const catalog::Security& security = relation.stored.security();
    return HeldBy(actor.roles, security.converted(), OwnerOf(security)).privileges;
  };
  return now != nullptr && (converted(*now) & ~converted(then) & privilege::kSelect) != 0;
}

/// A view's owner and options decide what it shows, as its query does.
bool HasLostDefinition(const Table& then, const Table& now, const ColumnSet& columns) {
  bool is_lost = then.stored.query() != now.stored.query();
  if (then.kind() == 'v') {
    is_lost = is_lost || OwnerOf(then.stored.security()) != OwnerOf(now.stored.security()) ||
              !std::ranges::equal(then.stored.options(), now.stored.options());
  }
  columns.ForEach([&](int column) {
    is_lost =
        is_lost || (column < now.stored.columns_size() && now.stored.columns(column).dropped());
  });
  return is_lost;
}

/// Names are looked up in the catalog of that time, which knows nothing of a later REVOKE.
SqlStatus CheckSchemaStillUsable(const SessionState& session, const Actor& actor, Oid schema_then,
                                 Oid schema_now) {
  const catalog::Schema* const then = session.catalog->schemas().Get(schema_then);
  const catalog::Schema* const now = session.database.catalog()->schemas().Get(schema_now);
  if (then == nullptr || now == nullptr || !MayUseSchema(actor, *then) || MayUseSchema(actor, *now))
    return {};
  return DenyPrivilege("schema", now->name());
}

SqlStatus CheckPastNeeds(const SessionState& session, const Actor& actor, const Table& then,
                         const RelationNeeds& needs, clock::HybridTime at) {
  if (actor.unrestricted || (needs.privileges & privilege::kSelect) == 0) return {};
  const Actor earlier = ActorAt(session, actor, at);
  // The plan has the policies of the present roles, which may show more than those of that time.
  const bool has_other_policies =
      PolicyScopeOf(earlier, then) == PolicyScope::kAll && HasGainedSince(session, actor, at);
  const TablePtr now = session.database.catalog()->Find(then.oid());
  const bool had_select = MaySelectColumns(session, earlier, then, needs.selected) ||
                          HadSelectByKeys(earlier, then, now);
  if (has_other_policies || !had_select)
    return DenyPastRead(WordOfRelation(then), then.name(), kLackedThen);
  const bool is_allowed = now == nullptr ? earlier.Owns(OwnerOf(then.stored.security()))
                                         : !HasLostDefinition(then, *now, needs.selected) ||
                                               actor.Owns(OwnerOf(now->stored.security()));
  if (!is_allowed) return DenyPastRead(WordOfRelation(then), then.name(), kGoneSince);
  if (now == nullptr || needs.role != kCurrentRole) return {};
  return CheckSchemaStillUsable(session, actor, then.stored.schema(), now->stored.schema());
}

/// All that decides what a call does.
std::string BehaviorOf(catalog::Function function) {
  const RoleId owner = function.security_definer() ? OwnerOf(function.security()) : 0;
  function.clear_security();
  function.clear_name();
  function.clear_schema();
  function.clear_comment();
  return fmt::format("{} {}", owner, function.SerializeAsString());
}

}  // namespace

clock::HybridTime PastReadTime(const SessionState& session) {
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): the list has no constant iteration
  auto& works = const_cast<runtime::ListNode&>(session.activity.works);
  for (runtime::ListNode* one = works.front(); one != nullptr; one = works.after(*one)) {
    const clock::HybridTime at = static_cast<const Work*>(one)->as_of();
    if (at != clock::HybridTime()) return at;
  }
  return {};
}

clock::HybridTime EarliestStaleReadTime(const SessionState& session) {
  const ActorPtr actor = CurrentActor(session);
  const std::int64_t widened_ms =
      actor->unrestricted ? 0 : access::LastWidenedMs(VisibleUsers(session), actor->roles);
  if (widened_ms == 0) return {};
  return clock::MakeHybridTime(static_cast<std::uint64_t>(widened_ms), UINT16_MAX);
}

runtime::Task<SqlStatus> PreparePastRead(SessionState* session, clock::HybridTime at) {
  if (at == clock::HybridTime() || CurrentActor(*session)->unrestricted) co_return SqlStatus();
  const std::int64_t now_ms = session->database.world().DateNow().earliest_ns / 1'000'000;
  const bool is_recent = now_ms - MillisecondsOf(at) <= kUncheckedStalenessMs;
  if (is_recent && session->settings.Get("coterie.as_of").empty()) co_return SqlStatus();
  COT_CO_TRY(co_await session->database.LatestCatalog(session));
  co_return SqlStatus();
}

SqlStatus CheckPastUses(const SessionState& session, const Actor& actor, const TableUses& uses) {
  if (actor.unrestricted) return {};
  const clock::HybridTime at = PastReadTime(session);
  if (at == clock::HybridTime()) return {};
  for (const auto& [oid, use] : uses) {
    const TablePtr then = session.catalog->Find(oid);
    if (then == nullptr || then->is_temporary()) continue;
    COT_TRY(CheckPastNeeds(session, actor, *then, use.own, at));
    for (const RelationNeeds& needs : use.of_owners)
      COT_TRY(CheckPastNeeds(session, *ActorOf(session, needs.role), *then, needs, at));
  }
  return {};
}

bool MayShowPastColumn(const SessionState& session, const Actor& actor, const Table& table,
                       int column) {
  const clock::HybridTime at = PastReadTime(session);
  if (at == clock::HybridTime() || table.is_temporary()) return true;
  RelationNeeds needs;
  needs.AddColumn(privilege::kSelect, column);
  return CheckPastNeeds(session, actor, table, needs, at).has_value();
}

SqlStatus CheckPastCall(const SessionState& session, const catalog::Function& function) {
  const clock::HybridTime at = PastReadTime(session);
  if (at == clock::HybridTime() || function.extension() != 0 || function.oid() < kFirstUserOid ||
      function.oid() >= kFirstTemporaryOid) {
    return {};
  }
  const ActorPtr actor = CurrentActor(session);
  if (actor->unrestricted) return {};
  const Actor earlier = ActorAt(session, *actor, at);
  // Any other function reads with its caller's privileges, which are checked in their turn.
  if (function.security_definer() &&
      HeldOn(earlier, function.security(), AclKind::kRoutine).privileges == 0) {
    return DenyPastRead("function", function.name(), kLackedThen);
  }
  const FunctionPtr now = session.database.catalog()->FindFunction(function.oid());
  const bool is_allowed = now == nullptr ? earlier.Owns(OwnerOf(function.security()))
                                         : actor->Owns(OwnerOf(now->security())) ||
                                               BehaviorOf(function) == BehaviorOf(*now);
  if (!is_allowed) return DenyPastRead("function", function.name(), kGoneSince);
  if (now == nullptr || !function.security_definer()) return {};
  return CheckSchemaStillUsable(session, *actor, function.schema(), now->schema());
}

std::uint64_t PastPlanStamp(const SessionState& session) {
  const clock::HybridTime at = PastReadTime(session);
  if (at == clock::HybridTime()) return 0;
  const ActorPtr actor = CurrentActor(session);
  if (actor->unrestricted) return 0;
  const std::uint64_t newest = session.database.catalog()->version();
  const std::uint64_t changes = newest > session.catalog->version() ? newest : 0;
  return (changes << 1U) | (HasGainedSince(session, *actor, at) ? 1U : 0U);
}

}  // namespace coterie::sql
