#pragma once

#include <vector>

#include "coterie/feed.pb.h"
#include "cql/schema/schema.h"
#include "replication/leaderless/changes.h"

namespace coterie::cql {

/// Turns the records of one keyspace's mutations into the changes of its feed, as a
/// node::CellsFeed::Render. docs/use/change-feeds.md has the format.
class ChangeRenderer {
 public:
  /// Errors: kStaleEpoch, if the record is newer than the schema; kMalformed.
  Status operator()(const placement::Keyspace& stored,
                    const leaderless::ChangesReply::Change& record, bool scanned,
                    std::vector<feed::Change>& out);

 private:
  Keyspace keyspace_;  // decoded again when the revision changes
};

}  // namespace coterie::cql
