#include "security/credentials.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "runtime/disk.h"
#include "security/begun_stream.h"
#include "security/context.h"
#include "security/mutants.h"
#include "security/tls_stream.h"

namespace coterie::security {

using runtime::Stream;
using runtime::Task;

namespace {

constexpr std::size_t kFileBytesMax = 256u << 10;
constexpr char kHandshakeRecord = 0x16;  // [RFC 8446 §5.1]
// So long a refused one may take to read why.
constexpr Duration kLastWords = 1s;
constexpr std::size_t kLastBytesMax = 64u << 10;
// A certificate is to be replaced in the last fifth of its time, and in its last two weeks at most.
constexpr std::int64_t kLastPart = 5;
constexpr std::int64_t kLastSeconds = 14 * 86'400;
constexpr std::string_view kFilesSubject = "files";

/// Closes a stream when its time is up.
class Limit final : public runtime::Timer {
 public:
  Limit(runtime::World& world, std::unique_ptr<Stream>& stream, Instant at) : stream_(stream) {
    world.executor().Arm(*this, at);
  }
  void Fire() override {
    fired_ = true;
    stream_->Close();
  }
  bool fired() const { return fired_; }

 private:
  std::unique_ptr<Stream>& stream_;
  bool fired_ = false;
};

std::unexpected<Error> Late() {
  return Fail(ErrorCode::kTimedOut, "It did not agree on a secure connection in time.");
}

/// Closing with unread input would take back what the other side was told last.
Task<void> LetRead(Stream* stream) {
  stream->ShutdownWrite();
  std::array<char, 1024> ignored;
  for (std::size_t taken = 0; taken < kLastBytesMax;) {
    const Result<std::size_t> got = co_await stream->Read(ignored);
    if (!got || *got == 0) co_return;
    taken += *got;
  }
}

std::unexpected<Error> AuthenticationIsOff() {
  return Fail(ErrorCode::kPermissionDenied,
              "A client certificate is required until authentication is enabled. Use one to run "
              "`coterie user add root` and `coterie auth enable`.");
}

/// The connection of a client without a certificate. Once authentication is disabled, its next
/// request would run with full access, so the connection ends instead.
class AnonymousStream final : public runtime::MovableStream {
 public:
  AnonymousStream(std::unique_ptr<Stream> inner, std::function<bool()> allowed)
      : inner_(std::move(inner)), allowed_(std::move(allowed)) {}
  Task<Result<std::size_t>> Read(std::span<char> into) override {
    return ReadIfAllowed(inner_->Read(into), allowed_);
  }
  Task<Status> Write(std::string data) override { return inner_->Write(std::move(data)); }
  Task<Status> WriteChain(BufferChain data) override { return inner_->WriteChain(std::move(data)); }
  void ShutdownWrite() override { inner_->ShutdownWrite(); }
  void Close() override { inner_->Close(); }
  runtime::Address peer() const override { return inner_->peer(); }
  bool encrypted() const override { return inner_->encrypted(); }
  std::unique_ptr<runtime::MovingStream> Depart() override {
    return runtime::WrapOnArrival(
        runtime::DepartInner(*inner_),
        [allowed = allowed_](std::unique_ptr<Stream> inner, runtime::World&) {
          return std::make_unique<AnonymousStream>(std::move(inner), allowed);
        });
  }

 private:
  // Static, because a stream may be destroyed while a read waits.
  static Task<Result<std::size_t>> ReadIfAllowed(Task<Result<std::size_t>> read,
                                                 std::function<bool()> allowed) {
    Result<std::size_t> got = co_await std::move(read);
    if (got && *got > 0 && !allowed()) co_return AuthenticationIsOff();
    co_return got;
  }

