#include "service/views/views.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "keyspace/events.h"
#include "keyspace/traits.h"
#include "resilience/backoff.h"
#include "service/views/rows.h"
#include "service/views/topic_position.h"

namespace coterie::node {

using runtime::Task;

namespace {

constexpr Duration kReadWithin = 5s;
/// A view goes back only when what it is made from has: about so long it takes to notice that.
constexpr Duration kKnownFor = 200ms;
// Changes of ranges are told a fifth of a second later, window by window.
constexpr Duration kUntilTold = 500ms;

/// What the changes of a keyspace are counted by.
enum class Count : std::uint8_t { kRevisions, kMilliseconds, kEvents };
constexpr std::string_view kUnits[] = {"revisions", "ms", "events"};

Result<Count> CountOf(const Directory& directory, const std::string& name) {
  const placement::ClusterMapPtr map = directory.map();
  const placement::Keyspace* const keyspace = map->Find(name);
  if (keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, name);
  const keyspace::Model model = keyspace::TraitsOf(keyspace->promise).model;
  return model == keyspace::Model::kEvents   ? Count::kEvents
         : model == keyspace::Model::kRanges ? Count::kMilliseconds
                                             : Count::kRevisions;
}

std::unexpected<Error> NotHere() {
  return Fail(ErrorCode::kUnimplemented,
              "How far a view of ranges or events is wanted can be said over HTTP: "
              "`coterie view get NAME KEY --after now`.");
}

Task<Result<std::uint64_t>> HeadOf(ViewHost host, std::string source, Count count) {
  const Instant now = host.world->Now();
  if (host.feeds == nullptr || host.events == nullptr) co_return NotHere();
  if (count != Count::kEvents) {
    COT_CO_ASSIGN(const feed::Page page,
                  co_await host.feeds->Read(std::move(source), std::string(Feeds::kNow), 1, now));
    const std::uint64_t at = NumberOfPosition(page.next()) >> kChangesAtBits;
    co_return count == Count::kMilliseconds ? at - 1 : at;  // then the next one begins
  }
  events::Request request;
  request.mutable_read()->set_from(std::numeric_limits<std::int64_t>::max());
  request.mutable_read()->set_count(1);
  COT_CO_ASSIGN(
      const events::Reply reply,
      co_await host.events->Ask(std::move(source), std::move(request), now + kReadWithin));
  co_return reply.head();
}

/// The first change that the view has not taken, if one comes soon.
Task<Result<feed::Page>> PeekAtSource(ViewHost host, const view::Definition* definition,
                                      std::string source, std::string position) {
  const Instant until = host.world->Now() + kUntilTold;
  // An outbox also publishes inserts that leave no row behind. A view that reads only its tables
  // notes each change of the catalog, which may have given their names to others.
  if (definition->rows() != view::Definition::TABLE)
    co_return co_await host.feeds->Read(std::move(source), std::move(position), 1, until);
  COT_CO_ASSIGN(const auto stored, host.feeds->OpenStored(source, position));
  co_return co_await stored->Next(1, until);
}

/// How much is missing up to `at`.
Task<std::uint64_t> MissingOf(ViewHost host, const view::Definition* definition,
                              const std::string* source, const view::Progress* progress,
                              Count count, std::uint64_t at) {
  if (progress->at() >= at) co_return 0;
  // Time goes on although nothing changes.
  if (count == Count::kMilliseconds && host.feeds != nullptr && !progress->position().empty()) {
    const auto page = co_await PeekAtSource(host, definition, *source, progress->position());
    if (page && page->changes().empty() && page->resolved_ms() > at) co_return 0;
  }
  co_return at - progress->at();
}

/// Up to where each of its keyspaces is wanted; 0: anywhere.
Task<Result<std::vector<std::uint64_t>>> WantedOf(ViewHost host, const ViewState* view,
                                                  const ViewNeed* need) {
  std::vector<std::uint64_t> wanted;
  if (need->at != 0 && view->definition.from_size() > 1) {
    co_return Fail(
        ErrorCode::kInvalidArgument,
        "The view is made from several keyspaces: a number does not say which is meant.");
  }
  bool any = need->at != 0 || need->newest;
  for (const std::string& source : view->definition.from()) {
    std::uint64_t& at = wanted.emplace_back(need->at);
    const placement::ClusterMapPtr map = host.directory->map();
    const placement::Keyspace* const keyspace = map->Find(source);
    if (keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, source);
    const auto seen = need->seen.find(keyspace->shards.front().id);
    const bool named = seen != need->seen.end();
    any = any || named;
    if (!named && !need->newest) continue;
    COT_CO_ASSIGN(const Count count, CountOf(*host.directory, source));
    // A token says nothing of times: all that there is by now has what it is about.
    if (count == Count::kRevisions && !need->newest) {
      at = session::RevisionOf(seen->second);
    } else {
      COT_CO_ASSIGN(at, co_await HeadOf(host, source, count));
    }
  }
  if (any) co_return wanted;
  co_return Fail(ErrorCode::kInvalidArgument,
                 "The token is of none of the keyspaces that the view is made from.");
}

/// Null: not lately.
std::shared_ptr<const ViewState> Recall(const ViewHost& host, const std::string& name,
                                        const KnownViews* known) {
  const placement::ClusterMapPtr map = host.directory->map();
  const placement::Keyspace* const keyspace = map->Find(name);
  if (known == nullptr || keyspace == nullptr) return nullptr;
  const auto found = known->find(keyspace->shards.front().id);
  return found != known->end() && host.world->Now() < found->second.until ? found->second.view
                                                                          : nullptr;
}

Task<Result<std::shared_ptr<const ViewState>>> LookAt(ViewHost host, std::string name,
                                                      KnownViews* known, Instant deadline) {
  const Instant asked = host.world->Now();
  COT_CO_ASSIGN(ViewState found, co_await FindView(host, std::move(name), deadline));
  auto view = std::make_shared<const ViewState>(std::move(found));
  if (known == nullptr || view->progress.empty()) co_return view;
  std::erase_if(*known, [asked](const auto& one) { return one.second.until < asked; });
  (*known)[ShardId(view->progress.front().shard())] = {view, asked + kKnownFor};
  co_return view;
}

/// Each partition has a position of its own, so no single number says how far such a view is.
Task<Status> AwaitTopicView(ViewHost host, std::string name, std::string topic, ViewNeed need,
                            Instant until) {
  if (!need.newest) {
    co_return Fail(ErrorCode::kInvalidArgument,
                   "A view of a topic cannot wait for a token or a number. Use `--after now`.");
  }
  runtime::World& world = *host.world;
  COT_CO_ASSIGN(const TopicExtents extents, co_await ExtentsOfTopic(host, topic));
  for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
    COT_CO_ASSIGN(const ViewState view, co_await FindView(host, name, until + kReadWithin));
    if (view.progress.empty()) co_return Fail(ErrorCode::kCorruptState, "view");
    const std::uint64_t unread = CountUnread(extents, view.progress.front());
    if (unread == 0) co_return Ok();
    if (world.Now() >= until)
      co_return Fail(ErrorCode::kViewBehind,
                     fmt::format("behind '{}' by {} records", topic, unread));
    co_await runtime::Sleep(world.executor(), backoff.Next());
  }
}

}  // namespace

