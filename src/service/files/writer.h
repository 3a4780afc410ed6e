#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>

#include "service/files/metadata.h"
#include "service/files/reader.h"

namespace coterie::files {

/// The bytes of an upload.
class Body {
 public:
  virtual ~Body() = default;
  /// 0 at the end, also when it is called again.
  virtual Task<FileResult<std::size_t>> Read(std::span<char> into) = 0;
  /// Called once all is read and `digests` has its values. An error abandons the upload.
  virtual FileStatus Verify() const { return {}; }
  /// What it holds while it is read.
  virtual std::size_t buffered() const { return 0; }

  const net::RequestMemory* memory = nullptr;  ///< where its transfer's buffers count
  std::optional<std::uint64_t> size;           ///< if it is known in advance
  std::map<std::string, std::string, std::less<>> digests{
      {"md5", ""}};                ///< to compute, by algorithm
  std::string checksum_algorithm;  ///< to store with the object; "": none
};

/// A part of an existing object, as for ObjectReader.
class CopiedBody final : public Body {
 public:
  CopiedBody(Service& service, const net::RequestMemory* request, const Object& object,
             std::uint64_t offset, std::uint64_t length)
      : reader_(service, object, offset, length), source_bytes_(object.size()) {
    memory = request;
    size = length;
  }
  std::size_t buffered() const override;
  Task<FileResult<std::size_t>> Read(std::span<char> into) override;

 private:
  ObjectReader reader_;
  const std::uint64_t source_bytes_;
  std::string piece_;
  std::size_t taken_ = 0;
};

/// Stores a body, and returns an object with its size, ETag, checksum and one blob. The blob is
/// collected after some hours, unless a transaction calls CommitBlob. A small one is only held in
/// the result. Errors: those of the body; ServiceUnavailable, SlowDown.
Task<FileResult<Object>> StoreBody(Service* service, const Bucket* bucket, Body* body);
/// The same, but it only reads the body, and the object has no blob.
Task<FileResult<Object>> DigestBody(Service* service, const Bucket* bucket, Body* body);
/// `embed`: a very small blob may stay in its object's row.
Task<FileStatus> CommitBlob(Metadata* metadata, Blob* blob, bool embed);
/// Has a blob collected soon, unless it was committed after all.
Task<void> AbandonBlob(Service* service, Blob blob);

}  // namespace coterie::files
