#include "door/queues/http_reply.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace coterie::door::queues {
namespace {

int StatusOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalidArgument:
    case ErrorCode::kMalformed:
      return 400;
    case ErrorCode::kPermissionDenied:
      return 403;
    case ErrorCode::kNoStream:
      return 404;
    case ErrorCode::kTooLarge:
      return 413;
    case ErrorCode::kUnimplemented:
      return 501;
    default:
      return 503;
  }
}

}  // namespace

net::HttpResponse JsonReply(const json::Object& body) {
  return {.content_type = "application/json", .body = body.text() + "\n"};
}

net::HttpResponse Refuse(const Error& error) {
  net::HttpResponse response = JsonReply({{"message", Describe(error)}});
  response.status = StatusOf(error.code);
  return response;
}

net::HttpResponse Refuse(ErrorCode code, std::string message) {
  return Refuse(Error{code, Outcome::kNotApplied, std::move(message)});
}

net::HttpResponse WrongMethod(std::string allowed) {
  return {.status = 405, .body = std::move(allowed) + " only\n"};
}

std::optional<std::string> Parameter(std::string_view query, std::string_view name) {
  while (!query.empty()) {
    const std::size_t end = std::min(query.find('&'), query.size());
    const std::string_view pair = query.substr(0, end);
    query.remove_prefix(std::min(end + 1, query.size()));
    const std::size_t equals = std::min(pair.find('='), pair.size());
    if (pair.substr(0, equals) == name)
      return text::PercentDecode(pair.substr(std::min(equals + 1, pair.size())), /*in_query=*/true);
  }
  return std::nullopt;
}

std::optional<std::uint64_t> Number(std::string_view text) { return text::ParseUnsigned(text); }

}  // namespace coterie::door::queues
