#pragma once

#include <memory>

#include "node/kind/feeds.h"

namespace coterie::files {

/// Shows the changes of the metadata keyspace as the objects that were created, replaced or
/// removed.
std::unique_ptr<node::Feed> BucketEvents(std::unique_ptr<node::Feed> rows);

}  // namespace coterie::files
