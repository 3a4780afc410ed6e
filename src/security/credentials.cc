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
      fmt::format("{} is needed and cannot be read ({}). `coterie cert issue` makes a directory "
                  "with all of them.",
                  path, InfoOf(read.error().code).cause));
}

Task<Status> Credentials::Look() {
  Files files;
  COT_CO_ASSIGN(files.authority, co_await File("ca.crt"));
  COT_CO_ASSIGN(files.certificate, co_await File("tls.crt"));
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
    return bad("tls.crt", fmt::format("it is the {}'s '{}', and a node's is needed: `coterie cert "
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
  auto session = std::make_unique<Session>(
      context_, Terms{.side = Terms::Side::kAccepts,
                      .certificate = at.nodes ? Demand::kRequired : config_.client_certificates,
                      .node = at.nodes,
                      .protocols = at.protocols,
                      .now_s = NowSeconds(),
                      .revoked = revoked_});
  std::copy_n(begin.begin(), *got, session->room().begin());
  session->Arrived(*got);
  const Status agreed = co_await TlsStream::Secure(&world_, stream, std::move(session));
  handshake.Leave();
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
