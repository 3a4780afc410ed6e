#pragma once

#include <optional>
#include <string>
#include <vector>

#include "backup/restore.h"
#include "keyspace/placement.h"

// A restore stores confined data only where the backup's placement, or the operator, allows it.
namespace coterie::cli {

/// The placement of a keyspace that is created for `from`. `replaced`: the keyspace that it
/// replaces, whose confinement is kept; null: none.
keyspace::Placement PlacementToRestore(const RestoreSpec& spec, const BackedUpKeyspace& from,
                                       const Json* replaced);

/// Whether the cluster has the nodes for that placement and for the spans of `from`. To be called
/// before anything is dropped. Error kTooFewNodes.
Status CheckDataCentersExist(const RestoreSpec& spec, const BackedUpKeyspace& from,
                             const Json* replaced);

/// Whether `from` may be written into the existing keyspace `target`. Errors:
/// kPromiseContradiction: only the backup is confined; kTooFewReplicas: `target` is still moving.
Status CheckTargetConfined(const RestoreSpec& spec, const BackedUpKeyspace& from,
                           const Json& target);

/// Places the spans of `from` in the keyspace `name`, before it has their data. Blocks.
Status RestorePlacedSpans(const RestoreSpec& spec, const BackedUpKeyspace& from,
                          const std::string& name);

/// The bytes of files are restored as rows, and get their fragments later. This confines the rows
/// of the blobs whose IDs begin with `id_prefix`, in the keyspace `name`. Blocks.
Status ConfineRestoredBytes(const RestoreSpec& spec, const std::string& name,
                            const std::string& id_prefix, std::vector<std::string> data_centers);
/// The data centers that all confined buckets of `from` allow. nullopt: it has no such bucket.
Result<std::optional<std::vector<std::string>>> CommonDataCenters(OpenBackup& backup,
                                                                  const BackedUpKeyspace& from);

}  // namespace coterie::cli
