#pragma once

#include "door/s3/request.h"
#include "service/files/objects.h"

namespace coterie::door::s3 {

inline constexpr std::uint32_t kPageEntriesMax = 1000;

// bucket_operations.cc
Task<FileResult<Bucket>> LoadRequested(Request* request);
AsyncReply Reconfigure(Request* request, int status, std::function<FileStatus(Bucket&)> edit);
AsyncReply OnCreateBucket(Request* request);
AsyncReply OnDeleteBucket(Request* request);
AsyncReply OnHeadBucket(Request* request);
AsyncReply OnGetBucketOptions(Request* request);
AsyncReply OnPutBucketOptions(Request* request);
AsyncReply OnGetBucketLocation(Request* request);
AsyncReply OnGetBucketAcl(Request* request);
AsyncReply OnPutBucketAcl(Request* request);
AsyncReply OnGetBucketVersioning(Request* request);
AsyncReply OnPutBucketVersioning(Request* request);
AsyncReply OnGetConfiguration(Request* request);
AsyncReply OnPutConfiguration(Request* request);
AsyncReply OnDeleteConfiguration(Request* request);

// cors.cc
AsyncReply OnPreflight(Request* request);

// list_operations.cc
AsyncReply OnListBuckets(Request* request);
AsyncReply OnListObjects(Request* request);
AsyncReply OnListObjectVersions(Request* request);
AsyncReply OnListMultipartUploads(Request* request);

// lock_operations.cc
inline constexpr Action kPutRetention{"PutObjectRetention", access::kWrite};
inline constexpr Action kPutLegalHold{"PutObjectLegalHold", access::kAdmin};
/// Applies the x-amz-object-lock headers to a new version. Error InvalidArgument.
FileStatus ReadLockFields(const Request& request, Fields& fields, Object& object);
void AddLockHeaders(net::HttpExchange& http, const Object& object);
/// Error: InvalidBucketState without versioning.
FileStatus EnableLock(Bucket& bucket);
/// Whether the request asks to bypass governance mode. If so, the path's guard demands the
/// permission for that from now on.
bool GuardBypass(const Request& request, Path& path);
AsyncReply OnGetLockConfiguration(Request* request);
AsyncReply OnPutLockConfiguration(Request* request);
AsyncReply OnGetRetention(Request* request);
AsyncReply OnPutRetention(Request* request);
AsyncReply OnGetLegalHold(Request* request);
AsyncReply OnPutLegalHold(Request* request);

// multipart_operations.cc
AsyncReply OnCreateMultipartUpload(Request* request);
AsyncReply OnUploadPart(Request* request);
AsyncReply OnCompleteMultipartUpload(Request* request);
AsyncReply OnAbortMultipartUpload(Request* request);
AsyncReply OnListParts(Request* request);

// notification_operations.cc
AsyncReply OnGetNotifications(Request* request);
AsyncReply OnPutNotifications(Request* request);

// post_operation.cc
AsyncReply OnPostObject(Request* request);

// read_operations.cc
Task<FileResult<Entry>> FindRequested(Request* request);
AsyncReply OnGetObject(Request* request);
AsyncReply OnGetObjectAttributes(Request* request);
AsyncReply OnGetObjectTagging(Request* request);
AsyncReply OnGetObjectAcl(Request* request);

// write_operations.cc
AsyncReply EditRequested(Request* request, ObjectEdit edit);
AsyncReply OnPutObject(Request* request);
AsyncReply OnDeleteObject(Request* request);
AsyncReply OnDeleteTree(Request* request);
AsyncReply OnDeleteObjects(Request* request);
AsyncReply OnRenameObject(Request* request);
AsyncReply OnPutObjectTagging(Request* request);
AsyncReply OnDeleteObjectTagging(Request* request);
AsyncReply OnPutObjectAcl(Request* request);

}  // namespace coterie::door::s3
