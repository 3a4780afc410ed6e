#include "door/cql/connection.h"

#include <algorithm>
#include <utility>

#include "base/knob.h"
#include "base/user_text.h"
#include "base/utf8.h"
#include "door/cql/messages.h"
#include "runtime/span.h"
#include "security/tls_stream.h"

namespace coterie::door::cql {
namespace {

using runtime::Task;

constexpr Knob kReadBytes("cql_read_bytes", 32u << 10, 32);
/// Of a message before the client has logged in.
constexpr std::size_t kGreetingBytesMax = 64u << 10;
// Beyond these the connection is not read until some of its requests end.
constexpr Knob kRunningMax("cql_running_requests", 512, 4);
constexpr Knob kRunningBytesMax("cql_running_bytes", 16u << 20, 1024);
constexpr Knob kUnsentBytesMax("cql_unsent_bytes", 1u << 20, 1024);
/// A request's bytes are in its frame and its decoded values. Those of a write are also in its
/// records, which are reserved with the request, so that a large write waits only once.
constexpr std::size_t kDecodedCopies = 2;
constexpr std::size_t kAdmittedCopies = 6;
constexpr std::size_t kRequestOverhead = 4U << 10;
/// A client that leaves this much unread gets no more events.
constexpr std::size_t kEventBacklogMax = 16u << 20;
constexpr Knob kRequestsPerTurn("cql_requests_per_turn", 64);
constexpr std::size_t kSlowTextBytesMax = 1024;

/// A request that is small stays in a small account.
std::size_t AdmittedBytesOf(std::size_t body_bytes) {
  const std::size_t all = kRequestOverhead + (kAdmittedCopies * body_bytes);
  const bool small =
      kRequestOverhead + (kDecodedCopies * body_bytes) <= runtime::kSmallAccountBytes;
  return small ? std::min(all, runtime::kSmallAccountBytes) : all;
}

CqlError Overloaded(const Error& error) {
  return {.code = Code::kOverloaded, .message = error.message};
}

}  // namespace

Connection::Connection(CqlDoor& door, std::unique_ptr<runtime::Stream> stream,
                       std::optional<CqlError> refusal)
    : door_(door),
      world_(door.engine().world()),
      number_(++door.connections_),
      stream_(std::move(stream)),
      refusal_(std::move(refusal)),
      out_(world_, *stream_),
      session_(door.engine(), runtime::ToText(stream_->peer())),
      finished_(world_.executor()) {
  out_.ChargeTo(runtime::MemoryAccount(world_, runtime::MemoryConsumer::kCql));
}

Connection::~Connection() { door_.registered_.erase(number_); }

void Connection::Send(std::int16_t stream, CqlResult<Envelope> response) {
  if (out_.broken()) return;
  if (!response) {
    const std::string code = fmt::format("{:#06x}", static_cast<int>(response.error().code));
    world_.metrics().counter(Metric::kRequestErrors, {"cql", code}).Add();
    response = EncodeError(response.error(), framing_.version());
  }
  response->stream = stream;
  framing_.Append(out_.bytes(), *response);
  out_.Release();
}

void Connection::Notify(std::string_view type, const Envelope& event) {
  if (!events_.contains(type)) return;
  // Closing makes a driver log in again. Without events it would keep an old schema unawares.
  if (!session_.CheckLogin()) return Close();
  if (out_.unsent() < kEventBacklogMax) Send(event.stream, event);
}

CqlStatus Connection::StartUp(const Envelope& request) {
  COT_ASSIGN(auto options, DecodeStartup(request));
  if (!options["CQL_VERSION"].starts_with("3") && !options["CQL_VERSION"].starts_with("4")) {
    return Refuse(Code::kProtocol, "STARTUP needs a CQL_VERSION of 3");
  }
  const std::string name = user_text::Lowercase(options["COMPRESSION"]);
  const bool snappy = name == "snappy" && framing_.version() < 5;
  if (!name.empty() && name != "lz4" && !snappy) {
    return Refuse(Code::kProtocol, "Compression '{}' is not supported in protocol version {}", name,
                  framing_.version());
  }
  node::AccessControl* const access = door_.engine().host().access;
  std::optional<node::Identity> identity;
  const bool asks = access != nullptr && access->on();
  if (asks) identity = access->ByCertificate(security::PeerNameOf(*stream_));
  if (identity && !access->RedisRulesOf(*identity).empty()) identity.reset();
  if (identity) COT_TRY(session_.LogIn(*identity));
  phase_ = asks && !identity ? Phase::kAuthenticating : Phase::kReady;
  Envelope response{.opcode = phase_ == Phase::kReady ? Opcode::kReady : Opcode::kAuthenticate};
  if (phase_ != Phase::kReady)
    AppendString(response.body, "org.apache.cassandra.auth.PasswordAuthenticator");
  Send(request.stream, std::move(response));
  framing_.Start(name.empty() ? Compression::kNone
                 : snappy     ? Compression::kSnappy
                              : Compression::kLz4);
  return {};
}

Task<CqlResult<Envelope>> Connection::Authenticate(const Envelope* request) {
  COT_CO_ASSIGN(auto credentials, DecodeCredentials(*request));
  node::AccessControl& access = *door_.engine().host().access;
  const node::Origin origin{"cql", runtime::ToText(stream_->peer())};
  Result<node::Identity> identity =
      co_await access.LogIn(credentials.first, std::move(credentials.second), origin);
  if (!identity && identity.error().code == ErrorCode::kOverloaded)
    co_return Refuse(Code::kOverloaded, "{}", Describe(identity.error()));
  if (!identity)
    co_return Refuse(Code::kAuthentication, "Provided username {} and/or password are incorrect",
                     credentials.first);
  if (!access.RedisRulesOf(*identity).empty()) {
    co_return Refuse(Code::kAuthentication,
                     "User {} is restricted by a Redis ACL and can use only the Redis protocol",
                     identity->user);
  }
  COT_CO_TRY(session_.LogIn(std::move(*identity)));
  phase_ = Phase::kReady;
  Envelope response{.opcode = Opcode::kAuthSuccess};
  AppendBytes(response.body, std::nullopt);
  co_return response;
}

CqlResult<Envelope> Connection::Register(const Envelope& request) {
  COT_TRY(session_.CheckLogin());
  COT_ASSIGN(const std::vector<std::string> types, DecodeRegister(request));
  events_.insert(types.begin(), types.end());
  door_.registered_[number_] = this;
  if (door_.watching_.empty()) door_.watching_.Spawn(door_.Watch());
  return Envelope{.opcode = Opcode::kReady};
}

Task<CqlResult<Envelope>> Connection::Execute(Envelope* request,
                                              ::coterie::cql::RequestMemory* memory) {
  const std::uint8_t version = framing_.version();
  if (request->opcode == Opcode::kPrepare) {
    COT_CO_ASSIGN(DecodedPrepare prepare, DecodePrepare(*request, version));
    COT_CO_ASSIGN(
        const auto prepared,
        co_await session_.Prepare(std::move(prepare.text), std::move(prepare.keyspace), memory));
    co_return EncodePrepared(*prepared, version);
  }
  COT_CO_ASSIGN(DecodedRequest decoded, DecodeRequest(*request, version));
  runtime::Waits waits;
  runtime::Span span;
  if (world_.tracer().enabled()) {
    const std::string parent = CustomPayloadOf(*request, runtime::kTraceParentName);
    span.StartRequest(world_, waits, "cql", runtime::ParseTraceParent(parent), world_.Now());
  }
  std::string().swap(request->body);
  decoded.request.options.memory = memory;
  std::optional<::coterie::cql::Trace> trace;
  if ((request->flags & kTracingFlag) != 0)
    decoded.request.options.trace = &trace.emplace(door_.engine());
  const Instant began = world_.Now();
  auto run = session_.Run(&decoded.request);
  if (span) run.WorkFor(&waits);
  CqlResult<::coterie::cql::Response> response = co_await std::move(run);
  const Duration took = world_.Now() - began;
  const auto* const prepared =
      decoded.request.batch ? nullptr : decoded.request.statements.front().prepared.get();
  const std::string_view verb = decoded.request.batch ? "BATCH"
                                : prepared == nullptr ? "other"
                                                      : prepared->verb();
  door_.DurationOf(verb).Observe(took);
  span.SetOperation(verb);
  const std::string outcome =
      response ? "OK" : fmt::format("{:#06x}", static_cast<int>(response.error().code));
  if (!response) span.Fail(outcome);
  // Other statements may hold a password.
  const std::string_view text = prepared == nullptr || verb == "other" ? verb : prepared->text;
  if (world_.slow().IsSlow(took)) {
    runtime::SlowOperation slow{.door = "cql", .verb = std::string(verb)};
    slow.words = {std::string(utf8::Prefix(text, kSlowTextBytesMax))};
    slow.took = took;
    slow.waits = waits;
    slow.outcome = outcome;
    slow.client = runtime::ToText(stream_->peer());
    world_.slow().Note(std::move(slow));
  }
  if (!response) co_return std::unexpected(std::move(response.error()));
  if (trace) {
    const CqlStatus stored = co_await trace->Store(stream_->peer().host, std::string(text));
    if (!stored)
      response->warnings.push_back("The trace was not stored: " + stored.error().message);
    if (!stored) trace.reset();
  }
  Envelope result = EncodeResult(*response, decoded);
  if (trace) {
    result.flags |= kTracingFlag;
    result.body.insert(0, trace->id());
  }
  co_return result;
}

Task<void> Connection::Serve(Envelope request, runtime::Reservation reserved) {
  const std::size_t bytes = request.body.size();
  ++running_;
  running_bytes_ += bytes;
  ::coterie::cql::RequestMemory memory(std::move(reserved), kDecodedCopies * bytes);
  CqlResult<Envelope> response = co_await Execute(&request, &memory);
  Send(request.stream, std::move(response));
  --running_;
  running_bytes_ -= bytes;
  finished_.NotifyAll();
}

bool Connection::TryReserve(const Envelope& request, runtime::Reservation& reserved) {
  const std::size_t bytes = AdmittedBytesOf(request.body.size());
  if (reserved.bytes() == 0) reserved = runtime::Reservation(world_, runtime::MemoryConsumer::kCql);
  return bytes <= reserved.bytes() || reserved.TryAdmit(bytes - reserved.bytes());
}

Task<Status> Connection::Reserve(const Envelope* request, runtime::Reservation* reserved) {
  const std::size_t more = AdmittedBytesOf(request->body.size()) - reserved->bytes();
  // A body that decompression has made large is not counted yet, so it cannot wait.
  if (request->body.size() > runtime::kSmallAccountBytes) {
    if (!reserved->TryGrow(more)) co_return reserved->Refuse();
    co_return Ok();
  }
  co_return co_await reserved->Grow(more, door_.engine().Deadline());
}

Task<void> Connection::AdmitArriving() {
  const std::size_t bytes = framing_.undecided_bytes();
  const runtime::MemoryAccount account(world_, runtime::MemoryConsumer::kCql);
  arriving_ = runtime::Reservation(account);
  const Status admitted =
      co_await arriving_.Admit(AdmittedBytesOf(bytes), door_.engine().Deadline());
  if (!admitted) {
    framing_.RefuseArriving(Overloaded(admitted.error()));
    co_return;
  }
  framing_.AcceptArriving();
  arriving_wait_.emplace(account, bytes, [this] { Close(); });
}

Task<CqlStatus> Connection::Dispatch(Envelope request) {
  arriving_wait_.reset();
  runtime::Reservation reserved = std::move(arriving_);
  if (refusal_) co_return std::unexpected(*refusal_);
  const Opcode opcode = request.opcode;
  const bool is_statement = opcode == Opcode::kQuery || opcode == Opcode::kPrepare ||
                            opcode == Opcode::kExecute || opcode == Opcode::kBatch;
  if (phase_ == Phase::kReady && is_statement && !request.refusal) {
    if (CqlStatus admitted = session_.AdmitRequest(); !admitted) {
      request.refusal = std::move(admitted.error());
    } else if (!TryReserve(request, reserved)) {
      const Status waited = co_await Reserve(&request, &reserved);
      if (!waited) request.refusal = Overloaded(waited.error());
    }
  }
  if (request.refusal) {
    Send(request.stream, std::unexpected(std::move(*request.refusal)));
  } else if (phase_ == Phase::kReady && is_statement) {
    if (draining_) Send(request.stream, Refuse(Code::kOverloaded, "The node is shutting down"));
    if (!draining_) scope_.Spawn(Serve(std::move(request), std::move(reserved)));
  } else if (opcode == Opcode::kOptions) {
    Send(request.stream, EncodeSupported());
  } else if (phase_ == Phase::kNew && opcode == Opcode::kStartup) {
    const CqlStatus started = StartUp(request);
    if (!started) Send(request.stream, std::unexpected(started.error()));
  } else if (phase_ == Phase::kAuthenticating && opcode == Opcode::kAuthResponse) {
    CqlResult<Envelope> response = co_await Authenticate(&request);
    Send(request.stream, std::move(response));
  } else if (phase_ == Phase::kReady && opcode == Opcode::kRegister) {
    Send(request.stream, Register(request));
  } else {
    const auto unexpected =
        Refuse(Code::kProtocol, "Unexpected message with opcode {}", static_cast<int>(opcode));
    if (phase_ == Phase::kNew) co_return unexpected;
    Send(request.stream, unexpected);
  }
  co_return CqlStatus();
}

Task<CqlStatus> Connection::ReadRequests() {
  std::vector<char> buffer(kReadBytes.value());
  for (std::size_t taken = 1;; ++taken) {
    COT_CO_ASSIGN(std::optional<Envelope> request,
                  framing_.Next(phase_ == Phase::kReady ? kBodyBytesMax : kGreetingBytesMax));
    if (request) {
      COT_CO_TRY(co_await Dispatch(std::move(*request)));
      while (running_ >= kRunningMax.value() || running_bytes_ >= kRunningBytesMax.value())
        co_await finished_.Wait();
      if (out_.unsent() > kUnsentBytesMax.value() &&
          !co_await out_.Drained(kUnsentBytesMax.value()))
        co_return CqlStatus();
      if (taken % kRequestsPerTurn.value() == 0) co_await runtime::Yield(world_.executor());
      continue;
    }
    if (framing_.undecided_bytes() > 0) {
      co_await AdmitArriving();
      continue;
    }
    const Result<std::size_t> read = co_await stream_->Read(buffer);
    if (!read || *read == 0) co_return CqlStatus();
    framing_.Feed({buffer.data(), *read});
  }
}

Task<void> Connection::Run() {
  scope_.Spawn(out_.Write());
  const CqlStatus ended = co_await ReadRequests();
  arriving_wait_.reset();
  arriving_ = {};
  if (!ended) Send(framing_.stream(), std::unexpected(ended.error()));
  // A schema change or a transaction is finished even if its client has gone.
  while (running_ > 0) co_await finished_.Wait();
  co_await runtime::WithDeadline(world_.executor(), out_.Drained(0), world_.Now() + 2s);
}

Task<void> Connection::CloseWhenIdle() {
  while (running_ > 0) co_await finished_.Wait();
  co_await out_.Drained(0);
  Close();
}

void Connection::Drain() {
  if (!std::exchange(draining_, true)) scope_.Spawn(CloseWhenIdle());
}

}  // namespace coterie::door::cql
