#pragma once

#include "base/metrics.h"
#include "coterie/txn.pb.h"

namespace coterie::node {

/// Counts the requests that a reactor's transactions send to shards, by kind.
class RequestCounters {
 public:
  explicit RequestCounters(Metrics& metrics)
      : reads_(metrics.counter(Metric::kTransactionRequests, {"read"})),
        locks_(metrics.counter(Metric::kTransactionRequests, {"lock"})),
        checks_(metrics.counter(Metric::kTransactionRequests, {"check"})),
        writes_(metrics.counter(Metric::kTransactionRequests, {"write"})),
        clocks_(metrics.counter(Metric::kTransactionRequests, {"clock"})),
        others_(metrics.counter(Metric::kTransactionRequests, {"other"})),
        skipped_(metrics.counter(Metric::kTransactionSkippedKeys)) {}

  /// A batch counts once, as its first request.
  void Count(const txn::Request& request) {
    const txn::Request& one =
        request.many().requests().empty() ? request : request.many().requests(0);
    Counter& counter = one.has_read()                         ? reads_
                       : one.has_lock()                       ? locks_
                       : one.has_check() || one.has_refresh() ? checks_
                       : one.has_write()                      ? writes_
                                                              : others_;
    counter.Add();
  }
  /// It goes to a node, and not to a shard.
  void CountClockExchange() { clocks_.Add(); }
  void CountSkipped(const txn::Reply& reply) { skipped_.Add(reply.skipped()); }

 private:
  Counter& reads_;
  Counter& locks_;
  Counter& checks_;
  Counter& writes_;
  Counter& clocks_;
  Counter& others_;
  Counter& skipped_;
};

}  // namespace coterie::node
