#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/status.h"

namespace coterie::cli {

// Local files of any size. Everything here blocks, and fails with kIo.

bool IsDirectory(const std::string& path);
/// The paths and sizes of the regular files below a directory, or of one such file.
Result<std::map<std::string, std::uint64_t>> WalkFiles(const std::string& path);
/// Exactly `size` bytes.
Result<std::string> ReadFileRange(const std::string& path, std::uint64_t offset,
                                  std::uint64_t size);
/// Writes what `next` returns until that is "". The file appears only when it is complete and
/// durable.
Status WriteFileFrom(const std::string& path, const std::function<Result<std::string>()>& next);
Status DeleteLocalFile(const std::string& path);

}  // namespace coterie::cli
