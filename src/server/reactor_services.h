#pragma once

#include "net/outgoing.h"
#include "node/host/per_reactor.h"
#include "service/feeds/keyspace_feeds.h"
#include "service/relay/relay_client.h"
#include "service/saga/sagas.h"
#include "service/views/building.h"

namespace coterie::server {

class OpenLanes;

/// Has `feeds` show the changes of tables and buckets as their users know them.
void SetFeedFormats(node::KeyspaceFeeds& feeds, runtime::World& world,
                    const node::Directory& directory);

/// What the other reactors use of the first. The pointers are followed only there.
struct FirstReactorServices {
  node::ViewControl views;
  node::Relays* relays = nullptr;
  net::Outgoing* outgoing = nullptr;
  node::PerReactor<node::Sagas> sagas;
};

/// Starts sagas and views on each active reactor but the first. After OpenLanes::Start, and before
/// the first reactor's sagas are started.
void StartSagasAndViews(OpenLanes& lanes, const FirstReactorServices& first);

}  // namespace coterie::server
