#include "service/feeds/keyspace_feeds.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/text.h"
#include "keyspace/data_model.h"
#include "keyspace/files.h"
#include "keyspace/traits.h"
#include "node/route/kv_reactor.h"
#include "placement/hash_range.h"
#include "runtime/remote.h"
#include "service/feeds/cell_row.h"
#include "service/feeds/kv_feed.h"
#include "service/feeds/position.h"
#include "service/feeds/range_feed.h"

namespace coterie::node {

using keyspace::Model;
using runtime::Task;

namespace {

constexpr Duration kKeptFor = 10s;
constexpr Duration kAwayMax = 5s;   // of a page that another node makes
constexpr Duration kOnTheWay = 5s;  // and how much longer it may take than it waits
constexpr std::size_t kBytesMax = 4u << 20;

/// Of a keyspace that this node has no replica of, from one that has.
class DistantFeed final : public Feed {
 public:
  DistantFeed(runtime::World& world, ShardClient& shards, std::string keyspace,
              std::string position)
      : world_(world),
        shards_(shards),
        keyspace_(std::move(keyspace)),
        position_(std::move(position)) {}

  Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) override {
    for (;;) {
      COT_CO_ASSIGN(feed::Page page, co_await Ask(bytes, until));
      position_ = page.next();
      if (page.changes_size() > 0 || world_.Now() >= until) co_return page;
    }
  }

 private:
  Task<Result<feed::Page>> Ask(std::size_t bytes, Instant until) {
    const View view = shards_.directory().Find(keyspace_);
    if (view.keyspace == nullptr) co_return Fail(ErrorCode::kNoKeyspace, keyspace_);
    const ShardId shard = view.keyspace->shards.front().id;
    const Duration wait = std::clamp(until - world_.Now(), Duration::zero(), kAwayMax);
    feed::Ask ask;
    ask.set_keyspace(keyspace_);
    ask.set_position(position_);
    ask.set_bytes(static_cast<std::uint32_t>(bytes));
    ask.set_wait_ms(static_cast<std::uint32_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(wait).count()));
    // A replica that has waited in vain has used up the caller's time.
    ShardClient::ReplicaRead read{.method = Method::kFeedPage,
                                  .body = ask.SerializeAsString(),
                                  .timeout = wait + kOnTheWay,
                                  .is_final = std::not_fn(IsMisrouted)};
    COT_CO_ASSIGN(const std::string answer,
                  co_await shards_.CallAnyReplica(shard, std::move(read)));
    feed::Page page;
    if (!page.ParseFromString(answer)) co_return Fail(ErrorCode::kMalformed, "changes");
    co_return page;
  }

  runtime::World& world_;
  ShardClient& shards_;
  const std::string keyspace_;
  std::string position_;
};

/// A KvFeed on the reactor that has this node's replica.
class ReactorFeed final : public Feed {
 public:
  ReactorFeed(const ShardLocator& locator, std::size_t reactor, std::string keyspace, Position from,
              bool forgets)
      : here_(locator.reactor(locator.index())),
        there_(locator.reactor(reactor)),
        keyspace_(std::move(keyspace)),
        position_(std::move(from)),
        forgets_(forgets) {}

  Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) override {
    // A cancelled call takes the feed along, because that may be ahead of position_.
    auto feed = feed_ != nullptr ? std::move(feed_) : Open();
    auto page = co_await feed->Call<feed::Page>(
        Instant::max(), [bytes, until](KvFeed& there) { return there.Next(bytes, until); });
    if (page) position_ = ParsePosition(page->next()).value_or(position_);
    feed_ = std::move(feed);
    co_return page;
  }

 private:
  std::unique_ptr<runtime::Remote<KvFeed>> Open() const {
    auto make = [there = &there_, keyspace = keyspace_, from = position_, forgets = forgets_] {
      return std::make_unique<KvFeed>(there->lane->world(), there->shards->directory(), keyspace,
                                      from, forgets);
    };
    return std::make_unique<runtime::Remote<KvFeed>>(here_.lane, there_.lane, std::move(make));
  }

  const Reactor& here_;
  const Reactor& there_;
  const std::string keyspace_;
  Position position_;
  const bool forgets_;
  std::unique_ptr<runtime::Remote<KvFeed>> feed_;
};

/// A feed that the first reactor opens, for `main` and for keyspaces without a replica here.
class FirstReactorFeed final : public Feed {
 public:
  FirstReactorFeed(const ShardLocator& locator, Feeds& first, std::string keyspace,
                   std::string position)
      : locator_(locator),
        first_(first),
        keyspace_(std::move(keyspace)),
        position_(std::move(position)) {}

  Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) override {
    // After a cancelled or failed call the feed is opened again at position_.
    auto feed = feed_ != nullptr ? std::move(feed_) : Open();
    const auto next = [bytes, until](Opened& there) {
      if (!there) return runtime::Ready<feed::Page>(std::unexpected(there.error()));
      return (*there)->Next(bytes, until);
    };
    COT_CO_ASSIGN(feed::Page page, co_await feed->Call<feed::Page>(Instant::max(), next));
    position_ = page.next();
    feed_ = std::move(feed);
    co_return page;
  }

 private:
  using Opened = Result<std::unique_ptr<Feed>>;

  std::unique_ptr<runtime::Remote<Opened>> Open() const {
    auto open = [first = &first_, keyspace = keyspace_, position = position_] {
      return std::make_unique<Opened>(first->Open(keyspace, position));
    };
    return std::make_unique<runtime::Remote<Opened>>(locator_.reactor(locator_.index()).lane,
                                                     locator_.reactor(0).lane, std::move(open));
  }

  const ShardLocator& locator_;
  Feeds& first_;
  const std::string keyspace_;
  std::string position_;
  std::unique_ptr<runtime::Remote<Opened>> feed_;
};

