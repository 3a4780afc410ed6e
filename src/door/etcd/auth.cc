// The Auth service: etcd's users and roles are the cluster's (access/), its permissions grants on
// the keyspace that this door serves. Who may call what is guard.cc's.
#include <utility>

#include "access/change.h"
#include "door/etcd/guard.h"
#include "door/etcd/services.h"
#include "etcd/auth.pb.h"
#include "security/saslprep.h"
#include "security/scram.h"

namespace coterie::door::etcd {
namespace {

using access::Users;
using net::GrpcContext;
using net::GrpcReply;
using runtime::Task;

constexpr std::string_view kKeyspace = "main";
constexpr std::string_view kToTheEnd("\0", 1);
constexpr std::size_t kSecretBytes = 32;

EtcdError ErrorOf(access::Refusal refusal) {
  using access::Refusal;
  switch (refusal) {
    case Refusal::kNoRootUser:
      return EtcdError::kRootUserNotExist;
    case Refusal::kNoRootRole:
      return EtcdError::kRootRoleNotExist;
    case Refusal::kUserExists:
      return EtcdError::kUserExists;
    case Refusal::kNoUserName:
      return EtcdError::kUserEmpty;
    case Refusal::kNoUser:
      return EtcdError::kUserNotFound;
    case Refusal::kRoleExists:
      return EtcdError::kRoleExists;
    case Refusal::kNoRoleName:
      return EtcdError::kRoleEmpty;
    case Refusal::kNoRole:
      return EtcdError::kRoleNotFound;
    case Refusal::kRoleNotGranted:
      return EtcdError::kRoleNotGranted;
    case Refusal::kNotGranted:
      return EtcdError::kPermissionNotGranted;
    case Refusal::kTooMuch:
      return EtcdError::kRequestTooLarge;
    case Refusal::kNone:
    case Refusal::kBadGrant:
    case Refusal::kRootNeeded:
    case Refusal::kExternalUser:
      break;
  }
  return EtcdError::kInvalidAuthManagement;
}

/// Changes the users, and answers with a header alone, as all of these methods do.
Task<GrpcReply> Change(Shared* shared, const GrpcContext* context, node::AccessControl::Edit edit) {
  const Instant deadline = DeadlineOf(*shared, *context);
  const node::Author author{"etcd", std::string(context->client), std::string(context->user)};
  const auto refusal = co_await shared->options.access->Change(std::move(edit), deadline, author);
  if (!refusal) co_return std::unexpected(StatusOf(refusal.error()));
  if (*refusal != access::Refusal::kNone) co_return Refuse(ErrorOf(*refusal));
  etcdserverpb::AuthDisableResponse response;
  response.mutable_header()->set_revision(shared->status().revision);
  co_return Encode(*shared, response);
}

/// The same for a request whose password is to be made slow to guess first.
Task<GrpcReply> ChangeWithPassword(
    Shared* shared, const GrpcContext* context, std::string password,
    std::function<access::Refusal(Users&, const access::Password&)> edit) {
  const auto made = std::make_shared<access::Password>();
  if (!password.empty()) {
    co_await shared->keyspace.world().Offload(
        [made, password = std::move(password)] { *made = security::MakeSaslPassword(password); });
  }
  GrpcReply reply =
      co_await Change(shared, context, [made, edit](Users& users) { return edit(users, *made); });
  co_return reply;
}

// ---- grants as etcd writes them

access::Range RangeOf(const std::string& key, const std::string& range_end) {
  if (range_end.empty()) return access::OneKey(key);
  return {key, range_end == kToTheEnd ? std::string() : range_end};
}

void AddPermission(const access::Grant& grant, etcdserverpb::AuthRoleGetResponse& response) {
  using etcdserverpb::AuthPermission;
  const bool reads = (grant.access & access::kRead) != 0;
  const bool writes = (grant.access & access::kWrite) != 0;
  if (grant.keyspace != kKeyspace || (!reads && !writes))
    return;  // nothing that etcd has words for
  AuthPermission& permission = *response.add_perm();
  permission.set_permtype(reads && writes ? AuthPermission::READWRITE
                          : reads         ? AuthPermission::READ
                                          : AuthPermission::WRITE);
  permission.set_key(grant.keys.begin);
  if (grant.keys == access::OneKey(grant.keys.begin)) return;
  permission.set_range_end(grant.keys.end.empty() ? std::string(kToTheEnd) : grant.keys.end);
}

std::uint8_t AccessOf(etcdserverpb::AuthPermission::Type type) {
  if (type == etcdserverpb::AuthPermission::READ) return access::kRead;
  if (type == etcdserverpb::AuthPermission::WRITE) return access::kWrite;
  return access::kRead | access::kWrite;
}

// ---- the methods

Task<GrpcReply> Enable(Shared* shared, const GrpcContext* context,
                       etcdserverpb::AuthEnableRequest) {
  return Change(shared, context, [secret = security::RandomBytes(kSecretBytes)](Users& users) {
    return access::Enable(users, secret);
  });
}
Task<GrpcReply> Disable(Shared* shared, const GrpcContext* context,
                        etcdserverpb::AuthDisableRequest) {
  return Change(shared, context, access::Disable);
}

Task<GrpcReply> Authenticate(Shared* shared, const GrpcContext* context,
                             etcdserverpb::AuthenticateRequest request) {
  node::AccessControl& access = *shared->options.access;
  if (!access.users().enabled) co_return Refuse(EtcdError::kAuthNotEnabled);
  auto identity = co_await access.LogIn(request.name(), request.password(),
                                        {"etcd", std::string(context->client)});
  if (!identity) {
    const bool wrong = identity.error().code == ErrorCode::kPermissionDenied;
    co_return std::unexpected(wrong ? StatusOf(EtcdError::kAuthFailed)
                                    : StatusOf(identity.error()));
  }
  etcdserverpb::AuthenticateResponse response;
  response.mutable_header()->set_revision(shared->status().revision);
  response.set_token(access.MakeToken(*identity));
  co_return Encode(*shared, response);
}

Task<GrpcReply> AddUser(Shared* shared, const GrpcContext* context,
                        etcdserverpb::AuthUserAddRequest request) {
  // A hash of another kind cannot become one of ours.
  if (!request.hashedpassword().empty()) return Ready(Refuse(EtcdError::kInvalidAuthManagement));
  std::string password = request.options().no_password() ? "" : request.password();
  return ChangeWithPassword(shared, context, std::move(password),
                            [name = request.name()](Users& users, const access::Password& made) {
                              return access::AddUser(users, name, made);
                            });
}
Task<GrpcReply> ChangePassword(Shared* shared, const GrpcContext* context,
                               etcdserverpb::AuthUserChangePasswordRequest request) {
  if (!request.hashedpassword().empty()) return Ready(Refuse(EtcdError::kInvalidAuthManagement));
  return ChangeWithPassword(shared, context, request.password(),
                            [name = request.name()](Users& users, const access::Password& made) {
                              return access::SetPassword(users, name, made);
                            });
}
Task<GrpcReply> DeleteUser(Shared* shared, const GrpcContext* context,
                           etcdserverpb::AuthUserDeleteRequest request) {
  return Change(shared, context,
                [name = request.name()](Users& users) { return access::RemoveUser(users, name); });
}
Task<GrpcReply> GrantRole(Shared* shared, const GrpcContext* context,
                          etcdserverpb::AuthUserGrantRoleRequest request) {
  return Change(shared, context, [request](Users& users) {
    return access::GrantRole(users, request.user(), request.role());
  });
}
Task<GrpcReply> RevokeRole(Shared* shared, const GrpcContext* context,
                           etcdserverpb::AuthUserRevokeRoleRequest request) {
  return Change(shared, context, [request](Users& users) {
    return access::RevokeRole(users, request.name(), request.role());
  });
}
Task<GrpcReply> AddRole(Shared* shared, const GrpcContext* context,
                        etcdserverpb::AuthRoleAddRequest request) {
  return Change(shared, context,
                [name = request.name()](Users& users) { return access::AddRole(users, name); });
}
Task<GrpcReply> DeleteRole(Shared* shared, const GrpcContext* context,
                           etcdserverpb::AuthRoleDeleteRequest request) {
  return Change(shared, context,
                [name = request.role()](Users& users) { return access::RemoveRole(users, name); });
}
Task<GrpcReply> GrantPermission(Shared* shared, const GrpcContext* context,
                                etcdserverpb::AuthRoleGrantPermissionRequest request) {
  if (!request.has_perm()) return Ready(Refuse(EtcdError::kPermissionNotGiven));
  return Change(shared, context, [request](Users& users) {
    const etcdserverpb::AuthPermission& permission = request.perm();
    return access::AddGrant(
        users, {.role = true, .name = request.name()},
        {std::string(kKeyspace), RangeOf(permission.key(), permission.range_end()),
         AccessOf(permission.permtype())},
        /*alone=*/true);
  });
}
Task<GrpcReply> RevokePermission(Shared* shared, const GrpcContext* context,
                                 etcdserverpb::AuthRoleRevokePermissionRequest request) {
  return Change(shared, context, [request](Users& users) {
    return access::RemoveGrant(
        users, {.role = true, .name = request.role()},
        {std::string(kKeyspace), RangeOf(request.key(), request.range_end()), access::kEverything});
  });
}

// What is there is told after a barrier of the store, and as this node knows the users.

GrpcReply TellStatus(Shared& shared, const etcdserverpb::AuthStatusRequest&) {
  etcdserverpb::AuthStatusResponse response;
  response.mutable_header()->set_revision(shared.status().revision);
  response.set_enabled(shared.options.access->users().enabled);
  response.set_authrevision(shared.options.access->users().revision);
  return Encode(shared, response);
}
GrpcReply TellUser(Shared& shared, const etcdserverpb::AuthUserGetRequest& request) {
  const access::User* const user = shared.options.access->users().Find(request.name());
  if (user == nullptr) return Refuse(EtcdError::kUserNotFound);
  etcdserverpb::AuthUserGetResponse response;
  response.mutable_header()->set_revision(shared.status().revision);
  for (const std::string& role : user->roles) response.add_roles(AsUtf8(role));
  return Encode(shared, response);
}
GrpcReply TellUsers(Shared& shared, const etcdserverpb::AuthUserListRequest&) {
  etcdserverpb::AuthUserListResponse response;
  response.mutable_header()->set_revision(shared.status().revision);
  for (const auto& [name, user] : shared.options.access->users().users)
    response.add_users(AsUtf8(name));
  return Encode(shared, response);
}
GrpcReply TellRole(Shared& shared, const etcdserverpb::AuthRoleGetRequest& request) {
  const auto& roles = shared.options.access->users().roles;
  const auto role = roles.find(request.role());
  if (role == roles.end()) return Refuse(EtcdError::kRoleNotFound);
  etcdserverpb::AuthRoleGetResponse response;
  response.mutable_header()->set_revision(shared.status().revision);
  if (request.role() == access::kRoot) {
    etcdserverpb::AuthPermission& all = *response.add_perm();
    all.set_permtype(etcdserverpb::AuthPermission::READWRITE);
    all.set_range_end(std::string(kToTheEnd));
    return Encode(shared, response);
  }
  for (const access::Grant& grant : role->second.grants) AddPermission(grant, response);
  return Encode(shared, response);
}
GrpcReply TellRoles(Shared& shared, const etcdserverpb::AuthRoleListRequest&) {
  etcdserverpb::AuthRoleListResponse response;
  response.mutable_header()->set_revision(shared.status().revision);
  for (const auto& [name, role] : shared.options.access->users().roles)
    response.add_roles(AsUtf8(name));
  return Encode(shared, response);
}

/// Decodes a method's request, and lets `handler` answer it.
template <class Request>
void Add(Shared& shared, net::GrpcMethods& methods, std::string_view method,
         Task<GrpcReply> (*handler)(Shared*, const GrpcContext*, Request)) {
  methods.Unary("/etcdserverpb.Auth/" + std::string(method),
                [&shared, handler](const GrpcContext& context, const std::string& bytes) {
                  auto refusal = Refusal(shared, context);
                  if (refusal) return Ready(std::unexpected(std::move(*refusal)));
                  Request request;
                  if (!Decode(bytes, request))
                    return Ready(std::unexpected(MalformedRequest(request.GetTypeName())));
                  if (shared.options.access == nullptr)
                    return Ready(Refuse(EtcdError::kAuthNotEnabled));
                  return handler(&shared, &context, std::move(request));
                });
}
template <class Request>
void Add(Shared& shared, net::GrpcMethods& methods, std::string_view method,
         GrpcReply (*tell)(Shared&, const Request&)) {
  methods.Unary("/etcdserverpb.Auth/" + std::string(method),
                [&shared, tell](const GrpcContext& context, const std::string& bytes) {
                  auto refusal = Refusal(shared, context);
                  if (refusal) return Ready(std::unexpected(std::move(*refusal)));
                  Request request;
                  if (!Decode(bytes, request))
                    return Ready(std::unexpected(MalformedRequest(request.GetTypeName())));
                  if (shared.options.access == nullptr)
                    return Ready(Refuse(EtcdError::kAuthNotEnabled));
                  return Ready(tell(shared, request));
                });
}

}  // namespace

void RegisterAuth(Shared& shared, net::GrpcMethods& methods) {
  Add(shared, methods, "AuthEnable", Enable);
  Add(shared, methods, "AuthDisable", Disable);
  Add(shared, methods, "AuthStatus", TellStatus);
  Add(shared, methods, "Authenticate", Authenticate);
  Add(shared, methods, "UserAdd", AddUser);
  Add(shared, methods, "UserGet", TellUser);
  Add(shared, methods, "UserList", TellUsers);
  Add(shared, methods, "UserDelete", DeleteUser);
  Add(shared, methods, "UserChangePassword", ChangePassword);
  Add(shared, methods, "UserGrantRole", GrantRole);
  Add(shared, methods, "UserRevokeRole", RevokeRole);
  Add(shared, methods, "RoleAdd", AddRole);
  Add(shared, methods, "RoleGet", TellRole);
  Add(shared, methods, "RoleList", TellRoles);
  Add(shared, methods, "RoleDelete", DeleteRole);
  Add(shared, methods, "RoleGrantPermission", GrantPermission);
  Add(shared, methods, "RoleRevokePermission", RevokePermission);
}

}  // namespace coterie::door::etcd
