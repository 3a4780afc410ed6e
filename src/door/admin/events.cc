// Keyspaces of events, as JSON.
#include "door/admin/events.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <limits>
#include <utility>

#include "base/coding.h"
#include "base/masked_json.h"
#include "door/admin/cluster_json.h"
#include "door/admin/query.h"
#include "door/admin/reply.h"
#include "model/events/applier.h"
#include "model/events/errors.h"
#include "model/events/ids.h"
#include "model/events/prepare.h"
#include "model/events/store.h"
#include "net/grpc_wire.h"

namespace coterie::door::admin {

using events::Reply;
using events::Request;

namespace {

constexpr std::uint64_t kWaitMaxMs = 5000;
constexpr std::uint64_t kFollowWaitMs = 5000;
constexpr std::uint64_t kCountUsual = 100;
constexpr std::uint64_t kEnd = std::numeric_limits<std::uint64_t>::max();

std::unexpected<Error> Bad(std::string why) {
  return Fail(ErrorCode::kInvalidArgument, std::move(why));
}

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
std::string Embedded(const std::string& bytes) {
  const MaskedJson masked(bytes);
  simdjson::dom::parser parser;
  simdjson::dom::element value;
  if (!bytes.empty() && parser.parse(masked.text()).get(value) == simdjson::SUCCESS) {
    return masked.Restore(simdjson::minify(value));
  }
  return Quote(bytes);
}

std::string DataJson(const events::Event& event) {
  if (event.sealed()) return R"(null,"shredded":true)";
  return event.json() ? Embedded(event.data()) : Quote(event.data());
}

std::string EventJson(const events::Found& found) {
  const events::Event& event = found.event();
  return fmt::format(
      R"({{"position":{},"stream":{},"revision":{},"id":"{}","type":{},"data":{},"metadata":{},)"
      R"("time_ms":{},"door":{},"user":{}}})",
      event.position(), Quote(event.stream()), event.revision(), events::TextOfId(event.id()),
      Quote(event.type()), DataJson(event),
      event.metadata().empty() ? "null" : Embedded(event.metadata()), event.at_ms(),
      Quote(event.door()), Quote(event.user()));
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
    return {errors::kStreamGone, Outcome::kNotApplied, conflict.stream()};
  }
  const std::string current = conflict.current() < 0 ? std::string("never began")
                              : conflict.deleted()
                                  ? fmt::format("was deleted at revision {}", conflict.current())
                                  : fmt::format("is at revision {}", conflict.current());
  return {errors::kWrongRevision, Outcome::kNotApplied,
          fmt::format("'{}' {}; expected was {}", conflict.stream(), current,
                      TextOfExpected(conflict.expected()))};
}

runtime::Task<net::HttpResponse> Propose(EventsHost host, std::string keyspace, Request request) {
  events::Append& append =
      request.has_snapshot() ? *request.mutable_snapshot() : *request.mutable_append();
  Status may = append.writes().empty() ? host.permit(access::kWrite, keyspace, "") : Ok();
  for (const events::Write& write : append.writes()) {
    if (may) may = host.permit(access::kWrite, keyspace, write.stream());
  }
  if (!may) co_return Refuse(may.error());
  append.set_door("admin");
  append.set_user(host.user);
  const auto reply =
      co_await host.events->Ask(std::move(keyspace), std::move(request), host.deadline);
  if (!reply) co_return Refuse(reply.error());
  if (reply->has_conflict()) co_return Refuse(ErrorOf(reply->conflict()));
  std::string revisions;
  for (const std::uint64_t revision : reply->revisions()) {
    revisions += fmt::format("{}{}", revisions.empty() ? "" : ",", revision);
  }
  co_return JsonReply(
      fmt::format("{{\"position\":{},\"revisions\":[{}]}}\n", reply->position(), revisions));
}

runtime::Task<net::HttpResponse> End(EventsHost host, std::string keyspace, std::string body) {
  const auto parts = ParseTexts(body);
  if (!parts) co_return Refuse(parts.error());
  const auto part = [&](std::string_view name, std::string_view usual) {
    const auto found = parts->find(name);
    return found == parts->end() ? std::string(usual) : found->second;
  };
  const auto expected = ParseExpected(part("expected", "exists"));
  if (!expected) co_return Refuse(expected.error());
  Request request;
  events::AddRemoval(part("stream", ""), *expected, part("tombstone", "") == "1",
                     events::NewId(host.world->random()), *request.mutable_append());
  net::HttpResponse done = co_await Propose(host, std::move(keyspace), std::move(request));
  co_return done;
}

/// `what`: encrypt, or shred.
runtime::Task<net::HttpResponse> ChangeKeys(EventsHost host, std::string keyspace, std::string what,
                                            std::string body) {
  const auto parts = ParseTexts(body);
  if (!parts) co_return Refuse(parts.error());
  const std::string name = what == "encrypt" ? "prefix" : "stream";
  const auto value = parts->find(name);
  if (value == parts->end()) co_return Refuse(Bad(fmt::format("It needs a '{}'.", name)).error());
  Request request;
  if (what == "encrypt") {
    request.mutable_encrypt()->set_prefix(value->second);
  } else {
    request.mutable_shred()->add_checks()->set_stream(value->second);
    request.mutable_shred()->set_door("admin");
    request.mutable_shred()->set_user(host.user);
  }
  const auto reply = co_await host.events->Ask(keyspace, std::move(request), host.deadline);
  if (!reply) co_return Refuse(reply.error());
  co_return JsonReply(fmt::format("{{\"{}\":{}}}\n", name, Quote(value->second)));
}

std::string Decoded(std::string_view query, std::string_view name) {
  return net::PercentDecode(Parameter(query, name).value_or(""));
}

/// What a query wants to read; of a time the position that it had.
runtime::Task<Result<events::Read>> ParseRead(EventsHost host, std::string keyspace,
                                              std::string query) {
  events::Read read;
  read.set_stream(Decoded(query, "stream"));
  COT_CO_TRY(host.permit(access::kRead, keyspace, read.stream()));
  read.set_backward(Parameter(query, "backward") == "1");
  read.set_from_snapshot(Parameter(query, "snapshot") == "1");
  read.set_from(Number(Parameter(query, "from")).value_or(read.backward() ? kEnd : 0));
  read.set_upto(Number(Parameter(query, "upto")).value_or(0));
  const std::uint64_t count = Number(Parameter(query, "count")).value_or(kCountUsual);
  read.set_count(static_cast<std::uint32_t>(std::min<std::uint64_t>(count, 1000)));
  const std::string regex = Decoded(query, "types");
  if (!regex.empty()) read.mutable_filter()->set_regex(regex);
  for (const char* name : {"at_ms", "since_ms"}) {
    const auto time = Number(Parameter(query, name));
    if (!time) continue;
    const bool until = name == std::string_view("at_ms");
    Request request;
    request.mutable_find_time()->set_at_ms(*time + (until ? 1 : 0));
    const auto found = co_await host.events->Ask(keyspace, std::move(request), host.deadline);
    if (!found) co_return std::unexpected(found.error());
    if (!until) read.set_from(found->position());
    // Nothing was there: nor is it at the first position of a stream that comes later.
    if (until && found->position() == 1) read.set_count(0);
    if (until) read.set_upto(found->position() - 1);
  }
  co_return read;
}

runtime::Task<net::HttpResponse> Read(EventsHost host, std::string keyspace, std::string query) {
  const auto read = co_await ParseRead(host, keyspace, query);
  if (!read) co_return Refuse(read.error());
  if (read->count() == 0) co_return JsonReply("{\"events\":[],\"next\":0,\"more\":false}\n");
  const auto wait = std::min(Number(Parameter(query, "wait_ms")).value_or(0), kWaitMaxMs);
  Request request;
  *request.mutable_read() = *read;
  if (wait > 0) {
    request.mutable_read()->set_known(true);
    request.mutable_read()->set_wait_ms(static_cast<std::uint32_t>(wait));
    host.deadline += std::chrono::milliseconds(wait);
  }
  const auto reply = co_await host.events->Ask(keyspace, std::move(request), host.deadline);
  if (!reply) co_return Refuse(reply.error());
  if (reply->state().tombstone()) co_return Refuse(errors::kStreamGone, read->stream());
  std::string list;
  for (const events::Found& found : reply->found()) {
    list += (list.empty() ? "" : ",") + EventJson(found);
  }
  const std::uint64_t next = reply->next() == kEnd ? 0 : std::max(reply->next(), read->from());
  const events::Event& state = reply->snapshot();
  const std::string snapshot =
      !reply->has_snapshot()
          ? ""
          : fmt::format(R"("snapshot":{{"revision":{},"data":{},"time_ms":{}}},)", state.revision(),
                        DataJson(state), state.at_ms());
  co_return JsonReply(fmt::format("{{{}\"events\":[{}],\"next\":{},\"more\":{},\"last\":{}}}\n",
                                  snapshot, list, read->backward() ? reply->next() : next,
                                  reply->more(), reply->head()));
}

std::uint64_t RevisionOfUsers(const EventsHost& host) {
  return host.access == nullptr ? 0 : host.access->users().revision;
}

/// Server-sent events: `id` is where who comes again goes on behind.
runtime::Task<net::HttpResponse> Follow(EventsHost host, std::string keyspace,
                                        net::HttpRequest request) {
  net::HttpEvents* const out = request.events;
  if (out == nullptr) co_return Refuse(ErrorCode::kUnimplemented, "events over this connection");
  out->EndWithClient();
  const std::uint64_t permitted_by = RevisionOfUsers(host);
  const auto read = co_await ParseRead(host, keyspace, request.query);
  if (!read) co_return Refuse(read.error());
  events::Read next = *read;
  for (const auto& [name, value] : request.headers) {
    if (name == "last-event-id" && Number(value)) next.set_from(*Number(value) + 1);
  }
  if (next.stream().empty()) next.set_from(std::max<std::uint64_t>(next.from(), 1));
  next.set_known(true);
  next.set_wait_ms(kFollowWaitMs);
  next.set_count(events::kReadMax);
  out->BeginEvents("text/event-stream");
  for (;;) {
    Request asked;
    *asked.mutable_read() = next;
    const Instant deadline = host.world->Now() + 2 * std::chrono::milliseconds(kFollowWaitMs);
    const auto reply = co_await host.events->Ask(keyspace, std::move(asked), deadline);
    if (!reply || reply->state().tombstone()) co_return net::HttpResponse{};
    // Who may read may be another by now: clients come again by themselves, and are asked.
    if (RevisionOfUsers(host) != permitted_by) co_return net::HttpResponse{};
    std::string text;
    for (const events::Found& found : reply->found()) {
      text += fmt::format("id: {}\ndata: {}\n\n", found.number(), EventJson(found));
    }
    // A comment shows whether anybody is there.
    if (text.empty()) text = ":\n\n";
    next.set_from(std::max(next.from(), reply->next()));
    co_await out->Send(std::move(text));
  }
}

runtime::Task<net::HttpResponse> Streams(EventsHost host, std::string keyspace, std::string query) {
  Request request;
  request.mutable_list_streams()->set_prefix(Decoded(query, "prefix"));
  request.mutable_list_streams()->set_after(Decoded(query, "after"));
  const auto reply = co_await host.events->Ask(keyspace, std::move(request), host.deadline);
  if (!reply) co_return Refuse(reply.error());
  std::string list;
  for (const events::StreamState& one : reply->streams()) {
    const events::Limits& limits = one.limits();
    list += fmt::format(
        R"({}{{"stream":{},"first":{},"next":{},"state":"{}","max_age_ms":{},"max_count":{}}})",
        list.empty() ? "" : ",", Quote(one.name()), one.first(), one.next(),
        one.tombstone() ? "ended"
        : one.deleted() ? "deleted"
                        : "live",
        limits.max_age_ms(), limits.max_count());
  }
  std::string encrypted;
  for (const std::string& prefix : reply->encryption().prefixes()) {
    encrypted += (encrypted.empty() ? "" : ",") + Quote(prefix);
  }
  co_return JsonReply(fmt::format("{{\"streams\":[{}],\"more\":{},\"encrypted\":[{}]}}\n", list,
                                  reply->more(), encrypted));
}

runtime::Task<net::HttpResponse> Subscriptions(EventsHost host, std::string keyspace) {
  Request request;
  request.mutable_list_subscriptions();
  const auto reply = co_await host.events->Ask(keyspace, std::move(request), host.deadline);
  if (!reply) co_return Refuse(reply.error());
  std::string list;
  for (const events::SubscriptionState& one : reply->subscriptions()) {
    list += fmt::format(
        R"({}{{"stream":{},"group":{},"next":{},"given":{},"parked":{},"consumers":{}}})",
        list.empty() ? "" : ",", Quote(one.subscription().stream()),
        Quote(one.subscription().group()), one.next(), one.given(), one.parked(), one.consumers());
  }
  co_return JsonReply(fmt::format("{{\"subscriptions\":[{}]}}\n", list));
}

/// A part of the chain, by this node's replica.
runtime::Task<net::HttpResponse> Verify(EventsHost host, std::string keyspace, std::string query) {
  Request request;
  events::Verify& verify = *request.mutable_verify();
  verify.set_after(Number(Parameter(query, "after")).value_or(0));
  const std::string_view chain = Parameter(query, "chain").value_or("");
  for (std::size_t i = 0; i + 1 < chain.size(); i += 2) {
    unsigned byte = 0;
    std::from_chars(chain.data() + i, chain.data() + i + 2, byte, 16);
    verify.mutable_chain()->push_back(static_cast<char>(byte));
  }
  const auto reply = co_await host.events->Ask(keyspace, std::move(request), host.deadline);
  if (!reply) co_return Refuse(reply.error());
  co_return JsonReply(
      fmt::format("{{\"verified\":{},\"chain\":\"{}\",\"more\":{},\"broken\":{}}}\n", reply->next(),
                  Hex(reply->chain()), reply->more(), reply->broken()));
}

}  // namespace

