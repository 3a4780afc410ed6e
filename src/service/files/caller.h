#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "model/files/conditions.h"
#include "node/access/access_control.h"
#include "service/files/paths.h"

namespace coterie::files {

/// What a request needs permission for.
struct Action {
  std::string_view name;  ///< as a bucket policy has it
  access::Access access = access::kRead;
  bool subtree = false;        ///< it also affects everything below the key
  std::string_view implied{};  ///< a further action whose Deny in a policy refuses the request
};
inline constexpr Action kGetObject{"GetObject"};
inline constexpr Action kListBucket{"ListBucket"};
inline constexpr Action kPutObject{"PutObject", access::kWrite};
inline constexpr Action kDeleteObject{"DeleteObject", access::kWrite};
inline constexpr Action kDeleteTree{"DeleteObject", access::kWrite, true};
inline constexpr Action kCreateBucket{"CreateBucket", access::kAdmin};

/// The client of one request. Grants name the metadata keyspace, with "bucket/key" as the key.
struct Caller {
  node::AccessControl& access;
  std::string_view protocol;
  std::string client;
  std::optional<node::Identity> identity{};  ///< nullopt: it is anonymous
  RequestContext context{};
  /// Set by SQL, whose current user may be a role without a login: the rights that count in the
  /// place of the identity's. They are valid until the next suspension.
  std::function<const access::Rights*()> acting_rights{};

  std::string user() const { return identity ? identity->user : ""; }
  /// Whether the permissions of the bucket's files do not bind it: it administers the bucket, or
  /// authentication is off.
  bool IsSuperuser(const Bucket& bucket) const;
  /// Its groups are its roles.
  bool IsInGroup(std::string_view group) const;
  /// Counts the request against its user's rate. Error SlowDown.
  FileStatus Admit() const;
  /// By grants, the bucket's policy and ACLs. For ListBucket `key` is the prefix. While
  /// authentication is off, only a Deny for all principals refuses anything.
  bool May(Action action, const Bucket& bucket, const std::string& key, const Object* object) const;
  /// The same, with an entry in the audit log for a refusal. Error AccessDenied.
  FileStatus Check(Action action, const Bucket& bucket, const std::string& key,
                   const Object* object) const;
  /// A path whose guard is Check, and which needs the permissions that HDFS asks for such an
  /// action. This must outlive it.
  Path PathFor(Action action, std::string bucket, const std::string& key) const;
  /// The two paths of a rename.
  Path MovedFrom(std::string bucket, const std::string& key) const;
  Path MovedTo(std::string bucket, const std::string& key) const;
  void Audit(std::string_view action, std::string_view object, bool refused) const;
};

}  // namespace coterie::files
