#include "net/http_exchange.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "net/request_record.h"

namespace coterie::net {
namespace {

constexpr std::size_t kExchangeHeadBytesMax = 64u << 10;
constexpr std::size_t kExchangeReadBytes = 16u << 10;
/// Up to this size a body is sent with its head, and one that the handler has not read is skipped.
constexpr std::size_t kSmallBodyBytes = 64u << 10;
constexpr std::size_t kExchangeReservedBytes = 4U << 10;
constexpr Duration kExchangeAdmissionTimeout = 10s;
constexpr Duration kLingerMax = 5s;

runtime::Task<Status> FeedParser(TimedStream* stream, Http1Parser* parser) {
  std::string buffer = UninitializedBuffer(kExchangeReadBytes);
  COT_CO_ASSIGN(const std::size_t read, co_await stream->ReadSome(buffer));
  parser->Feed(std::string_view(buffer).substr(0, read));
  co_return Ok();
}

}  // namespace

QueryParameters ParseQuery(std::string_view query) {
  QueryParameters parameters;
  while (!query.empty()) {
    std::string_view value = text::Cut(query, '&');
    const std::string_view name = text::Cut(value, '=');
    if (!name.empty())
      parameters.try_emplace(text::PercentDecode(name, true), text::PercentDecode(value, true));
  }
  return parameters;
}

std::optional<std::string_view> HttpExchange::Header(std::string_view name) const {
  const auto found = std::ranges::find(head_.headers, name, &Headers::value_type::first);
  return found == head_.headers.end() ? std::nullopt
                                      : std::optional<std::string_view>(found->second);
}

void HttpExchange::AwaitClient(std::optional<runtime::ClientWait>& wait, std::size_t bytes) {
  if (memory_ == nullptr || wait) return;
  wait.emplace(memory_->account, bytes, [this] { stream_.stream().Close(); });
}

runtime::Task<Result<std::size_t>> HttpExchange::Read(std::span<char> into) {
  if (parser_.TakeContinue()) COT_CO_TRY(co_await stream_.Write("HTTP/1.1 100 Continue\r\n\r\n"));
  for (std::optional<runtime::ClientWait> wait;;) {
    const std::expected<std::size_t, int> buffered = parser_.TakeBodyPart(into);
    if (!buffered) co_return Fail(ErrorCode::kMalformed, "the chunks of the request body");
    if (*buffered > 0 || parser_.body_ended()) co_return *buffered;
    AwaitClient(wait, into.size());
    const std::size_t direct = std::min<std::uint64_t>(parser_.body_bytes_ahead(), into.size());
    if (direct >= kExchangeReadBytes) {
      COT_CO_ASSIGN(const std::size_t read, co_await stream_.ReadSome(into.first(direct)));
      parser_.SkipBody(read);
      co_return read;
    }
    COT_CO_TRY(co_await FeedParser(&stream_, &parser_));
  }
}

void HttpExchange::Add(std::string_view name, std::string_view value) {
  response_headers_.append(name).append(": ");
  for (const char c : value)
    response_headers_ += static_cast<unsigned char>(c) < ' ' && c != '\t' ? ' ' : c;
  response_headers_ += "\r\n";
}

runtime::Task<void> HttpExchange::SkipSmallBody() {
  const bool empty = Header("content-length") == "0";
  if (!empty && parser_.TakeContinue()) co_return;
  std::string buffer = UninitializedBuffer(kExchangeReadBytes);
  for (std::size_t skipped = 0; skipped + parser_.body_bytes_ahead() <= kSmallBodyBytes;) {
    const Result<std::size_t> read = co_await Read(buffer);
    if (!read || *read == 0) co_return;
    skipped += *read;
  }
}

runtime::Task<Status> HttpExchange::Begin(int status, std::uint64_t length, std::string first) {
  if (!parser_.body_ended()) co_await SkipSmallBody();
  head_.keep_alive = head_.keep_alive && parser_.body_ended() && head_.minor_version == 1;
  status_ = status;
  const bool bodiless = status == 204 || status == 304;
  if (!bodiless) Add("Content-Length", fmt::to_string(length));
  if (!head_.keep_alive) Add("Connection", "close");
  std::string head =
      fmt::format("HTTP/1.1 {} {}\r\n{}\r\n", status, ReasonOf(status), response_headers_);
  if (bodiless || head_.method == "HEAD") co_return co_await stream_.Write(std::move(head));
  unsent_ = head.size() + length;
  if (first.size() <= kSmallBodyBytes) co_return co_await Write(std::move(head.append(first)));
  COT_CO_TRY(co_await Write(std::move(head)));
  co_return co_await Write(std::move(first));
}

runtime::Task<Status> HttpExchange::Write(std::string bytes) {
  unsent_ -= bytes.size();
  // Bytes that the handler has reserved are not counted twice.
  runtime::Reservation unreserved = ReserveIn(memory_);
  if (memory_ != nullptr) {
    unreserved.Resize(bytes.size() - std::min(bytes.size(), memory_->account.bytes()));
  }
  std::optional<runtime::ClientWait> wait;
  AwaitClient(wait, bytes.size());
  co_return co_await stream_.Write(std::move(bytes));
}

runtime::Task<Status> HttpExchange::Respond(int status, std::string body) {
  const std::size_t length = body.size();
  return Begin(status, length, std::move(body));
}

class StreamingHttpServer::Client final : public Connection {
 public:
  Client(StreamingHttpServer& server, std::unique_ptr<runtime::Stream> stream,
         std::optional<Error> refusal)
      : server_(server),
        address_(ToText(stream->peer())),
        stream_(server.world_.executor(), std::move(stream), kIdleTimeout),
        refusal_(std::move(refusal)),
        memory_(server.world_, server.consumer_) {}

