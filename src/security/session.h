#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "security/config.h"
#include "security/revocations.h"

struct ssl_ctx_st;
struct ssl_st;
struct x509_store_ctx_st;

namespace coterie::security {

/// What connections are made with: own certificate and key, and the authority that is believed.
/// Connections keep theirs when there is a newer one.
using Context = std::shared_ptr<ssl_ctx_st>;

/// What one side of a connection is, and asks of the other.
struct Terms {
  enum class Side : std::uint8_t { kAccepts, kConnects };
  Side side = Side::kAccepts;
  Demand certificate = Demand::kRequired;  ///< kOptional: if there is one, it must be good
  bool node = false;                       ///< and that certificate must be a node's
  /// What may be spoken, as ALPN writes it: each name after its length [RFC 7301 §3.1]. The
  /// accepting side's first that the other knows, too; none in common: nothing is agreed on.
  std::string_view protocols = {};
  std::int64_t now_s = 0;  ///< certificates are valid at that date, in seconds since the epoch
  std::shared_ptr<const Revocations> revoked = nullptr;  ///< null: none are
  /// Whom this side has connected to, a machine's name or its address: the certificate must be its.
  /// "": it may be anybody's.
  std::string host = {};
};

/// One side of one TLS connection as a codec: bytes in, bytes out, no I/O. TLS 1.3, and 1.2 for
/// clients that know nothing newer; no renegotiation, no resumption: who is at the other end is
/// judged at every connection.
class Session {
 public:
  enum class Step : std::uint8_t {
    kDone,
    kNeedsInput,  ///< nothing more before the other side's next bytes
    kEnded,       ///< the other side has said that it sends no more
    kFailed,      ///< for good: failure() has the reason, and the output tells the other side
  };

  /// Once for a new context, which sessions on any thread then only read.
  static void Prepare(const Context& context);
  Session(const Context& context, const Terms& terms);
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  /// Agrees on keys, and on who both sides are. Until it is kDone nothing else is called.
  Step Handshake();
  /// Decrypts into `into` as much as is there; kDone: `*count` bytes, at least one.
  Step Read(std::span<char> into, std::size_t* count);
  /// Encrypts all of `data`. kNeedsInput is rare: a message about keys has arrived in part. The
  /// next call must then be the same.
  Step Write(std::string_view data);
  /// Says that this side sends no more.
  void EndOutput();

  /// Where the next bytes of the other side are to be put, and how many were.
  std::span<char> room();
  void Arrived(std::size_t count);
  /// The connection has ended, which is a failure unless the other side said so before.
  void InputEnded() { input_ended_ = true; }

  /// What is to be sent.
  std::string TakeOutput();
  std::size_t output_bytes() const { return output_.size(); }

  /// The common name of the other side's certificate; "": it showed none. Once agreed.
  std::string peer_name() const;
  /// Whether the other side's certificate has become void since. Once agreed.
  bool IsRevoked();

  /// Requires: kFailed. kUntrusted; kConnectionClosed: it was merely cut; kMalformed.
  const Error& failure() const { return *failure_; }

 private:
  struct Wire;  // OpenSSL's way to the bytes
  static int Judge(int good, x509_store_ctx_st* chain);
  Step StepAfter(int result);

  ssl_st* ssl_;
  const Terms terms_;
  std::vector<char> input_;  // what has arrived and was not read is in [begin_, end_)
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  bool filled_ = false;  // by what arrived last
  bool input_ended_ = false;
  std::string output_;
  std::uint64_t judged_ = 0;  // the revocations' changes() when the other side was judged last
  bool revoked_ = false;
  std::string refusal_;          // why the other side's certificate is not taken
  std::optional<Step> stopped_;  // nothing can be read any more, for that reason
  std::optional<Error> failure_;
};

}  // namespace coterie::security
