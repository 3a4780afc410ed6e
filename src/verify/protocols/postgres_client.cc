#include "verify/protocols/postgres_client.h"

#include <fmt/format.h>

#include <array>
#include <cstdint>
#include <string_view>

#include "door/postgres/messages.h"
#include "runtime/sync.h"
#include "security/aws_signature.h"
#include "security/saslprep.h"
#include "security/scram.h"

namespace coterie::verify {
namespace {

using door::postgres::AppendBigEndian;
using door::postgres::FieldReader;

/// The workloads' responses have a few KiB.
constexpr std::size_t kPostgresResponseBytesMax = std::size_t{1} << 20;
constexpr std::string_view kPostgresMechanism = "SCRAM-SHA-256";
/// All clients of a run hash the password at once, on one thread. If their logins timed out, they
/// would all start again, and none would ever finish.
constexpr Duration kPostgresLoginTimeout = 30s;

/// The first field of an Authentication message [PG15 §55.7].
enum PostgresAuthentication : std::int32_t {
  kPostgresLoggedIn = 0,
  kPostgresPlainPassword = 3,
  kPostgresMd5Password = 5,
  kPostgresSasl = 10,
  kPostgresSaslContinue = 11,
  kPostgresSaslFinal = 12,
};

std::unexpected<Error> NotPostgres() {
  return FailUnknown(ErrorCode::kMalformed, "The response is not in PostgreSQL's protocol.");
}

/// Returns whether the error ends the session.
bool ReadPostgresError(std::string_view body, PostgresResponse* response) {
  bool fatal = false;
  response->state = "XX000";
  FieldReader fields(body);
  while (const std::uint8_t code = fields.Byte()) {
    const std::string_view value = fields.Text();
    if (code == 'C' && !value.empty()) response->state = value;
    if (code == 'M') response->message = value;
    if (code == 'D') response->detail = value;
    if (code == 'V') fatal = value != "ERROR";
  }
  return fatal;
}

Result<std::vector<std::string>> ReadPostgresRow(std::string_view body) {
  FieldReader fields(body);
  std::vector<std::string> row;
  for (int left = fields.Int16(); left > 0 && !fields.missed(); --left) {
    const std::int32_t length = fields.Int32();
    row.emplace_back(fields.Bytes(length < 0 ? 0 : static_cast<std::size_t>(length)));
  }
  if (!fields.problem().empty()) return NotPostgres();
  return row;
}

std::string PostgresUser(const Target& target) {
  if (!target.login.first.empty()) return target.login.first;
  const bool certified = target.credentials != nullptr && !target.credentials->own().name.empty();
  return certified ? target.credentials->own().name : "postgres";
}

}  // namespace

std::unexpected<Error> PostgresResponse::Failure() const {
  const bool denied = state == "42501" || state.starts_with("28");
  return Fail(denied ? ErrorCode::kPermissionDenied : ErrorCode::kConnectFailed,
              fmt::format("{} (SQLSTATE {})", message, state));
}

Task<Result<std::unique_ptr<PostgresClient>>> PostgresClient::Connect(const Target* target,
                                                                      std::size_t endpoint) {
  runtime::World& world = *target->world;
  COT_CO_ASSIGN(auto stream,
                co_await world.network().Connect(target->endpoints[endpoint], kRequestTimeout));
  auto client = std::make_unique<PostgresClient>(*target, std::move(stream));
  const Duration timeout = target->login.second.empty() ? kRequestTimeout : kPostgresLoginTimeout;
  const std::optional<Status> started =
      co_await runtime::WithDeadline(world.executor(), client->Start(), world.Now() + timeout);
  COT_CO_TRY(started.value_or(Fail(ErrorCode::kTimedOut, "The login did not finish in time.")));
  co_return client;
}

Task<Status> PostgresClient::Start() {
  if (target_.credentials != nullptr) COT_CO_TRY(co_await StartTls());
  const std::string user = PostgresUser(target_);
  std::string database = target_.keyspace ? target_.keyspace->name : target_.database;
  if (database.empty()) database = "postgres";
  const std::string settings =
      fmt::format("user{0}{1}{0}database{0}{2}{0}application_name{0}coterie-verify{0}{0}", '\0',
                  user, database);
  std::string packet;
  AppendBigEndian(packet, static_cast<std::uint32_t>(settings.size() + 8));
  AppendBigEndian(packet, door::postgres::kVersion3);
  COT_CO_TRY(co_await stream_->Write(packet + settings));
  COT_CO_TRY(co_await Authenticate(user));
  COT_CO_ASSIGN(const PostgresResponse ready, co_await ReceiveUntilReady());
  if (!ready.state.empty()) co_return ready.Failure();
  co_return Ok();
}

Task<Status> PostgresClient::StartTls() {
  std::string request;
  AppendBigEndian(request, std::int32_t{8});
  AppendBigEndian(request, door::postgres::kSslRequest);
  COT_CO_TRY(co_await stream_->Write(std::move(request)));
  // Exactly one byte, so that nothing unencrypted is taken for a part of the session.
  std::array<char, 1> answer{};
  COT_CO_TRY(co_await stream_->Read(answer));
  if (answer[0] != 'S') co_return Fail(ErrorCode::kNeedsTls, "The server does not accept TLS.");
  co_return co_await target_.credentials->Connected(&stream_, "",
                                                    target_.world->Now() + kRequestTimeout);
}

Task<Result<std::string>> PostgresClient::ReceiveAuthentication() {
  COT_CO_ASSIGN(Message message, co_await Receive());
  if (message.type == 'R' && message.body.size() >= sizeof(std::int32_t))
    co_return std::move(message.body);
  if (message.type != 'E') co_return NotPostgres();
  PostgresResponse refusal;
  ReadPostgresError(message.body, &refusal);
  co_return refusal.Failure();
}

Task<Status> PostgresClient::Authenticate(std::string user) {
  const std::string& password = target_.login.second;
  COT_CO_ASSIGN(const std::string request, co_await ReceiveAuthentication());
  FieldReader fields(request);
  const std::int32_t method = fields.Int32();
  if (method == kPostgresLoggedIn) co_return Ok();
  if (password.empty())
    co_return Fail(ErrorCode::kPermissionDenied,
                   fmt::format("The server requires a password for user '{}'; pass --user.", user));
  if (method == kPostgresSasl && request.contains(std::string(kPostgresMechanism) + '\0')) {
    COT_CO_TRY(co_await AuthenticateWithScram());
  } else if (method == kPostgresMd5Password) {
    const std::string salted = security::Md5(password + user).append(fields.Bytes(4));
    COT_CO_TRY(co_await Send('p', "md5" + security::Md5(salted) + '\0'));
  } else if (method == kPostgresPlainPassword && stream_->encrypted()) {
    COT_CO_TRY(co_await Send('p', password + '\0'));
  } else {
    co_return Fail(ErrorCode::kUnimplemented,
                   "The server's authentication method is not supported. Use scram-sha-256, md5, "
                   "or password over TLS.");
  }
  COT_CO_ASSIGN(const std::string result, co_await ReceiveAuthentication());
  if (FieldReader(result).Int32() != kPostgresLoggedIn) co_return NotPostgres();
  co_return Ok();
}

Task<Status> PostgresClient::AuthenticateWithScram() {
  security::ScramClient scram("", security::SaslPrep(target_.login.second));
  std::string first = std::string(kPostgresMechanism) + '\0';
  AppendBigEndian(first, static_cast<std::uint32_t>(scram.first().size()));
  COT_CO_TRY(co_await Send('p', first + scram.first()));
  COT_CO_ASSIGN(const std::string challenge, co_await ReceiveAuthentication());
  if (FieldReader(challenge).Int32() != kPostgresSaslContinue) co_return NotPostgres();
  COT_CO_ASSIGN(std::string answer, scram.Answer(challenge.substr(sizeof(std::int32_t))));
  COT_CO_TRY(co_await Send('p', std::move(answer)));
  COT_CO_ASSIGN(const std::string proof, co_await ReceiveAuthentication());
  if (FieldReader(proof).Int32() != kPostgresSaslFinal ||
      !scram.IsProof(proof.substr(sizeof(std::int32_t))))
    co_return Fail(ErrorCode::kUntrusted, "The server did not prove that it knows the password.");
  co_return Ok();
}

Task<Result<PostgresResponse>> PostgresClient::Query(std::string sql, Instant deadline) {
  auto response =
      co_await runtime::WithDeadline(target_.world->executor(), Exchange(std::move(sql)), deadline);
  if (!response) co_return FailUnknown(ErrorCode::kTimedOut, "There was no response in time.");
  if (!*response) response->error().outcome = Outcome::kUnknown;
  co_return std::move(*response);
}

Task<Result<PostgresResponse>> PostgresClient::Exchange(std::string sql) {
  response_bytes_ = 0;
  COT_CO_TRY(co_await Send('Q', sql + '\0'));
  co_return co_await ReceiveUntilReady();
}

Task<Result<PostgresResponse>> PostgresClient::ReceiveUntilReady() {
  PostgresResponse response;
  for (;;) {
    COT_CO_ASSIGN(const Message message, co_await Receive());
    if (message.type == 'Z') co_return response;
    if (message.type == 'C') response.tag = FieldReader(message.body).Text();
    if (message.type == 'E' && ReadPostgresError(message.body, &response))
      co_return response.Failure();
    if (message.type != 'D') continue;
    COT_CO_ASSIGN(auto row, ReadPostgresRow(message.body));
    response.rows.push_back(std::move(row));
  }
}

Task<Result<PostgresClient::Message>> PostgresClient::Receive() {
  constexpr std::size_t kHeaderBytes = 5;
  std::array<char, 4096> buffer{};
  for (;;) {
    if (input_.size() >= kHeaderBytes) {
      const std::size_t size =
          std::size_t{1} + door::postgres::LoadBigEndian<std::uint32_t>(input_.data() + 1);
      if (size < kHeaderBytes || response_bytes_ + size > kPostgresResponseBytesMax)
        co_return NotPostgres();
      if (input_.size() >= size) {
        Message message{input_.front(), input_.substr(kHeaderBytes, size - kHeaderBytes)};
        input_.erase(0, size);
        response_bytes_ += size;
        co_return message;
      }
    }
    const Result<std::size_t> count = co_await stream_->Read(buffer);
    if (count.value_or(0) == 0)
      co_return FailUnknown(ErrorCode::kConnectionClosed, "The server closed the connection.");
    input_.append(buffer.data(), *count);
  }
}

Task<Status> PostgresClient::Send(char type, std::string body) {
  std::string bytes;
  door::postgres::MessageWriter(bytes, type).Bytes(body);
  co_return co_await stream_->Write(std::move(bytes));
}

}  // namespace coterie::verify
