#include "service/mesh/caller.h"

#include <fmt/format.h>
#include <algorithm>
#include <array>
#include <set>
#include "access/denial.h"
#include "mesh/registration.h"
#include "mesh/rules.h"

namespace coterie::mesh {
namespace {

using access::kRead;
using access::kWrite;

Status AuthorizeKeys(const Caller& caller, const KeyTransaction& transaction) {
  for (const KeyOperation& operation : transaction.operations()) {
    const bool tree =
        operation.verb() == KeyOperation::GET_TREE || operation.verb() == KeyOperation::DELETE_TREE;
    COT_TRY(caller.Require(operation.verb() >= KeyOperation::SET ? kWrite : kRead, Object::kKey,
                           operation.entry().key(), tree));
  }
  return Ok();
}

Status AuthorizeCatalog(const Caller& caller, const Registry& registry, Command& command) {
  const Host& host = command.host();
  std::set<std::string> services;  // "" is the host itself
  const auto add_owner = [&](const std::string& key) {
    if (const Record* const owner = registry.Find(key))
      services.insert(owner->instance().service());
  };
  const Record* const stored = registry.Find(HostKey(host.name()));
  if (!host.address().empty() && !host.agent() && !command.keep_host() &&
      (stored == nullptr || stored->host().SerializeAsString() != host.SerializeAsString()))
    services.emplace();
  const Registration& registration = command.registration();
  if (registration.has_instance()) {
    services.insert(registration.instance().service());
    add_owner(InstanceKey(host.name(), registration.instance().id()));
  }
  for (const Check& check : registration.checks()) {
    if (check.instance().empty()) services.emplace();
    add_owner(InstanceKey(host.name(), check.instance()));
  }
  if (command.has_update_check()) add_owner(CheckKey(host.name(), command.update_check().id()));
  if (const Deregistration& what = command.deregistration(); command.has_deregistration())
    add_owner(what.instance().empty() && !what.check().empty()
                  ? CheckKey(host.name(), what.check())
                  : InstanceKey(host.name(), what.instance()));
  if (services.empty() && command.has_registration()) services.emplace();
  const bool probes = std::ranges::any_of(registration.checks(), IsActive, &Check::probe);
  for (const std::string& service : services) {
    COT_TRY(service.empty() ? caller.Require(kWrite, Object::kNode, host.name())
                            : caller.Require(kWrite, Object::kService, service));
    if (probes) COT_TRY(caller.Require(kWrite, Object::kCheck, service));
    command.add_permitted(service);
  }
  command.add_permitted("\n");  // no service has this name, and an empty list would permit all
  return Ok();
}

/// Notes the destinations whose consent the policy depends on, since they may withdraw it.
Status AuthorizePolicy(const Caller& caller, const Registry& registry, PolicyVersion& next) {
  COT_TRY(caller.Require(kWrite, Object::kPolicy, next.service()));
  if (next.json().empty()) return Ok();
  COT_ASSIGN(const Policy policy, ParsePolicy(next.json()));
  for (const std::string& named : NamedServices(policy)) {
    next.set_routes_checked(true);
    const Status owns = caller.Require(kWrite, Object::kPolicy, named);
    if (owns) continue;
    if (!Invites(*registry.PolicyOf(named), policy.service))
      return Fail(
          ErrorCode::kPermissionDenied,
          fmt::format(
              "{} Without it, '{}' can route to '{}' only if that service's `allow` includes it.",
              owns.error().message, policy.service, named));
    next.add_foreign(named);
  }
  return Ok();
}

/// A template answers for all names with its prefix, so it needs a grant on all of them.
Status AuthorizeQuery(const Caller& caller, const Registry& registry, QueryChange& change) {
  const auto require = [&caller](const Query& query) {
    return caller.Require(kWrite, Object::kQuery, query.name(), query.is_template());
  };
  if (change.verb() != QueryChange::DELETE) COT_TRY(require(change.query()));
  if (change.verb() == QueryChange::CREATE) return Ok();
  const Record* const found = registry.Find(QueryKey(change.query().id()));
  const Query& stored = found == nullptr ? change.query() : found->query();
  change.set_permitted_name(stored.name());
  return require(stored);
}

}  // namespace

std::string GrantKey(Object object, std::string_view name) {
  constexpr std::array kPrefixes = {"service/", "node/",     "kv/",    "session/", "check/",
                                    "policy/",  "identity/", "query/", "event/"};
  return kPrefixes[std::to_underlying(object)] +
         (object == Object::kKey ? std::string(name) : user_text::Lowercase(name));
}

bool Caller::May(access::Access wanted, Object object, std::string_view name, bool tree) const {
  if (!access.on()) return true;
  const access::Rights* const rights =
      identity && access.RedisRulesOf(*identity).empty() ? access.RightsOf(*identity) : nullptr;
  if (rights == nullptr) return false;
  const std::string key = GrantKey(object, name);
  return rights->administers() ||
         (tree ? rights->AllowsRange(wanted, kMeshKeyspace, key, PrefixEnd(key))
               : rights->AllowsKey(wanted, kMeshKeyspace, key));
}

Status Caller::Require(access::Access wanted, Object object, std::string_view name,
                       bool tree) const {
  if (May(wanted, object, name, tree)) return Ok();
  return Fail(ErrorCode::kPermissionDenied,
              access::LacksPermission(user(), wanted,
                                      fmt::format("{} {}", kMeshKeyspace, tree ? "prefix" : "key"),
                                      GrantKey(object, name)));
}

bool Caller::MayRead(const Record& record) const {
  if (record.has_instance()) return May(kRead, Object::kService, record.instance().service());
  if (record.has_host()) return May(kRead, Object::kNode, record.host().name());
  if (record.has_session()) return May(kRead, Object::kSession, record.session().host());
  if (record.has_query()) return May(kRead, Object::kQuery, record.query().name());
  if (record.has_event()) return May(kRead, Object::kEvent, record.event().name());
  return record.has_entry() && May(kRead, Object::kKey, record.entry().key());
}

Status Caller::Authorize(const Registry& registry, Command& command) const {
  if (!access.on()) return Ok();
  COT_TRY(access.Current());
  switch (command.action_case()) {
    case Command::kRegistration:
    case Command::kDeregistration:
    case Command::kUpdateCheck:
      return AuthorizeCatalog(*this, registry, command);
    case Command::kCreateSession:
      return Require(kWrite, Object::kSession, command.create_session().host());
    case Command::kRenewSession:
    case Command::kDestroySession: {
      const Record* const found =
          registry.Find(SessionKey(command.renew_session() + command.destroy_session()));
      return found == nullptr ? Ok() : Require(kWrite, Object::kSession, found->session().host());
    }
    case Command::kKeys:
      return AuthorizeKeys(*this, command.keys());
    case Command::kPolicy:
      return AuthorizePolicy(*this, registry, *command.mutable_policy());
    case Command::kQuery:
      return AuthorizeQuery(*this, registry, *command.mutable_query());
    case Command::kEvent:
      return Require(kWrite, Object::kEvent, command.event().name());
    default:
      return Fail(ErrorCode::kPermissionDenied, "Clients cannot send this command.");
  }
}

}  // namespace coterie::mesh
