#pragma once

#include <cstdint>
#include <string>

namespace coterie::security {

enum class Demand : std::uint8_t { kRequired, kOptional, kNone };

/// How a node's connections are secured, and who is let in.
struct Config {
  /// A directory with `ca.crt`, `tls.crt` and `tls.key`, the names that they have in a Kubernetes
  /// TLS secret; "": all is plain text.
  std::string certs;
  /// kOptional: plain connections are taken, too, and nodes that speak no TLS yet are spoken
  /// plainly to; for the time in which a running cluster changes. Never kNone.
  Demand tls = Demand::kRequired;
  /// Of clients, at the doors. Another node always needs one. So do clients of non-loopback
  /// listeners while authentication is disabled, unless `insecure` is set.
  Demand client_certificates = Demand::kRequired;
  /// It may listen beyond this machine though strangers are served there.
  bool insecure = false;

  /// Whether who listens at that address answers strangers of other machines. `nodes`: it is the
  /// port for nodes, not a door.
  bool AnswersStrangers(const std::string& host, bool nodes) const;
};

}  // namespace coterie::security
