#include "security/config.h"

#include "runtime/network.h"

namespace coterie::security {

bool Config::AnswersStrangers(const std::string& host, bool nodes) const {
  if (runtime::IsLoopback(host)) return false;
  const bool encrypted = !certs.empty() && tls == Demand::kRequired;
  return !encrypted || (!nodes && insecure && client_certificates != Demand::kRequired);
}

}  // namespace coterie::security
