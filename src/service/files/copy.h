#pragma once

#include <string>

#include "service/files/objects.h"

namespace coterie::files {

struct CopySource {
  Path path;
  std::string version{};     ///< "": the newest
  Precondition condition{};  ///< is never shown null
};
/// Errors: those of FindVersion and of the condition; NoSuchKey also for a delete marker.
Task<FileResult<Entry>> FindSource(Metadata* metadata, const CopySource* source);

struct CopyRequest {
  CopySource source;
  Write write;
  bool keep_headers = true;  ///< the source's, instead of the write's
  bool keep_tags = true;
  std::string checksum_algorithm{};            ///< "": the source's
  const net::RequestMemory* memory = nullptr;  ///< where the buffers count
};
struct CopyResult {
  Object source;
  Object copy;
};
/// Atomic: the copy is of what the source holds when it commits. It shares the source's blobs if
/// their redundancy is the destination's, and otherwise stores the bytes again. Errors: those of
/// FindSource and PutObject; SlowDown if the source is replaced each time that its bytes are read.
Task<FileResult<CopyResult>> CopyObject(Service* service, const CopyRequest* request);

}  // namespace coterie::files
