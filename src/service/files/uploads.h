#pragma once

#include <map>
#include <string>
#include <vector>

#include "service/files/objects.h"

// Multipart uploads.
namespace coterie::files {

/// Returns the upload, which has the write's attributes.
Task<FileResult<Object>> CreateUpload(Metadata* metadata, const Write* write);

// Errors of the rest: NoSuchUpload, and those of LoadBucket.

/// Returns the part. Also the errors of StoreBody.
Task<FileResult<Object>> UploadPart(Service* service, const Path* path, std::string upload,
                                    std::uint32_t number, Body* body);

struct Parts {
  Object upload;
  std::vector<Object> parts;  ///< each has one blob, with its number
  Bucket bucket{};
};
Task<FileResult<Parts>> ListParts(Metadata* metadata, const Path* path, std::string upload,
                                  std::uint32_t after, std::uint32_t limit);

struct Completion {
  struct Part {
    std::uint32_t number = 0;
    std::string etag;
    std::string checksum;  ///< "": the client gave none
  };
  Write write;
  std::string upload;
  std::vector<Part> parts{};
  std::string checksum{};               ///< of the whole object; "": the client gave none
  std::optional<std::uint64_t> size{};  ///< of the whole object, if the client stated it
};
/// Copies no data, and can be repeated. Also InvalidPart, InvalidPartOrder, EntityTooSmall,
/// BadDigest.
Task<FileResult<Object>> CompleteUpload(Metadata* metadata, const Completion* completion);
/// Reads the chosen parts, to verify checksums of the whole object that do not follow from what is
/// stored. `stated` has the values by algorithm: each is of all the bytes, or of the parts'
/// checksums. Also InvalidPart, BadDigest, and the errors of a transfer.
Task<FileStatus> VerifyUpload(Service* service, const Completion* completion,
                              std::map<std::string, std::string> stated,
                              const net::RequestMemory* memory);
Task<FileStatus> AbortUpload(Metadata* metadata, const Path* path, std::string upload);

}  // namespace coterie::files