/// Behind a position, or an offset; or where its word says.
Result<CellsFeed::From> CellsFrom(const placement::Keyspace& keyspace, const std::string& text) {
  CellsFeed::From from{.shard = placement::IdentityOf(keyspace).value,
                       .start = text == Feeds::kStart};
  if (from.start || text == Feeds::kNow) return from;
  from.position = ParseCellsPosition(text);
  if (!from.position) from.offset = ParsePosition(text);
  const std::uint64_t shard = from.position ? from.position->shard
                              : from.offset ? from.offset->shard
                                            : 0;
  if (shard != from.shard) return Fail(ErrorCode::kFeedPosition, text);
  return from;
}

Status RenderCell(const placement::Keyspace&, const leaderless::ChangesReply::Change& cell,
                  bool scanned, std::vector<feed::Change>& out) {
  auto change = RowOfCell(cell, scanned);
  if (!change) return Fail(ErrorCode::kMalformed, "a changed cell");
  out.push_back(std::move(*change));
  return Ok();
}

/// A record of a table as it is stored: its key, and the fields that one mutation wrote.
Status RenderStored(const placement::Keyspace&, const leaderless::ChangesReply::Change& record,
                    bool, std::vector<feed::Change>& out) {
  if (!record.text) return Fail(ErrorCode::kMalformed, "a changed record");
  feed::Change& change = out.emplace_back();
  change.set_key(record.cell);
  change.set_after(*record.text);
  change.set_at(record.at);
  return Ok();
}

/// Whether a KvFeed may have stopped within its snapshot, which a new feed would scan again.
bool StoppedInSnapshot(const View& view, const Error& error) {
  return error.code == ErrorCode::kOverloaded && view.keyspace != nullptr &&
         keyspace::TraitsOf(view.keyspace->promise).model == Model::kKv;
}

}  // namespace

bool IsOver(const Error& error) {
  return error.code == ErrorCode::kNoKeyspace || error.code == ErrorCode::kFeedBehind ||
         error.code == ErrorCode::kFeedPosition;
}

KeyspaceFeeds::KeyspaceFeeds(runtime::World& world, ShardClient& shards, Peers& peers)
    : world_(world), directory_(shards.directory()), shards_(shards) {
  peers.OnCall(Method::kFeedPage, [this](NodeId, std::string body, Instant deadline) {
    return OnPage(std::move(body), deadline);
  });
}

Result<std::unique_ptr<Feed>> KeyspaceFeeds::Open(const std::string& keyspace,
                                                  const std::string& position) {
  return OpenHere(keyspace, position, /*asked=*/false, show_);
}

Result<std::unique_ptr<Feed>> KeyspaceFeeds::OpenStored(const std::string& keyspace,
                                                        const std::string& position) {
  const View view = directory_.Find(keyspace);
  if (view.keyspace == nullptr ||
      keyspace::TraitsOf(view.keyspace->promise).model != Model::kTables) {
    return OpenHere(keyspace, position, /*asked=*/false, nullptr);
  }
  // A plain number is a time in milliseconds.
  const auto since_ms = text::ParseUnsigned(position);
  COT_ASSIGN(CellsFeed::From from,
             CellsFrom(*view.keyspace, since_ms ? std::string(kNow) : position));
  from.since_ms = since_ms.value_or(0);
  from.resolves = true;
  return std::make_unique<CellsFeed>(world_, shards_, keyspace, std::move(from), RenderStored);
}

