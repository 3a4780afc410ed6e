#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "node/kind/change_topics.h"
#include "node/kind/feeds.h"
#include "node/kind/streams.h"
#include "node/route/directory.h"
#include "runtime/world.h"
#include "sql/follow/feed_guard.h"

namespace coterie::files {
class Service;
}

namespace coterie::door::kafka {

struct Call;

/// Streams as Kafka's clients see them: those there are, and for each keyspace whose changes can be
/// followed one more, with one partition, that nobody can write to. An offset there is a position
/// of the keyspace's feed, so there are gaps. They are not listed: who wants one knows its name.
class ChangeTopics final : public node::Streams {
 public:
  /// All outlive it. `feeds` and `files` are null except on the first reactor, which reads changes.
  ChangeTopics(runtime::World& world, node::Streams& streams, node::Feeds* feeds,
               files::Service* files, const node::Directory& directory)
      : world_(world), streams_(streams), feeds_(feeds), files_(files), directory_(directory) {}

  /// Fetch for a topic of changes, whose records depend on what the client may see.
  runtime::Task<Result<SharedRead>> FetchChanges(const Call* call, node::StreamPartition partition,
                                                 std::int64_t from, std::size_t bytes);

  // node::Streams, where it matters
  node::PartitionAdmin* partition_admin() override { return streams_.partition_admin(); }
  runtime::Task<Result<node::StreamInfo>> Create(node::StreamInfo wanted, std::string keyspace,
                                                 Instant deadline) override;
  const node::StreamInfo* Find(std::string_view name) const override;
  node::StreamPlace PlaceOf(const node::StreamPartition& partition) const override;
  runtime::Task<Result<Appended>> AppendShared(node::StreamPartition partition, Buffer batch,
                                               Instant deadline) override;
  runtime::Task<Result<Extent>> ExtentOf(node::StreamPartition partition,
                                         Instant deadline) override;
  runtime::Task<void> AwaitMore(std::vector<std::pair<node::StreamPartition, std::int64_t>> from,
                                Instant until) override;
  runtime::Task<Result<Timed>> FindTime(node::StreamPartition partition, std::int64_t time_ms,
                                        Instant deadline) override;

  // The rest is about streams alone: of a keyspace's changes there is none to be found.
  runtime::Task<Result<SharedRead>> FetchShared(node::StreamPartition partition, std::int64_t from,
                                                std::size_t bytes, bool committed_only,
                                                Instant deadline) override {
    return streams_.FetchShared(std::move(partition), from, bytes, committed_only, deadline);
  }
  runtime::Task<Status> Remove(std::string name, Instant deadline) override {
    return streams_.Remove(std::move(name), deadline);
  }
  runtime::Task<Status> Change(node::StreamInfo wanted, Instant deadline) override {
    return streams_.Change(std::move(wanted), deadline);
  }
  std::vector<node::StreamInfo> All() const override { return streams_.All(); }
  std::string NameOf(const node::StreamId& id) const override { return streams_.NameOf(id); }
  std::uint64_t catalog_version() const override { return streams_.catalog_version(); }
  std::unique_ptr<node::StreamWatch> NewWatch(node::StreamWatch::OnChange changed) override {
    return streams_.NewWatch(std::move(changed));
  }
  runtime::Task<Status> CatchUp(Instant deadline) override { return streams_.CatchUp(deadline); }
  runtime::Task<Result<std::uint64_t>> BytesOf(node::StreamPartition partition,
                                               Instant deadline) override {
    return streams_.BytesOf(std::move(partition), deadline);
  }
  runtime::Task<Result<std::int64_t>> Trim(node::StreamPartition partition, std::int64_t offset,
                                           Instant deadline) override {
    return streams_.Trim(std::move(partition), offset, deadline);
  }
  runtime::Task<Result<Producer>> NewProducer(std::string name, Instant deadline) override {
    return streams_.NewProducer(std::move(name), deadline);
  }
  runtime::Task<Status> EndTransaction(node::StreamPartition partition, Producer producer,
                                       Decision decision, Instant deadline) override {
    return streams_.EndTransaction(std::move(partition), producer, decision, deadline);
  }
  node::StreamPlace PlaceOfGroup(std::string_view group) const override {
    return streams_.PlaceOfGroup(group);
  }
  runtime::Task<Result<GroupRow>> ReadGroup(std::string group, Instant deadline) override {
    return streams_.ReadGroup(std::move(group), deadline);
  }
  runtime::Task<Result<std::uint64_t>> WriteGroup(std::string group, GroupRow row,
                                                  Instant deadline) override {
    return streams_.WriteGroup(std::move(group), std::move(row), deadline);
  }
  runtime::Task<Status> CommitPositions(std::string group, Positions positions,
                                        Instant deadline) override {
    return streams_.CommitPositions(std::move(group), std::move(positions), deadline);
  }
  runtime::Task<Result<Positions>> PositionsOf(std::string group, Instant deadline) override {
    return streams_.PositionsOf(std::move(group), deadline);
  }
  runtime::Task<Result<std::vector<std::string>>> Groups(Instant deadline) override {
    return streams_.Groups(deadline);
  }

 private:
  /// The keyspace whose changes are the topic of that name; its `keyspace` is null if there is
  /// none.
  node::View Followed(std::string_view topic) const;
  /// Where the offsets of a revision or millisecond run out, its changes share a position, and a
  /// client would discard all but one. Cuts `page`, which was read at `from`, before the first of
  /// them. Error kQuota: no change is left.
  Status CutWhereOffsetsEnd(const node::View& view, std::int64_t from, feed::Page& page);

  runtime::World& world_;
  node::Streams& streams_;
  node::Feeds* const feeds_;
  files::Service* const files_;
  const node::Directory& directory_;
  mutable std::map<std::string, node::StreamInfo, std::less<>> found_;
  /// Until when an offset of a keyspace is refused without a read. Clients repeat the fetch, and
  /// each read would skip millions of changes.
  std::map<std::pair<ShardId, std::int64_t>, Instant> refused_until_;
  sql::FeedGuard feed_guard_;
};

}  // namespace coterie::door::kafka