Task<Status> ReadView(RangeTransaction* transaction, ViewState* out) {
  *out = {};
  COT_CO_ASSIGN(const auto text, co_await transaction->Get(view_rows::Definition()));
  if (!text) co_return Fail(ErrorCode::kNoView);
  if (!out->definition.ParseFromString(*text)) co_return Fail(ErrorCode::kCorruptState, "view");
  std::vector<std::string> keys;
  for (int i = 0; i < out->definition.from_size(); ++i) {
    keys.push_back(view_rows::Progress(static_cast<std::size_t>(i)));
  }
  COT_CO_ASSIGN(const auto rows, co_await transaction->GetMany(std::move(keys)));
  for (const std::optional<std::string>& row : rows) {
    if (!out->progress.emplace_back().ParseFromString(row.value_or(""))) {
      co_return Fail(ErrorCode::kCorruptState, "view");
    }
  }
  co_return Ok();
}

Status WriteProgress(RangeTransaction& transaction, const ViewState& view) {
  for (std::size_t i = 0; i < view.progress.size(); ++i) {
    COT_TRY(transaction.Put(view_rows::Progress(i), view.progress[i].SerializeAsString()));
  }
  return Ok();
}

Task<Result<ViewState>> FindView(ViewHost host, std::string keyspace, Instant deadline) {
  Ranges* const ranges = host.directory->ranges();
  if (ranges == nullptr) co_return Fail(ErrorCode::kUnimplemented, "views");
  ViewState view;
  const auto body = [&view](RangeTransaction& transaction) {
    return ReadView(&transaction, &view);
  };
  const auto read = co_await ranges->Run(keyspace, body, deadline);
  if (read) co_return std::move(view);
  const ErrorCode code = read.error().code;
  const bool none = code == ErrorCode::kNoKeyspace || code == ErrorCode::kUnimplemented;
  if (none || code == ErrorCode::kNoView) co_return Fail(ErrorCode::kNoView, std::move(keyspace));
  co_return std::unexpected(read.error());
}

