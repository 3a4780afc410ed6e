#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "node/kind/feeds.h"
#include "node/route/shard_client.h"
#include "replication/leaderless/changes.h"
#include "runtime/world.h"
#include "service/feeds/cells_position.h"
#include "service/feeds/position.h"

namespace coterie::node {

/// The changes of a keyspace whose replicas merge. There is no one order of them; but any replica
/// can tell by which mutations somebody was not told yet, and what is there since. Each change is
/// told at least once, as the value that it has led to, and of no key an older value after a newer
/// one, whichever replicas are asked.
class CellsFeed final : public Feed {
 public:
  /// Where to begin.
  struct From {
    std::uint64_t shard = 0;  ///< the keyspace's first
    bool start = false;       ///< with all that is there; else now
    /// Instead: behind a position; or behind an offset, and then positions are such.
    std::optional<CellsPosition> position{};
    std::optional<Position> offset{};
    std::uint64_t since_ms = 0;  ///< instead: with what some replica lacked at that time
    bool resolves = false;       ///< pages say when the feed had last caught up
  };
  /// Appends what users see of a changed cell. After an error the cell is requested again.
  using Render = std::function<Status(const placement::Keyspace& keyspace,
                                      const leaderless::ChangesReply::Change& cell, bool scanned,
                                      std::vector<feed::Change>& out)>;
  /// All outlive it.
  CellsFeed(runtime::World& world, ShardClient& shards, std::string keyspace, From from,
            Render render);
  runtime::Task<Result<feed::Page>> Next(std::size_t bytes, Instant until) override;

 private:
  /// What is asked of all shards at once, and what became of it.
  struct Round {
    std::size_t bytes = 0;  ///< 0: where to begin is asked, and no changes
    std::uint64_t since_ms = 0;
    std::shared_ptr<const placement::Keyspace> keyspace{};
    std::vector<std::optional<leaderless::ChangesReply>> told{};  ///< nullopt: nobody could tell
    std::optional<Error> failure{};                               ///< why not
    std::vector<std::vector<feed::Change>> rendered{};            ///< by shard
  };
  runtime::Task<Status> Begin();
  runtime::Task<Status> AskAll(Round* round);
  runtime::Task<void> AskShard(Round* round, std::size_t i);
  runtime::Task<Result<leaderless::ChangesReply>> AskAny(const placement::Shard* shard,
                                                         std::string request);
  bool Take(Round& round, feed::Page& page);
  void Place(feed::Page& page, CellsPosition from);
  std::string Text() const;

  runtime::World& world_;
  const Directory& directory_;
  ShardClient& shards_;
  const std::string keyspace_;
  const Render render_;
  CellsPosition position_;  // without shards: it has not begun
  bool start_;
  std::optional<Position> offset_;
  const std::uint64_t since_ms_;
  const bool resolves_;
  std::uint64_t caught_up_ms_ = 0;  // when those who were asked had nothing more
};

}  // namespace coterie::node
