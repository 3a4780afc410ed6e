#include "service/commit/participants.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <algorithm>
#include <utility>

#include "base/masked_json.h"
#include "base/utf8.h"
#include "json/writer.h"
#include "net/http_call.h"
#include "net/http_url.h"
#include "net/service_client.h"

namespace coterie::node {

using atomic_commit::Report;
using atomic_commit::Standing;
using atomic_commit::Verb;

namespace {

constexpr std::size_t kAnswerBytesMax = 64u << 10;
constexpr std::size_t kQuotedBytesMax = 100;  // of an answer, in an error that is stored

std::string BodyOf(const atomic_commit::Request& request, const ParticipantCall& call) {
  json::Object body{
      {"transaction", call.transaction}, {"do", ToText(request.verb)}, {"ballot", request.ballot}};
  if (request.verb == Verb::kPrepare) {
    body.Add({{"payload", json::Value::Raw(std::string(call.payload))},
              {"ask", json::ArrayOf(call.ask)}});
  }
  return body.text();
}

}  // namespace

Result<Report> ParseReport(std::string_view body) {
  simdjson::dom::parser parser;
  simdjson::dom::object members;
  std::string_view state;
  const auto bad = [&] {
    return FailUnknown(ErrorCode::kMalformed,
                       fmt::format("An answer without a 'state' that there is: {}",
                                   utf8::Prefix(body, kQuotedBytesMax)));
  };
  if (parser.parse(MaskedJson(body).text()).get(members) != simdjson::SUCCESS) return bad();
  if (members["state"].get(state) != simdjson::SUCCESS) return bad();
  using enum Standing;
  for (const Standing one : {kNone, kPrepared, kPreCommitted, kPreAborted, kCommitted, kAborted}) {
    if (ToText(one) != state) continue;
    Report report{.standing = one};
    if (members["elected"].get(report.elected) != simdjson::SUCCESS) report.elected = 0;
    if (members["attempt"].get(report.attempt) != simdjson::SUCCESS) report.attempt = 0;
    return report;
  }
  return bad();
}

runtime::Task<Result<Report>> AskParticipant(net::ServiceClient* client, std::string url,
                                             atomic_commit::Request request, ParticipantCall call,
                                             Instant deadline) {
  COT_CO_ASSIGN(net::HttpUrl to, net::ParseHttpUrl(url));
  net::HttpRequest http{.method = "POST", .path = to.path, .query = {}};
  http.headers.emplace_back("content-type", "application/json");
  http.body = BodyOf(request, call);
  COT_CO_ASSIGN(const net::HttpAnswer answer,
                co_await client->Call(std::move(to), net::ServiceClient::Protocol::kHttp1,
                                      std::move(http), deadline, kAnswerBytesMax));
  if (answer.status != 200) {
    co_return FailUnknown(
        ErrorCode::kMalformed,
        fmt::format("HTTP {}: {}", answer.status, utf8::Prefix(answer.body, kQuotedBytesMax)));
  }
  co_return ParseReport(answer.body);
}

}  // namespace coterie::node