  runtime::Task<void> Run() override {
    runtime::World& world = server_.world_;
    Instant head_due = world.Now() + 2 * kIdleTimeout;
    for (bool open = true; open && !draining_ && world.Now() < head_due;) {
      auto head = parser_.NextHead();
      if (!head) {
        std::ignore =
            co_await stream_.Write(EncodeHttp1Response({.status = head.error()}, false, false));
        break;
      }
      if (*head) {
        open = co_await Serve(std::move(**head));
        head_due = world.Now() + 2 * kIdleTimeout;
        co_await runtime::Yield(world.executor());
      } else if (const Status fed = co_await FeedParser(&stream_, &parser_); !fed) {
        co_return;
      }
    }
    // Closing with unread input would reset the connection, and the client could lose the response.
    stream_.stream().ShutdownWrite();
    stream_.set_timeout(1s);
    std::string buffer = UninitializedBuffer(kSmallBodyBytes);
    for (const Instant until = world.Now() + kLingerMax; world.Now() < until;) {
      if (const auto read = co_await stream_.ReadSome(buffer); !read) break;
      co_await runtime::Yield(world.executor());
    }
  }
  void Drain() override {
    draining_ = true;
    if (!busy_) Close();
  }
  void Close() override { stream_.stream().Close(); }

 private:
  runtime::Task<bool> Serve(Http1Message head) {
    HttpExchange exchange(stream_, parser_, std::move(head), &memory_);
    RequestRecord record;
    record.Arrived(server_.world_.Now());
    record.Started(server_.world_, server_.protocol_, exchange.headers());
    busy_ = true;
    Status admitted;
    if (refusal_) {
      admitted = std::unexpected(*refusal_);
    } else if (!memory_.request.TryAdmit(kExchangeReservedBytes)) {
      admitted = co_await memory_.request.Admit(kExchangeReservedBytes,
                                                server_.world_.Now() + kExchangeAdmissionTimeout);
    }
    auto handled = server_.handler_(&exchange, admitted ? nullptr : &admitted.error());
    if (record.span()) handled.WorkFor(record.waits());
    const std::string_view name = co_await std::move(handled);
    handled = {};
    memory_.request.Resize(0);
    busy_ = false;
    record.EndedHttp(server_.world_, {server_.protocol_, name, address_, exchange.headers()},
                     exchange.status());
    co_return exchange.keeps_connection() && !refusal_;
  }

  StreamingHttpServer& server_;
  const std::string address_;
  TimedStream stream_;
  const std::optional<Error> refusal_;
  RequestMemory memory_;
  Http1Parser parser_{Http1Parser::Role::kServer, kExchangeHeadBytesMax, INT64_MAX};
  bool busy_ = false;
  bool draining_ = false;
};

std::unique_ptr<StreamServer::Connection> StreamingHttpServer::Open(
    std::unique_ptr<runtime::Stream> stream) {
  return std::make_unique<Client>(*this, std::move(stream), std::nullopt);
}

std::unique_ptr<StreamServer::Connection> StreamingHttpServer::Refuse(
    std::unique_ptr<runtime::Stream> stream, const Error& why) {
  return std::make_unique<Client>(*this, std::move(stream), why);
}

}  // namespace coterie::net
