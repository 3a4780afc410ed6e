#pragma once

// What full and incremental fetches share.

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "door/kafka/call.h"

namespace coterie::door::kafka {

/// One read of all partitions of a request.
struct FetchPass {
  FetchResponse response;
  std::size_t bytes = 0;
  bool failed = false;        ///< some partition has an error: the client is to know at once
  bool moved = false;         ///< some is led elsewhere
  bool reduced = false;       ///< memory was short, so it has less than was asked for
  std::size_t lacked = 0;     ///< there was no memory for a batch of so many bytes
  std::size_t unchanged = 0;  ///< partitions that were not read, because their extents are watched
  /// Of the partitions that were read without an error, in the order of the response.
  std::vector<std::pair<node::StreamPartition, node::Streams::Extent>> extents{};

  /// Whether the request need not wait for more.
  bool Satisfies(const FetchRequest& request) const;
};

/// Records count in `call->held`, and what that holds at the start is theirs to use.
runtime::Task<FetchPass> ReadPartitions(Call* call, const FetchRequest* request,
                                        const WatchedExtents* watched = nullptr);
/// Whether a full fetch uses WatchedExtents, and gets no session.
bool IsWorthWatching(const Call& call, const FetchRequest& request);
/// Until when the request may wait for records.
Instant FetchDeadline(const Call& call, const FetchRequest& request);
/// After a wait, lets the records that a request with a large `min_bytes` waits for accumulate.
runtime::Task<void> GatherRecords(Call* call, std::size_t bytes_before, Instant until);

/// Whether the request names a topic of changes, whose feeds are on the first reactor.
bool ReadsChanges(const DoorState& door, const FetchRequest& request);

// incremental_fetch.cc

/// Ends the session that the request names, if it is its user's.
void CloseFetchSession(Call& call, const FetchRequest& request);
/// Opens a session after a full fetch if the cache can hold it, and puts its ID into the response.
/// `versions` are those from before the pass.
void OpenFetchSession(Call& call, const FetchRequest& request, CachedSession::Versions versions,
                      FetchPass& pass);
CachedSession::Versions VersionsOf(const Call& call);
runtime::Task<FetchResponse> FetchIncrementally(Call* call, FetchRequest request);

}  // namespace coterie::door::kafka
