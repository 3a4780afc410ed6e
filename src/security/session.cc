#include "security/session.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "security/explain.h"
#include "security/mutants.h"
#include "security/openssl_internal.h"

namespace coterie::security {
namespace {

constexpr std::size_t kInputBytesMin = 4u << 10;
constexpr std::size_t kInputBytesMax = 32u << 10;
// What one record holds, and what it adds to that at most [RFC 8446 §5.2].
constexpr std::size_t kRecordBytes = 16u << 10;
constexpr std::size_t kOverheadMax = 64;

Session& SessionOf(const SSL* ssl) { return *static_cast<Session*>(SSL_get_app_data(ssl)); }

/// Its name is told as well: who serves several shows the right certificate.
void ExpectHost(SSL& ssl, const std::string& host) {
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(&ssl), host.c_str()) == 1) return;
  X509_VERIFY_PARAM_set_hostflags(SSL_get0_param(&ssl), X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  COT_ASSERT(SSL_set1_host(&ssl, host.c_str()) == 1);  // else there is no memory
  (void)SSL_set_tlsext_host_name(&ssl, host.c_str());
}

int VerifyMode(const Terms& terms) {
  if (terms.certificate == Demand::kNone) return SSL_VERIFY_NONE;
  const bool needed = terms.certificate == Demand::kRequired;
  return SSL_VERIFY_PEER | (needed ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0);
}

}  // namespace

struct Session::Wire {
  static Session& Of(BIO* bio) { return *static_cast<Session*>(BIO_get_data(bio)); }

  static int Write(BIO* bio, const char* data, int size) {
    BIO_clear_retry_flags(bio);
    Of(bio).output_.append(data, static_cast<std::size_t>(size));
    return size;
  }
  static int Read(BIO* bio, char* into, int size) {
    Session& session = Of(bio);
    BIO_clear_retry_flags(bio);
    const std::size_t count =
        std::min(session.end_ - session.begin_, static_cast<std::size_t>(size));
    if (count == 0) {
      if (session.input_ended_) return 0;
      BIO_set_retry_read(bio);
      return -1;
    }
    std::memcpy(into, session.input_.data() + session.begin_, count);
    session.begin_ += count;
    return static_cast<int>(count);
  }
  static long Control(BIO* bio, int what, long, void*) {
    const Session& session = Of(bio);
    if (what == BIO_CTRL_EOF) return session.input_ended_ && session.begin_ == session.end_;
    return what == BIO_CTRL_FLUSH;
  }

  static const BIO_METHOD* Method() {
    static const BIO_METHOD* const made = [] {
      BIO_METHOD* const method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "wire");
      BIO_meth_set_write(method, Write);
      BIO_meth_set_read(method, Read);
      BIO_meth_set_ctrl(method, Control);
      return method;
    }();
    return made;
  }
  static BIO* New(Session& session) {
    BIO* const bio = BIO_new(Method());
    COT_ASSERT(bio != nullptr);
    BIO_set_data(bio, &session);
    BIO_set_init(bio, 1);
    return bio;
  }

  static int ChooseProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                            const unsigned char* offered, unsigned offered_size, void*) {
    const std::string_view own = SessionOf(ssl).terms_.protocols;
    if (own.empty()) return SSL_TLSEXT_ERR_NOACK;
    unsigned char* found = nullptr;
    const int choice = SSL_select_next_proto(
        &found, chosen_size, reinterpret_cast<const unsigned char*>(own.data()),
        static_cast<unsigned>(own.size()), offered, offered_size);
    if (choice != OPENSSL_NPN_NEGOTIATED) return SSL_TLSEXT_ERR_NOACK;
    *chosen = found;
    return SSL_TLSEXT_ERR_OK;
  }
};

void Session::Prepare(const Context& context) {
  SSL_CTX_set_alpn_select_cb(context.get(), Wire::ChooseProtocol, nullptr);
}

Session::Session(const Context& context, const Terms& terms)
    : ssl_(SSL_new(context.get())), terms_(terms), input_(kInputBytesMin) {
  COT_ASSERT(ssl_ != nullptr);  // there is no memory
  SSL_set_app_data(ssl_, this);
  BIO* const wire = Wire::New(*this);
  SSL_set_bio(ssl_, wire, wire);
  SSL_set_verify(ssl_, VerifyMode(terms), Judge);
  X509_VERIFY_PARAM_set_time(SSL_get0_param(ssl_), terms.now_s);
  // Between nodes both sides are ours.
  if (terms.node) SSL_set_min_proto_version(ssl_, TLS1_3_VERSION);
  if (terms.side == Terms::Side::kAccepts) {
    SSL_set_accept_state(ssl_);
    return;
  }
  SSL_set_connect_state(ssl_);
  if (!terms.host.empty()) ExpectHost(*ssl_, terms.host);
  if (terms.protocols.empty()) return;
  SSL_set_alpn_protos(ssl_, reinterpret_cast<const unsigned char*>(terms.protocols.data()),
                      static_cast<unsigned>(terms.protocols.size()));
}

