#pragma once

#include <string_view>

#include "access/users.h"
#include "door/admin/call.h"

namespace coterie::door::admin {

/// Applies an edit, and names it in the audit log. `action` and `object` outlive the call.
/// Errors: those of AccessControl::TryChange.
runtime::Task<Status> ChangeLogins(Call* call, node::AccessControl::CheckedEdit edit,
                                   std::string_view action, std::string_view object);

/// A user's valid access keys, without their secrets.
json::Array AccessKeysJson(const std::string& name, const access::User& user, std::int64_t now_s);

Handler ListAccessKeys, ChangeAccessKeys;
Handler GetOidcSettings, ChangeOidcSettings;
Handler GetOidcLogin, ContinueOidcLogin, LogOut;

}  // namespace coterie::door::admin
