// The commands on Consul's keys and sessions.
#include <fmt/format.h>
#include <utility>
#include "base/assert.h"
#include "mesh/draft.h"

namespace coterie::mesh {
namespace {

Status CheckSessionAlive(const Registry& registry, const Session& session) {
  if (registry.Find(HostKey(session.host())) == nullptr)
    return Fail(ErrorCode::kKeyNotFound, "Missing node registration");
  for (const std::string& id : session.checks()) {
    const Record* const owner = registry.Find(CheckKey(session.host(), id));
    const Check* const check = owner == nullptr ? nullptr : FindCheck(*owner, id);
    if (check == nullptr)
      return Fail(ErrorCode::kKeyNotFound, fmt::format("Missing check '{}' registration", id));
    if (check->status() == CRITICAL)
      return Fail(ErrorCode::kKeyNotFound, fmt::format("Check '{}' is in critical state", id));
  }
  return Ok();
}

/// Why the operation cannot be applied to `record`; empty if it can.
std::string_view ConflictOf(const Registry& registry, const KeyOperation& operation,
                            const Record& record) {
  const bool exists = record.has_entry();
  const bool current = record.modify_index() == operation.index();
  const bool holds = exists && record.entry().session() == operation.entry().session();
  switch (operation.verb()) {
    case KeyOperation::GET:
      return exists ? "" : "it does not exist";
    case KeyOperation::CHECK_NOT_EXISTS:
      return exists ? "it exists" : "";
    case KeyOperation::CHECK_INDEX:
      if (!exists) return "it does not exist";
      return current ? "" : "index is stale";
    case KeyOperation::CAS:
      return current ? "" : "index is stale";
    case KeyOperation::DELETE_CAS:
      return current || !exists ? "" : "index is stale";
    case KeyOperation::CHECK_SESSION:
      if (!exists) return "it does not exist";
      [[fallthrough]];
    case KeyOperation::UNLOCK:
      return holds ? "" : "the session does not hold its lock";
    case KeyOperation::LOCK:
      if (registry.Find(LockDelayKey(operation.entry().key())) != nullptr) return "lock delay";
      if (registry.Find(SessionKey(operation.entry().session())) == nullptr) return kInvalidSession;
      return holds || record.entry().session().empty() ? "" : "lock is already held";
    default:
      return "";
  }
}

void WriteEntry(Draft& draft, const KeyOperation& operation, Record record) {
  Entry& entry = *record.mutable_entry();
  entry.set_key(operation.entry().key());
  entry.set_value(operation.entry().value());
  entry.set_flags(operation.entry().flags());
  if (operation.verb() == KeyOperation::LOCK) {
    // A lock has one holder, which is a live session.
    COT_ASSERT(entry.session().empty() || entry.session() == operation.entry().session());
    COT_ASSERT(draft.registry().Find(SessionKey(operation.entry().session())) != nullptr);
    if (entry.session().empty()) entry.set_lock_index(entry.lock_index() + 1);
    entry.set_session(operation.entry().session());
  } else if (operation.verb() == KeyOperation::UNLOCK) {
    entry.clear_session();
  } else {
    entry.set_lock_index(0);  // as Consul does, although the key stays locked
  }
  draft.Put(std::move(record));
}

/// Returns the records that the operation reports.
std::vector<const Record*> RunKeyOperation(Draft& draft, const KeyOperation& operation,
                                           const std::string& key) {
  std::vector<const Record*> results;
  switch (operation.verb()) {
    case KeyOperation::GET_TREE:
      for (const RecordPtr& record : draft.registry().Scan(key)) results.push_back(record.get());
      break;
    case KeyOperation::DELETE_TREE:
      for (const RecordPtr& record : draft.List(key)) draft.Remove(record->key());
      break;
    case KeyOperation::DELETE:
    case KeyOperation::DELETE_CAS:
      draft.Remove(key);
      break;
    default:
      if (operation.verb() >= KeyOperation::SET) WriteEntry(draft, operation, draft.Copy(key));
      if (const Record* const record = draft.registry().Find(key)) results.push_back(record);
  }
  return results;
}

/// A session must be able to release all its locks in one command.
Status CheckLockedBytes(const Registry& registry, const std::string& session) {
  std::size_t bytes = 0;
  for (const RecordPtr& record : registry.Scan(LocksPrefix(session)))
    bytes += record->ByteSizeLong();
  if (bytes <= Draft::kCommandBytesMax / 3) return Ok();
  return Fail(ErrorCode::kTooLarge, "A session may lock at most 1 MiB of keys and values.");
}

}  // namespace

Status CreateSession(Draft& draft, const Session& session) {
  COT_TRY(CheckSessionAlive(draft.registry(), session));
  Record record = draft.Copy(SessionKey(session.id()));
  *record.mutable_session() = session;
  draft.Put(std::move(record));
  return Ok();
}

void DestroySession(Draft& draft, const std::string& id) {
  const Session session = draft.Copy(SessionKey(id)).session();
  draft.Remove(SessionKey(id));
  for (const RecordPtr& query : draft.List(SessionQueriesPrefix(id))) draft.Remove(query->key());
  for (const RecordPtr& locked : draft.List(LocksPrefix(id))) {
    if (session.deletes_keys()) {
      draft.Remove(locked->key());
    } else {
      Record released = *locked;
      released.mutable_entry()->clear_session();
      draft.Put(std::move(released));
    }
    if (session.lock_delay_ms() == 0) continue;
    Record delay = draft.Copy(LockDelayKey(locked->entry().key()));
    delay.set_lock_delay_ms(session.lock_delay_ms());
    draft.Put(std::move(delay));
  }
  COT_ASSERT(draft.registry().Scan(LocksPrefix(id)).empty());
}

void InvalidateSessions(Draft& draft, const std::string& host) {
  for (const RecordPtr& record : draft.List(HostSessionsPrefix(host))) {
    if (!CheckSessionAlive(draft.registry(), record->session()))
      DestroySession(draft, record->session().id());
  }
}

Status TransactKeys(Draft& draft, const KeyTransaction& transaction, Reply& reply) {
  std::size_t bytes = 0;
  for (int i = 0; i < transaction.operations_size(); ++i) {
    const KeyOperation& operation = transaction.operations(i);
    const std::string key = EntryKey(operation.entry().key());
    const std::string_view conflict = ConflictOf(draft.registry(), operation, draft.Copy(key));
    if (!conflict.empty()) {
      reply.Clear();
      reply.set_conflict(std::string(conflict));
      reply.set_failed_operation(i);
      return Ok();
    }
    for (const Record* const record : RunKeyOperation(draft, operation, key)) {
      Record& result = *reply.add_records() = *record;
      if (operation.verb() > KeyOperation::GET_TREE) result.mutable_entry()->clear_value();
      if (operation.verb() >= KeyOperation::SET)
        COT_TRY(CheckLockedBytes(draft.registry(), record->entry().session()));
      bytes += result.ByteSizeLong();
      if (bytes > kTransactionReplyBytesMax)
        return Fail(ErrorCode::kTooLarge, "A transaction may read at most 16 MiB.");
    }
  }
  return Ok();
}

}  // namespace coterie::mesh
