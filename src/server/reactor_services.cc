#include "server/reactor_services.h"

#include <memory>
#include <string>
#include <utility>

#include "cql/changes.h"
#include "keyspace/files.h"
#include "server/lanes.h"
#include "service/events/event_keyspaces.h"
#include "service/files/events.h"
#include "service/streams/stream_keyspaces.h"
#include "sql/follow/row_feed.h"
#include "sql/views/workers.h"

namespace coterie::server {

namespace {

void StartSagasOn(const node::Reactor& at, const node::LaneBase& base,
                  const FirstReactorServices& first) {
  const auto sagas = std::make_shared<node::Sagas>(
      node::Sagas::Host{.world = at.lane->world(),
                        .directory = at.shards->directory(),
                        .control = *at.control,
                        .detector = *base.detector,
                        .peers = *at.peers,
                        .outgoing = *first.outgoing,
                        .streams = at.streams,
                        .reactors = first.sagas.SeenFrom(at.locator->index())});
  at.lane->Keep(sagas);
  sagas->Start();
}

void StartViewsOn(const node::Reactor& at, const node::LaneBase& base,
                  const FirstReactorServices& first, node::ReactorShare share) {
  const node::ViewControl& control = first.views;
  runtime::World& world = at.lane->world();
  const node::Directory& directory = at.shards->directory();
  const auto feeds = std::make_shared<node::KeyspaceFeeds>(world, *at.shards, *control.views.feeds);
  SetFeedFormats(*feeds, world, directory);
  const auto events = std::make_shared<node::EventKeyspaces>(
      node::EventKeyspaces::Host{.world = world, .control = *at.control, .shards = *at.shards});
  const auto relay = node::NewRelayClient(world, first.relays, directory);
  const auto views = std::make_shared<sql::ViewWorkers>(sql::ViewWorkers::Host{
      .control = control,
      .views = {&world, &directory, feeds.get(), events.get(), at.streams, at.streams, relay.get()},
      .detector = base.detector,
      .policy = base.policy,
      .share = share});
  at.lane->Keep(feeds);
  at.lane->Keep(events);
  at.lane->Keep(relay);
  at.lane->Keep(views);
  views->Start();
}

}  // namespace

void SetFeedFormats(node::KeyspaceFeeds& feeds, runtime::World& world,
                    const node::Directory& directory) {
  feeds.ShowRanges([&world, &directory](const std::string& keyspace,
                                        std::unique_ptr<node::Feed> changes,
                                        std::string_view within) -> std::unique_ptr<node::Feed> {
    if (keyspace == keyspace::kFilesKeyspace) return files::BucketEvents(std::move(changes));
    return std::make_unique<sql::RowFeed>(world, *directory.ranges(), keyspace, std::move(changes),
                                          within);
  });
  feeds.ShowTables(cql::ChangeRenderer());
}

void StartSagasAndViews(OpenLanes& lanes, const FirstReactorServices& first) {
  const std::size_t count = node::CountActive(lanes.reactors());
  for (std::size_t i = 1; i < count; ++i) {
    const node::Reactor* const at = &lanes.reactors()[i];
    at->lane->Post([at, base = lanes.bases()[i], first, share = node::ReactorShare{i, count}] {
      StartSagasOn(*at, base, first);
      StartViewsOn(*at, base, first, share);
    });
  }
}

}  // namespace coterie::server
