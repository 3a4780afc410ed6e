#pragma once

#include "access/users.h"
#include "door/s3/xml.h"
#include "model/files/rows.h"

namespace coterie::door::s3 {

using Pairs = google::protobuf::RepeatedPtrField<Pair>;
inline constexpr int kObjectTagsMax = 10;
inline constexpr int kBucketTagsMax = 50;

/// Keeps them sorted. Error InvalidTag.
FileStatus AddTag(Pairs& tags, const std::string& name, const std::string& value, int count_max);
FileResult<Pairs> ParseTags(std::string_view text, int count_max);
std::string TagsDocument(const Pairs& tags);

/// A canned ACL; "" is private. Error NotImplemented.
FileResult<Acl> ParseAcl(std::string_view name);
std::string AclDocument(const std::string& owner, Acl acl);
/// The content of an Owner element.
std::string UserXml(const std::string& user);

/// The policy as it was put. A Deny also lists the new names of renamed principals, so that a
/// client which edits the document and puts it back does not lift the Deny.
std::string PolicyDocument(Bucket bucket, const access::Users& users);

// Each replaces one part of a bucket's configuration by a document. What would have no effect here
// is refused with NotImplemented.
FileStatus SetCors(Bucket& bucket, const std::string& text);
FileStatus SetLifecycle(Bucket& bucket, const std::string& text);
FileStatus SetPolicy(Bucket& bucket, const std::string& text);
FileStatus SetTags(Bucket& bucket, const std::string& text);
FileStatus SetVersioning(Bucket& bucket, const std::string& text);

}  // namespace coterie::door::s3
