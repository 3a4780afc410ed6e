// Streams that are encrypted: events are sealed before a log has them, and opened for who reads.
// No key is remembered, so one that is shredded is so for all nodes at once.
#include <fmt/format.h>

#include <set>
#include <utility>

#include "base/coding.h"
#include "keyspace/events.h"
#include "model/events/ids.h"
#include "model/events/names.h"
#include "model/events/prepare.h"
#include "model/events/sealing.h"
#include "security/base64.h"
#include "security/scram.h"
#include "security/seal.h"
#include "service/events/event_keyspaces.h"

namespace coterie::node {

using events::Reply;
using events::Request;
using runtime::Task;

namespace {
constexpr std::size_t kSealedInTurn = 500;

Request NewKey(std::string name, Random& random) {
  Request request;
  events::Write& write = *request.mutable_append()->add_writes();
  write.set_stream(std::move(name));
  write.set_expected(events::kNoStream);
  events::NewEvent& event = *write.add_events();
  event.set_id(events::NewId(random));
  event.set_type("$key");
  event.set_data(security::ToBase64(security::RandomBytes(security::kSealKeyBytes)));
  return request;
}

void Close(const security::Seal& seal, const std::string& stream, events::NewEvent& event) {
  std::string both;
  PutLengthPrefixed(both, event.metadata());
  event.set_data(seal.Close(both.append(event.data()), event.id() + stream));
  event.clear_metadata();
}

/// `key` "": it was shredded. False: it is not the event's.
bool Unseal(const std::string& key, events::Event& event) {
  if (key.empty()) {
    event.clear_data();
    event.set_json(false);
    return true;
  }
  const auto both = security::Seal(key).Open(event.data(), event.id() + event.stream());
  if (!both) return false;
  std::string_view rest = *both;
  event.set_metadata(std::string(GetLengthPrefixed(rest).value_or("")));
  event.set_data(std::string(rest));
  event.set_sealed(false);
  return true;
}
}  // namespace

Task<Result<Reply>> EventKeyspaces::AskKeys(Request request, Instant deadline) {
  const std::string keyspace(keyspace::kEventKeys);
  // A read does not make it: it may be about to be restored.
  const bool reads = request.has_read_last();
  if (reads && host_.control.map()->Find(keyspace) == nullptr) {
    COT_CO_TRY(co_await host_.control.Newest(deadline));
    if (host_.control.map()->Find(keyspace) == nullptr) co_return Reply();
  }
  COT_CO_ASSIGN(const ShardId shard, co_await Find(keyspace, deadline));
  auto reply = co_await AskShard(shard, &request, deadline);
  co_return reply;
}

Task<Result<EventKeyspaces::Keys>> EventKeyspaces::FindKeys(const events::Encryption* encryption,
                                                            std::vector<std::string> streams,
                                                            Instant deadline) {
  Request request;
  for (const std::string& stream : streams) {
    request.mutable_read_last()->add_streams(events::NameOfKey(*encryption, stream));
  }
  COT_CO_ASSIGN(const Reply reply, co_await AskKeys(std::move(request), deadline));
  Keys keys;
  for (int i = 0; i < reply.streams_size(); ++i) {
    if (reply.streams(i).tombstone()) keys[streams.at(static_cast<std::size_t>(i))] = "";
  }
  for (const events::Found& one : reply.found()) {
    std::string key = security::FromBase64(one.event().data()).value_or("");
    if (key.size() == security::kSealKeyBytes) keys[streams.at(one.number())] = std::move(key);
  }
  co_return keys;
}

Task<Result<bool>> EventKeyspaces::Seal(events::Append* append, Reply* asked, Instant deadline) {
  std::vector<std::string> streams;
  for (int i = 0; i < append->writes_size(); ++i) {
    const auto wanted = asked->to_seal().find(i);
    if (wanted == asked->to_seal().end()) continue;
    const std::string& stream = streams.emplace_back(append->writes(i).stream());
    if (const bool begun = wanted->second; begun) continue;
    // Somebody else may be faster: then that one's holds.
    Request key = NewKey(events::NameOfKey(asked->encryption(), stream), host_.world.random());
    const auto made = co_await AskKeys(std::move(key), deadline);
    if (!made) co_return Fail(made.error().code, made.error().message);
  }
  const auto keys = co_await FindKeys(&asked->encryption(), std::move(streams), deadline);
  if (!keys) co_return Fail(keys.error().code, keys.error().message);
  std::size_t sealed = 0;
  for (int i = 0; i < append->writes_size(); ++i) {
    if (!asked->to_seal().contains(i)) continue;
    events::Write& write = *append->mutable_writes(i);
    const std::string& stream = write.stream();
    if (!keys->contains(stream)) co_return Fail(ErrorCode::kNoEventKey, stream);
    if (keys->at(stream).empty()) {
      asked->mutable_conflict()->set_stream(stream);
      asked->mutable_conflict()->set_tombstone(true);
      co_return false;
    }
    const security::Seal seal(keys->at(stream));
    for (events::NewEvent& event : *write.mutable_events()) {
      Close(seal, stream, event);
      if (++sealed % kSealedInTurn == 0) co_await runtime::Yield(host_.world.executor());
    }
    write.set_sealed(true);
  }
  co_return true;
}

Task<Status> EventKeyspaces::Open(Reply* reply, Instant deadline) {
  std::vector<events::Event*> sealed;
  if (reply->snapshot().sealed()) sealed.push_back(reply->mutable_snapshot());
  for (events::Found& one : *reply->mutable_found()) {
    if (one.event().sealed()) sealed.push_back(one.mutable_event());
  }
  if (sealed.empty()) co_return Ok();
  std::set<std::string> different;
  for (const events::Event* const event : sealed) different.insert(event->stream());
  std::vector<std::string> streams(different.begin(), different.end());
  COT_CO_ASSIGN(const Keys keys,
                co_await FindKeys(&reply->encryption(), std::move(streams), deadline));
  for (events::Event* const event : sealed) {
    const auto key = keys.find(event->stream());
    const bool opened = key != keys.end() && Unseal(key->second, *event);
    if (!opened) co_return Fail(ErrorCode::kNoEventKey, event->stream());
  }
  co_return Ok();
}

/// The tombstone of its key says who did it, and when.
Task<Result<Reply>> EventKeyspaces::Shred(ShardId shard, events::Append shred, Instant deadline) {
  const std::string stream = shred.checks().empty() ? "" : shred.checks(0).stream();
  Request look;
  look.mutable_read_last()->add_streams(stream);
  COT_CO_ASSIGN(const Reply known, co_await AskShard(shard, &look, deadline));
  if (!events::IsEncrypted(known.encryption(), stream)) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   fmt::format("'{}' is not encrypted: it can be deleted.", stream));
  }
  if (known.streams(0).next() == 0) {
    co_return Fail(ErrorCode::kInvalidArgument, fmt::format("'{}' never began.", stream));
  }
  Request request;
  shred.clear_checks();
  events::AddRemoval(events::NameOfKey(known.encryption(), stream), events::kAnything,
                     /*tombstone=*/true, events::NewId(host_.world.random()), shred);
  *request.mutable_append() = std::move(shred);
  // A conflict says that it was shredded before.
  COT_CO_TRY(co_await AskKeys(std::move(request), deadline));
  co_return Reply();
}

}  // namespace coterie::node
