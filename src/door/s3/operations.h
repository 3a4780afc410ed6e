#pragma once

#include "door/s3/request.h"

namespace coterie::door::s3 {

inline constexpr std::uint32_t kPageEntriesMax = 1000;

// bucket_operations.cc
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

// multipart_operations.cc
AsyncReply OnCreateMultipartUpload(Request* request);
AsyncReply OnUploadPart(Request* request);
AsyncReply OnCompleteMultipartUpload(Request* request);
AsyncReply OnAbortMultipartUpload(Request* request);
AsyncReply OnListParts(Request* request);

// read_operations.cc
AsyncReply OnGetObject(Request* request);
AsyncReply OnGetObjectAttributes(Request* request);
AsyncReply OnGetObjectTagging(Request* request);
AsyncReply OnGetObjectAcl(Request* request);

// write_operations.cc
AsyncReply OnPutObject(Request* request);
AsyncReply OnDeleteObject(Request* request);
AsyncReply OnDeleteTree(Request* request);
AsyncReply OnDeleteObjects(Request* request);
AsyncReply OnRenameObject(Request* request);
AsyncReply OnPutObjectTagging(Request* request);
AsyncReply OnDeleteObjectTagging(Request* request);
AsyncReply OnPutObjectAcl(Request* request);

}  // namespace coterie::door::s3
