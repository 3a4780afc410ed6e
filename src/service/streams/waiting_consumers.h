#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "coterie/streams.pb.h"
#include "runtime/scope.h"
#include "runtime/sync.h"
#include "runtime/world.h"

namespace coterie::node {

/// The long polls of one reactor. For each queue and partition, one probe waits at the leader on
/// behalf of all of them, and wakes only as many as there are messages for, the oldest first.
class WaitingConsumers {
  struct Line;

 public:
  using Ask = std::function<runtime::Task<Result<streams::Reply>>(
      ShardId shard, streams::Request request, Instant deadline)>;

  /// Stands in the lines of its partitions for as long as it lives.
  class Consumer {
   public:
    /// `max`: how many messages it takes at once.
    Consumer(WaitingConsumers& all, std::uint32_t max);
    Consumer(const Consumer&) = delete;
    Consumer& operator=(const Consumer&) = delete;
    Consumer(Consumer&&) = delete;
    Consumer& operator=(Consumer&&) = delete;
    ~Consumer();

    /// `receive`: its request to that partition.
    void Join(ShardId shard, const streams::Request& receive);
    std::size_t partitions() const { return places_.size(); }
    /// False at `until`. After true, it is to try to receive, and then to wait again or to go.
    runtime::Task<bool> Wait(Instant until);

   private:
    friend class WaitingConsumers;
    void EndTurn();

    WaitingConsumers& all_;
    const std::uint32_t max_;
    std::vector<std::pair<Line*, std::list<Consumer*>::iterator>> places_;
    Line* woken_by_ = nullptr;
    bool joined_now_ = false;  // a new probe can wake it before its first Wait
    runtime::Notification woken_;
  };

  WaitingConsumers(runtime::World& world, Ask ask) : world_(world), ask_(std::move(ask)) {}

 private:
  struct Line {
    Line(runtime::Executor& executor, std::string the_name)
        : name(std::move(the_name)), turn_ended(executor) {}
    std::string name;
    std::list<Consumer*> consumers;
    std::size_t awake = 0;       // those that this line has woken
    std::uint64_t departed = 0;  // of those, ever: most leave because they got messages
    runtime::Notification turn_ended;
    runtime::Scope probe;
  };

  runtime::Task<void> Probe(Line* line, ShardId shard, streams::Request request);
  static void Wake(Line& line, std::uint64_t messages);

  runtime::World& world_;
  const Ask ask_;
  std::map<std::string, Line> lines_;  // by partition and queue
};

}  // namespace coterie::node
