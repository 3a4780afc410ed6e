#pragma once

#include <string>

#include "service/files/metadata.h"

// Which objects and buckets have a blob. A blob that was never shared has no references: it belongs
// to the one row that names it.
namespace coterie::files {

/// Gives `blob` a new reference, for an object of `bucket`.
Status AddReference(Metadata& metadata, const std::string& bucket, Blob& blob);
/// Removes the reference that a row of kReleased names, and lists the blob for collection if it was
/// the last. Always true, for "nothing is left to do".
Task<FileResult<bool>> RemoveReference(Metadata* metadata, const txn::Item* released);
/// Labels the chunks of a blob with the buckets of its references, or with `bucket` if it has none.
/// Returns whether that changed a chunk.
Task<FileResult<bool>> LabelBlob(Metadata* metadata, std::string blob, std::string bucket);

}  // namespace coterie::files
