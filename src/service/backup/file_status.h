#pragma once

#include <optional>
#include <string>

#include "service/backup/operations.h"

// The census of file storage, in the terms of Operations. All require `place->files`.
namespace coterie::node::backup {

runtime::Task<DataStatus> SurveyChunks(const Place* place, std::optional<Instant> recount_until);
/// The fragments on this node that no object needs, for people; "": there are none.
std::string DescribeUnusedFragments(const Place& place);
runtime::Task<Result<std::string>> FindLastFragments(const Place* place,
                                                     Operations::Removal removal, Instant deadline);

}  // namespace coterie::node::backup
