#pragma once

#include <string>
#include <utility>

#include "door/admin/json_text.h"
#include "json/writer.h"
#include "net/http.h"

namespace coterie::door::admin {

inline constexpr std::string_view kJsonType = "application/json";

inline net::HttpResponse JsonReply(const json::Object& body) {
  return {.content_type = std::string(kJsonType), .body = body.text() + "\n"};
}
inline std::unexpected<Error> Bad(std::string message) {
  return Fail(ErrorCode::kInvalidArgument, std::move(message));
}
inline net::HttpResponse Refuse(const Error& error) {
  return {.status = HttpStatusOf(error),
          .content_type = std::string(kJsonType),
          .body = ErrorJson(error)};
}
inline net::HttpResponse Refuse(ErrorCode code, std::string message) {
  return Refuse(Error{code, Outcome::kNotApplied, std::move(message)});
}

}  // namespace coterie::door::admin
