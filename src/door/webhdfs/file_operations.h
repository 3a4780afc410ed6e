#pragma once

#include "door/webhdfs/operations.h"

// The operations on the attributes and the contents of an existing file.
namespace coterie::door::webhdfs {

/// Gives a new file or directory the parameter `permission`, or else `fallback`. Error
/// InvalidArgument.
FileStatus SetInitialPermission(Request& request, std::uint32_t fallback, Object& object);

AsyncReply SetOwner(Request* request);
AsyncReply SetPermission(Request* request);
AsyncReply SetTimes(Request* request);
AsyncReply ConcatFiles(Request* request);
AsyncReply TruncateFile(Request* request);
AsyncReply GetFileChecksum(Request* request);

}  // namespace coterie::door::webhdfs
