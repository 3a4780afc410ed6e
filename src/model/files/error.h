#pragma once

#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"

namespace coterie::files {

/// One of S3's errors, with its HTTP status. Other front ends translate them.
struct Code {
  std::string_view name;
  int status = 400;
  friend bool operator==(const Code&, const Code&) = default;
};
inline constexpr Code kAccessDenied{"AccessDenied", 403};
inline constexpr Code kBucketExists{"BucketAlreadyOwnedByYou", 409};
inline constexpr Code kEntityTooLarge{"EntityTooLarge"};
inline constexpr Code kIncompleteBody{"IncompleteBody"};
inline constexpr Code kInternalError{"InternalError", 500};
inline constexpr Code kInvalidArgument{"InvalidArgument"};
inline constexpr Code kInvalidRequest{"InvalidRequest"};
inline constexpr Code kNoSuchBucket{"NoSuchBucket", 404};
inline constexpr Code kNoSuchKey{"NoSuchKey", 404};
inline constexpr Code kNoSuchUpload{"NoSuchUpload", 404};
inline constexpr Code kNotImplemented{"NotImplemented", 501};
inline constexpr Code kPreconditionFailed{"PreconditionFailed", 412};
inline constexpr Code kQuotaExceeded{"QuotaExceeded", 403};
inline constexpr Code kSlowDown{"SlowDown", 503};
inline constexpr Code kUnavailable{"ServiceUnavailable", 503};
// Of tree buckets.
inline constexpr Code kIsDirectory{"KeyIsDirectory", 409};
inline constexpr Code kNotDirectory{"ParentIsFile", 409};
inline constexpr Code kNotEmpty{"DirectoryNotEmpty", 409};

struct FileError {
  FileError(Code of, std::string text) : code(of), message(std::move(text)) {}
  /// Implicit, so that errors of the cluster pass through COT_TRY. An unknown outcome is a 500, and
  /// a 503 means that nothing has changed.
  FileError(const Error& error) : code(kUnavailable), message(Describe(error)), cause(error) {
    if (error.code == ErrorCode::kOverloaded || error.code == ErrorCode::kContended ||
        error.code == ErrorCode::kWriteRate)
      code = kSlowDown;
    if (error.code == ErrorCode::kQuota) code = kQuotaExceeded;
    if (error.code == ErrorCode::kDiskFull) code = {"InsufficientStorage", 507};
    if (error.code == ErrorCode::kCorruptState || error.outcome == Outcome::kUnknown)
      code = kInternalError;
  }
  Code code;
  std::string message;
  std::optional<Error> cause;
};

}  // namespace coterie::files

COT_BOXED_ERROR(coterie::files::FileError);

namespace coterie::files {

template <class T>
using FileResult = Expected<T, FileError>;
using FileStatus = FileResult<void>;

[[gnu::cold]] std::unexpected<FileError> Refuse(Code code, std::string message) noexcept;
inline std::unexpected<FileError> NoSuchBucket() {
  return Refuse(kNoSuchBucket, "The specified bucket does not exist.");
}
inline std::unexpected<FileError> NoSuchKey() {
  return Refuse(kNoSuchKey, "The specified key does not exist.");
}

}  // namespace coterie::files
