#pragma once

#include <map>
#include <optional>
#include <string>

#include "service/files/service.h"

// Changes the redundancy of one chunk. Only the chunk's row changes, so its objects may meanwhile
// be read, renamed, appended to, copied or deleted.
namespace coterie::files {

/// By the name of the bucket.
using Redundancies = std::map<std::string, Redundancy>;
/// The strongest of the chunk's buckets; nullopt: it names none of these.
std::optional<Redundancy> WantedRedundancy(const Chunk& chunk, const Redundancies& buckets);

/// Gives a chunk the redundancy `target`, and returns whether it did; it does not if the chunk was
/// deleted or its buckets want something else by now. Additional replicas are left to the repairer.
/// Otherwise no fragment is given up before all that remain are known to be intact. Error
/// ServiceUnavailable: it lacks nodes, space or readable fragments.
Task<FileResult<bool>> ConvertChunk(Service* service, std::string id, Chunk chunk,
                                    Redundancy target);
/// Unlists the fragments of a conversion that was interrupted.
Task<FileResult<bool>> CancelConversion(Service* service, std::string id);

}  // namespace coterie::files
