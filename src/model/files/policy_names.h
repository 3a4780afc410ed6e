#pragma once

#include <string_view>

// The parts of a stored policy that depend on the caller.
namespace coterie::files {

/// The account of all users, as in the ARNs of queues and topics. A Deny of it binds every user.
inline constexpr std::string_view kClusterAccount = "000000000000";

/// Stands for ${aws:username} in a resource. JSON cannot hold this byte.
inline constexpr char kUserNameMark = '\xff';

}  // namespace coterie::files
