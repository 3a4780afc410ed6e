#pragma once

#include <memory>
#include <utility>

#include "runtime/reactor_local.h"
#include "storage/nonblocking_read.h"

namespace coterie::storage {

/// What an engine has started for one call of StartReadAhead.
struct ReadAheadCall {
  /// The call that is running, or null.
  static ReadAheadCall* Current() { return runtime::reactor_local<ReadAheadCall>; }

  std::shared_ptr<DiskRead> fetch;
};

/// Has what `touch` reads fetched in the background, for a later request. Its misses do not count
/// for the running attempt. Inside, Iterator::ReadRest need not return the bytes, and fails once
/// the read-ahead limit is reached.
template <class Touch>
void StartReadAhead(Touch touch) {
  ReadAheadCall call;
  struct Restore {
    ReadAheadCall* outer;
    ~Restore() { runtime::reactor_local<ReadAheadCall> = outer; }
  } const restore{std::exchange(runtime::reactor_local<ReadAheadCall>, &call)};
  ReadAttempts().Run(touch);
}

}  // namespace coterie::storage
