#pragma once

#include <optional>
#include <string>

#include "door/kafka/call.h"
#include "node/access/access_control.h"

// What the requests that read or change the cluster's users share.
namespace coterie::door::kafka {

struct AdminOutcome {
  KafkaError error = KafkaError::kNone;
  std::optional<std::string> message{};

  bool ok() const { return error == KafkaError::kNone; }
};

/// Whether the client may manage users.
AdminOutcome CheckAdministrator(const Call& call);
/// Applies one edit for the whole request. Requires: CheckAdministrator has passed.
runtime::Task<AdminOutcome> ChangeUsers(const Call* call, std::function<void(access::Users&)> edit);

}  // namespace coterie::door::kafka
