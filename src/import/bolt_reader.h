#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "base/status.h"

namespace coterie::cli {

/// A bbolt database [bbolt page.go, meta.go, bucket.go], which is what an etcd has of its state and
/// gives out as a snapshot. Reads pages one after another; whatever is in them, it ends.
class BoltReader {
 public:
  /// `size` bytes at an offset; fewer at the file's end.
  using Read = std::function<Result<std::string>(std::uint64_t offset, std::size_t size)>;
  /// Errors: kMalformed: it is no such file, or damaged; those of `read`.
  static Result<BoltReader> Open(Read read, std::uint64_t file_bytes);

  /// An error ends the reading.
  using Visit = std::function<Status(std::string_view key, std::string_view value)>;
  /// Gives all records of a bucket, in the order of their keys; false: there is no such bucket.
  /// Errors: those of Open and of `visit`.
  Result<bool> ForEach(std::string_view bucket, const Visit& visit) const;

 private:
  explicit BoltReader(Read read) : read_(std::move(read)) {}
  struct Element;
  struct Walk;
  Status ReadMeta(std::uint64_t file_bytes);
  Result<std::string> PageAt(std::uint64_t number) const;
  Status VisitTree(std::uint64_t page, Walk& walk, int depth) const;
  Status VisitPage(std::string_view page, Walk& walk, int depth) const;

  const Read read_;
  std::size_t page_bytes_ = 0;
  std::uint64_t root_ = 0;
  std::uint64_t pages_ = 0;  // that are there
};

}  // namespace coterie::cli