runtime::Task<net::HttpResponse> ServeEvents(EventsHost host, net::HttpRequest request) {
  constexpr std::string_view kBegin = "/events/";
  const std::string_view rest = std::string_view(request.path).substr(kBegin.size());
  const std::size_t slash = std::min(rest.find('/'), rest.size());
  std::string keyspace(rest.substr(0, slash));
  const std::string what(rest.substr(std::min(slash + 1, rest.size())));
  const bool reads = request.method == "GET";
  const bool of_keys = what == "encrypt" || what == "shred";
  const bool changes = what == "append" || what == "end" || what == "snapshot" || of_keys;
  if (reads == changes) co_return WrongMethod(changes ? "POST" : "GET");
  if (of_keys) {
    auto done = co_await ChangeKeys(host, std::move(keyspace), what, std::move(request.body));
    co_return done;
  }
  if (what == "append" || what == "snapshot") {
    Request asked;
    const Status parsed =
        what == "snapshot"
            ? ParseSnapshot(request.body, *asked.mutable_snapshot())
            : ParseAppend(request.body, host.world->random(), *asked.mutable_append());
    if (!parsed) co_return Refuse(parsed.error());
    net::HttpResponse done = co_await Propose(host, std::move(keyspace), std::move(asked));
    co_return done;
  }
  if (what != "end" && what != "read" && what != "follow" && what != "streams" &&
      what != "subscriptions" && what != "verify") {
    co_return net::HttpResponse{.status = 404,
                                .body =
                                    "/events/KEYSPACE/append, /end, /read, /follow, /streams, "
                                    "/subscriptions, /verify, /snapshot, /encrypt, /shred\n"};
  }
  auto task = what == "end"       ? End(host, std::move(keyspace), std::move(request.body))
              : what == "read"    ? Read(host, std::move(keyspace), std::move(request.query))
              : what == "follow"  ? Follow(host, std::move(keyspace), std::move(request))
              : what == "streams" ? Streams(host, std::move(keyspace), std::move(request.query))
              : what == "subscriptions"
                  ? Subscriptions(host, std::move(keyspace))
                  : Verify(host, std::move(keyspace), std::move(request.query));
  net::HttpResponse answer = co_await std::move(task);
  co_return answer;
}

}  // namespace coterie::door::admin
