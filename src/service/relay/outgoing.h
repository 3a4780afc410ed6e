#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "runtime/jobs.h"
#include "runtime/memory_pool.h"
#include "runtime/scope.h"
#include "runtime/semaphore.h"
#include "runtime/sync.h"
#include "service/relay/host.h"
#include "service/relay/step.h"

namespace coterie::relay {

/// Delivers the stored batches of one keyspace: those of each destination one at a time, in order.
/// It must hear of every stored batch, by Offer or Recover, before it hears of a later one.
class Outgoing {
 public:
  /// `host`, `job` and `changed` outlive it. It notifies `changed` of each finished batch.
  Outgoing(const Host& host, std::string keyspace, runtime::Job& job,
           runtime::Notification& changed);

  /// A batch that has just been stored.
  void Offer(SealedBatch batch);
  /// The destination has stored batches, with numbers up to `newest`.
  void Recover(const std::string& destination, std::uint64_t newest);

  /// Those that the next step is to remove, the oldest first.
  const std::vector<FinishedBatch>& finished() const { return finished_; }
  /// A step has removed so many of them.
  void ForgetFinished(std::size_t count);
  /// Whether all batches up to that number are finished for these destinations; none: for all.
  bool HasFinished(std::span<const std::string> destinations, std::uint64_t number) const;
  /// Whether one of them has lately refused an effect that was sealed at that time or later.
  bool HasRefusedSince(std::span<const std::string> destinations, std::uint64_t sealed_ms) const;

  struct Failure {
    Instant since = Instant::max();  ///< max: no destination fails
    std::string text{};
  };
  Failure OldestFailure() const;

 private:
  struct Queue {
    std::deque<SealedBatch> ready;  // the next ones, without a gap
    bool must_load = false;         // others are stored beyond those
    std::uint64_t finished = 0;     // the number of the last one that is
    std::uint64_t newest = 0;       // no stored one has a higher number
    std::uint64_t pushed = 0;       // `pushed_` after its last batch became ready
    Failure failure;
  };

  runtime::Task<void> Drain(std::string destination, Queue* queue);
  /// Delivers the ready batches, or else one page of stored ones.
  runtime::Task<Status> DeliverSome(const std::string* destination, Queue* queue);
  runtime::Task<Status> Load(const std::string* destination, Queue* queue);
  runtime::Task<Status> DeliverFirst(Queue* queue);
  /// Returns when this node knows the topics as they were when `pushed_` was `needed`.
  runtime::Task<Status> AwaitTopics(std::uint64_t needed);
  void Push(Queue& queue, SealedBatch batch);
  void Pop(Queue& queue);

  const Host& host_;
  const std::string keyspace_;
  runtime::Job& job_;
  runtime::Notification& changed_;
  std::map<std::string, Queue> queues_;  // of the destinations that have unfinished batches
  std::vector<FinishedBatch> finished_;
  std::uint64_t removed_ = 0;                        // how many finished batches steps have removed
  std::map<std::string, std::uint64_t> refused_ms_;  // by destination: Batch.sealed_ms
  runtime::MemoryCharge ready_memory_;
  runtime::Semaphore loads_;
  runtime::Semaphore retries_;  // the same for failing queues, which must not hold up the others
  std::uint64_t pushed_ = 0;    // how many batches have become ready
  std::uint64_t topics_read_for_ = 0;  // `pushed_` before the last read of the stream catalog
  Status topics_read_ = Ok();          // the result of that read
  runtime::Semaphore catalog_reads_;   // one read serves all queues that wait for it
  runtime::Notification forgotten_;
  runtime::Scope scope_;
};

}  // namespace coterie::relay
