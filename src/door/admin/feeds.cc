// What changes in keyspaces, page by page or as server-sent events.
#include <fmt/format.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "door/admin/call.h"
#include "door/admin/file_caller.h"
#include "door/common/change_json.h"
#include "door/common/followers.h"
#include "keyspace/files.h"
#include "node/kind/feeds.h"
#include "resilience/backoff.h"
#include "service/files/feed_filter.h"
#include "service/files/feed_position.h"

namespace coterie::door::admin {

namespace {

constexpr std::size_t kPageBytes = 256u << 10;
constexpr std::uint64_t kFeedWaitMaxMs = 5000;
/// A client that is told nothing for so long might take the connection for dead.
constexpr Duration kKeepaliveInterval = 5s;

/// `id` is where who comes again goes on behind.
std::string EventsText(const std::string& keyspace, const feed::Page& page) {
  std::string text;
  for (const feed::Change& change : page.changes()) {
    text += fmt::format("id: {}\ndata: {}\n\n", change.position(), ChangeJson(keyspace, change));
  }
  if (page.resolved_ms() != 0) {
    text += fmt::format("id: {}\nevent: resolved\ndata: {}\n\n", page.next(),
                        json::Object{{"resolved_ms", page.resolved_ms()}}.text());
  }
  return text.empty() ? ":\n\n" : text;  // a comment shows whether anybody is there
}

/// The page without the objects that the client may not list. Errors: those of sql::FeedGuard.
runtime::Task<Result<feed::Page>> VisibleChanges(Call* call, Result<feed::Page> page) {
  if (!page) co_return page;
  if (call->name() != keyspace::kFilesKeyspace) {
    if (call->BypassesPolicies(call->name())) co_return page;
    co_return co_await call->state.feed_guard.Check(&call->node.world(), call->parts.directory,
                                                    call->name(), std::move(*page));
  }
  const files::Caller caller = FileCaller(*call);
  co_return co_await files::VisibleEvents(call->parts.files, &caller, std::move(*page));
}

void PrepareForClient(const Call& call, const files::FeedStart& start, feed::Page& page) {
  if (call.name() != keyspace::kFilesKeyspace) return;
  files::DropScannedBelow(start.delivered_below, page);
  files::EncryptScanPositions(FileCaller(call), start, page);
}

Result<files::FeedStart> DecodePosition(const Call& call, std::string position) {
  if (call.name() != keyspace::kFilesKeyspace) return files::FeedStart{std::move(position)};
  return files::DecryptScanPosition(FileCaller(call), std::move(position));
}

std::size_t BytesOfChanges(const feed::Page& page) {
  return page.changes().empty() ? 0 : page.ByteSizeLong();
}

/// Advances `position`, so that a second read from "now" misses nothing.
runtime::Task<Result<feed::Page>> ReadFeedPage(Call* call, std::string* position, Instant until) {
  auto page = co_await call->parts.feeds->Read(call->name(), *position, kPageBytes, until);
  if (page) *position = page->next();
  co_return page;
}

runtime::Task<Result<feed::Page>> PollFeed(Call* call, std::string position, Instant until) {
  const auto read = [&](Instant end) { return ReadFeedPage(call, &position, end); };
  if (until <= call->Now()) co_return co_await read(until);
  const auto followers = call->state.followed.Join(call->node.world().executor(), call->name());
  co_return co_await followers->Next<feed::Page>(read, BytesOfChanges, until);
}

}  // namespace

AsyncResponse ReadFeed(Call* call) {
  std::string from(call->Query("from").value_or(node::Feeds::kNow));
  COT_CO_ASSIGN(const files::FeedStart start, DecodePosition(*call, std::move(from)));
  const Instant until = call->Now() + call->QueryMs("wait_ms", 0, kFeedWaitMaxMs);
  auto read = co_await PollFeed(call, start.position, until);
  COT_CO_ASSIGN(feed::Page page, co_await VisibleChanges(call, std::move(read)));
  PrepareForClient(*call, start, page);
  json::Array changes;
  for (const feed::Change& change : page.changes()) {
    changes.Add(json::Value::Raw(ChangeJson(call->name(), change)));
  }
  co_return JsonReply(
      {{"changes", changes}, {"next", page.next()}, {"resolved_ms", page.resolved_ms()}});
}

AsyncResponse FollowFeed(Call* call) {
  const std::string& keyspace = call->name();
  std::string position(call->Header("last-event-id"));
  if (position.empty()) position = call->Query("from").value_or(node::Feeds::kNow);
  COT_CO_ASSIGN(const files::FeedStart start, DecodePosition(*call, position));
  position = start.position;
  net::HttpEvents* const client = call->request.events;
  if (client == nullptr) co_return Refuse(ErrorCode::kUnimplemented, "events over this connection");
  client->EndWithClient();
  const std::uint64_t permitted_by = call->UsersRevision();
  auto feed = call->parts.feeds->Open(keyspace, position);
  if (!feed) co_return Refuse(feed.error());
  auto page = co_await (*feed)->Next(kPageBytes, call->Now());
  page = co_await VisibleChanges(call, std::move(page));
  if (!page) co_return Refuse(page.error());
  client->BeginEvents("text/event-stream");
  const auto followers = call->state.followed.Join(call->node.world().executor(), keyspace);
  const auto read = [&feed](Instant until) { return (*feed)->Next(kPageBytes, until); };
  for (resilience::Backoff backoff(resilience::kPeerRetry);;) {
    if (page) {
      backoff.Reset();
      position = page->next();
      PrepareForClient(*call, start, *page);
      // No follower keeps its copy of the page while it waits.
      std::string text = EventsText(keyspace, std::exchange(*page, {}));
      co_await client->Send(std::move(text));
    } else if (node::IsOver(page.error()) || page.error().code == ErrorCode::kPermissionDenied) {
      co_await client->Send("event: error\ndata: " + ErrorJson(page.error()) + "\n");
      co_return net::HttpResponse{};
    } else {
      co_await runtime::Sleep(call->node.world().executor(), backoff.Next());
      if (auto anew = call->parts.feeds->Open(keyspace, position)) feed = std::move(anew);
    }
    page = co_await followers->Next<feed::Page>(read, BytesOfChanges,
                                                call->Now() + kKeepaliveInterval);
    page = co_await VisibleChanges(call, std::move(page));
    // Who may read may be another by now: clients come again by themselves, and are asked.
    if (call->UsersRevision() != permitted_by) co_return net::HttpResponse{};
  }
}

}  // namespace coterie::door::admin