Result<std::unique_ptr<Feed>> KeyspaceFeeds::OpenHere(const std::string& keyspace,
                                                      const std::string& position, bool asked,
                                                      const Show& show) {
  const View view = directory_.Find(keyspace);
  if (view.keyspace == nullptr) return Fail(ErrorCode::kNoKeyspace, keyspace);
  const keyspace::Traits& traits = keyspace::TraitsOf(view.keyspace->promise);
  if (traits.model == Model::kCells || (traits.model == Model::kTables && render_tables_)) {
    COT_ASSIGN(CellsFeed::From cells, CellsFrom(*view.keyspace, position));
    return std::make_unique<CellsFeed>(
        world_, shards_, keyspace, std::move(cells),
        traits.model == Model::kTables ? render_tables_ : RenderCell);
  }
  if (keyspace::IsShardedRedis(view.keyspace->promise)) {
    return Fail(ErrorCode::kUnimplemented,
                fmt::format("Keyspace '{}' has no change feed: the shards of a Redis database have "
                            "no common order of changes.",
                            keyspace));
  }
  Position from{.shard = view.keyspace->shards.front().id.value};
  if (position == kStart) {
    from.scan.emplace();
  } else if (position != kNow) {
    const auto parsed = ParsePosition(position.substr(0, position.find('.')));
    if (!parsed || parsed->shard != from.shard || parsed->at == 0) {
      return Fail(ErrorCode::kFeedPosition, position);
    }
    // The counts in positions would show which objects exist, also to users who may not list them.
    const bool has_spans = traits.model == Model::kRanges && keyspace != keyspace::kFilesKeyspace;
    if (!has_spans && !parsed->prefixes.empty()) return Fail(ErrorCode::kFeedPosition, position);
    // A database's rows are guarded by its catalog, so no client may skip the changes of that.
    const bool skips = !parsed->prefixes.empty() || (parsed->scan && parsed->given != 0);
    if (has_spans && show && skips) return Fail(ErrorCode::kFeedPosition, position);
    from = *parsed;
  }
  if (traits.model == Model::kRanges && directory_.ranges() != nullptr) {
    auto changes = std::make_unique<RangeFeed>(world_, shards_, keyspace, std::move(from));
    if (!show) return changes;
    const std::size_t within = std::min(position.find('.'), position.size() - 1) + 1;
    return show(keyspace, std::move(changes), std::string_view(position).substr(within));
  }
  if (traits.model == Model::kKv) {
    if (const auto other = OtherKvReactor(directory_, keyspace)) {
      return std::make_unique<ReactorFeed>(*directory_.locator(), *other, keyspace, std::move(from),
                                           traits.appointed);
    }
    if (directory_.kv(keyspace) != nullptr) {
      return std::make_unique<KvFeed>(world_, directory_, keyspace, std::move(from),
                                      traits.appointed);
    }
    if (asked) return Fail(ErrorCode::kNotReplica, keyspace);
    if (first_ != nullptr)
      return std::make_unique<FirstReactorFeed>(*directory_.locator(), *first_, keyspace, position);
    return std::make_unique<DistantFeed>(world_, shards_, keyspace, position);
  }
  return Fail(
      ErrorCode::kUnimplemented,
      fmt::format("Keyspace '{}' is {}: it keeps no order of changes that could be followed.",
                  keyspace, traits.name));
}

Task<Result<feed::Page>> KeyspaceFeeds::Read(std::string keyspace, std::string position,
                                             std::size_t bytes, Instant until) {
  return ReadHere(std::move(keyspace), std::move(position), bytes, until, /*asked=*/false);
}

Task<Result<feed::Page>> KeyspaceFeeds::ReadHere(std::string keyspace, std::string position,
                                                 std::size_t bytes, Instant until, bool asked) {
  std::unique_ptr<Feed> feed = TakeKept(keyspace, position);
  if (feed == nullptr) {
    COT_CO_ASSIGN(feed, OpenHere(keyspace, position, asked, show_));
  }
  auto page = co_await feed->Next(bytes, until);
  if (page) {
    position = page->next();
  } else if (!ParsePosition(position) ||
             !StoppedInSnapshot(directory_.Find(keyspace), page.error())) {
    co_return page;
  }
  if (kept_.size() == kKeptMax) kept_.pop_front();
  kept_.push_back({std::move(keyspace), std::move(position), world_.Now(), std::move(feed)});
  if (!std::exchange(forgetting_, true)) scope_.Spawn(ForgetKept());
  co_return page;
}

std::unique_ptr<Feed> KeyspaceFeeds::TakeKept(const std::string& keyspace,
                                              const std::string& position) {
  const auto found = std::ranges::find_if(
      kept_, [&](const Kept& one) { return one.next == position && one.keyspace == keyspace; });
  if (found == kept_.end()) return nullptr;
  std::unique_ptr<Feed> feed = std::move(found->feed);
  kept_.erase(found);
  return feed;
}

Task<void> KeyspaceFeeds::ForgetKept() {
  while (!kept_.empty()) {
    co_await runtime::SleepUntil(world_.executor(), kept_.front().at + kKeptFor);
    while (!kept_.empty() && kept_.front().at + kKeptFor <= world_.Now()) kept_.pop_front();
  }
  forgetting_ = false;
}

Task<Result<std::string>> KeyspaceFeeds::OnPage(std::string body, Instant deadline) {
  feed::Ask ask;
  if (!ask.ParseFromString(body)) co_return Fail(ErrorCode::kMalformed, "changes");
  const Instant until = std::min(deadline, world_.Now() + std::chrono::milliseconds(ask.wait_ms()));
  const std::size_t bytes = std::clamp<std::size_t>(ask.bytes(), 1, kBytesMax);
  COT_CO_ASSIGN(const feed::Page page,
                co_await ReadHere(ask.keyspace(), ask.position(), bytes, until, /*asked=*/true));
  co_return page.SerializeAsString();
}

}  // namespace coterie::node
