#include "backup/s3_requests.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

#include "base/text.h"
#include "client/process.h"
#include "runtime/real/real_world.h"
#include "security/credentials.h"

namespace coterie::cli {

namespace {

constexpr Duration kAttemptTimeout = 60s;  // with one attempt: 16 MiB at 2 Mbit/s
constexpr resilience::RetryPolicy kPolicy{
    .max_attempts = 8, .initial_backoff = 300ms, .max_backoff = 20s};

std::string Encoded(const std::map<std::string, std::string>& query) {
  std::string out;
  for (const auto& [name, value] : query) {
    out += fmt::format("{}{}={}", out.empty() ? "" : "&", name, text::PercentEncode(value));
  }
  return out;
}

/// The port that everybody expects is not named: stores sign without it, too.
std::string HostOf(const S3Access& access) {
  if (access.named.port != (access.tls ? 443 : 80)) return ToText(access.named);
  const bool v6 = access.named.host.contains(':');
  return v6 ? "[" + access.named.host + "]" : access.named.host;
}

std::string Utf8Of(std::uint32_t code_point) {
  if (code_point < 0x80) return {static_cast<char>(code_point)};
  const int following = code_point < 0x800 ? 1 : code_point < 0x10000 ? 2 : 3;
  std::string bytes(1, static_cast<char>(0xFF80 >> following | code_point >> (6 * following)));
  for (int i = following - 1; i >= 0; --i) {
    bytes += static_cast<char>(0x80 | (code_point >> (6 * i) & 0x3F));
  }
  return bytes;
}

/// The character for the text between '&' and ';'; "" if it is not a reference.
std::string ResolveReference(std::string_view name) {
  constexpr std::pair<std::string_view, char> kEntities[] = {
      {"quot", '"'}, {"lt", '<'}, {"gt", '>'}, {"apos", '\''}, {"amp", '&'}};
  for (const auto& [entity, c] : kEntities) {
    if (name == entity) return {c};
  }
  if (!name.starts_with('#')) return "";
  const bool hex = name.starts_with("#x");
  const char* const last = name.data() + name.size();
  std::uint32_t code_point = 0;
  const auto [end, error] =
      std::from_chars(name.data() + (hex ? 2 : 1), last, code_point, hex ? 16 : 10);
  return error == std::errc{} && end == last && code_point <= 0x10FFFF ? Utf8Of(code_point) : "";
}

std::string Unescaped(std::string_view text) {
  constexpr std::size_t kReferenceBytesMax = 16;
  std::string out;
  while (!text.empty()) {
    const std::size_t end =
        text[0] == '&' ? text.substr(0, kReferenceBytesMax).find(';') : text.npos;
    const std::string resolved = end == text.npos ? "" : ResolveReference(text.substr(1, end - 1));
    out += resolved.empty() ? text.substr(0, 1) : std::string_view(resolved);
    text.remove_prefix(resolved.empty() ? 1 : end + 1);
  }
  return out;
}

/// Whether the document has a root element, and that element is closed.
bool IsWholeDocument(std::string_view xml) {
  std::size_t at = xml.find('<');
  while (at != xml.npos && (xml.substr(at).starts_with("<?") || xml.substr(at).starts_with("<!"))) {
    at = xml.find('<', at + 1);
  }
  const std::size_t close = xml.find('>', at);
  if (close == xml.npos) return false;
  const std::string_view tag = xml.substr(at + 1, close - at - 1);
  const std::string_view root = tag.substr(0, tag.find_first_of(" \t\r\n"));
  return tag.ends_with('/') || xml.contains(fmt::format("</{}>", root));
}

/// Whether the body is as long as its Content-Range ("bytes 0-99/200") says, if there is one.
bool IsWholeRange(const net::HttpAnswer& answer) {
  for (const auto& [name, value] : answer.headers) {
    const std::size_t dash = value.find('-');
    if (name != "content-range" || !value.starts_with("bytes ") || dash == value.npos) continue;
    std::uint64_t first = 0, last = 0;
    std::from_chars(value.data() + value.find(' ') + 1, value.data() + dash, first);
    std::from_chars(value.data() + dash + 1, value.data() + value.size(), last);
    return answer.body.size() == last - first + 1;
  }
  return true;
}

/// Why a retry may succeed although the HTTP status does not say so; "" if there is no such reason.
std::string TransientFailureOf(const S3Requests::Ask& ask, const net::HttpAnswer& answer) {
  constexpr std::string_view kCodes[] = {"RequestTimeout",
                                         "RequestTimeoutException",
                                         "PriorRequestNotComplete",
                                         "OperationAborted",
                                         "IncompleteBody",
                                         "BadDigest",
                                         "SlowDown",
                                         "Throttling",
                                         "ThrottlingException",
                                         "RequestLimitExceeded",
                                         "BandwidthLimitExceeded"};
  constexpr const char* kCut = "the response was cut short";
  if (answer.status / 100 != 2) {
    // net::Outgoing has retried 429 and 5xx already.
    const bool retried = answer.status == 429 || answer.status >= 500;
    const bool transient =
        answer.status == 408 || std::ranges::count(kCodes, ElementOf(answer.body, "Code")) != 0;
    return transient && !retried ? WhyRefused(answer) : "";
  }
  if (!ask.range.empty()) return IsWholeRange(answer) ? "" : kCut;
  // S3 sends 200 and blanks while it still works, so only the document tells the outcome.
  if (answer.body.contains("<Error>") || answer.body.contains("<Error ")) return WhyRefused(answer);
  const bool document = ask.method == "POST" || (ask.method == "GET" && !ask.query.empty());
  return document && !IsWholeDocument(answer.body) ? kCut : "";
}

}  // namespace

std::vector<std::string_view> ElementsOf(std::string_view xml, std::string_view name) {
  std::vector<std::string_view> found;
  const std::string begin = fmt::format("<{}>", name), end = fmt::format("</{}>", name);
  for (std::size_t at = 0; (at = xml.find(begin, at)) != std::string_view::npos;) {
    at += begin.size();
    const std::size_t until = xml.find(end, at);
    if (until == std::string_view::npos) break;
    found.push_back(xml.substr(at, until - at));
    at = until;
  }
  return found;
}

std::string ElementOf(std::string_view xml, std::string_view name) {
  const std::vector<std::string_view> found = ElementsOf(xml, name);
  return found.empty() ? "" : Unescaped(found.front());
}

std::string WhyRefused(const net::HttpAnswer& answer) {
  const std::string code = ElementOf(answer.body, "Code");
  if (code.empty()) return fmt::format("HTTP status {}", answer.status);
  return fmt::format("{}: {:.300}", code, ElementOf(answer.body, "Message"));
}

S3Requests::S3Requests(runtime::RealWorld& world, S3Access access,
                       std::shared_ptr<security::Credentials> credentials)
    : world_(world),
      access_(std::move(access)),
      host_(HostOf(access_)),
      credentials_(std::move(credentials)),
      outgoing_(world, credentials_.get()) {}

Result<std::unique_ptr<S3Requests>> S3Requests::Open(
    runtime::RealWorld& world, S3Access access,
    std::shared_ptr<security::Credentials> credentials) {
  if (access.tls && credentials == nullptr) {
    COT_ASSIGN(credentials, security::Credentials::ForServices(world, access.authorities));
  }
  return std::unique_ptr<S3Requests>(
      new S3Requests(world, std::move(access), std::move(credentials)));
}

/// Each time: who is behind a name changes while a backup is made.
Status S3Requests::FindStore() {
  Result<std::string> found = ResolveHost(access_.named.host);
  if (found) store_ = {std::move(*found), access_.named.port};
  return found || !store_.host.empty() ? Ok() : Status(std::unexpected(found.error()));
}

Result<net::HttpAnswer> S3Requests::SignAndCall(const Ask& ask, Instant deadline) {
  COT_TRY(FindStore());
  const std::string path = "/" + text::PercentEncode(ask.object, "/");
  const std::string query = Encoded(ask.query);
  const std::time_t now = DateNow();
  net::Headers headers = {{"host", host_},
                          {"x-amz-content-sha256", security::Sha256(ask.body)},
                          {"x-amz-date", fmt::format("{:%Y%m%dT%H%M%SZ}", fmt::gmtime(now))}};
  if (!access_.token.empty()) headers.emplace_back("x-amz-security-token", access_.token);
  headers.insert(headers.end(), ask.headers.begin(), ask.headers.end());
  if (!ask.range.empty()) headers.emplace_back("range", ask.range);
  const security::AwsRequest to_sign{ask.method, path, query, headers, ask.body};
  headers.emplace_back("authorization", security::SignAws(to_sign, access_.key));
  headers.erase(headers.begin());  // `host` goes along by itself

  const std::string target = query.empty() ? path : path + "?" + query;
  net::OutgoingRequest request{
      .to = {.tls = access_.tls, .address = store_, .path = target, .host = host_},
      .method = ask.method,
      .headers = std::move(headers),
      .body = ask.body,
      .key = fmt::format("{:016x}", world_.random().Next()),
      .answer_bytes_max = kAnswerBytesMax,
      .patience = kAttemptTimeout};
  return BlockOn(world_, outgoing_.Call(std::move(request), kPolicy, deadline));
}

Result<net::HttpAnswer> S3Requests::CallWithRetry(const Ask& ask) {
  const Instant deadline = world_.Now() + ask.deadline;
  for (std::uint32_t attempt = 1;; ++attempt) {
    COT_ASSIGN(net::HttpAnswer answer, SignAndCall(ask, deadline));
    const std::string failure = TransientFailureOf(ask, answer);
    if (failure.empty()) return answer;
    const Duration pause = resilience::BackoffAfter(kPolicy, attempt, world_.random());
    if (attempt == kPolicy.max_attempts || world_.Now() + pause >= deadline) {
      return Fail(ErrorCode::kLeftAlone, fmt::format("s3://{}: {}", ask.object, failure));
    }
    SleepFor(pause);
  }
}

Result<net::HttpAnswer> S3Requests::Send(const Ask& ask) {
  COT_ASSIGN(net::HttpAnswer answer, CallWithRetry(ask));
  const int status = answer.status;
  if (status / 100 == 2 || status == 404 || status == 416) return answer;
  const std::string why = fmt::format("s3://{}: {}", ask.object, WhyRefused(answer));
  if (status == 401 || status == 403) return Fail(ErrorCode::kPermissionDenied, why);
  if (status == 429 || status >= 500) return Fail(ErrorCode::kLeftAlone, why);
  if (status == 409 || status == 412 || access_.key.region.empty())
    return Fail(ErrorCode::kInvalidArgument, why);
  return Fail(
      ErrorCode::kInvalidArgument,
      fmt::format("{}. The region is {}; set AWS_REGION to use another.", why, access_.key.region));
}

}  // namespace coterie::cli
