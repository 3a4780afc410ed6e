#pragma once

#include "node/control/apply.h"

namespace coterie::node {

void ToProto(const Policy& policy, control::Policy* out);
Policy FromProto(const control::Policy& policy);

/// Errors: kNoKeyspace, kInvalidArgument (too long, or too many).
ControlOutcome Apply(ControlData& data, const control::Setting& command);
/// Those whose time was over when this one was made go. Error kInvalidArgument: too many.
ControlOutcome Apply(ControlData& data, const control::JoinToken& command);
/// Error kInvalidArgument: too many.
ControlOutcome Apply(ControlData& data, const control::Revocation& command);
/// Errors: kStaleEpoch: the schedule is not as expected; kInvalidArgument: too many.
ControlOutcome Apply(ControlData& data, const control::StoredSchedule& command);

/// Whether that machine may become a node; a token that it shows is used up. Error
/// kPermissionDenied.
Status TakeJoinToken(ControlData& data, const control::AddNode& command);
/// The keyspace is gone, and so are its settings.
void ForgetSettings(ControlData& data, const std::string& keyspace);

}  // namespace coterie::node
