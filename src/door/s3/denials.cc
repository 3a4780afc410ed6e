#include "door/s3/denials.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <string>

#include "access/membership.h"
#include "access/public_role.h"
#include "base/user_text.h"
#include "model/files/policy_names.h"
#include "model/files/rules.h"

namespace coterie::door::s3 {
namespace {

// S3's actions, also those of operations that Coterie refuses for everyone.
constexpr std::string_view kObjectActions[] = {"AbortMultipartUpload",
                                               "BypassGovernanceRetention",
                                               "DeleteObject",
                                               "DeleteObjectTagging",
                                               "DeleteObjectVersion",
                                               "DeleteObjectVersionTagging",
                                               "GetObject",
                                               "GetObjectAcl",
                                               "GetObjectAttributes",
                                               "GetObjectLegalHold",
                                               "GetObjectRetention",
                                               "GetObjectTagging",
                                               "GetObjectTorrent",
                                               "GetObjectVersion",
                                               "GetObjectVersionAcl",
                                               "GetObjectVersionAttributes",
                                               "GetObjectVersionForReplication",
                                               "GetObjectVersionTagging",
                                               "GetObjectVersionTorrent",
                                               "InitiateReplication",
                                               "ListMultipartUploadParts",
                                               "ObjectOwnerOverrideToBucketOwner",
                                               "PutObject",
                                               "PutObjectAcl",
                                               "PutObjectLegalHold",
                                               "PutObjectRetention",
                                               "PutObjectTagging",
                                               "PutObjectVersionAcl",
                                               "PutObjectVersionTagging",
                                               "ReplicateDelete",
                                               "ReplicateObject",
                                               "ReplicateTags",
                                               "RestoreObject"};
constexpr std::string_view kBucketActions[] = {"CreateBucket",       "DeleteBucket",
                                               "DeleteBucketPolicy", "DeleteBucketWebsite",
                                               "GetBucketLocation",  "GetBucketPolicyStatus",
                                               "ListBucket",         "ListBucketMultipartUploads",
                                               "ListBucketVersions", "PutBucketOptions"};
/// Each has an action that starts with Get, and one with Put.
constexpr std::string_view kBucketSettings[] = {"AccelerateConfiguration",
                                                "AnalyticsConfiguration",
                                                "BucketAcl",
                                                "BucketCORS",
                                                "BucketLogging",
                                                "BucketNotification",
                                                "BucketObjectLockConfiguration",
                                                "BucketOwnershipControls",
                                                "BucketPolicy",
                                                "BucketPublicAccessBlock",
                                                "BucketRequestPayment",
                                                "BucketTagging",
                                                "BucketVersioning",
                                                "BucketWebsite",
                                                "EncryptionConfiguration",
                                                "IntelligentTieringConfiguration",
                                                "InventoryConfiguration",
                                                "LifecycleConfiguration",
                                                "MetricsConfiguration",
                                                "ReplicationConfiguration"};

bool MatchesAction(std::string_view pattern, std::span<const std::string_view> names,
                   std::string_view verb = "") {
  return std::ranges::any_of(names, [&](std::string_view name) {
    return MatchesWildcard(pattern, fmt::format("s3:{}{}", verb, user_text::Lowercase(name)));
  });
}

bool MayMatchObject(std::string_view pattern, std::string_view bucket) {
  const std::string root = std::string(bucket) + '/';
  for (std::size_t i = 0; i < root.size() && i < pattern.size(); ++i) {
    if (pattern[i] == '*') return true;
    if (pattern[i] != '?' && pattern[i] != root[i]) return false;
  }
  return pattern.size() > root.size();
}

/// A principal is compared with the name of a user or a role as a whole.
bool MayMatchUser(std::string_view name) {
  return name == "*" || (!name.empty() && !name.contains('*'));
}

std::unexpected<FileError> NeverMatches(std::string_view part, std::string_view value,
                                        std::string_view reason) {
  return Refuse({"MalformedPolicy"},
                fmt::format("The {} '{}' of a Deny statement {}.", part, value, reason));
}

/// Why the statement cannot name this principal; "": it can.
std::string_view PrincipalFault(const PolicyStatement& statement, const std::string& name,
                                const access::Users& users) {
  if (name == "*" || (!statement.deny() && users.Find(name) != nullptr)) return "";
  const bool exists = name == access::kPublicRole || name == kClusterAccount ||
                      access::FindPrincipal(users, name).has_value();
  if (!exists) return "is not a user or a role. Create it before the policy";
  if (!statement.deny()) return "is not a user. An Allow cannot name a role or the account";
  return users.enabled ? "" : "cannot be denied anything until authentication is enabled";
}

}  // namespace

FileStatus CheckPrincipals(const Bucket& bucket, const access::Users& users) {
  for (const PolicyStatement& statement : bucket.policy()) {
    for (const std::string& name : statement.users()) {
      const std::string_view fault = PrincipalFault(statement, name, users);
      if (fault.empty()) continue;
      return Refuse({"MalformedPolicy"},
                    fmt::format("Invalid principal in policy: '{}' {}.", name, fault));
    }
  }
  return {};
}

FileStatus CheckDenial(const PolicyStatement& statement, std::string_view bucket) {
  for (const std::string& user : statement.users()) {
    if (!MayMatchUser(user)) return NeverMatches("principal", user, "is not *, a user or a role");
  }
  bool names_bucket = false;
  bool names_objects = false;
  for (const std::string& resource : statement.resources()) {
    const bool is_bucket = MatchesWildcard(resource, bucket);
    const bool is_objects = MayMatchObject(resource, bucket);
    if (!is_bucket && !is_objects)
      return NeverMatches("resource", resource, "is not this bucket or an object in it");
    names_bucket = names_bucket || is_bucket;
    names_objects = names_objects || is_objects;
  }
  for (const std::string& action : statement.actions()) {
    const bool on_objects = MatchesAction(action, kObjectActions);
    const bool on_bucket = MatchesAction(action, kBucketActions) ||
                           MatchesAction(action, kBucketSettings, "get") ||
                           MatchesAction(action, kBucketSettings, "put");
    if (!on_objects && !on_bucket) return NeverMatches("action", action, "is not known");
    if (!(on_objects && names_objects) && !(on_bucket && names_bucket)) {
      return NeverMatches("action", action,
                          on_objects ? "needs a resource such as arn:aws:s3:::BUCKET/*"
                                     : "needs the resource arn:aws:s3:::BUCKET");
    }
  }
  return {};
}

}  // namespace coterie::door::s3
