#include <unistd.h>
#include <cstdio>
#include <filesystem>
#include <memory>

#include "client/process_files.h"

namespace coterie::cli {
namespace {

using LocalFile =
    std::unique_ptr<std::FILE, decltype([](std::FILE* file) { std::ignore = std::fclose(file); })>;

std::unexpected<Error> LocalFileError(const std::string& path,
                                      std::error_code error = {errno, std::generic_category()}) {
  return Fail(ErrorCode::kIo, path + ": " + error.message());
}

Status WritePieces(const std::string& path, bool durable,
                   const std::function<Result<std::string>()>& next) {
  const LocalFile file(std::fopen(path.c_str(), "wbe"));
  if (file == nullptr) return LocalFileError(path);
  for (;;) {
    COT_ASSIGN(const std::string piece, next());
    if (piece.empty()) break;
    if (std::fwrite(piece.data(), piece.size(), 1, file.get()) != 1) return LocalFileError(path);
  }
  if (std::fflush(file.get()) != 0 || (durable && ::fsync(fileno(file.get())) != 0))
    return LocalFileError(path);
  return Ok();
}

}  // namespace

bool IsDirectory(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_directory(path, ignored);
}

Result<std::map<std::string, std::uint64_t>> WalkFiles(const std::string& path) {
  std::map<std::string, std::uint64_t> files;
  std::error_code error;
  if (IsDirectory(path)) {
    for (std::filesystem::recursive_directory_iterator at(path, error), end; !error && at != end;
         at.increment(error)) {
      if (at->is_regular_file(error)) files[at->path()] = at->file_size(error);
      if (error) return LocalFileError(at->path(), error);
    }
  } else {
    files[path] = std::filesystem::file_size(path, error);
  }
  if (error) return LocalFileError(path, error);
  return files;
}

Result<std::string> ReadFileRange(const std::string& path, std::uint64_t offset,
                                  std::uint64_t size) {
  const LocalFile file(std::fopen(path.c_str(), "rbe"));
  if (file == nullptr || fseeko(file.get(), static_cast<off_t>(offset), SEEK_SET) != 0)
    return LocalFileError(path);
  std::string bytes(size, '\0');
  if (std::fread(bytes.data(), 1, size, file.get()) != size)
    return Fail(ErrorCode::kIo, path + " could not be read to its end.");
  return bytes;
}

Status WriteFileFrom(const std::string& path, const std::function<Result<std::string>()>& next) {
  std::error_code error;
  // A device, a pipe or a link, such as /dev/stdout, must not be replaced.
  if (std::filesystem::is_other(path, error) || std::filesystem::is_symlink(path, error))
    return WritePieces(path, false, next);
  const std::filesystem::path parent = std::filesystem::path(path).parent_path();
  std::filesystem::create_directories(parent, error);
  const std::string partial = parent / (".coterie-partial-" + std::to_string(::getpid()));
  Status written = WritePieces(partial, true, next);
  if (written && std::rename(partial.c_str(), path.c_str()) != 0) written = LocalFileError(path);
  if (!written) std::filesystem::remove(partial, error);
  return written;
}

Status DeleteLocalFile(const std::string& path) {
  return ::unlink(path.c_str()) == 0 ? Ok() : LocalFileError(path);
}

}  // namespace coterie::cli
