#pragma once

#include <string_view>

#include "base/status.h"
#include "coterie/feed.pb.h"
#include "runtime/task.h"

namespace coterie::files {

class Service;
struct Caller;

/// An administrator of the whole keyspace can read its stored rows anyway.
bool SeesAllEvents(const Caller& caller);

/// A page of BucketEvents without the objects that `caller` may not list, by their bucket's policy
/// at the time of the change or by its latest one. Where that is unknown, or depends on permissions
/// in a tree, the event stays without the object. Errors: kFeedBehind, and those of reading a
/// bucket.
runtime::Task<Result<feed::Page>> VisibleEvents(Service* service, const Caller* caller,
                                                feed::Page page);

/// Removes a scan's events for the rows below `row` from a page of VisibleEvents. Withheld events
/// stay, or their number would tell how their names compare with `row`.
void DropScannedBelow(std::string_view row, feed::Page& page);

}  // namespace coterie::files
