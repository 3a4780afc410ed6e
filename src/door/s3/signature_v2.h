#pragma once

#include <string>
#include <string_view>

#include "door/s3/request.h"

// Signature Version 2, with which boto3 presigns by default.
namespace coterie::door::s3 {

/// `signature` is in base64.
bool IsSignedV2(std::string_view secret, std::string_view text, std::string_view signature);
/// `date` is the Date header, or the Expires parameter of a presigned URL.
bool IsRequestSignedV2(const Request& request, std::string_view date, std::string_view secret,
                       std::string_view signature);

}  // namespace coterie::door::s3
