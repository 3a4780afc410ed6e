#include "client/admin_session.h"

#include <utility>

#include "net/http.h"
#include "runtime/real/real_world.h"
#include "security/credentials.h"

namespace coterie::cli {

AdminSession::AdminSession(std::unique_ptr<runtime::RealWorld> world) : world_(std::move(world)) {}
AdminSession::~AdminSession() = default;

Result<std::unique_ptr<AdminSession>> AdminSession::Open() {
  COT_ASSIGN(auto world, runtime::RealWorld::Create({.log_minimum = LogLevel::kError}));
  std::unique_ptr<AdminSession> session(new AdminSession(std::move(world)));
  if (CertificatesInUse().empty()) return session;
  COT_ASSIGN(
      session->credentials_,
      runtime::BlockOn(*session->world_, security::Credentials::Load(session->world_.get(),
                                                                     {.certs = CertificatesInUse()},
                                                                     security::Role::kClient)));
  return session;
}

Result<std::string> AdminSession::Ask(AdminRequest request, Duration timeout) {
  net::HttpRequest http{.method = std::move(request.method),
                        .path = std::move(request.path),
                        .query = std::move(request.query)};
  http.body = std::move(request.body);
  if (std::string said = AuthorizationAt(request.node); !said.empty()) {
    http.headers.emplace_back("authorization", std::move(said));
  }
  COT_ASSIGN(net::HttpResponse response,
             runtime::BlockOn(*world_, net::HttpCall(*world_, request.node, std::move(http),
                                                     world_->Now() + timeout, credentials_.get())));
  if (response.status != 200) return std::unexpected(RefusalOf(response));
  return std::move(response.body);
}

}  // namespace coterie::cli
