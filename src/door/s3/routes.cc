#include <fmt/format.h>

#include "base/user_text.h"
#include "door/s3/encryption.h"
#include "door/s3/operations.h"
#include "door/s3/subresources.h"
#include "service/files/encryption_header.h"

namespace coterie::door::s3 {
namespace {

using access::kAdmin;
using access::kWrite;

constexpr Operation kPreflight{"Preflight", "OPTIONS", "", OnPreflight, {}};
constexpr Operation kOnService[] = {{"ListBuckets", "GET", "", OnListBuckets, {}}};
constexpr Operation kOnBucket[] = {
    {"ListObjects", "GET", "", OnListObjects, kListBucket},
    {"HeadBucket", "HEAD", "", OnHeadBucket, kListBucket},
    {"CreateBucket", "PUT", "", OnCreateBucket, kCreateBucket},
    {"DeleteBucket", "DELETE", "", OnDeleteBucket, {"DeleteBucket", kAdmin}},
    {"DeleteObjects", "POST", "delete", OnDeleteObjects, kDeleteObject},
    {"PostObject", "POST", "", OnPostObject, kPutObject},
    {"ListObjectVersions", "GET", "versions", OnListObjectVersions, {"ListBucketVersions"}},
    {"ListMultipartUploads",
     "GET",
     "uploads",
     OnListMultipartUploads,
     {"ListBucketMultipartUploads"}},
    {"GetBucketLocation", "GET", "location", OnGetBucketLocation, {"GetBucketLocation"}},
    {"GetBucketAcl", "GET", "acl", OnGetBucketAcl, {"GetBucketAcl"}},
    {"PutBucketAcl", "PUT", "acl", OnPutBucketAcl, {"PutBucketAcl", kAdmin}},
    {"GetBucketVersioning", "GET", "versioning", OnGetBucketVersioning, {"GetBucketVersioning"}},
    {"PutBucketVersioning",
     "PUT",
     "versioning",
     OnPutBucketVersioning,
     {"PutBucketVersioning", kAdmin}},
    {"GetBucketOptions", "GET", "coterie-options", OnGetBucketOptions, kListBucket},
    {"PutBucketOptions",
     "PUT",
     "coterie-options",
     OnPutBucketOptions,
     {"PutBucketOptions", kAdmin}},
    {"GetObjectLockConfiguration",
     "GET",
     "object-lock",
     OnGetLockConfiguration,
     {"GetBucketObjectLockConfiguration"}},
    {"PutObjectLockConfiguration",
     "PUT",
     "object-lock",
     OnPutLockConfiguration,
     {"PutBucketObjectLockConfiguration", kAdmin}},
    {"GetBucketNotification", "GET", "notification", OnGetNotifications, {"GetBucketNotification"}},
    {"PutBucketNotification",
     "PUT",
     "notification",
     OnPutNotifications,
     {"PutBucketNotification", kAdmin}},
    {"GetBucketCors", "GET", "cors", OnGetConfiguration, {"GetBucketCORS"}},
    {"PutBucketCors", "PUT", "cors", OnPutConfiguration, {"PutBucketCORS", kAdmin}},
    {"DeleteBucketCors", "DELETE", "cors", OnDeleteConfiguration, {"PutBucketCORS", kAdmin}},
    {"GetBucketEncryption",
     "GET",
     "encryption",
     OnGetConfiguration,
     {"GetEncryptionConfiguration"}},
    {"PutBucketEncryption",
     "PUT",
     "encryption",
     OnPutConfiguration,
     {"PutEncryptionConfiguration", kAdmin}},
    {"DeleteBucketEncryption",
     "DELETE",
     "encryption",
     OnDeleteConfiguration,
     {"PutEncryptionConfiguration", kAdmin}},
    {"GetBucketLifecycle", "GET", "lifecycle", OnGetConfiguration, {"GetLifecycleConfiguration"}},
    {"PutBucketLifecycle",
     "PUT",
     "lifecycle",
     OnPutConfiguration,
     {"PutLifecycleConfiguration", kAdmin}},
    {"DeleteBucketLifecycle",
     "DELETE",
     "lifecycle",
     OnDeleteConfiguration,
     {"PutLifecycleConfiguration", kAdmin}},
    {"GetBucketPolicy", "GET", "policy", OnGetConfiguration, {"GetBucketPolicy"}},
    {"PutBucketPolicy", "PUT", "policy", OnPutConfiguration, {"PutBucketPolicy", kAdmin}},
    {"DeleteBucketPolicy",
     "DELETE",
     "policy",
     OnDeleteConfiguration,
     {"DeleteBucketPolicy", kAdmin}},
    {"GetBucketTagging", "GET", "tagging", OnGetConfiguration, {"GetBucketTagging"}},
    {"PutBucketTagging", "PUT", "tagging", OnPutConfiguration, {"PutBucketTagging", kAdmin}},
    {"DeleteBucketTagging",
     "DELETE",
     "tagging",
     OnDeleteConfiguration,
     {"PutBucketTagging", kAdmin}},
};
constexpr Operation kOnObject[] = {
    {"GetObject", "GET", "", OnGetObject, kGetObject},
    {"HeadObject", "HEAD", "", OnGetObject, kGetObject},
    {"PutObject", "PUT", "", OnPutObject, kPutObject},
    {"DeleteObject", "DELETE", "", OnDeleteObject, kDeleteObject},
    {"DeleteTree", "DELETE", "coterie-recursive", OnDeleteTree, kDeleteTree},
    {"RenameObject", "PUT", "renameObject", OnRenameObject, kPutObject},
    {"CreateMultipartUpload", "POST", "uploads", OnCreateMultipartUpload, kPutObject},
    {"UploadPart", "PUT", "uploadId", OnUploadPart, kPutObject},
    {"CompleteMultipartUpload", "POST", "uploadId", OnCompleteMultipartUpload, kPutObject},
    {"AbortMultipartUpload",
     "DELETE",
     "uploadId",
     OnAbortMultipartUpload,
     {"AbortMultipartUpload", kWrite}},
    {"ListParts", "GET", "uploadId", OnListParts, {"ListMultipartUploadParts", kWrite}},
    {"GetObjectAttributes",
     "GET",
     "attributes",
     OnGetObjectAttributes,
     {kGetObject.name, access::kRead, false, "GetObjectAttributes"}},
    {"GetObjectRetention", "GET", "retention", OnGetRetention, {"GetObjectRetention"}},
    {"PutObjectRetention", "PUT", "retention", OnPutRetention, kPutRetention},
    {"GetObjectLegalHold", "GET", "legal-hold", OnGetLegalHold, {"GetObjectLegalHold"}},
    {"PutObjectLegalHold", "PUT", "legal-hold", OnPutLegalHold, kPutLegalHold},
    {"GetObjectAcl", "GET", "acl", OnGetObjectAcl, {"GetObjectAcl"}},
    {"PutObjectAcl", "PUT", "acl", OnPutObjectAcl, {"PutObjectAcl", kAdmin}},
    {"GetObjectTagging", "GET", "tagging", OnGetObjectTagging, {"GetObjectTagging"}},
    {"PutObjectTagging", "PUT", "tagging", OnPutObjectTagging, {"PutObjectTagging", kWrite}},
    {"DeleteObjectTagging",
     "DELETE",
     "tagging",
     OnDeleteObjectTagging,
     {"DeleteObjectTagging", kWrite}},
};

/// Any unknown parameter without a value is taken for a subresource, so that an operation which
/// S3 adds later is refused and not mistaken for a plain PUT or DELETE.
bool IsSubresource(std::string_view name, std::string_view value,
                   std::span<const Operation> known) {
  if (name.empty()) return false;
  if (std::ranges::count(known, name, &Operation::subresource) > 0) return true;
  constexpr std::string_view kArguments[] = {
      "prefix",    "delimiter", "marker", "continuation-token", "start-after", "max-",
      "response-", "x-amz-",    "X-Amz-", "versionId",          "fetch-owner"};
  return value.empty() && std::ranges::none_of(kArguments, [name](std::string_view part) {
           return name.contains(part);
         });
}

}  // namespace

FileStatus CheckHeader(const Request& request, std::string_view name, std::string_view value) {
  constexpr std::string_view kUnsupported[] = {"x-amz-server-side-encryption", "x-amz-grant-",
                                               "x-amz-website-"};
  if (name == kEncryptionHeader && value == kAes256) return CheckEncryption(request);
  for (const std::string_view prefix : kUnsupported) {
    if (name.starts_with(prefix) && value != "false" && value != "False")
      return Refuse(kNotImplemented, fmt::format("The header {} is not supported.", name));
  }
  return {};
}

FileResult<const Operation*> Route(const Request& request) {
  const std::string& method = request.http.method();
  if (method == kPreflight.method) return &kPreflight;
  for (const auto& [name, value] : request.http.headers())
    COT_TRY(CheckHeader(request, name, value));
  // Presigning moves headers into the query.
  for (const auto& [name, value] : request.query)
    COT_TRY(CheckHeader(request, user_text::Lowercase(name), value));
  std::span<const Operation> known = kOnObject;
  if (request.path.key.empty()) known = kOnBucket;
  if (request.path.key.empty() && request.path.bucket.empty()) known = kOnService;
  std::string subresource;
  for (const auto& [name, value] : request.query) {
    // Pages add parameters to the URLs that they read, to defeat caches.
    if ((method == "GET" || method == "HEAD") && !NamesSubresource(name)) continue;
    if (IsSubresource(name, value, known)) subresource += (subresource.empty() ? "" : "&") + name;
  }
  if (method == "PUT" && subresource.empty() && request.query.contains("partNumber"))
    return Refuse(kInvalidArgument, "A part needs an uploadId.");
  if (subresource == "encryption") COT_TRY(CheckEncryption(request));
  for (const Operation& operation : known) {
    if (operation.method == method && operation.subresource == subresource) return &operation;
  }
  if (!subresource.empty())
    return Refuse(kNotImplemented,
                  fmt::format("The operation {} ?{} is not supported.", method, subresource));
  return Refuse({"MethodNotAllowed", 405}, "The method is not allowed for this resource.");
}

}  // namespace coterie::door::s3
