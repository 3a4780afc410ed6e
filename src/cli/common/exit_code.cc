#include "cli/common/exit_code.h"

#include <fmt/format.h>

#include <cstdio>

namespace coterie::cli {

ExitCode ExitCodeFor(const Error& error) {
  if (error.outcome == Outcome::kUnknown) return kExitOutcomeUnknown;
  if (error.code == ErrorCode::kDamagedBackup) return kExitCheckFailed;
  if (error.code == ErrorCode::kReadLevel || error.code == ErrorCode::kBehindSession)
    return kExitPromise;
  switch (error.code) {
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kUnknownConfigKey:
    case ErrorCode::kInvalidConfig:
    case ErrorCode::kPromiseContradiction:
      return kExitUsage;
    case ErrorCode::kConnectFailed:
    case ErrorCode::kConnectionClosed:
    case ErrorCode::kNoDemo:
    case ErrorCode::kUnknownHost:
      return kExitCannotConnect;
    case ErrorCode::kPermissionDenied:
    case ErrorCode::kUntrusted:
    case ErrorCode::kNeedsTls:
    case ErrorCode::kNodeKeyRefused:
      return kExitAuth;
    case ErrorCode::kNotLeader:
    case ErrorCode::kNoLeader:
    case ErrorCode::kProposalDropped:
    case ErrorCode::kOverloaded:
    case ErrorCode::kTooManyClients:
    case ErrorCode::kTimedOut:
    case ErrorCode::kTooFewReplicas:
    case ErrorCode::kNotReplica:
    case ErrorCode::kStaleEpoch:
    case ErrorCode::kContended:
      return kExitPromise;
    case ErrorCode::kRemovedNode:
    case ErrorCode::kForgottenNode:
      return kExitRemoved;
    case ErrorCode::kOtherFounders:
    case ErrorCode::kAddressInUse:
    case ErrorCode::kUnimplemented:
    case ErrorCode::kKeyspaceExists:
    case ErrorCode::kNoKeyspace:
    case ErrorCode::kNoNode:
    case ErrorCode::kTooFewNodes:
    case ErrorCode::kRefusedOutsideDemo:
    case ErrorCode::kWrongCluster:
    case ErrorCode::kEncryptionKey:
    case ErrorCode::kForeignData:
    case ErrorCode::kNewerData:
    case ErrorCode::kDataDirInUse:
      return kExitRefused;
    default:
      return static_cast<unsigned>(error.code) / 1000 == 4 ? kExitRefused : kExitServer;
  }
}

ExitCode Complain(const Error& error) {
  fmt::print(stderr, "coterie: {}\n", Describe(error));
  return ExitCodeFor(error);
}

}  // namespace coterie::cli
