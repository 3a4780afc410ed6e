#include "service/files/caller.h"

#include <fmt/format.h>

#include <algorithm>

#include "access/file_grants.h"
#include "access/membership.h"
#include "access/public_role.h"
#include "base/prefix_end.h"
#include "keyspace/files.h"
#include "model/files/denied_roles.h"
#include "model/files/rules.h"

namespace coterie::files {
namespace {

static_assert(std::string_view(access::kFileGrants) == keyspace::kFilesKeyspace);

/// Without versioning, the null version is the object itself. So a Deny of GetObject or
/// DeleteObject covers it, which it does not in a versioned bucket.
bool IsDeniedByOtherName(Action action, const Bucket& bucket, const PolicySubject& subject,
                         const std::string& key) {
  const auto denies = [&](std::string_view name) {
    return !PolicyAllows(bucket, subject, name, key).value_or(true);
  };
  if (!action.implied.empty() && denies(action.implied)) return true;
  constexpr std::string_view kVersion = "Version";
  return bucket.versioning() == Bucket::UNVERSIONED && action.name.ends_with(kVersion) &&
         denies(action.name.substr(0, action.name.size() - kVersion.size()));
}

std::string KeysBelow(const std::string& key) {
  return key.empty() || key.ends_with('/') ? key : key + '/';
}

/// Also through other roles, and whether or not the user inherits the role's grants.
bool HoldsRole(const access::Users& users, const std::string& user, const std::string& role) {
  const auto member = access::FindPrincipal(users, user);
  if (!member) return false;
  if (const auto id = PolicyRoleId(role))
    return member->id() == *id ||
           access::RolesOf(users, *member, access::Follow::kAll).contains(*id);
  if (role == access::kPublicRole || (role == access::kRoot && member->is_root())) return true;
  // SQL can give a user members, and a user and a role can have the same name.
  const auto as_role = users.roles.find(role);
  const auto as_any = access::FindPrincipal(users, role);
  if (!as_any) return false;
  const auto held = access::RolesOf(users, *member, access::Follow::kAll);
  return held.contains(as_any->id()) ||
         (as_role != users.roles.end() &&
          held.contains(access::Principal{.name = role, .role = &as_role->second}.id()));
}

/// The bucket with `user` added to each statement that has its ID, and to each Deny that has one of
/// its roles; nullopt: the same as `bucket`.
std::optional<Bucket> WithPrincipalsResolved(const Bucket& bucket, const access::Users& users,
                                             const std::string& user) {
  const auto is_held = [&](const std::string& role) { return HoldsRole(users, user, role); };
  const auto is_own_id = [&](const std::string& entry) {
    const auto id = PolicyRoleId(entry);
    const auto self = id ? access::FindPrincipal(users, user) : std::nullopt;
    return self && self->id() == id;
  };
  std::optional<Bucket> resolved;
  // The migration may not have reached the row yet, and a feed reads the row's earlier versions.
  if (HasOldAllows(bucket)) BindOldAllows(resolved.emplace(bucket), users);
  for (int i = 0; i < bucket.policy_size(); ++i) {
    const PolicyStatement& statement = (resolved ? *resolved : bucket).policy(i);
    const bool applies = statement.deny() ? std::ranges::any_of(statement.users(), is_held)
                                          : std::ranges::any_of(statement.users(), is_own_id);
    if (!applies) continue;
    if (!resolved) resolved = bucket;
    resolved->mutable_policy(i)->add_users(user);
  }
  return resolved;
}

PathAccess PathAccessOf(Action action) {
  constexpr std::uint32_t kWrite = PathAccess::kWrite;
  if (action.name.starts_with(kListBucket.name)) return {};  // List checks each directory
  if (action.access == access::kRead) return {.file = PathAccess::kRead};
  if (action.access == access::kAdmin) return {.owner_only = true};
  if (action.name == kDeleteObject.name || action.name == "DeleteObjectVersion")
    return {.unlinks = true, .recursive = action.subtree};
  // The other writes store an object, or belong to an upload that will.
  return {.file = kWrite, .directory = kWrite, .creates = !action.name.ends_with("Tagging")};
}

/// Without authentication every client administers the cluster, and none has a name.
bool IsDeniedToAll(const Caller& caller, Action action, const Bucket& bucket,
                   const std::string& key, const Object* object) {
  if (bucket.policy().empty() || action.name.ends_with("BucketPolicy")) return false;
  const bool lists = action.name.starts_with(kListBucket.name);
  const PolicySubject subject{.user = "",
                              .address = caller.client,
                              .now_s = caller.access.DateSeconds(),
                              .request = caller.context,
                              .object = object,
                              .prefix = lists ? std::string_view(key) : ""};
  return (action.subtree && PolicyMayDenyBelow(bucket, subject, KeysBelow(key))) ||
         IsDeniedByOtherName(action, bucket, subject, key) ||
         !PolicyAllows(bucket, subject, action.name, lists ? "" : key).value_or(true);
}

}  // namespace

FileStatus Caller::Admit() const {
  if (identity) COT_TRY(access.AdmitRequest(*identity));
  return {};
}

bool Caller::IsSuperuser(const Bucket& bucket) const {
  if (!access.on()) return true;
  const access::Rights* const rights = acting_rights ? acting_rights()
                                       : identity    ? access.RightsOf(*identity)
                                                     : nullptr;
  const std::string root = bucket.name() + '/';
  return rights != nullptr &&
         rights->AllowsRange(access::kAdmin, keyspace::kFilesKeyspace, root, PrefixEnd(root));
}

bool Caller::IsInGroup(std::string_view group) const {
  const access::Users& users = access.users();
  const auto member = access::FindPrincipal(users, user());
  const auto role = users.roles.find(group);
  return member && role != users.roles.end() &&
         access::RolesOf(users, *member, access::Follow::kInherited)
             .contains(access::Principal{.name = group, .role = &role->second}.id());
}

bool Caller::May(Action action, const Bucket& bucket, const std::string& key,
                 const Object* object) const {
  if (!access.on()) return !IsDeniedToAll(*this, action, bucket, key, object);
  const access::Rights* const rights = acting_rights ? acting_rights()
                                       : identity && access.RedisRulesOf(*identity).empty()
                                           ? access.RightsOf(*identity)
                                           : nullptr;
  if (identity && rights == nullptr) return false;
  const std::string root = bucket.name() + '/';
  const auto granted_below = [&](const std::string& prefix) {
    return rights != nullptr && rights->AllowsRange(action.access, keyspace::kFilesKeyspace,
                                                    root + prefix, PrefixEnd(root + prefix));
  };
  const std::string name = user();
  // Like the root user of the owning account in S3, these can always correct the policy.
  if (action.name.ends_with("BucketPolicy") && rights != nullptr && granted_below("") &&
      (rights->administers() || (name == bucket.owner() && IsSuperuser(bucket))))
    return true;
  const bool lists = action.name.starts_with(kListBucket.name);
  const std::optional<Bucket> resolved = WithPrincipalsResolved(bucket, access.users(), name);
  const Bucket& rules = resolved ? *resolved : bucket;
  const PolicySubject subject{.user = name,
                              .address = client,
                              .now_s = bucket.policy().empty() ? 0 : access.DateSeconds(),
                              .request = context,
                              .object = object,
                              .prefix = lists ? std::string_view(key) : ""};
  if (action.subtree) {
    const std::string below = KeysBelow(key);
    if (!granted_below(below) || PolicyMayDenyBelow(rules, subject, below)) return false;
  }
  if (IsDeniedByOtherName(action, rules, subject, key)) return false;
  if (const auto allows = PolicyAllows(rules, subject, action.name, lists ? "" : key))
    return *allows;
  if (lists) return bucket.acl() != PRIVATE || granted_below(key);
  if (key.empty()) return granted_below("");
  if (action.name == kGetObject.name && object != nullptr && object->acl() != PRIVATE) return true;
  if ((action.name == kPutObject.name || action.name == kDeleteObject.name) &&
      bucket.acl() == PUBLIC_READ_WRITE)
    return true;
  return rights != nullptr &&
         rights->AllowsKey(action.access, keyspace::kFilesKeyspace, root + key);
}

FileStatus Caller::Check(Action action, const Bucket& bucket, const std::string& key,
                         const Object* object) const {
  if (access.on() && action.access != access::kRead) COT_TRY(access.Current());
  if (May(action, bucket, key, object)) return {};
  Audit(action.name, bucket.name() + '/' + key, true);
  return Refuse(kAccessDenied, fmt::format("Access is denied for {}.", action.name));
}

Path Caller::PathFor(Action action, std::string bucket, const std::string& key) const {
  return {std::move(bucket), key,
          [this, action, key](const Bucket& found, const Object* object) {
            return Check(action, found, key, object);
          },
          this, PathAccessOf(action)};
}

Path Caller::MovedFrom(std::string bucket, const std::string& key) const {
  // Otherwise a user could read a file by moving it.
  return {std::move(bucket),
          key,
          [this, key](const Bucket& found, const Object* object) -> FileStatus {
            COT_TRY(Check({kGetObject.name, access::kRead, true}, found, key, object));
            return Check(kDeleteTree, found, key, object);
          },
          this,
          {.unlinks = true}};
}

Path Caller::MovedTo(std::string bucket, const std::string& key) const {
  Path path = PathFor({kPutObject.name, access::kWrite, true}, std::move(bucket), key);
  path.needs = {};  // they depend on the options of the rename
  return path;
}

void Caller::Audit(std::string_view action, std::string_view object, bool refused) const {
  if (!access.on()) return;
  const std::string name = user();
  access.audit().Note({.door = protocol,
                       .client = client,
                       .user = name,
                       .action = action,
                       .object = object,
                       .outcome = refused ? "denied" : "ok",
                       .refused = refused});
}

}  // namespace coterie::files
