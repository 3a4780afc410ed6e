#include <fmt/ranges.h>

#include "base/user_text.h"
#include "door/s3/operations.h"
#include "model/files/rules.h"

namespace coterie::door::s3 {

Task<FileStatus> ApplyCors(Request* request) {
  const Path unguarded{request->path.bucket};
  COT_CO_ASSIGN(const Bucket bucket,
                co_await Transact<kReadOnly>(request->service, LoadBucket, &unguarded));
  net::HttpExchange& http = request->http;
  const std::string origin = request->Header("origin");
  const std::string_view method =
      http.Header("access-control-request-method").value_or(http.method());
  const std::string headers =
      user_text::Lowercase(request->Header("access-control-request-headers"));
  const auto matches = [](const auto& patterns, std::string_view text) {
    return std::ranges::any_of(
        patterns, [text](const std::string& pattern) { return MatchesWildcard(pattern, text); });
  };
  http.Add("Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
  for (const CorsRule& rule : bucket.cors()) {
    bool allowed = matches(rule.origins(), origin) && matches(rule.methods(), method);
    for (std::string_view rest = headers; allowed && !rest.empty();)
      allowed = matches(rule.headers(), user_text::Trimmed(text::Cut(rest, ',')));
    if (!allowed) continue;
    const bool anyone = std::ranges::count(rule.origins(), "*") > 0;
    http.Add("Access-Control-Allow-Origin", anyone ? "*" : origin);
    if (!anyone) http.Add("Access-Control-Allow-Credentials", "true");
    http.Add("Access-Control-Allow-Methods", fmt::to_string(fmt::join(rule.methods(), ", ")));
    if (!headers.empty()) http.Add("Access-Control-Allow-Headers", headers);
    if (!rule.exposed().empty())
      http.Add("Access-Control-Expose-Headers", fmt::to_string(fmt::join(rule.exposed(), ", ")));
    if (!rule.max_age_s().empty()) http.Add("Access-Control-Max-Age", rule.max_age_s());
    co_return FileStatus();
  }
  co_return Refuse({"AccessForbidden", 403}, "No CORS rule of the bucket allows this request.");
}

AsyncReply OnPreflight(Request* request) {
  if (!request->http.Header("origin") || !request->http.Header("access-control-request-method"))
    co_return Refuse({"BadRequest"},
                     "The headers Origin and Access-Control-Request-Method are required.");
  COT_CO_TRY(co_await ApplyCors(request));
  co_return Reply();
}

}  // namespace coterie::door::s3
