#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "model/files/rows.h"

// The Condition element of a bucket's policy.
namespace coterie::files {

/// What a front end knows about a request.
struct RequestContext {
  bool encrypted = false;
  /// It uploads a part or completes an upload, whose attributes were checked when it was created.
  bool continues_upload = false;
  /// The value of a key that comes from a header or a parameter. It may be empty.
  std::function<std::optional<std::string>(std::string_view key)> lookup{};
};

/// What a policy is evaluated against.
struct PolicySubject {
  std::string_view user;  ///< "": the client is anonymous
  std::string_view address;
  std::int64_t now_s = 0;
  const RequestContext& request;
  const Object* object = nullptr;
  std::string_view prefix{};  ///< of a listing
};

inline constexpr std::string_view kRequestTagKey = "s3:requestobjecttag/";

/// Errors: NotImplemented for an unknown operator or key, MalformedPolicy for an invalid value.
FileStatus CheckCondition(const PolicyCondition& condition);
bool ConditionsHold(const PolicyStatement& statement, const PolicySubject& subject);
/// The same without the conditions that can differ between the objects of one request.
bool GlobalConditionsHold(const PolicyStatement& statement, const PolicySubject& subject);

}  // namespace coterie::files
