#pragma once

#include <cstdint>
#include "check/trace.h"

// Watches of a key prefix, in a store that numbers its changes with revisions. A call has one
// action, whose `key` is the prefix.
//
//   put     Writes `value`, which is unique, below the prefix. Result: `position` is its revision.
//   watch   Waits a short time for changes after the revision `value`; 0 is the start of the run.
//           Result: the `values` that arrived and their revisions in `positions`. `position` is the
//           revision up to which the result claims to be complete.
//
// check/watch_order.h checks all of etcd's watch options, but needs the full history of the store.
namespace coterie::check {

enum class WatchDelivery : std::uint8_t {
  kEvents,  ///< each change after the revision once, in order, as in etcd
  kStates,  ///< all values below the prefix by a linearizable read, as in Consul's blocking queries
};

/// Finds these anomalies:
///  - "lost": a result lacks a change at or below the revision that it claims;
///  - "duplicate": a change arrived twice, or has two revisions;
///  - "reordered": events or results went back, or revisions contradict real time;
///  - "stale": a state lacks a change that was acknowledged before the query began;
///  - "phantom": a value arrived that was not written.
/// It is undecided unless every acknowledged put reached a watcher, and a final watch delivered a
/// change at each endpoint that was tried.
Findings CheckWatches(const Trace& trace, WatchDelivery delivery, const Expired& expired);

}  // namespace coterie::check
