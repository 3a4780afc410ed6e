#pragma once

#include <cstdint>

namespace coterie::keyspace {

/// The range keyspace with the metadata of all buckets. It is created with the first bucket.
inline constexpr char kFilesKeyspace[] = "coterie-files";
/// The cluster version from which there is file storage.
inline constexpr std::uint32_t kFilesSince = 10;

}  // namespace coterie::keyspace
