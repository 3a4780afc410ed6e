#pragma once

#include <string>
#include <utility>

#include "coterie/txn.pb.h"

namespace coterie::txn {

/// An intent that becomes a version while its record may still be STAGED leaves a *commit marker*.
/// Without it, a proof would miss the intent and abort a committed transaction.
///
/// A marker is stored as the COMMITTED record of the owner that this returns, so it follows `key`
/// through splits and merges. The inverted start time keeps it apart from the real record.
inline Owner CommitMarkerOf(std::string key, const Id& id) {
  Owner marker;
  marker.set_anchor(std::move(key));
  marker.mutable_id()->set_began(~id.began());
  marker.mutable_id()->set_number(id.number());
  return marker;
}

}  // namespace coterie::txn