Task<Status> AwaitView(ViewHost host, std::string name, ViewNeed need, Instant until,
                       KnownViews* known) {
  runtime::World& world = *host.world;
  std::shared_ptr<const ViewState> view = Recall(host, name, known);
  bool recalled = view != nullptr;
  if (!recalled) {
    COT_CO_ASSIGN(view, co_await LookAt(host, name, known, until + kReadWithin));
  }
  if (view->definition.rows() == view::Definition::TOPIC) {
    co_return co_await AwaitTopicView(host, std::move(name), view->definition.table(),
                                      std::move(need), until);
  }
  COT_CO_ASSIGN(const std::vector<std::uint64_t> wanted,
                co_await WantedOf(host, view.get(), &need));
  for (resilience::Backoff backoff(resilience::kConflictRetry);;) {
    std::string missing;
    for (std::size_t i = 0; i < wanted.size(); ++i) {
      if (view->progress[i].at() >= wanted[i]) continue;
      const std::string& source = view->definition.from(static_cast<int>(i));
      COT_CO_ASSIGN(const Count count, CountOf(*host.directory, source));
      const std::uint64_t lack = co_await MissingOf(host, &view->definition, &source,
                                                    &view->progress[i], count, wanted[i]);
      if (lack == 0) continue;
      missing = fmt::format("behind '{}' by {} {}", source, lack,
                            kUnits[static_cast<std::size_t>(count)]);
    }
    if (missing.empty()) co_return Ok();
    if (!std::exchange(recalled, false)) {
      if (world.Now() >= until) co_return Fail(ErrorCode::kViewBehind, std::move(missing));
      co_await runtime::Sleep(world.executor(), backoff.Next());
    }
    COT_CO_ASSIGN(view, co_await LookAt(host, name, known, until + kReadWithin));
    // It may be another one by now, made from others.
    if (view->progress.size() != wanted.size())
      co_return Fail(ErrorCode::kViewBehind, std::move(name));
  }
}

Task<Result<ViewLack>> LackOf(ViewHost host, const ViewState* view, std::size_t source) {
  if (view->definition.rows() == view::Definition::TOPIC) {
    COT_CO_ASSIGN(const TopicExtents extents,
                  co_await ExtentsOfTopic(host, view->definition.table()));
    co_return ViewLack{.count = CountUnread(extents, view->progress[source]), .unit = "records"};
  }
  const std::string& name = view->definition.from(static_cast<int>(source));
  COT_CO_ASSIGN(const Count count, CountOf(*host.directory, name));
  COT_CO_ASSIGN(const std::uint64_t head, co_await HeadOf(host, name, count));
  const std::uint64_t lack =
      co_await MissingOf(host, &view->definition, &name, &view->progress[source], count, head);
  co_return ViewLack{.count = lack, .unit = kUnits[static_cast<std::size_t>(count)]};
}

}  // namespace coterie::node
