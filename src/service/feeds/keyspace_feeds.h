#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "node/host/peers.h"
#include "node/kind/feeds.h"
#include "node/route/shard_client.h"
#include "runtime/scope.h"
#include "runtime/world.h"
#include "service/feeds/cells_feed.h"

namespace coterie::node {

/// The feeds of one reactor: see README.md.
class KeyspaceFeeds final : public Feeds {
 public:
  /// All outlive it, and so do the kinds that the directory knows. Before anything comes from
  /// `peers`.
  KeyspaceFeeds(runtime::World& world, ShardClient& shards, Peers& peers);
  /// For another reactor than the first, whose feeds are `first`. It serves no other nodes.
  KeyspaceFeeds(runtime::World& world, ShardClient& shards, Feeds& first)
      : world_(world), directory_(shards.directory()), shards_(shards), first_(&first) {}

  /// Makes what users see of the changes of a keyspace that is partitioned by range. `within`: what
  /// its positions have behind the first '.'. Before anybody asks; without it they are as they are.
  using Show = std::function<std::unique_ptr<Feed>(
      const std::string& keyspace, std::unique_ptr<Feed> changes, std::string_view within)>;
  void ShowRanges(Show show) { show_ = std::move(show); }
  /// The same for wide-column keyspaces. Each feed gets a copy.
  void ShowTables(CellsFeed::Render render) { render_tables_ = std::move(render); }

  Result<std::unique_ptr<Feed>> Open(const std::string& keyspace,
                                     const std::string& position) override;
  Result<std::unique_ptr<Feed>> OpenStored(const std::string& keyspace,
                                           const std::string& position) override;
  runtime::Task<Result<feed::Page>> Read(std::string keyspace, std::string position,
                                         std::size_t bytes, Instant until) override;

 private:
  /// One whose reader may come again, soon.
  struct Kept {
    std::string keyspace;
    std::string next;
    Instant at;
    std::unique_ptr<Feed> feed;
  };
  static constexpr std::size_t kKeptMax = 16;

  /// `asked` by another node: only what this one's replicas know is told. `show` null: all is told
  /// as it is.
  Result<std::unique_ptr<Feed>> OpenHere(const std::string& keyspace, const std::string& position,
                                         bool asked, const Show& show);
  runtime::Task<Result<feed::Page>> ReadHere(std::string keyspace, std::string position,
                                             std::size_t bytes, Instant until, bool asked);
  runtime::Task<Result<std::string>> OnPage(std::string body, Instant deadline);
  std::unique_ptr<Feed> TakeKept(const std::string& keyspace, const std::string& position);
  runtime::Task<void> ForgetKept();

  runtime::World& world_;
  const Directory& directory_;
  ShardClient& shards_;
  Feeds* const first_ = nullptr;  // used only on the first reactor
  CellsFeed::Render render_tables_;
  Show show_;
  std::deque<Kept> kept_;  // the oldest first
  bool forgetting_ = false;
  runtime::Scope scope_;
};

}  // namespace coterie::node
