#include "verify/protocols/cql_client.h"

#include <fmt/format.h>
#include <array>
#include <optional>
#include <string_view>
#include <utility>
#include "runtime/sync.h"

namespace coterie::verify {
namespace {

namespace cql_wire = door::cql;

constexpr std::uint8_t kCqlRequestVersion = 0x04;
constexpr std::uint8_t kCqlResponseVersion = 0x84;
constexpr std::size_t kCqlHeaderBytes = 9;
constexpr std::size_t kCqlResultBytesMax = 4U << 20;  // of all pages together
constexpr std::int32_t kCqlRowsKind = 2;
constexpr std::uint16_t kCqlLastScalarType = 0x15;
// The flags of a query.
constexpr std::uint8_t kCqlHasPageSize = 0x04;
constexpr std::uint8_t kCqlHasPagingState = 0x08;
constexpr std::uint8_t kCqlHasSerialConsistency = 0x10;
// The flags of a result.
constexpr std::int32_t kCqlHasGlobalTable = 1;
constexpr std::int32_t kCqlHasMorePages = 2;
constexpr std::int32_t kCqlHasNoMetadata = 4;

std::unexpected<Error> MalformedCql() {
  return FailUnknown(ErrorCode::kMalformed, "the response is not in Cassandra's protocol");
}

/// Coterie guarantees that Unavailable and Overloaded leave nothing written. Cassandra can also
/// send them when it commits a lightweight transaction that is already decided.
std::unexpected<Error> CqlErrorOf(std::string_view body, bool from_coterie) {
  cql_wire::BodyReader in(body);
  const std::int32_t code = in.Int();
  const std::string text = in.String();
  if (!in.ok()) return MalformedCql();
  std::string message = fmt::format("error {:#06x}: {:.400}", code, text);
  switch (static_cast<cql::Code>(code)) {
    case cql::Code::kAuthentication:
    case cql::Code::kUnauthorized:
      return Fail(ErrorCode::kPermissionDenied, std::move(message));
    case cql::Code::kSyntax:
    case cql::Code::kConfiguration:
      return Fail(ErrorCode::kUnimplemented, std::move(message));
    case cql::Code::kInvalid:
      return Fail(ErrorCode::kInvalidArgument, std::move(message));
    case cql::Code::kUnavailable:
    case cql::Code::kOverloaded:
      if (from_coterie) return Fail(ErrorCode::kTooFewReplicas, std::move(message));
      return FailUnknown(ErrorCode::kTooFewReplicas, std::move(message));
    default:
      return FailUnknown(ErrorCode::kTimedOut, std::move(message));
  }
}

std::string EncodeCqlQuery(const CqlQuery& query, const cql::Value& paging_state) {
  std::string body;
  cql_wire::AppendBytes(body, query.text);
  cql_wire::AppendShort(body, static_cast<std::size_t>(query.consistency));
  body += static_cast<char>(kCqlHasSerialConsistency | (query.page_size > 0 ? kCqlHasPageSize : 0) |
                            (paging_state ? kCqlHasPagingState : 0));
  if (query.page_size > 0) cql_wire::AppendInt(body, query.page_size);
  if (paging_state) cql_wire::AppendBytes(body, paging_state);
  cql_wire::AppendShort(body, static_cast<std::size_t>(query.serial));
  return body;
}

void SkipCqlColumns(cql_wire::BodyReader& in, std::int32_t columns, bool global_table) {
  for (std::int32_t column = 0; column < columns && in.ok(); ++column) {
    if (column == 0 || !global_table) {
      in.String();  // the keyspace
      in.String();  // the table
    }
    in.String();
    const std::uint16_t type = in.Short();
    if (type == 0 || type > kCqlLastScalarType) in.Fail();
  }
}

/// Adds the rows of a RESULT, and returns its paging state.
Result<cql::Value> DecodeCqlPage(std::string_view body, CqlRows& result) {
  cql_wire::BodyReader in(body);
  cql::Value paging_state;
  if (in.Int() == kCqlRowsKind) {
    const std::int32_t flags = in.Int();
    const std::int32_t columns = in.Int();
    if ((flags & kCqlHasMorePages) != 0) paging_state = in.Bytes();
    if ((flags & kCqlHasNoMetadata) == 0)
      SkipCqlColumns(in, columns, (flags & kCqlHasGlobalTable) != 0);
    const std::int32_t rows = in.Int();
    if (columns < 1 || rows < 0) in.Fail();
    for (std::int32_t row = 0; row < rows && in.ok(); ++row) {
      cql::Values& values = result.rows.emplace_back();
      while (std::ssize(values) < columns && in.ok()) values.push_back(in.Bytes());
    }
    ++result.pages;
  } else if (result.pages > 0) {
    in.Fail();
  }
  if (!in.ok()) return MalformedCql();
  return paging_state;
}

}  // namespace

CqlClient::CqlClient(const Target& target, std::unique_ptr<runtime::Stream> stream)
    : target_(target), stream_(std::move(stream)) {}

Task<Result<std::unique_ptr<CqlClient>>> CqlClient::Open(const Target* target,
                                                         std::size_t endpoint) {
  COT_CO_ASSIGN(auto stream, co_await security::Connect(target->world, target->endpoints[endpoint],
                                                        kRequestTimeout, target->credentials));
  auto client = std::make_unique<CqlClient>(*target, std::move(stream));
  COT_CO_TRY(co_await client->LogIn());
  co_return client;
}

Task<Status> CqlClient::LogIn() {
  using enum cql_wire::Opcode;
  // Checking a password is slow on purpose.
  const Instant deadline = target_.world->Now() + (2 * kRequestTimeout);
  std::string options;
  cql_wire::AppendShort(options, 1);
  cql_wire::AppendString(options, "CQL_VERSION");
  cql_wire::AppendString(options, "3.0.0");
  COT_CO_ASSIGN(const Envelope started, co_await Request(kStartup, std::move(options), deadline));
  if (started.opcode == kReady) co_return Ok();
  if (started.opcode != kAuthenticate) co_return MalformedCql();
  const auto& [user, password] = target_.login;
  if (user.empty())
    co_return Fail(ErrorCode::kPermissionDenied, "The server requires a login; pass --user.");
  std::string token;
  cql_wire::AppendBytes(token, '\0' + user + '\0' + password);
  COT_CO_ASSIGN(const Envelope login, co_await Request(kAuthResponse, std::move(token), deadline));
  if (login.opcode != kAuthSuccess)
    co_return Fail(ErrorCode::kUnimplemented, "The server requires more than a password.");
  co_return Ok();
}

Task<Result<CqlRows>> CqlClient::Query(CqlQuery query) {
  const Instant deadline = target_.world->Now() + query.timeout;
  CqlRows result;
  cql::Value paging_state;
  std::size_t bytes = 0;
  do {
    std::string body = EncodeCqlQuery(query, paging_state);
    COT_CO_ASSIGN(const Envelope page,
                  co_await Request(cql_wire::Opcode::kQuery, std::move(body), deadline));
    bytes += page.body.size();
    if (page.opcode != cql_wire::Opcode::kResult) co_return MalformedCql();
    if (bytes > kCqlResultBytesMax)
      co_return FailUnknown(ErrorCode::kTooLarge, "the result is too large");
    COT_CO_ASSIGN(paging_state, DecodeCqlPage(page.body, result));
  } while (paging_state);
  co_return result;
}

Task<Result<CqlClient::Envelope>> CqlClient::Request(cql_wire::Opcode opcode, std::string body,
                                                     Instant deadline) {
  std::string request{static_cast<char>(kCqlRequestVersion), 0, 0, 0, static_cast<char>(opcode)};
  cql_wire::AppendBytes(request, std::move(body));
  std::optional<Result<Envelope>> response = co_await runtime::WithDeadline(
      target_.world->executor(), Exchange(std::move(request)), deadline);
  if (!response) co_return FailUnknown(ErrorCode::kTimedOut, "there was no response in time");
  if (*response && (*response)->opcode == cql_wire::Opcode::kError)
    co_return CqlErrorOf((*response)->body, target_.keyspace.has_value());
  co_return std::move(*response);
}

Task<Result<CqlClient::Envelope>> CqlClient::Exchange(std::string request) {
  const Status sent = co_await stream_->Write(std::move(request));
  if (!sent) co_return FailUnknown(sent.error().code, "the connection was closed");
  COT_CO_TRY(co_await Fill(kCqlHeaderBytes));
  cql_wire::BodyReader header(input_);
  const std::uint8_t version = header.Byte();
  Envelope response{.flags = header.Byte(),
                    .stream = static_cast<std::int16_t>(header.Short()),
                    .opcode = static_cast<cql_wire::Opcode>(header.Byte())};
  const std::size_t size = static_cast<std::uint32_t>(header.Int());
  if (version != kCqlResponseVersion || response.stream != 0 || size > kCqlResultBytesMax ||
      (response.flags & ~cql_wire::kWarningsFlag) != 0)
    co_return MalformedCql();
  COT_CO_TRY(co_await Fill(kCqlHeaderBytes + size));
  const std::string_view body = std::string_view(input_).substr(kCqlHeaderBytes, size);
  cql_wire::BodyReader in(body);
  std::size_t warning_bytes = 0;
  if (response.flags != 0) {
    warning_bytes = sizeof(std::uint16_t);
    for (int count = in.Short(); count > 0 && in.ok(); --count)
      warning_bytes += sizeof(std::uint16_t) + in.String().size();
  }
  if (!in.ok()) co_return MalformedCql();
  response.body = body.substr(warning_bytes);
  input_.erase(0, kCqlHeaderBytes + size);
  co_return response;
}

Task<Status> CqlClient::Fill(std::size_t bytes) {
  std::array<char, 4096> buffer{};
  while (input_.size() < bytes) {
    const Result<std::size_t> count = co_await stream_->Read(buffer);
    if (!count) co_return FailUnknown(count.error().code, count.error().message);
    if (*count == 0)
      co_return FailUnknown(ErrorCode::kConnectionClosed, "the connection was closed");
    input_.append(buffer.data(), *count);
  }
  co_return Ok();
}

}  // namespace coterie::verify
