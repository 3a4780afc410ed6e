#include "verify/protocols/admin_http.h"

#include <fmt/format.h>
#include <utility>
#include "net/http_call.h"
#include "security/base64.h"

namespace coterie::verify {

std::string BasicLogin(const Target& target) {
  const auto& [user, password] = target.login;
  return user.empty() ? "" : "Basic " + security::ToBase64(user + ":" + password);
}

Task<Result<cli::Json>> CallAdminApi(const Target* target, runtime::Address node,
                                     net::HttpRequest request) {
  constexpr std::size_t kResponseBytesMax = 4u << 20;
  if (std::string login = BasicLogin(*target); !login.empty())
    request.headers.emplace_back("authorization", std::move(login));
  auto response = co_await net::AskHttp(*target->world, std::move(node), std::move(request),
                                        target->world->Now() + kRequestTimeout, target->credentials,
                                        kResponseBytesMax);
  if (!response) {
    Error& error = response.error();
    if (error.code != ErrorCode::kConnectFailed) error.outcome = Outcome::kUnknown;
    co_return std::unexpected(std::move(error));
  }
  Result<cli::Json> body = cli::Json::Parse(response->body);
  if (body && response->status / 100 == 2) co_return body;
  const ErrorInfo* const info = body ? FindError((*body)["code"].Text()) : nullptr;
  if (info == nullptr) {
    co_return FailUnknown(
        ErrorCode::kMalformed,
        fmt::format("Unexpected response with HTTP status {}.", response->status));
  }
  const bool denied = response->status == 401 || response->status == 403;
  const bool not_applied = (*body)["outcome"].Text() == "not applied";
  co_return std::unexpected(
      Error{.code = denied ? ErrorCode::kPermissionDenied : info->code,
            .outcome = not_applied ? Outcome::kNotApplied : Outcome::kUnknown,
            .message = fmt::format("{} {}", (*body)["cause"].Text(), (*body)["message"].Text())});
}

}  // namespace coterie::verify
