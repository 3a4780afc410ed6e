#include "door/kafka/connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "door/kafka/protocol/apis.h"
#include "runtime/span.h"
#include "security/tls_stream.h"

namespace coterie::door::kafka {

using runtime::Task;

namespace {
constexpr std::size_t kInputBytes = 4u << 10;
constexpr std::size_t kLengthBytes = 4;
constexpr std::size_t kKeyBytes = 2;
constexpr std::size_t kHeadBytes = 8;  // key, version, correlation
/// A produced batch is also in a log entry and, if it is small, in the engine's write batch.
constexpr std::size_t kProduceCopies = 3;
/// Other requests are mostly arrays, whose parsed elements and responses are larger than their
/// bytes.
constexpr std::size_t kRequestCopies = 8;
/// Clients give up on a request after about so long.
constexpr Duration kAdmissionTimeout = 30s;
constexpr std::size_t kBareBytesMax = 64u << 10;
constexpr std::size_t kMiB = 1u << 20;
/// A larger response is written in steps, each with its own timeout.
constexpr std::size_t kSendStepBytes = 4 * kMiB;
}  // namespace

struct Connection::Request {
  explicit Request(Connection& connection) : call{connection.door_, connection.client_} {}

  std::int16_t key = 0;
  std::int32_t correlation = 0;
  bool bare = false;
  Call call;
  Instant arrived{};
  runtime::Waits waits;
  std::optional<BufferChain> answer{};
  bool answered = false;
};

Connection::Connection(DoorState& door, std::unique_ptr<runtime::Stream> stream)
    : door_(door),
      stream_(std::move(stream)),
      client_(door.world.executor()),
      input_(kInputBytes),
      answered_(door.world.executor()),
      end_told_(door.world.executor()),
      idle_(*this),
      reading_(*this),
      answering_(*this) {
  const runtime::Address peer = stream_->peer();
  client_.number = ++*door_.options.last_client;
  client_.address = runtime::ToText(peer);
  client_.host = peer.host;
  client_.certificate = security::PeerNameOf(*stream_);
  client_.encrypted = stream_->encrypted();
}

Connection::~Connection() = default;

Task<void> Connection::Run() {
  serving_.Spawn(ReadRequests());
  while (!ended_) co_await end_told_.Wait();
  serving_.Cancel();
  stream_->Close();
}

void Connection::End() {
  ended_ = true;
  end_told_.NotifyAll();
}

void Connection::Drain() {
  draining_ = true;
  if (OnlyWaits()) End();
}

bool Connection::OnlyWaits() const {
  return std::ranges::all_of(requests_, [](const auto& request) {
    return !request->answered && request->call.IsWaiting();
  });
}

// ---- requests

Task<void> Connection::ReadRequests() {
  while (!draining_) {
    std::unique_ptr<Request> request = co_await ReadRequest();
    if (request == nullptr) break;
    const bool produces = !request->bare && Api(request->key) == Api::kProduce;
    const auto may_begin = [&] {
      if (requests_.empty()) return true;
      return produces && Api(requests_.back()->key) == Api::kProduce &&
             requests_.size() < door_.options.limits.produces_max;
    };
    while (!may_begin()) co_await answered_.Wait();
    if (const Instant now = door_.world.Now(); client_.muted_until > now) {
      request->call.waited = true;
      co_await runtime::Sleep(door_.world.executor(), client_.muted_until - now);
    }
    if (produces) request->call.place = client_.produces.Enter();
    requests_.push_back(std::move(request));
    serving_.Spawn(Serve(requests_.back().get()));
  }
  while (!OnlyWaits()) co_await answered_.Wait();
  End();
}

void Connection::AwaitNext() {
  door_.world.executor().Arm(idle_, door_.world.Now() + door_.options.limits.idle_max);
}

Task<bool> Connection::Fill(std::size_t bytes) {
  while (end_ - begin_ < bytes) {
    if (begin_ > 0) {
      std::memmove(input_.data(), input_.data() + begin_, end_ - begin_);
      end_ -= std::exchange(begin_, 0);
    }
    const auto got = co_await stream_->Read(std::span(input_).subspan(end_));
    if (!got || *got == 0) co_return false;
    end_ += *got;
  }
  co_return true;
}

Task<std::unique_ptr<Connection::Request>> Connection::ReadRequest() {
  const KafkaDoorLimits& limits = door_.options.limits;
  auto request = std::make_unique<Request>(*this);
  AwaitNext();
  const bool begun = co_await Fill(kLengthBytes);
  if (!begun) co_return nullptr;
  door_.world.executor().Disarm(idle_);
  door_.world.executor().Arm(reading_, door_.world.Now() + limits.request_patience);
  request->bare = client_.sasl.bare;
  if (!request->bare) {
    const bool keyed = co_await Fill(kLengthBytes + kKeyBytes);
    if (!keyed) co_return nullptr;
  }
  std::int32_t length = 0;
  std::int16_t key = 0;
  Reader head({input_.data() + begin_, end_ - begin_});
  head.Take(length);
  head.Take(key);
  begin_ += kLengthBytes;
  std::size_t most = kBareBytesMax;
  if (!request->bare)
    most = Api(key) == Api::kProduce ? limits.produce_bytes_max : limits.request_bytes_max;
  if (length < 0 || static_cast<std::size_t>(length) > most) co_return nullptr;
  const auto size = static_cast<std::size_t>(length);
  const std::size_t memory = size * (Api(key) == Api::kProduce ? kProduceCopies : kRequestCopies);
  if (!request->call.input.TryAdmit(memory)) {
    // Kafka has no error for a request that was not read. Clients retry on a new connection.
    const Status admitted =
        co_await request->call.input.Admit(memory, door_.world.Now() + kAdmissionTimeout);
    if (!admitted) co_return nullptr;
    door_.world.executor().Arm(reading_, door_.world.Now() + limits.request_patience);
  }
  // Not touched before it is read into: nobody takes memory by a length alone.
  MutableBuffer bytes(size);
  bytes.Append({input_.data() + begin_, std::min(size, end_ - begin_)});
  begin_ += bytes.size();
  std::optional<runtime::ClientWait> stalled;
  if (bytes.size() < size) stalled.emplace(request->call.account, size, [this] { End(); });
  while (bytes.size() < size) {
    const auto more = co_await stream_->Read(bytes.spare().first(size - bytes.size()));
    if (!more || *more == 0) co_return nullptr;
    bytes.Commit(*more);
  }
  request->call.bytes = bytes.Freeze();
  door_.world.executor().Disarm(reading_);
  if (!request->bare && !ReadHead(*request)) co_return nullptr;
  request->arrived = door_.world.Now();
  co_return request;
}

bool Connection::ReadHead(Request& request) const {
  Reader head(request.call.bytes.view());
  std::int16_t version = 0;
  head.Take(request.key);
  head.Take(version);
  head.Take(request.correlation);
  request.call.version = version;
  return head.ok();
}

// ---- answers

Task<void> Connection::Serve(Request* request) {
  // As at Kafka's connection limits, the connection is closed. An authentication error is fatal to
  // clients.
  runtime::Span span;
  // Each batch of a Produce request has its own span, whose parent is in its records.
  if (door_.world.tracer().enabled() && !request->bare && Api(request->key) != Api::kProduce) {
    span.StartRequest(door_.world, request->waits, "kafka", std::nullopt, request->arrived);
    if (const ApiInfo* const api = FindApi(request->key)) span.SetOperation(api->name);
  }
  if (request->call.CountConnection()) {
    const std::string_view bytes = request->call.bytes;
    Task<std::optional<BufferChain>> answer =
        request->bare
            ? AnswerBare(&request->call, bytes)
            : Answer(&request->call, request->key, request->correlation, bytes.substr(kHeadBytes));
    answer.WorkFor(&request->waits);
    request->answer = co_await std::move(answer);
    if (!request->call.CountConnection()) request->answer.reset();  // it may just have logged in
  }
  request->answered = true;
  Record(*request);
  span.End();
  if (!writing_) co_await WriteAnswers();
}

Task<void> Connection::WriteAnswers() {
  writing_ = true;
  while (!requests_.empty() && requests_.front()->answered) {
    Request& request = *requests_.front();
    if (!request.answer) co_return End();
    const std::size_t bytes = request.answer->size();
    request.call.bytes = {};
    request.call.input.Resize(0);
    request.call.held.Resize(bytes);
    std::optional<runtime::ClientWait> stalled;
    if (bytes > kInputBytes) stalled.emplace(request.call.account, bytes, [this] { End(); });
    const bool sent = co_await Send(std::move(*request.answer));
    if (!sent) co_return End();
    const bool last = request.call.closes;
    requests_.pop_front();
    answered_.NotifyAll();
    if (last || (draining_ && requests_.empty())) co_return End();
  }
  writing_ = false;
}

Task<bool> Connection::Send(BufferChain answer) {
  const std::size_t size = answer.size();
  for (std::size_t at = 0; at < size; at += kSendStepBytes) {
    BufferChain step;
    if (size <= kSendStepBytes) {
      std::swap(step, answer);
    } else {
      step.Append(answer, at, kSendStepBytes);
    }
    const auto patience =
        door_.options.limits.answer_patience * (1 + static_cast<int>(step.size() / kMiB));
    door_.world.executor().Arm(answering_, door_.world.Now() + patience);
    const Status written = co_await stream_->WriteChain(std::move(step));
    if (!written) co_return false;
  }
  door_.world.executor().Disarm(answering_);
  co_return true;
}

void Connection::Record(Request& request) {
  const ApiInfo* const api = FindApi(request.key);
  if (api == nullptr || request.bare) return;
  runtime::World& world = door_.world;
  // What waits for others is no work.
  const Duration took = request.call.waited ? Duration::zero() : world.Now() - request.arrived;
  door_.DurationOf(*api).Observe(took);
  if (!world.slow().IsSlow(took)) return;
  request.waits.Begin(runtime::Waits::For::kNothing, world.Now());
  runtime::SlowOperation slow;
  slow.door = "kafka";
  slow.verb = api->name;
  slow.words.emplace_back(api->name);
  slow.took = took;
  slow.waits = request.waits;
  slow.outcome = request.answer ? "OK" : "closed";
  slow.client = client_.address;
  world.slow().Note(std::move(slow));
}

}  // namespace coterie::door::kafka
