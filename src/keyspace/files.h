#pragma once

#include <cstdint>

namespace coterie::keyspace {

/// The range keyspace with the metadata of all buckets. It is created with the first bucket.
inline constexpr char kFilesKeyspace[] = "coterie-files";

}  // namespace coterie::keyspace
