#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include "security/authority.h"
#include "service/mesh/writer.h"

namespace coterie::mesh {

/// Issues SPIFFE certificates. The CA is created on first use. Its key is stored in the registry,
/// encrypted with the secret that signs users' tokens, which neither readers of the keyspace nor
/// backups have. A CA whose key cannot be decrypted is replaced.
class WorkloadCa {
 public:
  struct Identity {
    security::KeyPair pair;
    std::string issuer;  ///< its certificate
    std::int64_t issued_s = 0;
    std::uint32_t lifetime_s = 0;
  };

  /// Both outlive it.
  WorkloadCa(Mirror& mirror, Writer& writer, std::function<std::string()> secret)
      : mirror_(mirror), writer_(writer), secret_(std::move(secret)) {}

  /// The same identity until half of its lifetime has passed. Works without a majority once the CA
  /// exists. Errors: kInvalidArgument, and those of Writer::Submit.
  Task<Result<std::shared_ptr<const Identity>>> Issue(std::string service);
  /// The certificates of all CAs that workloads trust, as PEM.
  std::string Roots() const;
  /// Replaces the CA. Unless `revoke`, the previous one is trusted until its certificates expire.
  Task<Status> Rotate(bool revoke);

 private:
  std::int64_t NowSeconds() const { return mirror_.world().DateNow().latest_ns / 1'000'000'000; }
  const Record& stored() const;
  std::optional<security::KeyPair> Decrypt() const;
  Task<Status> Refresh();
  Task<Status> Replace(bool revoke);

  Mirror& mirror_;
  Writer& writer_;
  std::function<std::string()> secret_;
  std::map<std::string, std::shared_ptr<const Identity>> issued_;  // by service
};

}  // namespace coterie::mesh
