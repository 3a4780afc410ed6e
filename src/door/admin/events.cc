// Keyspaces of events, as JSON.
#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <limits>
#include <utility>

#include "base/coding.h"
#include "base/masked_json.h"
#include "base/text.h"
#include "door/admin/call.h"
#include "door/admin/cluster_json.h"
#include "model/events/ids.h"
#include "model/events/names.h"
#include "model/events/prepare.h"
#include "model/events/store.h"
#include "net/grpc_wire.h"
#include "node/kind/events.h"
#include "runtime/byte_pacer.h"

namespace coterie::door::admin {

using events::Reply;
using events::Request;

namespace {

constexpr std::uint64_t kEventsWaitMaxMs = 5000;
constexpr std::uint64_t kFollowWaitMs = 5000;
constexpr std::uint64_t kCountUsual = 100;
constexpr std::uint64_t kEnd = std::numeric_limits<std::uint64_t>::max();

struct Word {
  std::string_view word;
  std::int64_t expected;
};
constexpr Word kWords[] = {
    {"any", events::kAnything}, {"none", events::kNoStream}, {"exists", events::kAStream}};

Result<std::int64_t> ParseExpected(std::string_view text) {
  const auto* const word = std::ranges::find(kWords, text, &Word::word);
  if (word != std::end(kWords)) return word->expected;
  const auto number = Number(text);
  if (number && *number < (1ull << 62)) return static_cast<std::int64_t>(*number);
  return Bad("'expected' is any, none, exists or the stream's last revision.");
}

std::string TextOfExpected(std::int64_t expected) {
  const auto* const word = std::ranges::find(kWords, expected, &Word::expected);
  return word == std::end(kWords) ? fmt::format("revision {}", expected) : std::string(word->word);
}

/// What JSON can say, as it is; anything else as a text.
json::Value Embedded(const std::string& bytes) {
  const MaskedJson masked(bytes);
  simdjson::dom::parser parser;
  simdjson::dom::element value;
  if (!bytes.empty() && parser.parse(masked.text()).get(value) == simdjson::SUCCESS) {
    return json::Value::Raw(masked.Restore(simdjson::minify(value)));
  }
  return bytes;
}

json::Object DataJson(const events::Event& event) {
  if (event.sealed()) return {{"data", json::Value()}, {"shredded", true}};
  return {{"data", event.json() ? Embedded(event.data()) : json::Value(event.data())}};
}

json::Object EventJson(const events::Found& found) {
  const events::Event& event = found.event();
  json::Object out{{"position", event.position()},
                   {"stream", event.stream()},
                   {"revision", event.revision()},
                   {"id", events::TextOfId(event.id())},
                   {"type", event.type()}};
  return out.Merge(DataJson(event))
      .Add({{"metadata", event.metadata().empty() ? json::Value() : Embedded(event.metadata())},
            {"time_ms", event.at_ms()},
            {"door", event.door()},
            {"user", event.user()}});
}

Status ParseEvent(const simdjson::dom::object& parts, const MaskedJson& masked, Random& random,
                  events::NewEvent& out) {
  out.set_id(events::NewId(random));
  for (const auto& [name, value] : parts) {
    std::string_view text;
    const bool is_text = value.get(text) == simdjson::SUCCESS;
    if (name == "data" || name == "metadata") {
      std::string json = masked.Restore(simdjson::minify(value));
      if (name == "metadata") {
        out.set_metadata(std::move(json));
      } else {
        out.set_data(std::move(json));
        out.set_json(true);
      }
    } else if (name == "type" && is_text) {
      out.set_type(std::string(text));
    } else if (name == "text" && is_text) {
      out.set_data(std::string(text));
    } else if (name == "id" && is_text) {
      const auto id = events::IdFromText(text);
      if (!id) return Bad("An event's 'id' is a UUID.");
      out.set_id(*id);
    } else {
      return Bad("An event has 'type', 'data' or 'text', 'metadata' and 'id'.");
    }
  }
  return Ok();
}

Status ParseAppend(std::string_view body, Random& random, events::Append& out) {
  const MaskedJson masked(body);
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  simdjson::dom::array writes;
  if (parser.parse(masked.text()).get(members) != simdjson::SUCCESS ||
      members["writes"].get(writes) != simdjson::SUCCESS) {
    return Bad("The body must be a JSON object with 'writes'.");
  }
  for (const simdjson::dom::element one : writes) {
    std::string_view stream;
    std::string_view expected = "any";
    simdjson::dom::array list;
    if (one["stream"].get(stream) != simdjson::SUCCESS ||
        one["events"].get(list) != simdjson::SUCCESS) {
      return Bad("A write has a 'stream', 'events' and, if need be, 'expected'.");
    }
    std::string other;  // a revision may come as a number
    simdjson::dom::element said;
    if (one["expected"].get(said) == simdjson::SUCCESS && said.get(expected) != simdjson::SUCCESS) {
      other = simdjson::minify(said);
      expected = other;
    }
    events::Write& write = *out.add_writes();
    write.set_stream(std::string(stream));
    COT_ASSIGN(const std::int64_t revision, ParseExpected(expected));
    write.set_expected(revision);
    for (const simdjson::dom::element event : list) {
      simdjson::dom::object parts;
      if (event.get(parts) != simdjson::SUCCESS) return Bad("An event must be a JSON object.");
      COT_TRY(ParseEvent(parts, masked, random, *write.add_events()));
    }
  }
  return Ok();
}

Status ParseSnapshot(std::string_view body, events::Append& out) {
  const MaskedJson masked(body);
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  std::string_view stream;
  std::int64_t revision = 0;
  simdjson::dom::element data;
  if (parser.parse(masked.text()).get(members) != simdjson::SUCCESS ||
      members["stream"].get(stream) != simdjson::SUCCESS ||
      members["revision"].get(revision) != simdjson::SUCCESS ||
      members["data"].get(data) != simdjson::SUCCESS) {
    return Bad("A snapshot has a 'stream', the 'revision' that it was made of, and 'data'.");
  }
  events::Write& write = *out.add_writes();
  write.set_stream(std::string(stream));
  write.set_expected(revision);
  events::NewEvent& state = *write.add_events();
  state.set_data(masked.Restore(simdjson::minify(data)));
  state.set_json(true);
  return Ok();
}

Error ErrorOf(const events::Conflict& conflict) {
  if (conflict.tombstone()) {
    return {ErrorCode::kStreamGone, Outcome::kNotApplied, conflict.stream()};
  }
  const std::string current = conflict.current() < 0 ? std::string("never began")
                              : conflict.deleted()
                                  ? fmt::format("was deleted at revision {}", conflict.current())
                                  : fmt::format("is at revision {}", conflict.current());
  return {ErrorCode::kWrongRevision, Outcome::kNotApplied,
          fmt::format("'{}' {}; expected was {}", conflict.stream(), current,
                      TextOfExpected(conflict.expected()))};
}

runtime::Task<Result<Reply>> AskEvents(Call* call, Request request) {
  return call->parts.events->Ask(call->name(), std::move(request), call->deadline);
}

AsyncResponse ProposeWrites(Call* call, Request request) {
  events::Append& append =
      request.has_snapshot() ? *request.mutable_snapshot() : *request.mutable_append();
  if (append.writes().empty()) COT_CO_TRY(call->PermitOnEvents(access::kWrite, ""));
  for (const events::Write& write : append.writes()) {
    COT_CO_TRY(call->PermitOnEvents(access::kWrite, write.stream()));
  }
  append.set_door("admin");
  if (call->user) append.set_user(call->user->user);
  COT_CO_ASSIGN(const Reply reply, co_await AskEvents(call, std::move(request)));
  if (reply.has_conflict()) co_return Refuse(ErrorOf(reply.conflict()));
  co_return JsonReply(
      {{"position", reply.position()}, {"revisions", json::ArrayOf(reply.revisions())}});
}

Result<std::string> RequiredMember(const Call& call, std::string_view name) {
  COT_ASSIGN(const auto members, ParseTexts(call.request.body));
  const auto found = members.find(name);
  if (found == members.end()) return Bad(fmt::format("It needs a '{}'.", name));
  return found->second;
}

std::string Decoded(const Call& call, std::string_view name) {
  return text::PercentDecode(call.Query(name).value_or(""), false);
}

/// What a query wants to read; of a time the position that it had.
runtime::Task<Result<events::Read>> ParseRead(Call* call) {
  events::Read read;
  read.set_stream(Decoded(*call, "stream"));
  COT_CO_TRY(call->PermitOnEvents(access::kRead, read.stream()));
  read.set_backward(call->Query("backward") == "1");
  read.set_from_snapshot(call->Query("snapshot") == "1");
  read.set_from(call->QueryNumber("from").value_or(read.backward() ? kEnd : 0));
  read.set_upto(call->QueryNumber("upto").value_or(0));
  const std::uint64_t count = call->QueryNumber("count").value_or(kCountUsual);
  read.set_count(static_cast<std::uint32_t>(std::min<std::uint64_t>(count, 1000)));
  const std::string regex = Decoded(*call, "types");
  if (!regex.empty()) read.mutable_filter()->set_regex(regex);
  for (const char* name : {"at_ms", "since_ms"}) {
    const auto time = call->QueryNumber(name);
    if (!time) continue;
    const bool until = name == std::string_view("at_ms");
    Request request;
    request.mutable_find_time()->set_at_ms(*time + (until ? 1 : 0));
    COT_CO_ASSIGN(const Reply found, co_await AskEvents(call, std::move(request)));
    if (!until) read.set_from(found.position());
    // Nothing was there: nor is it at the first position of a stream that comes later.
    if (until && found.position() == 1) read.set_count(0);
    if (until) read.set_upto(found.position() - 1);
  }
  co_return read;
}

}  // namespace

AsyncResponse AppendEvents(Call* call) {
  Request request;
  COT_CO_TRY(
      ParseAppend(call->request.body, call->node.world().random(), *request.mutable_append()));
  co_return co_await ProposeWrites(call, std::move(request));
}

AsyncResponse PutSnapshot(Call* call) {
  Request request;
  COT_CO_TRY(ParseSnapshot(call->request.body, *request.mutable_snapshot()));
  co_return co_await ProposeWrites(call, std::move(request));
}

AsyncResponse DeleteEventStream(Call* call) {
  COT_CO_ASSIGN(auto members, ParseTexts(call->request.body));
  members.try_emplace("expected", "exists");
  COT_CO_ASSIGN(const std::int64_t expected, ParseExpected(members["expected"]));
  Request request;
  events::AddRemoval(members["stream"], expected, members["tombstone"] == "1",
                     events::NewId(call->node.world().random()), *request.mutable_append());
  co_return co_await ProposeWrites(call, std::move(request));
}

AsyncResponse EncryptEvents(Call* call) {
  COT_CO_ASSIGN(const std::string prefix, RequiredMember(*call, "prefix"));
  Request request;
  request.mutable_encrypt()->set_prefix(prefix);
  COT_CO_TRY(co_await AskEvents(call, std::move(request)));
  co_return JsonReply({{"prefix", prefix}});
}

AsyncResponse ShredEvents(Call* call) {
  COT_CO_ASSIGN(const std::string stream, RequiredMember(*call, "stream"));
  Request request;
  request.mutable_shred()->add_checks()->set_stream(stream);
  request.mutable_shred()->set_door("admin");
  if (call->user) request.mutable_shred()->set_user(call->user->user);
  COT_CO_TRY(co_await AskEvents(call, std::move(request)));
  co_return JsonReply({{"stream", stream}});
}

AsyncResponse ReadEvents(Call* call) {
  COT_CO_ASSIGN(const events::Read read, co_await ParseRead(call));
  if (read.count() == 0)
    co_return JsonReply({{"events", json::Array()}, {"next", 0}, {"more", false}});
  Request request;
  *request.mutable_read() = read;
  if (const auto wait = call->QueryMs("wait_ms", 0, kEventsWaitMaxMs); wait.count() > 0) {
    request.mutable_read()->set_known(true);
    request.mutable_read()->set_wait_ms(static_cast<std::uint32_t>(wait.count()));
    call->deadline += wait;
  }
  COT_CO_ASSIGN(const Reply reply, co_await AskEvents(call, std::move(request)));
  COT_CO_TRY(call->PermitOnEvents(access::kRead, read.stream()));  // again, after the wait
  if (reply.state().tombstone()) co_return Fail(ErrorCode::kStreamGone, read.stream());
  json::Object out;
  if (reply.has_snapshot()) {
    json::Object snapshot{{"revision", reply.snapshot().revision()}};
    snapshot.Merge(DataJson(reply.snapshot())).Add("time_ms", reply.snapshot().at_ms());
    out.Add("snapshot", snapshot);
  }
  const std::uint64_t next = reply.next() == kEnd ? 0 : std::max(reply.next(), read.from());
  json::Array list;
  for (runtime::BytePacer pacer(call->node.world()); const events::Found& found : reply.found()) {
    list.Add(EventJson(found));
    if (pacer.IsDue(found.event().data().size())) co_await pacer.Yield();
  }
  co_return JsonReply(out.Add({{"events", list},
                               {"next", read.backward() ? reply.next() : next},
                               {"more", reply.more()},
                               {"last", reply.head()}}));
}

// Server-sent events: a client that reconnects continues after the last `id`.
AsyncResponse FollowEvents(Call* call) {
  net::HttpEvents* const out = call->request.events;
  if (out == nullptr) co_return Fail(ErrorCode::kUnimplemented, "events over this connection");
  out->EndWithClient();
  const std::uint64_t permitted_by = call->UsersRevision();
  COT_CO_ASSIGN(events::Read next, co_await ParseRead(call));
  if (const auto last = Number(call->Header("last-event-id"))) next.set_from(*last + 1);
  if (next.stream().empty()) next.set_from(std::max<std::uint64_t>(next.from(), 1));
  next.set_known(true);
  next.set_wait_ms(kFollowWaitMs);
  next.set_count(events::kReadMax);
  out->BeginEvents("text/event-stream");
  for (;;) {
    Request request;
    *request.mutable_read() = next;
    call->deadline = call->Now() + 2 * std::chrono::milliseconds(kFollowWaitMs);
    const auto reply = co_await AskEvents(call, std::move(request));
    if (!reply || reply->state().tombstone()) co_return net::HttpResponse{};
    if (call->UsersRevision() != permitted_by) co_return net::HttpResponse{};
    std::string text;
    runtime::BytePacer pacer(call->node.world());
    for (const events::Found& found : reply->found()) {
      text += fmt::format("id: {}\ndata: {}\n\n", found.number(), EventJson(found).text());
      if (pacer.IsDue(found.event().data().size())) co_await pacer.Yield();
    }
    // A comment shows whether anybody is there.
    if (text.empty()) text = ":\n\n";
    next.set_from(std::max(next.from(), reply->next()));
    co_await out->Send(std::move(text));
  }
}

AsyncResponse ListEventStreams(Call* call) {
  Request request;
  request.mutable_list_streams()->set_prefix(Decoded(*call, "prefix"));
  request.mutable_list_streams()->set_after(Decoded(*call, "after"));
  COT_CO_ASSIGN(const Reply reply, co_await AskEvents(call, std::move(request)));
  json::Array list;
  for (const events::StreamState& one : reply.streams()) {
    const char* const state = one.tombstone() ? "ended" : one.deleted() ? "deleted" : "live";
    list.Add({{"stream", one.name()},
              {"first", one.first()},
              {"next", one.next()},
              {"state", state},
              {"max_age_ms", one.limits().max_age_ms()},
              {"max_count", one.limits().max_count()}});
  }
  co_return JsonReply({{"streams", list},
                       {"more", reply.more()},
                       {"encrypted", json::ArrayOf(reply.encryption().prefixes())}});
}

AsyncResponse ListSubscriptions(Call* call) {
  Request request;
  request.mutable_list_subscriptions();
  COT_CO_ASSIGN(const Reply reply, co_await AskEvents(call, std::move(request)));
  json::Array list;
  for (const events::SubscriptionState& one : reply.subscriptions()) {
    list.Add({{"stream", one.subscription().stream()},
              {"group", one.subscription().group()},
              {"next", one.next()},
              {"given", one.given()},
              {"parked", one.parked()},
              {"consumers", one.consumers()}});
  }
  co_return JsonReply({{"subscriptions", list}});
}

// Checks a part of the hash chain, on this node's replica.
AsyncResponse VerifyEvents(Call* call) {
  Request request;
  events::Verify& verify = *request.mutable_verify();
  verify.set_after(call->QueryNumber("after").value_or(0));
  const auto chain = text::HexDecode(call->Query("chain").value_or(""));
  if (!chain) co_return Fail(ErrorCode::kInvalidArgument, "'chain' must be hexadecimal.");
  verify.set_chain(*chain);
  COT_CO_ASSIGN(const Reply reply, co_await AskEvents(call, std::move(request)));
  co_return JsonReply({{"verified", reply.next()},
                       {"chain", Hex(reply.chain())},
                       {"more", reply.more()},
                       {"broken", reply.broken()}});
}

}  // namespace coterie::door::admin
