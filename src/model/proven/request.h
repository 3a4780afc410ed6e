#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "security/signing.h"

namespace coterie::proven {

inline constexpr std::size_t kKeyBytesMax = 1024;
inline constexpr std::size_t kValueBytesMax = 256u << 10;
inline constexpr std::size_t kStepsMax = 64;
/// Of a client: each has numbers of its own, so that it may have several requests under way.
inline constexpr unsigned kSessionsMax = 16;

enum class Op : std::uint8_t {
  kRead = 1,    ///< the key, as of a moment after the request was made
  kPut = 2,     ///< `value` into `key`
  kDelete = 3,  ///< `key`
  kSwap = 4,    ///< the same as put, or delete without a value, if `key` holds `expected`
  kClaim = 5,   ///< the keyspace, that has no owner yet
  kAllow = 6,   ///< the client whose public key `key` is to read and write; for owners
  kForbid = 7,  ///< it again
  // Since version 7 of clusters:
  kTransact = 8,  ///< all steps of `value` (Encode), or none
  /// What the keys from `key` on hold, those before `value` ("" or nullopt: all): a Listing.
  kRange = 9,
  /// The changes after number `key`, in decimal ("": those that are to come): a Changes.
  kFollow = 10,
};

/// A part of a small transaction.
struct Step {
  enum class Kind : std::uint8_t {
    kExpect = 1,  ///< that `key` holds `value`, or nothing
    kPut = 2,
    kDelete = 3,
  };
  Kind kind = Kind::kExpect;
  std::string key;
  std::optional<std::string> value{};
  friend bool operator==(const Step&, const Step&) = default;
};
std::string Encode(const std::vector<Step>& steps);
std::optional<std::vector<Step>> DecodeSteps(std::string_view bytes);

/// What a client asks for, signed by it: whoever passes it on can change nothing.
struct Request {
  std::string group;         ///< Roster::KeyspaceId: it means nothing to other keyspaces
  std::string client;        ///< its public key; then, of a session, a byte from 1 to kSessionsMax
  std::uint64_t number = 0;  ///< greater than in all its earlier requests; a repeat is not redone
  Op op = Op::kRead;
  std::string key;
  std::optional<std::string> value{};
  std::optional<std::string> expected{};  ///< kSwap; nullopt: nothing
  std::string signature{};
  friend bool operator==(const Request&, const Request&) = default;
};

std::string Encode(const Request& request);
/// nullopt: it is none, or over its bounds. Says nothing of the signature.
std::optional<Request> DecodeRequest(std::string_view bytes);

/// `session`: 0 is the client itself.
void Sign(Request& request, const security::SigningKey& key, unsigned session = 0);
bool IsSigned(const Request& request);
/// Of a client or one of its sessions; "": it is neither.
std::string_view KeyOf(std::string_view client);

}  // namespace coterie::proven
