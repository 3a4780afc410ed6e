#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/metrics.h"
#include "node/kind/queues.h"
#include "node/kind/streams.h"
#include "runtime/jobs.h"
#include "runtime/scope.h"
#include "runtime/world.h"

namespace coterie::node {

/// Reports consumer lag and queue depth. Each series comes from one node: a group's from its
/// coordinator, and a queue's from the leader of its first partition.
///
/// Both need responses from other nodes, for which a scrape cannot wait. They are sampled in the
/// background, and only while the node is being scraped, so that idle shards stay quiescent.
class BacklogMetrics {
 public:
  /// All references outlive this object.
  struct Host {
    runtime::World& world;
    NodeId self;
    Streams& streams;
    Queues& queues;
    /// The next offset of a partition, from its leader on any node.
    std::function<runtime::Task<Result<std::int64_t>>(StreamPartition, Instant)> end_of;
  };
  explicit BacklogMetrics(Host host);

 private:
  struct GroupLag {
    std::string group;
    std::string stream;
    std::int64_t records = 0;
  };
  struct QueueDepth {
    std::string stream;
    Queues::State state;
  };
  void Report(MetricSamples& out);
  runtime::Task<void> SampleWhileScraped();
  runtime::Task<void> SampleGroups(runtime::Job* job);
  runtime::Task<void> SampleQueues(runtime::Job* job);
  Instant Deadline() const;

  const Host host_;
  std::vector<GroupLag> groups_;
  std::vector<QueueDepth> queues_;
  Instant scraped_at_{};
  std::shared_ptr<const Metrics::Source> source_;
  runtime::Scope scope_;
};

}  // namespace coterie::node
