#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "node/control/apply.h"
#include "node/control/operator_control.h"

// Machines that an operator has announced by the address at which other nodes will find them, and
// that have not come yet: what etcd's clients know as a member that has not started. Whoever joins
// with that address is let in without a token, once. Until then it has no id, and counts for
// nothing.
//
// In the log each is a setting of the cluster, by its address.
namespace coterie::node {

/// Their peer addresses: "10.0.0.4:7071".
std::vector<std::string> ExpectedIn(const Policy& policy);

/// One that is expected already stays so. Errors: kInvalidArgument: a node has that address;
/// and those of OperatorControl.
runtime::Task<Status> Expect(OperatorControl* operators, std::string peer, Instant deadline);
/// It is expected no longer.
runtime::Task<Status> ForgetExpected(OperatorControl* operators, std::string peer,
                                     Instant deadline);

// For the state machine.

bool IsExpectation(const control::Setting& command);
/// Errors: as Expect.
ControlOutcome ApplyExpectation(ControlData& data, const control::Setting& command);
/// Whether who comes with that address was expected; it is no longer.
bool TakeExpected(ControlData& data, const std::string& peer);

}  // namespace coterie::node
