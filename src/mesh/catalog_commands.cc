// The commands on hosts, instances and checks.
#include <fmt/format.h>
#include <set>
#include <utility>
#include "base/contains.h"
#include "mesh/draft.h"

namespace coterie::mesh {
namespace {

constexpr int kChecksOfOwnerMax = 256;
constexpr std::size_t kOwnerBytesMax = 512u << 10;

/// The front end authorized the services that it saw. An ID may have passed to another since.
Status CheckPermitted(const Command& command, const Record& owner) {
  if (command.permitted().empty() || RangeContains(command.permitted(), owner.instance().service()))
    return Ok();
  return Fail(ErrorCode::kPermissionDenied, "This ID belongs to another service.");
}

template <class Predicate>
void EraseChecks(Record& owner, Predicate erased) {
  auto& checks = *owner.mutable_checks();
  checks.erase(std::remove_if(checks.begin(), checks.end(), erased), checks.end());
}

void SetCheck(Record& owner, Check check, std::uint64_t index) {
  const Check* const before = FindCheck(owner, check.id());
  const bool same_probe =
      before != nullptr && before->probe().SerializeAsString() == check.probe().SerializeAsString();
  check.set_create_index(before == nullptr ? index : before->create_index());
  check.set_probe_index(same_probe ? before->probe_index() : index);
  check.set_modify_index(before == nullptr ? index : before->modify_index());
  if (before != nullptr && before->SerializeAsString() == check.SerializeAsString()) return;
  check.set_modify_index(index);
  EraseChecks(owner, [&](const Check& one) { return one.id() == check.id(); });
  *owner.add_checks() = std::move(check);
  std::sort(owner.mutable_checks()->pointer_begin(), owner.mutable_checks()->pointer_end(),
            [](const Check* a, const Check* b) { return a->id() < b->id(); });
}

Status RegisterChecks(Draft& draft, const Command& command) {
  const std::string& host = command.host().name();
  std::map<std::string, Record> owners;
  std::set<std::string> ids;
  for (Check check : command.registration().checks()) {
    const Record* const stored = draft.registry().Find(InstanceKey(host, check.instance()));
    if (stored == nullptr)
      return Fail(ErrorCode::kKeyNotFound,
                  fmt::format("ServiceID \"{}\" does not exist", check.instance()));
    COT_TRY(CheckPermitted(command, *stored));
    const Record* const holder = draft.registry().Find(CheckKey(host, check.id()));
    if ((holder != nullptr && holder != stored) || !ids.insert(check.id()).second)
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The check ID '{}' is already in use on this node.", check.id()));
    const Check* const before = FindCheck(*stored, check.id());
    if (before != nullptr && command.registration().keep_status()) {
      check.set_status(before->status());
      check.set_output(before->output());
    }
    SetCheck(owners.try_emplace(stored->key(), *stored).first->second, std::move(check),
             draft.index());
  }
  for (auto& [key, owner] : owners) {
    if (owner.checks_size() > kChecksOfOwnerMax || owner.ByteSizeLong() > kOwnerBytesMax)
      return Fail(ErrorCode::kTooLarge, "An instance or node has at most 256 checks and 512 KiB.");
    draft.Put(std::move(owner));
  }
  return Ok();
}

/// A client that fails over to another node of the cluster registers the same instance again.
void RemoveFromOtherAgents(Draft& draft, const Record& record) {
  const Instance& instance = record.instance();
  for (const RecordPtr& agent : draft.List(kAgents)) {
    const Record* const other = draft.registry().Find(agent->key() + instance.id());
    if (other == nullptr || other->key() == record.key() || instance.address().empty()) continue;
    const Instance& twin = other->instance();
    if (twin.service() != instance.service() || twin.address() != instance.address() ||
        twin.port() != instance.port())
      continue;
    draft.Remove(agent->key() + instance.id());
    InvalidateSessions(draft, agent->host().name());
  }
}

}  // namespace

void EnsureHost(Draft& draft, const Command& command) {
  Record record = draft.Copy(HostKey(command.host().name()));
  if (record.has_host() &&
      (command.keep_host() || (record.host().agent() && !command.host().agent())))
    return;
  *record.mutable_host() = command.host();
  if (command.host().agent()) {
    Check alive;
    alive.set_id(kAgentCheck);
    alive.set_name("Serf Health Status");
    alive.set_output("Agent alive and reachable");
    SetCheck(record, std::move(alive), draft.index());
  }
  draft.Put(std::move(record));
}

Status Register(Draft& draft, const Command& command) {
  const std::string& host = command.host().name();
  const Registration& registration = command.registration();
  if (draft.registry().Find(HostKey(host)) == nullptr)
    return Fail(ErrorCode::kKeyNotFound, fmt::format("Node '{}' is not registered.", host));
  if (registration.has_instance()) {
    Record record = draft.Copy(InstanceKey(host, registration.instance().id()));
    if (record.has_instance()) COT_TRY(CheckPermitted(command, record));
    *record.mutable_instance() = registration.instance();
    record.mutable_instance()->set_host(host);
    EraseChecks(record, [&](const Check& check) {
      return registration.replace_checks() &&
             !RangeContains(registration.checks(), check.id(), &Check::id);
    });
    if (command.host().agent()) RemoveFromOtherAgents(draft, record);
    draft.Put(std::move(record));
  }
  COT_TRY(RegisterChecks(draft, command));
  InvalidateSessions(draft, host);
  return Ok();
}

Status Deregister(Draft& draft, const Command& command) {
  const std::string& host = command.host().name();
  const Deregistration& what = command.deregistration();
  const bool of_check = what.instance().empty() && !what.check().empty();
  const std::string key =
      of_check ? CheckKey(host, what.check()) : InstanceKey(host, what.instance());
  if (draft.registry().Find(key) == nullptr) return Ok();
  Record owner = draft.Copy(key);
  COT_TRY(CheckPermitted(command, owner));
  if (of_check) {
    EraseChecks(owner, [&](const Check& check) { return check.id() == what.check(); });
    draft.Put(std::move(owner));
  } else if (owner.has_host()) {
    for (const RecordPtr& record : draft.List(key)) draft.Remove(record->key());
  } else {
    draft.Remove(key);
  }
  InvalidateSessions(draft, host);
  return Ok();
}

Status UpdateCheck(Draft& draft, const Command& command) {
  const Check& update = command.update_check();
  Record owner = draft.Copy(CheckKey(command.host().name(), update.id()));
  const Check* const before = FindCheck(owner, update.id());
  if (update.probe_index() == 0) {
    // Spring Cloud Consul looks for these words, and then registers again.
    if (before == nullptr || before->probe().type() != Probe::TTL)
      return Fail(ErrorCode::kKeyNotFound,
                  fmt::format("CheckID \"{}\" does not have associated TTL", update.id()));
    COT_TRY(CheckPermitted(command, owner));
  } else if (before == nullptr || before->probe_index() != update.probe_index()) {
    return Ok();  // the result of a probe that has been replaced
  }
  Check check = *before;
  check.set_status(update.status());
  check.set_output(update.output());
  SetCheck(owner, std::move(check), draft.index());
  draft.Put(std::move(owner));
  if (update.status() == CRITICAL) InvalidateSessions(draft, command.host().name());
  return Ok();
}

}  // namespace coterie::mesh
