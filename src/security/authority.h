#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::security {

/// What a certificate entitles its holder to.
enum class Role : std::uint8_t {
  kClient,     ///< to be served at the doors
  kNode,       ///< and to be one of the cluster's nodes: an organizational unit `node`
  kAuthority,  ///< to issue certificates
};
/// "client", "node" or "authority".
std::string_view NameOf(Role role);

/// What a certificate says of its holder.
struct Certificate {
  std::string name;  ///< the subject's common name
  Role role = Role::kClient;
  std::vector<std::string> hosts;  ///< names and IP addresses at which clients look for it
  std::string issuer;              ///< the authority's common name
  std::int64_t from_s = 0;         ///< valid from and until, in seconds since the epoch
  std::int64_t until_s = 0;
  friend bool operator==(const Certificate&, const Certificate&) = default;
};

/// A certificate and the key that belongs to it, both as PEM. Keys are of the curve P-256.
struct KeyPair {
  std::string certificate;
  std::string key;
};

/// Issues certificates beginning an hour ago: clocks may differ. `until_s` of `wanted` is heeded,
/// `issuer` and `from_s` are not.
/// Errors: kInvalidArgument (a name or host that cannot stand in one), kIo (no entropy).
Result<KeyPair> MakeAuthority(std::string name, std::int64_t now_s, std::int64_t until_s);
/// Errors: and kInvalidArgument if `authority` is none.
Result<KeyPair> Issue(const KeyPair& authority, const Certificate& wanted, std::int64_t now_s);

/// A SPIFFE certificate for a workload, valid for servers and clients, with `uri` as its only
/// alternative name. Errors: as Issue.
Result<KeyPair> IssueForWorkload(const KeyPair& authority, const Certificate& wanted,
                                 const std::string& uri, std::int64_t now_s);

/// The first certificate in a PEM text. Error kInvalidArgument.
Result<Certificate> ReadCertificate(std::string_view pem);

/// "2027-12-19 18:05 UTC".
std::string DateText(std::int64_t seconds);

}  // namespace coterie::security
