#include "import/redis_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "import/redis_target.h"
#include "resilience/backoff.h"
#include "runtime/disk.h"

namespace coterie::cli {
namespace {

using runtime::Task;

constexpr std::size_t kReadBytes = 256u << 10;
constexpr std::size_t kTakenBytesMax = 4u << 20;  // are kept before what waits is moved forward
constexpr Duration kSourcePollInterval = 1s;
constexpr int kSourceTriesMax = 35;  // about a minute

std::uint64_t NumberIn(std::string_view text) {
  std::uint64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

/// The elements of an array reply, each a whole reply.
std::vector<std::string_view> SplitArray(std::string_view reply) {
  std::vector<std::string_view> elements;
  for (std::size_t at = reply.find('\n') + 1; at < reply.size();) {
    elements.push_back(reply.substr(at, ReplyEnd(reply, at) - at));
    at += elements.back().size();
  }
  return elements;
}

std::string_view BulkContent(std::string_view reply) {
  return reply.substr(reply.find('\n') + 1, NumberIn(reply.substr(1)));
}

constexpr std::string_view kOffsetField = "master_repl_offset:";

/// `replies`: those of INFO, then of DUMP and the deadline for each key. A relative deadline is a
/// PTTL, and TIME follows it.
Result<RedisSource::Dump> ParseDump(const std::vector<std::string_view>& replies,
                                    const std::vector<std::string>& keys, bool relative) {
  namespace rdb = redis::rdb;
  const std::size_t per_key = relative ? 3 : 2;
  const bool whole = replies.size() == 1 + per_key * keys.size();
  const std::size_t field = whole ? replies[0].find(kOffsetField) : std::string_view::npos;
  if (field == std::string_view::npos) {
    return Fail(ErrorCode::kMalformed, "The Redis server did not report its replication offset.");
  }
  RedisSource::Dump dump{.offset = NumberIn(replies[0].substr(field + kOffsetField.size()))};
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const auto reply = std::span(replies).subspan(1 + per_key * i, per_key);
    if (reply[0].starts_with("$-1") || reply[1].starts_with(":-2")) {
      dump.missing.push_back(keys[i]);
      continue;
    }
    rdb::Dialect dialect{};
    std::optional<std::string_view> encoded = rdb::Open(BulkContent(reply[0]), &dialect);
    std::optional<rdb::Value> value = encoded ? rdb::Decode(*encoded, dialect) : std::nullopt;
    if (!value) {
      return Fail(
          ErrorCode::kUnimplemented,
          fmt::format("Key '{:.100}' holds a value of a module or of a newer Redis.", keys[i]));
    }
    std::uint64_t deadline_ms = NumberIn(reply[1].substr(1));  // 0 for -1: it has none
    if (relative && !reply[1].starts_with(":-1")) deadline_ms += MillisecondsOfTime(reply[2]);
    dump.records.push_back(
        {.key = keys[i], .value = std::move(*value), .expires_at_ms = deadline_ms});
  }
  return dump;
}

}  // namespace

Task<Result<std::string>> RedisSource::Connection::Line() {
  for (;;) {
    const std::size_t end = input.find('\n');
    if (end == input.npos) {
      COT_CO_TRY(co_await Receive());
      continue;
    }
    std::string line = input.substr(0, end);
    input.erase(0, end + 1);
    if (line.ends_with('\r')) line.pop_back();
    if (!line.empty()) co_return line;  // else it says that it is still there
  }
}

Task<Result<std::string>> RedisSource::Connection::Ask(std::vector<std::string_view> words) {
  std::string command;
  AppendRespCommand(command, words);
  COT_CO_TRY(co_await stream->Write(std::move(command)));
  Result<std::string> line = co_await Line();
  co_return line;
}

Task<Result<RedisSource::Connection>> RedisSource::Connect() {
  Connection made;
  COT_CO_ASSIGN(made.stream, co_await security::Connect(world_, login_.at, Duration(5s),
                                                        login_.tls.get(), {}, login_.tls_host));
  if (!login_.password.empty()) {
    std::vector<std::string_view> words = {"AUTH", login_.password};
    if (!login_.user.empty()) words.insert(words.begin() + 1, login_.user);
    COT_CO_ASSIGN(const std::string answer, co_await made.Ask(std::move(words)));
    if (answer != "+OK") co_return Fail(ErrorCode::kPermissionDenied, answer);
  }
  // Without "eof" it says how large its file is.
  COT_CO_ASSIGN(const std::string answer, co_await made.Ask({"REPLCONF", "capa", "psync2"}));
  if (answer.starts_with("-NOAUTH") || answer.starts_with("-NOPERM"))
    co_return Fail(ErrorCode::kPermissionDenied, answer);
  // Valkey sends no expiring hash fields to a replica that does not claim version 9. Redis responds
  // with an error, which does not matter.
  COT_CO_TRY(co_await made.Ask({"REPLCONF", "version", "9.0.0"}));
  co_return made;
}

Task<Status> RedisSource::Snapshot(std::string path) {
  COT_CO_ASSIGN(Connection from, co_await Connect());
  COT_CO_ASSIGN(const std::string begun, co_await from.Ask({"PSYNC", "?", "-1"}));
  constexpr std::string_view kBegun = "+FULLRESYNC ";
  const std::size_t space = begun.rfind(' ');
  if (!begun.starts_with(kBegun) || space < kBegun.size())
    co_return Fail(ErrorCode::kUnimplemented, begun);
  history_ = begun.substr(kBegun.size(), space - kBegun.size());
  offset_ = NumberIn(std::string_view(begun).substr(space + 1));
  COT_CO_ASSIGN(const std::string head, co_await from.Line());
  if (!head.starts_with('$')) co_return Fail(ErrorCode::kMalformed, head);
  const std::uint64_t size = NumberIn(std::string_view(head).substr(1));
  COT_CO_ASSIGN(const std::unique_ptr<runtime::File> file,
                co_await world_->disk().Open(path, runtime::Disk::Mode::kCreate));
  for (std::uint64_t at = 0; at < size;) {
    if (from.input.empty()) COT_CO_TRY(co_await from.Receive());
    const auto part =
        static_cast<std::size_t>(std::min<std::uint64_t>(size - at, from.input.size()));
    std::string bytes = from.input.substr(0, part);
    from.input.erase(0, part);
    COT_CO_TRY(co_await file->Write(at, std::move(bytes)));
    at += part;
  }
  stream_ = std::move(from.stream);
  input_ = std::move(from.input);
  scope_.Spawn(KeepReceiving());
  scope_.Spawn(Acknowledge());
  co_return Ok();
}

Task<Status> RedisSource::Receive() {
  std::vector<char> buffer(kReadBytes);
  for (;;) {
    while (waiting() > kPendingBytesMax)
      co_await runtime::Sleep(world_->executor(), kSourcePollInterval);
    COT_CO_ASSIGN(const std::size_t got, co_await stream_->Read(buffer));
    if (got == 0) co_return Ok();
    input_.append(buffer.data(), got);
    arrived_.NotifyAll();
  }
}

Task<void> RedisSource::KeepReceiving() {
  for (;;) {
    // However a connection ended, the next one begins where it was.
    static_cast<void>(co_await Receive());
    const Status resumed = co_await Resume();
    if (resumed) continue;
    lost_ = resumed.error();
    arrived_.NotifyAll();
    co_return;
  }
}

Task<Status> RedisSource::Resume() {
  resilience::Backoff backoff(resilience::kBackgroundRetry);
  for (int tries = 1; tries <= kSourceTriesMax; ++tries) {
    co_await runtime::Sleep(world_->executor(), backoff.Next());
    Result<Connection> again = co_await Connect();
    if (!again) continue;
    const std::string next = std::to_string(offset_ + waiting() + 1);
    const Result<std::string> answer = co_await again->Ask({"PSYNC", history_, next});
    if (!answer) continue;
    if (answer->starts_with("+FULLRESYNC"))
      co_return Fail(
          ErrorCode::kCompacted,
          "The Redis server's replication backlog no longer has the changes made while it was "
          "unreachable. Restart the import, if necessary with a larger repl-backlog-size.");
    constexpr std::string_view kGoesOn = "+CONTINUE";
    if (!answer->starts_with(kGoesOn)) continue;
    // After a failover its stream has another name.
    if (answer->size() > kGoesOn.size() + 1) history_ = answer->substr(kGoesOn.size() + 1);
    stream_ = std::move(again->stream);
    input_ += again->input;
    arrived_.NotifyAll();
    co_return Ok();
  }
  co_return Fail(ErrorCode::kConnectionClosed, "The Redis server closed the connection.");
}

// So it knows that somebody is there, and INFO there tells how far.
Task<void> RedisSource::Acknowledge() {
  for (;;) {
    co_await runtime::Sleep(world_->executor(), kSourcePollInterval);
    std::string command;
    AppendRespCommand(command, {"REPLCONF", "ACK", std::to_string(offset_)});
    const std::shared_ptr<runtime::Stream> stream = stream_;
    static_cast<void>(co_await stream->Write(std::move(command)));
  }
}

Task<Result<RedisSource::Change>> RedisSource::Next(Duration patience) {
  using State = door::redis::RequestParser::State;
  const Instant until = world_->Now() + patience;
  if (taken_ > std::max(kTakenBytesMax, input_.size() / 2))
    input_.erase(0, std::exchange(taken_, 0));
  for (;;) {
    const State state = parser_.Next(std::string_view(input_).substr(taken_));
    if (state == State::kError) co_return Fail(ErrorCode::kMalformed, std::string(parser_.error()));
    if (state == State::kRequest) {
      taken_ += parser_.consumed();
      offset_ += parser_.consumed();
      co_return Change(parser_.words());
    }
    if (lost_) co_return std::unexpected(*lost_);
    const bool in_time = co_await arrived_.WaitUntil(until);
    if (!in_time) co_return Change();
  }
}

Task<Result<std::uint64_t>> RedisSource::ServerOffset() {
  COT_CO_ASSIGN(Connection asked, co_await Connect());
  COT_CO_ASSIGN(std::string line, co_await asked.Ask({"INFO", "replication"}));
  while (!line.starts_with(kOffsetField)) {
    if (line.starts_with('-')) co_return Fail(ErrorCode::kPermissionDenied, line);
    COT_CO_ASSIGN(line, co_await asked.Line());
  }
  co_return NumberIn(std::string_view(line).substr(kOffsetField.size()));
}

Task<Result<std::vector<std::string>>> RedisSource::Query(std::string commands, std::size_t count) {
  constexpr Duration kTimeout = 60s;
  resilience::Backoff backoff(resilience::kBackgroundRetry);
  for (int tries = 1; tries <= kSourceTriesMax; ++tries) {
    if (tries > 1) co_await runtime::Sleep(world_->executor(), backoff.Next());
    if (!queries_) {
      Result<Connection> made = co_await Connect();
      if (!made) continue;
      queries_ = std::move(*made);
    }
    auto replies = co_await runtime::WithDeadline(
        world_->executor(), queries_->Exchange(commands, count), world_->Now() + kTimeout);
    if (replies && *replies) co_return std::move(*replies);
    queries_.reset();
  }
  co_return Fail(ErrorCode::kConnectionClosed, "The Redis server closed the connection.");
}

Task<Result<RedisSource::Dump>> RedisSource::DumpKeys(std::uint64_t database,
                                                      std::vector<std::string> keys) {
  std::string probe, read;
  AppendRespCommand(probe, {"PEXPIRETIME", keys.front()});  // new in Redis 7
  COT_CO_ASSIGN(const std::vector<std::string> probed, co_await Query(std::move(probe), 1));
  const bool relative = probed.front().starts_with('-');
  AppendRespCommand(read, {"SELECT", std::to_string(database)});
  AppendRespCommand(read, {"MULTI"});
  AppendRespCommand(read, {"INFO", "replication"});
  for (const std::string& key : keys) {
    AppendRespCommand(read, {"DUMP", key});
    AppendRespCommand(read, {relative ? "PTTL" : "PEXPIRETIME", key});
    if (relative) AppendRespCommand(read, {"TIME"});
  }
  AppendRespCommand(read, {"EXEC"});
  const std::size_t count = 4 + keys.size() * (relative ? 3 : 2);
  COT_CO_ASSIGN(const std::vector<std::string> replies, co_await Query(std::move(read), count));
  for (const std::string& reply : replies) {
    if (!reply.starts_with('-')) continue;
    co_return Fail(
        ErrorCode::kPermissionDenied,
        fmt::format("Key '{:.100}' must be read from the Redis server again, which answers: {}",
                    keys.front(), reply.substr(1, reply.size() - 3)));
  }
  co_return ParseDump(SplitArray(replies.back()), keys, relative);
}

}  // namespace coterie::cli