Session::~Session() { SSL_free(ssl_); }

std::string Session::peer_name() const {
  if (terms_.certificate == Demand::kNone) return {};  // whatever it showed was not judged
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  return certificate == nullptr ? "" : CommonNameOf(X509_get_subject_name(certificate));
}

namespace {
bool IsVoid(const Terms& terms, const X509& certificate) {
  return terms.revoked != nullptr && !COT_SECURITY_MUTANT(kNeverRevoked) &&
         terms.revoked->Has(CommonNameOf(X509_get_subject_name(&certificate)),
                            SecondsOf(*X509_get0_notBefore(&certificate)));
}
}  // namespace

bool Session::IsRevoked() {
  if (revoked_ || terms_.revoked == nullptr || terms_.revoked->changes() == judged_) {
    return revoked_;
  }
  judged_ = terms_.revoked->changes();
  const X509* const certificate = SSL_get0_peer_certificate(ssl_);
  revoked_ = certificate != nullptr && IsVoid(terms_, *certificate);
  return revoked_;
}

/// Called for each certificate of the other side's chain, its own last, and for what is wrong.
int Session::Judge(int good, x509_store_ctx_st* chain) {
  const auto* const ssl = static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  Session& session = SessionOf(ssl);
  if (session.terms_.certificate == Demand::kNone) return good;  // nobody minds
  const X509* const certificate = X509_STORE_CTX_get_current_cert(chain);
  const bool own = X509_STORE_CTX_get_error_depth(chain) == 0;
  if (good == 1 && own && session.terms_.node && !IsNodes(*certificate) &&
      !COT_SECURITY_MUTANT(kAnyRole)) {
    X509_STORE_CTX_set_error(chain, X509_V_ERR_APPLICATION_VERIFICATION);
    good = 0;
  }
  if (good == 1 && own && IsVoid(session.terms_, *certificate)) {
    X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_REVOKED);
    good = 0;
  }
  if (good == 1) return 1;
  if (COT_SECURITY_MUTANT(kAnyDate) &&
      X509_STORE_CTX_get_error(chain) == X509_V_ERR_CERT_HAS_EXPIRED) {
    return 1;
  }
  session.refusal_ = WhyNotTaken(X509_STORE_CTX_get_error(chain), certificate);
  return 0;
}

Session::Step Session::StepAfter(int result) {
  if (failure_) return Step::kFailed;
  switch (SSL_get_error(ssl_, result)) {
    case SSL_ERROR_NONE:
      return Step::kDone;
    case SSL_ERROR_WANT_READ:
      return Step::kNeedsInput;
    case SSL_ERROR_ZERO_RETURN:
      return Step::kEnded;
    default:
      failure_ = WhyFailed(refusal_, input_ended_);
      return Step::kFailed;
  }
}

Session::Step Session::Handshake() {
  ERR_clear_error();
  return StepAfter(SSL_do_handshake(ssl_));
}

Session::Step Session::Read(std::span<char> into, std::size_t* count) {
  *count = 0;
  while (!stopped_ && *count < into.size()) {
    std::size_t got = 0;
    ERR_clear_error();
    const int result = SSL_read_ex(ssl_, into.data() + *count, into.size() - *count, &got);
    *count += got;
    if (result == 1) continue;
    const Step step = StepAfter(result);
    if (step == Step::kNeedsInput) return *count > 0 ? Step::kDone : step;
    const bool cut = step == Step::kFailed && input_ended_ && COT_SECURITY_MUTANT(kCutIsTheEnd);
    stopped_ = cut ? Step::kEnded : step;
  }
  return *count > 0 ? Step::kDone : *stopped_;
}

Session::Step Session::Write(std::string_view data) {
  std::size_t written = 0;
  output_.reserve(output_.size() + data.size() + (1 + data.size() / kRecordBytes) * kOverheadMax);
  ERR_clear_error();
  const int result = SSL_write_ex(ssl_, data.data(), data.size(), &written);
  COT_ASSERT(result != 1 || written == data.size());
  return result == 1 ? Step::kDone : StepAfter(result);
}

void Session::EndOutput() {
  ERR_clear_error();
  (void)SSL_shutdown(ssl_);
}

std::span<char> Session::room() {
  std::copy(input_.begin() + static_cast<std::ptrdiff_t>(begin_),
            input_.begin() + static_cast<std::ptrdiff_t>(end_), input_.begin());
  end_ -= std::exchange(begin_, 0);
  const bool more = filled_ || end_ == input_.size();
  if (more && input_.size() < kInputBytesMax) input_.resize(input_.size() * 2);
  return std::span(input_).subspan(end_);
}

void Session::Arrived(std::size_t count) {
  end_ += count;
  filled_ = end_ == input_.size();
}

std::string Session::TakeOutput() { return std::exchange(output_, {}); }

}  // namespace coterie::security
