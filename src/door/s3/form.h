#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "door/s3/xml.h"

// The multipart/form-data body of a browser's upload [RFC 7578], and the policy that limits it.
namespace coterie::door::s3 {

/// Headers or the fields of a form, by their names in lower case.
using Fields = std::map<std::string, std::string, std::less<>>;

/// What precedes the bytes of the file.
struct FormHead {
  Fields fields{};
  std::string filename{};
  std::size_t bytes = 0;
};
inline constexpr std::size_t kFormHeadBytesMax = 32U << 10;

/// What ends each part: a line break, two hyphens and the boundary. Error PreconditionFailed.
FileResult<std::string> FormDelimiter(std::string_view content_type);
/// `body` is a line break and what has arrived so far. nullopt: the file has not begun yet.
/// Errors: InvalidArgument, MaxPostPreDataLengthExceededError.
FileResult<std::optional<FormHead>> ParseFormHead(std::string_view body,
                                                  std::string_view delimiter);

struct SizeRange {
  std::uint64_t min = 0;
  std::uint64_t max = UINT64_MAX;
};
/// Checks the fields against a policy in JSON, and returns the sizes that it allows for the file.
/// Errors: InvalidPolicyDocument, AccessDenied.
FileResult<SizeRange> CheckFormPolicy(std::string_view policy, const Fields& fields,
                                      std::uint64_t now_ms);

}  // namespace coterie::door::s3
