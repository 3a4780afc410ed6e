#include "door/kafka/protocol/errors.h"

#include <array>
#include <cctype>
#include <string>
#include <utility>

namespace coterie::door::kafka {
namespace {

/// "kNotLeader": "NOT_LEADER".
std::string Spelled(std::string_view constant) {
  std::string name;
  for (const char c : constant.substr(1)) {
    if (std::isupper(static_cast<unsigned char>(c)) != 0 && !name.empty()) name += '_';
    name += static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  }
  return name;
}

}  // namespace

std::string_view NameOf(KafkaError error) {
  static const std::array kNames{
#define COT_KAFKA_ERROR(name, number) std::pair(KafkaError::name, Spelled(#name)),
#include "door/kafka/protocol/errors.inc"
#undef COT_KAFKA_ERROR
  };
  for (const auto& [known, name] : kNames) {
    if (known == error) return name;
  }
  return "UNKNOWN_SERVER_ERROR";
}

KafkaError ErrorOf(const Error& error) {
  if (error.outcome == Outcome::kUnknown) return KafkaError::kRequestTimedOut;
  switch (error.code) {
    case ErrorCode::kNoStream:
      return KafkaError::kUnknownTopicOrPartition;
    case ErrorCode::kStreamExists:
      return KafkaError::kTopicAlreadyExists;
    case ErrorCode::kBadBatch:
    case ErrorCode::kMalformed:
      return KafkaError::kCorruptMessage;
    case ErrorCode::kOutOfSequence:
      return KafkaError::kOutOfOrderSequenceNumber;
    case ErrorCode::kProducerFenced:
      return KafkaError::kInvalidProducerEpoch;
    case ErrorCode::kOffsetOutOfRange:
      return KafkaError::kOffsetOutOfRange;
    case ErrorCode::kNotLeader:
    case ErrorCode::kNoLeader:  // clients look for the next one
    case ErrorCode::kProposalDropped:
    case ErrorCode::kLeaderChanged:
    case ErrorCode::kStaleEpoch:
    case ErrorCode::kNotReplica:
    case ErrorCode::kStopped:
    case ErrorCode::kConnectFailed:
    case ErrorCode::kConnectionClosed:  // to whom it was passed on
      return KafkaError::kNotLeaderOrFollower;
    case ErrorCode::kTooFewReplicas:
      return KafkaError::kNotEnoughReplicas;
    case ErrorCode::kTooLarge:
      return KafkaError::kMessageTooLarge;
    case ErrorCode::kDiskFull:
    case ErrorCode::kIo:
      return KafkaError::kKafkaStorageError;
    case ErrorCode::kQuota:  // to be told, not tried again
      return KafkaError::kPolicyViolation;
    case ErrorCode::kTimedOut:
    case ErrorCode::kOverloaded:
    case ErrorCode::kContended:
      return KafkaError::kRequestTimedOut;
    case ErrorCode::kInvalidArgument:
      return KafkaError::kInvalidRequest;
    case ErrorCode::kPermissionDenied:
      return KafkaError::kTopicAuthorizationFailed;
    default:
      return KafkaError::kUnknownServerError;
  }
}

KafkaError ReadErrorOf(const Error& error) {
  const KafkaError told = ErrorOf({error.code, Outcome::kNotApplied, {}});
  switch (told) {
    case KafkaError::kUnknownTopicOrPartition:
    case KafkaError::kOffsetOutOfRange:
    case KafkaError::kKafkaStorageError:
    case KafkaError::kUnknownServerError:
      return told;
    default:  // they find out who leads, and read on
      return KafkaError::kNotLeaderOrFollower;
  }
}

KafkaError CoordinatorErrorOf(const Error& error) {
  if (error.outcome == Outcome::kUnknown) return KafkaError::kNotCoordinator;
  switch (error.code) {
    case ErrorCode::kNotLeader:
    case ErrorCode::kLeaderChanged:
    case ErrorCode::kContended:
    case ErrorCode::kNotReplica:
      return KafkaError::kNotCoordinator;
    case ErrorCode::kTooLarge:
      return KafkaError::kGroupMaxSizeReached;
    case ErrorCode::kInvalidArgument:
      return KafkaError::kInvalidRequest;
    default:
      return KafkaError::kCoordinatorNotAvailable;
  }
}

}  // namespace coterie::door::kafka
