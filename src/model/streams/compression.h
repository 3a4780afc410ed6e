#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/status.h"

namespace coterie::streams {

/// The same batch with its records as they were before their producer compressed them (gzip,
/// snappy, lz4, zstd), for RecordReader. One that is not compressed comes back as it is. Requires:
/// ReadHead knows it. Errors: ErrorCode::kBadBatch (damaged, or more than `bytes_max`).
Result<std::string> Decompressed(std::string_view batch, std::size_t bytes_max);

/// `batch`, which is not compressed, compressed as `as` is. Requires: ReadHead knows both.
std::string CompressedAs(std::string_view as, std::string batch);

/// `batch`, which is not compressed, compressed by `codec` (0: not at all). Requires: ReadHead
/// knows it, and `level` is one that the codec's setting allows.
std::string CompressedBy(int codec, int level, std::string batch);

}  // namespace coterie::streams
