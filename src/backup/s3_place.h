#pragma once

#include <memory>
#include <string>

#include "backup/place.h"
#include "base/status.h"
#include "runtime/network.h"
#include "security/aws_signature.h"

namespace coterie::cli {

/// Which S3-compatible store, and as whom.
struct S3Access {
  bool tls = true;
  runtime::Address named;  ///< its host may be a name
  security::AwsKey key;
  std::string token;        ///< of a key that is lent for a time; "": it is not
  std::string authorities;  ///< a PEM file of whom to believe; "": whom this machine believes
};

/// As other tools take it: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN, AWS_REGION,
/// AWS_ENDPOINT_URL, AWS_CA_BUNDLE. `endpoint` not "": instead of the variable. Error
/// kInvalidArgument.
Result<S3Access> S3AccessFromEnvironment(const std::string& endpoint);

/// Objects of its buckets as files. `world` outlives it. Error kInvalidConfig.
Result<std::unique_ptr<BackupPlace>> OpenS3(runtime::RealWorld& world, S3Access access);

}  // namespace coterie::cli
