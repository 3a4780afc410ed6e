#pragma once

#include "door/admin/call.h"

// What the admin API does for web browsers.
namespace coterie::door::admin {

/// Marks a request of the console. A page of another site cannot send it without asking first, and
/// that is never granted.
inline constexpr char kConsoleHeader[] = "coterie-console";

/// Error kPermissionDenied: a web page other than this node's console has sent the request.
Status CheckOrigin(const Call& call);

}  // namespace coterie::door::admin
