// Where a reactor learns of changes to the stream catalog in a large cluster: the first one from
// the map tree, and the others from the first.
#include <memory>
#include <utility>

#include "node/route/version_relay.h"
#include "service/streams/stream_keyspaces.h"

namespace coterie::node {
namespace {

runtime::Task<Result<std::uint64_t>> PollCatalogVersion(VersionRelay* relay, ShardId list) {
  COT_CO_ASSIGN(const VersionRelay::Confirmation confirmation, co_await relay->Poll(list));
  co_return confirmation.version;
}

}  // namespace

void StreamKeyspaces::StartCatalog() {
  const ShardLocator* const locator = host_.shards.directory().locator();
  Catalog::Relay relay;
  if (locator != nullptr && locator->index() != 0) {
    relay.applies = [this](ShardId list) {
      return host_.control.map()->large && !host_.shards.HasReplica(list);
    };
    relay.poll = [this, locator](ShardId list, std::uint64_t known) {
      const auto await = [list, known](const Reactor& first) {
        return first.streams->catalog_.AwaitChange(list, known);
      };
      return locator->Ask<std::uint64_t>(0, host_.world.Now() + (2 * Catalog::kPollInterval),
                                         await);
    };
  } else if (host_.peers != nullptr) {
    const auto tree = std::make_shared<VersionRelay>(
        host_.world, host_.shards, *host_.peers, Method::kCatalogVersion, Catalog::kPollInterval);
    relay.applies = [tree](ShardId list) { return tree->Applies(list); };
    relay.poll = [tree](ShardId list, std::uint64_t) {
      return PollCatalogVersion(tree.get(), list);
    };
    // Any replica may have responded, so the time only shows that this node is in contact.
    relay.publish = [this, tree](ShardId list, std::uint64_t version) {
      tree->Publish(list, {.version = version, .at = host_.world.Now()});
    };
  }
  catalog_.Start(std::move(relay));
}

}  // namespace coterie::node
