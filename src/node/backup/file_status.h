#pragma once

#include <optional>
#include <string>

#include "node/backup/operations.h"

// The census of file storage, in the terms of Operations. Both require `place->files`.
namespace coterie::node::backup {

runtime::Task<std::optional<DataStatus>> SurveyChunks(const Place* place, Instant deadline);
runtime::Task<Result<std::string>> FindLastFragments(const Place* place,
                                                     Operations::Removal removal, Instant deadline);

}  // namespace coterie::node::backup
