#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "base/time.h"
#include "coterie/view.pb.h"
#include "node/kind/events.h"
#include "node/kind/feeds.h"
#include "node/kind/ranges.h"
#include "node/route/directory.h"
#include "runtime/world.h"
#include "session/seen.h"

namespace coterie::node {

class Queues;
class RelayClient;
class Streams;

/// A view as its keyspace keeps it.
struct ViewState {
  view::Definition definition;
  std::vector<view::Progress> progress;  ///< of each keyspace that it is made from
};

/// Where views are asked for. All outlive whoever asks.
struct ViewHost {
  runtime::World* world;
  const Directory* directory;
  Feeds* feeds;
  Events* events;
  Streams* streams = nullptr;    ///< for outboxes, and views of topics
  Queues* queues = nullptr;      ///< for views of topics
  RelayClient* relay = nullptr;  ///< for outboxes
};

/// Errors: ErrorCode::kNoView; those of a transaction.
runtime::Task<Result<ViewState>> FindView(ViewHost host, std::string keyspace, Instant deadline);
/// The same within a transaction; and how far it has come, written.
runtime::Task<Status> ReadView(RangeTransaction* transaction, ViewState* out);
Status WriteProgress(RangeTransaction& transaction, const ViewState& view);

/// What a client has seen, and wants a view to have as well.
struct ViewNeed {
  session::Seen seen{};  ///< as its token says
  /// Of a view that is made from one keyspace: a revision, a time in milliseconds, or an event.
  std::uint64_t at = 0;
  bool newest = false;  ///< all that there is when it asks
};
/// How far views were when they were last looked at, by their keyspaces' first shards. A view only
/// goes on, so who wants no more than that need not ask again for a moment.
struct KnownView {
  std::shared_ptr<const ViewState> view;
  Instant until;
};
using KnownViews = std::map<ShardId, KnownView>;
/// Answers once the view has it. `known` outlives the call; null: it asks in any case. Errors:
/// ErrorCode::kViewBehind, by how much at `until`; kInvalidArgument, nothing of that is about its
/// keyspaces; those of FindView.
runtime::Task<Status> AwaitView(ViewHost host, std::string name, ViewNeed need, Instant until,
                                KnownViews* known = nullptr);

/// By how much a view is behind one of its keyspaces as that is now: `count` revisions,
/// milliseconds or events.
struct ViewLack {
  std::uint64_t count = 0;
  std::string_view unit;
};
runtime::Task<Result<ViewLack>> LackOf(ViewHost host, const ViewState* view, std::size_t source);

}  // namespace coterie::node
