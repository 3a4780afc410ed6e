#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/log_throttle.h"
#include "base/status.h"
#include "runtime/network.h"
#include "runtime/newcomers.h"
#include "runtime/one_by_one.h"
#include "runtime/world.h"
#include "security/authority.h"
#include "security/config.h"
#include "security/session.h"

namespace coterie::security {

class HandshakePool;

/// What a process shows to others and whom it believes, from the files in `Config::certs`. They are
/// looked at again while it runs: who connects from then on meets the new ones, and the connections
/// that there are stay.
class Credentials {
 public:
  /// Where somebody comes in.
  struct Entrance {
    std::string_view name;            ///< a door's, or "peers": for the log and the figures
    bool nodes = false;               ///< for nodes alone: they need a node's certificate
    std::string_view protocols = {};  ///< as Terms::protocols
    bool pooled = false;              ///< handshakes may run on other reactors
  };

  /// Clients' handshakes under way, at all entrances together: each holds some 70 KiB. Of more, the
  /// one that began first is closed. Nodes' are not among them, so that no client displaces one;
  /// the transport bounds those.
  static constexpr std::size_t kHandshakesMax = 1024;

  /// Reads the files. `role` is what the certificate must at least entitle to; a client may have
  /// none. Error kInvalidConfig, which names the file and what is wrong with it.
  static runtime::Task<Result<std::shared_ptr<Credentials>>> Load(runtime::World* world,
                                                                  Config config, Role role);
  /// For services that are not this cluster's: nothing is shown to them, and they are believed as
  /// MakeServiceContext says, by their hosts' names. Blocks. Error kInvalidConfig.
  static Result<std::shared_ptr<Credentials>> ForServices(runtime::World& world,
                                                          const std::string& authorities);
  Credentials(const Credentials&) = delete;

  /// Finds out who has connected. `*stream` stays its caller's, and closing it ends that; it is the
  /// encrypted one when it answers true. False: plain text, which is taken (Demand::kOptional).
  /// Errors: kNeedsTls: plain text, to be told so on `*stream`, from which nothing is missing;
  /// kUntrusted, kMalformed, kTimedOut, and kConnectionClosed if it has gone without a word.
  runtime::Task<Result<bool>> Accept(std::unique_ptr<runtime::Stream>* stream, Entrance at,
                                     Instant deadline);
  /// Hellos are answered one by one, with all other work in between: each takes 0.2 ms of the
  /// reactor, or 3 ms and more on a curve that the other side may choose. Who accepts connections
  /// awaits this after each, so that a crowd waits in the system's backlog and displaces nobody.
  runtime::OneByOne::Awaiter Turn() { return greetings_.Turn(); }
  /// As Accept, for who has connected to a node; or to a service on `host`, if that is not "",
  /// whose certificate must be of that name. Errors: the same but kNeedsTls.
  runtime::Task<Status> Connected(std::unique_ptr<runtime::Stream>* stream,
                                  std::string_view protocols, Instant deadline,
                                  std::string host = {});

  /// Has `told` called of everybody who is refused: where, and why. One; it outlives this.
  using Refused =
      std::function<void(std::string_view entrance, const runtime::Address& who, const Error& why)>;
  void OnRefused(Refused told) { refused_ = std::move(told); }

  /// At `entrances`, a client without a certificate is served only while `allowed` returns true:
  /// Accept fails with kPermissionDenied, to be reported on the encrypted stream, and an open
  /// connection ends with its next request. `allowed` must stay callable while they are open,
  /// on any reactor.
  void LimitAnonymous(std::vector<std::string> entrances, std::function<bool()> allowed) {
    limited_entrances_ = std::move(entrances);
    anonymous_allowed_ = std::move(allowed);
  }

  /// Accept uses `pool` at entrances that are `pooled`. At most once.
  void SetHandshakePool(std::shared_ptr<HandshakePool> pool) { pool_ = std::move(pool); }

  /// These are void from now on, also where they are in use.
  void Revoke(Revocations::All all) { revoked_->Set(std::move(all)); }

  /// Looks at the files every kLook, and at the date; conditions `certificate` say what is wrong.
  runtime::Task<void> Follow();
  static constexpr Duration kLook = std::chrono::seconds(2);

  bool optional() const { return config_.tls == Demand::kOptional; }
  /// The certificate in use.
  const Certificate& own() const { return own_; }

 private:
  struct Files {
    std::string authority;
    std::string certificate;
    std::string key;
    friend bool operator==(const Files&, const Files&) = default;
  };
  Credentials(runtime::World& world, Config config, Role role);

  runtime::Task<Status> Look();
  runtime::Task<Result<std::string>> File(std::string name);
  Status Use(Files files);
  Result<bool> AdmitAnonymous(std::unique_ptr<runtime::Stream>* stream, std::string_view entrance);
  void JudgeDate();
  void NoteRefusal(std::string_view entrance, const runtime::Address& who, const Error& why);
  std::int64_t NowSeconds();

  runtime::World& world_;
  const Config config_;
  const Role role_;
  const std::shared_ptr<Revocations> revoked_ = std::make_shared<Revocations>();
  Files files_;
  Context context_;
  Certificate own_;
  Refused refused_;
  LogThrottle refusals_;
  runtime::Newcomers handshakes_;
  runtime::OneByOne greetings_;
  std::shared_ptr<HandshakePool> pool_;
  const std::shared_ptr<const Metrics::Source> told_;
  std::vector<std::string> limited_entrances_;
  std::function<bool()> anonymous_allowed_;
};

/// Network::Connect, and TLS with `credentials`; nullptr: plain text. Both within `timeout`. `host`
/// and errors: as Credentials::Connected; and those of Network::Connect.
runtime::Task<Result<std::unique_ptr<runtime::Stream>>> Connect(
    runtime::World* world, runtime::Address to, Duration timeout, Credentials* credentials,
    std::string_view protocols = {}, std::string host = {});

}  // namespace coterie::security
