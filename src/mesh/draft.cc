#include "mesh/draft.h"

#include <algorithm>
#include <utility>
#include "base/assert.h"
#include "mesh/rules.h"
#include "mesh/splits.h"

namespace coterie::mesh {
namespace {

constexpr std::uint64_t kPolicyVersionsKept = 50;
constexpr std::size_t kEventsKept = 256;
constexpr std::size_t kStepOverheadBytes = 16;

Status StorePolicy(Draft& draft, const PolicyVersion& next, Reply& reply) {
  const std::string& service = next.service();
  Policy policy(service);
  if (!next.json().empty()) {
    COT_ASSIGN(policy, ParsePolicy(next.json()));
  }
  Record record = draft.Copy(PolicyKey(service));
  if (record.policy().json() != next.json() ||
      (next.routes_checked() && !record.policy().routes_checked()) ||
      !std::ranges::equal(record.policy().foreign(), next.foreign())) {
    const std::uint64_t version = record.policy().version() + 1;
    const bool narrows = !Admission::Of(policy, draft.registry().settings().default_deny())
                              .Includes(AdmissionOf(draft.registry(), service));
    const std::uint64_t narrowed = narrows ? version : record.policy().narrowed();
    *record.mutable_policy() = next;
    record.mutable_policy()->set_version(version);
    record.mutable_policy()->set_narrowed(narrowed);
    draft.Put(record);
    record.set_key(HistoryKey(service, version));
    draft.Put(record);
    if (version > kPolicyVersionsKept)
      draft.Remove(HistoryKey(service, version - kPolicyVersionsKept));
    COT_TRY(CheckReferences(draft.registry(), service));
  }
  *reply.add_records() = std::move(record);
  return Ok();
}

/// Callers beyond the limit share a filter chain, as unknown ones do.
void NoteCalls(Draft& draft, const Calls& calls) {
  for (const std::string& service : calls.services()) {
    const std::string prefix = CallersPrefix(service);
    Record record = draft.Copy(prefix + calls.caller());
    if (record.known_caller() ||
        std::cmp_greater_equal(std::ranges::distance(draft.registry().Scan(prefix)),
                               kKnownCallersMax))
      continue;
    record.set_known_caller(true);
    draft.Put(std::move(record));
  }
}

void StoreEvent(Draft& draft, const Event& event) {
  const std::vector<RecordPtr> events = draft.List(kEvents);
  if (events.size() >= kEventsKept) draft.Remove(events.front()->key());
  // The registry's index would not do as the number, because a restore can lower it.
  const std::string last = events.empty() ? "" : events.back()->key().substr(sizeof kEvents - 1);
  Record record =
      draft.Copy(fmt::format("{}{:020}", kEvents, text::ParseUnsigned(last).value_or(0) + 1));
  *record.mutable_event() = event;
  draft.Put(std::move(record));
}

Status StoreAuthority(Draft& draft, const Authority& authority) {
  Record record = draft.Copy(kAuthorityKey);
  if (record.modify_index() != authority.replaces())
    return Fail(ErrorCode::kContended, "The workload CA was replaced at the same time.");
  *record.mutable_authority() = authority;
  draft.Put(std::move(record));
  return Ok();
}

}  // namespace

Result<Reply> Draft::Apply(const Command& command) {
  const std::size_t steps = steps_.size();
  const std::size_t bytes = bytes_;
  const std::size_t memory = registry_.bytes();
  ++index_;
  Reply reply;
  Status done = Run(command, reply);
  if (bytes_ - bytes > kCommandBytesMax)
    done = Fail(ErrorCode::kTooLarge, "One request may change at most 3 MiB of the registry.");
  // A full registry must still notice failures and issue certificates.
  const bool grows = command.has_registration() || command.has_keys() ||
                     command.has_create_session() || command.has_policy() ||
                     command.has_note_calls() || command.has_query() || command.has_event();
  if (grows && registry_.bytes() > std::max(memory, kRegistryBytesMax))
    done = Fail(ErrorCode::kQuota, "The service registry has reached its limit of 128 MiB.");
  if (!done || !reply.conflict().empty()) {
    RollBack(steps);
    bytes_ = bytes;
    COT_ASSERT(registry_.bytes() == memory);
  }
  if (steps_.size() == steps) --index_;
  COT_ASSERT(steps_.empty() == (bytes_ == 0));
  COT_ASSERT(steps_.empty() == (index_ == registry_.index()));
  COT_TRY(done);
  return reply;
}

Status Draft::Run(const Command& command, Reply& reply) {
  if (!command.host().address().empty()) EnsureHost(*this, command);
  switch (command.action_case()) {
    case Command::kRegistration:
      return Register(*this, command);
    case Command::kDeregistration:
      return Deregister(*this, command);
    case Command::kUpdateCheck:
      return UpdateCheck(*this, command);
    case Command::kCreateSession:
      return CreateSession(*this, command.create_session());
    case Command::kRenewSession:
      if (const Record* const found = registry_.Find(SessionKey(command.renew_session())))
        *reply.add_records() = *found;
      return Ok();
    case Command::kDestroySession:
      DestroySession(*this, command.destroy_session());
      return Ok();
    case Command::kKeys:
      return TransactKeys(*this, command.keys(), reply);
    case Command::kEndLockDelay:
      Remove(LockDelayKey(command.end_lock_delay()));
      return Ok();
    case Command::kPolicy:
      return StorePolicy(*this, command.policy(), reply);
    case Command::kSettings: {
      Record record = Copy(kSettingsKey);
      record.mutable_settings()->MergeFrom(command.settings());
      Put(std::move(record));
      return Ok();
    }
    case Command::kAuthority:
      return StoreAuthority(*this, command.authority());
    case Command::kNoteCalls:
      NoteCalls(*this, command.note_calls());
      return Ok();
    case Command::kForgetCaller:
      if (command.forget_caller().starts_with(kCallers)) Remove(command.forget_caller());
      return Ok();
    case Command::kQuery:
      return ChangeQuery(*this, command.query());
    case Command::kEvent:
      StoreEvent(*this, command.event());
      return Ok();
    case Command::ACTION_NOT_SET:
      break;
  }
  return Fail(ErrorCode::kNewerCommand, "The registry's leader does not know this command.");
}

Changes Draft::changes() const {
  Changes changes;
  for (const Step& step : steps_) changes[step.key] = step.after;
  return changes;
}

Record Draft::Copy(const std::string& key) const {
  if (const Record* const found = registry_.Find(key)) return *found;
  Record record;
  record.set_key(key);
  return record;
}

std::vector<RecordPtr> Draft::List(const std::string& prefix) const {
  const auto records = registry_.Scan(prefix);
  return {records.begin(), records.end()};
}

void Draft::Put(Record record) {
  const Record* const before = registry_.Find(record.key());
  if (before != nullptr && before->SerializeAsString() == record.SerializeAsString()) return;
  record.set_create_index(before == nullptr ? index_ : before->create_index());
  record.set_modify_index(index_);
  bytes_ += record.key().size() + record.ByteSizeLong() + kStepOverheadBytes;
  const auto after = std::make_shared<const Record>(std::move(record));
  steps_.push_back({after->key(), registry_.Set(after->key(), after), after});
}

void Draft::Remove(const std::string& key) {
  if (registry_.Find(key) == nullptr) return;
  bytes_ += key.size() + kStepOverheadBytes;
  steps_.push_back({key, registry_.Set(key, nullptr), nullptr});
}

void Draft::RollBack(std::size_t steps) {
  COT_ASSERT(steps <= steps_.size());
  for (; steps_.size() > steps; steps_.pop_back())
    registry_.Set(steps_.back().key, steps_.back().before);
}

}  // namespace coterie::mesh