  const std::unique_ptr<Stream> inner_;
  const std::function<bool()> allowed_;
};

}  // namespace

Credentials::Credentials(runtime::World& world, Config config, Role role)
    : world_(world),
      config_(std::move(config)),
      role_(role),
      greetings_(world.executor()),
      told_(world.metrics().AddSource([this](MetricSamples& out) {
        out.Add(Metric::kCertificateLeft, static_cast<double>(own_.until_s - NowSeconds()));
      })) {}

Task<Result<std::shared_ptr<Credentials>>> Credentials::Load(runtime::World* world, Config config,
                                                             Role role) {
  std::shared_ptr<Credentials> loaded(new Credentials(*world, std::move(config), role));
  COT_CO_TRY(co_await loaded->Look());
  co_return loaded;
}

Result<std::shared_ptr<Credentials>> Credentials::ForServices(runtime::World& world,
                                                              const std::string& authorities) {
  std::shared_ptr<Credentials> made(new Credentials(world, {}, Role::kClient));
  COT_ASSIGN(made->context_, MakeServiceContext(authorities));
  return made;
}

Task<Result<std::string>> Credentials::File(std::string name) {
  const std::string path = config_.certs + "/" + name;
  Result<std::string> read = co_await runtime::ReadFile(world_.disk(), path, kFileBytesMax);
  if (read) co_return std::move(*read);
  co_return Fail(
      ErrorCode::kInvalidConfig,
      fmt::format("Cannot read {} ({}). `coterie cert issue` creates a directory with ca.crt, "
                  "tls.crt and tls.key.",
                  path, InfoOf(read.error().code).cause));
}

Task<Status> Credentials::Look() {
  Files files;
  COT_CO_ASSIGN(files.authority, co_await File("ca.crt"));
  Result<std::string> certificate = co_await File("tls.crt");
  if (!certificate && role_ == Role::kClient) {
    const Result<bool> exists = co_await world_.disk().Exists(config_.certs + "/tls.crt");
    if (exists && !*exists) {  // a client that logs in with a password
      COT_CO_ASSIGN(context_, MakeAnonymousContext(files.authority));
      co_return Ok();
    }
  }
  COT_CO_ASSIGN(files.certificate, std::move(certificate));
  COT_CO_ASSIGN(files.key, co_await File("tls.key"));
  if (files == files_ || (context_ != nullptr && COT_SECURITY_MUTANT(kNeverAnew))) co_return Ok();
  co_return Use(std::move(files));
}

Status Credentials::Use(Files files) {
  const auto bad = [this](std::string_view file, std::string_view why) {
    return Fail(ErrorCode::kInvalidConfig, fmt::format("{}/{}: {}", config_.certs, file, why));
  };
  const Result<Certificate> own = ReadCertificate(files.certificate);
  if (!own) return bad("tls.crt", own.error().message);
  if (role_ == Role::kNode && own->role != Role::kNode) {
    return bad("tls.crt",
               fmt::format(
                   "it is the {} certificate '{}', but a node certificate is needed: `coterie cert "
                   "issue NAME`.",
                   NameOf(own->role), own->name));
  }
  if (own->until_s <= NowSeconds()) {
    return bad("tls.crt", fmt::format("it has expired on {}.", DateText(own->until_s)));
  }
  Result<Context> context = MakeContext(files.authority, files.certificate, files.key);
  if (!context) {
    return Fail(ErrorCode::kInvalidConfig,
                fmt::format("{}: {}", config_.certs, context.error().message));
  }
  if (context_ != nullptr) {
    world_.log().Info("security", "from now on '{}' is shown, valid until {}", own->name,
                      DateText(own->until_s));
  }
  context_ = std::move(*context);
  files_ = std::move(files);
  own_ = *own;
  return Ok();
}

Task<void> Credentials::Follow() {
  for (int failed = 0;;) {
    JudgeDate();
    co_await runtime::Sleep(world_.executor(), kLook);
    const Status looked = co_await Look();
    failed = looked ? 0 : failed + 1;
    // Files that are replaced one after the other do not fit together for a moment.
    if (failed == 0) world_.Clear(ConditionKind::kCertificate, kFilesSubject);
    if (failed > 1) {
      world_.Raise(ConditionKind::kCertificate, kFilesSubject, looked.error().message);
    }
  }
}

void Credentials::JudgeDate() {
  const std::int64_t left = own_.until_s - NowSeconds();
  if (left > std::min((own_.until_s - own_.from_s) / kLastPart, kLastSeconds)) {
    world_.Clear(ConditionKind::kCertificate);
    return;
  }
  world_.Raise(ConditionKind::kCertificate, {},
               fmt::format("'{}' {} on {}.", own_.name, left > 0 ? "expires" : "has expired",
                           DateText(own_.until_s)));
}

std::int64_t Credentials::NowSeconds() {
  const WallInterval wall = world_.WallNow();
  return (wall.earliest_ns / 2 + wall.latest_ns / 2) / 1'000'000'000;
}

Task<Result<bool>> Credentials::Accept(std::unique_ptr<Stream>* stream, Entrance at,
                                       Instant deadline) {
  Limit limit(world_, *stream, deadline);
  // Nothing is spent on those who say nothing.
  std::array<char, 512> begin;
  const Result<std::size_t> got = co_await (*stream)->Read(begin);
  if (limit.fired()) co_return Late();
  if (!got) co_return std::unexpected(got.error());
  if (*got == 0) co_return Fail(ErrorCode::kConnectionClosed);
  const runtime::Address who = (*stream)->peer();
  if (begin[0] != kHandshakeRecord) {
    *stream = std::make_unique<BegunStream>(std::string(begin.data(), *got), std::move(*stream));
    if (optional() || COT_SECURITY_MUTANT(kPlainIsTaken)) co_return false;
    const Error why{ErrorCode::kNeedsTls, Outcome::kNotApplied, {}};
    NoteRefusal(at.name, who, why);
    co_return std::unexpected(why);
  }
  co_await Turn();
  if (limit.fired()) co_return Late();
  runtime::Newcomers::One handshake(handshakes_, *stream);
  if (at.nodes) handshake.Leave();
  if (handshakes_.size() > kHandshakesMax) handshakes_.SendOldestAway();
  const bool limited = std::ranges::count(limited_entrances_, at.name) != 0;
  Demand demand = at.nodes ? Demand::kRequired : config_.client_certificates;
  // The operator who enables authentication needs a way in.
  if (limited && demand == Demand::kNone && !anonymous_allowed_()) demand = Demand::kOptional;
  auto session = std::make_unique<Session>(context_, Terms{.side = Terms::Side::kAccepts,
                                                           .certificate = demand,
                                                           .node = at.nodes,
                                                           .protocols = at.protocols,
                                                           .now_s = NowSeconds(),
                                                           .revoked = revoked_});
  std::copy_n(begin.begin(), *got, session->room().begin());
  session->Arrived(*got);
  const Status agreed = co_await TlsStream::Secure(&world_, stream, std::move(session),
                                                   at.pooled ? pool_.get() : nullptr);
  handshake.Leave();
  if (agreed && limited && PeerNameOf(**stream).empty()) co_return AdmitAnonymous(stream, at.name);
  if (agreed) co_return true;
  if (limit.fired()) co_return Late();
  // Who only hangs up has not been refused.
  if (agreed.error().code == ErrorCode::kConnectionClosed)
    co_return std::unexpected(agreed.error());
  NoteRefusal(at.name, who, agreed.error());
  world_.executor().Arm(limit, std::min(deadline, world_.Now() + kLastWords));
  co_await LetRead(stream->get());
  co_return std::unexpected(agreed.error());
}

Result<bool> Credentials::AdmitAnonymous(std::unique_ptr<Stream>* stream,
                                         std::string_view entrance) {
  if (!anonymous_allowed_()) {
    NoteRefusal(entrance, (*stream)->peer(), AuthenticationIsOff().error());
    return AuthenticationIsOff();
  }
  *stream = std::make_unique<AnonymousStream>(std::move(*stream), anonymous_allowed_);
  return true;
}

Task<Status> Credentials::Connected(std::unique_ptr<Stream>* stream, std::string_view protocols,
                                    Instant deadline, std::string host) {
  Limit limit(world_, *stream, deadline);
  auto session = std::make_unique<Session>(context_, Terms{.side = Terms::Side::kConnects,
                                                           .node = host.empty(),
                                                           .protocols = protocols,
                                                           .now_s = NowSeconds(),
                                                           .revoked = revoked_,
                                                           .host = host});
  Status agreed = co_await TlsStream::Secure(&world_, stream, std::move(session));
  if (limit.fired()) co_return Late();
  co_return agreed;
}

void Credentials::NoteRefusal(std::string_view entrance, const runtime::Address& who,
                              const Error& why) {
  world_.metrics().counter(Metric::kTlsRefused, {entrance}).Add();
  if (refused_) refused_(entrance, who, why);
  const auto more = refusals_.Admit(world_.Now(), fmt::format("{} {}", entrance, Describe(why)));
  if (!more) return;
  world_.log().Warn("security", "{} refused {}: {}{}", entrance, ToText(who), Describe(why), *more);
}

Task<Result<std::unique_ptr<Stream>>> Connect(runtime::World* world, runtime::Address to,
                                              Duration timeout, Credentials* credentials,
                                              std::string_view protocols, std::string host) {
  const Instant deadline = world->Now() + timeout;
  Result<std::unique_ptr<Stream>> stream = co_await world->network().Connect(to, timeout);
  if (!stream || credentials == nullptr) co_return stream;
  Status secured = co_await credentials->Connected(&*stream, protocols, deadline, std::move(host));
  if (!secured) {
    secured.error().message = fmt::format("{}: {}", ToText(to), secured.error().message);
    co_return std::unexpected(std::move(secured.error()));
  }
  co_return stream;
}

}  // namespace coterie::security
