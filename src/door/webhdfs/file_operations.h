#pragma once

#include "door/webhdfs/operations.h"

// The operations on the attributes and the contents of an existing file.
namespace coterie::door::webhdfs {

/// Applies the parameter `permission` to a new file or directory. Error InvalidArgument.
FileStatus SetInitialPermission(Request& request, Object& object);

AsyncReply SetOwner(Request* request);
AsyncReply SetPermission(Request* request);
AsyncReply SetTimes(Request* request);
AsyncReply ConcatFiles(Request* request);
AsyncReply TruncateFile(Request* request);
AsyncReply GetFileChecksum(Request* request);

}  // namespace coterie::door::webhdfs
