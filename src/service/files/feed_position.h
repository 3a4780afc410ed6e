#pragma once

#include <string>

#include "base/status.h"
#include "coterie/feed.pb.h"

// A position in a feed's initial scan contains the key of a stored row, which the client may not be
// allowed to list. A client whose events are filtered gets that key encrypted.
namespace coterie::files {

struct Caller;

struct FeedStart {
  std::string position;  ///< as node::Feeds takes it
  /// The scan starts early, and the client already has the rows below this key.
  std::string delivered_below{};
};

/// Error kFeedPosition.
Result<FeedStart> DecryptScanPosition(const Caller& caller, std::string position);
void EncryptScanPositions(const Caller& caller, const FeedStart& start, feed::Page& page);

}  // namespace coterie::files
