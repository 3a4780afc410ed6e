#include "encryption/key_ring.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

#include "base/coding.h"
#include "base/text.h"
#include "base/user_text.h"
#include "security/base64.h"
#include "security/scram.h"
#include "security/seal.h"

namespace coterie::encryption {
namespace {

constexpr std::size_t kSecretBytes = security::kSealKeyBytes;
constexpr std::string_view kRingMagic = "COTKEYS1";
constexpr std::size_t kFingerprintDigits = 16;
constexpr std::size_t kRingPrefixBytes = kRingMagic.size() + kFingerprintDigits;
constexpr std::size_t kRingEntryBytes = 16 + kSecretBytes;

std::optional<KeyRing> DecodeKeyRing(std::string_view body) {
  if (body.size() < 4 + kRingEntryBytes || (body.size() - 4) % kRingEntryBytes != 0) return {};
  KeyRing ring;
  ring.complete_for = GetFixed32(body).value_or(0);
  for (; !body.empty(); body.remove_prefix(kSecretBytes)) {
    ring.keys.push_back({.id = GetFixed64(body).value_or(0),
                         .created_s = GetFixed64(body).value_or(0),
                         .secret = std::string(body.substr(0, kSecretBytes))});
  }
  return ring;
}

}  // namespace

Result<MasterKeys> ParseMasterKeys(std::string_view text, std::string_view source) {
  // So few hexadecimal digits are a key of 128 bits, and not 32 random bytes.
  if (text.size() == kSecretBytes && !text::HexDecode(text)) return MasterKeys{std::string(text)};
  MasterKeys keys;
  for (std::size_t number = 1; !text.empty(); ++number) {
    std::string_view line = text::Cut(text, '\n');
    if (line.ends_with('\r')) line.remove_suffix(1);
    line = user_text::Trimmed(line);
    if (line.empty() || line.starts_with('#')) continue;
    std::optional<std::string> key = text::HexDecode(line);
    if (!key) key = security::FromBase64(line);
    if (!key || key->size() != kSecretBytes) {
      return Fail(ErrorCode::kEncryptionKey,
                  fmt::format("Line {} of {} is not a key of 32 bytes in hexadecimal or base64. "
                              "`openssl rand -hex 32` creates one.",
                              number, source));
    }
    keys.push_back(std::move(*key));
  }
  if (!keys.empty()) return keys;
  return Fail(ErrorCode::kEncryptionKey, fmt::format("There is no key in {}.", source));
}

std::string FingerprintOf(std::string_view master_key) {
  return Hex(security::Sign(master_key, "coterie master key")).substr(0, kFingerprintDigits);
}

void KeyRing::AddKey(std::uint64_t now_s) {
  // IDs are random, so a file of another node never names a key of this one.
  keys.push_back({.id = LoadFixed64(security::RandomBytes(8).data()),
                  .created_s = now_s,
                  .secret = security::RandomBytes(kSecretBytes)});
  complete_for = 0;
}

const DataKey* KeyRing::Find(std::uint64_t id) const {
  for (const DataKey& key : std::views::reverse(keys)) {
    if (key.id == id) return &key;
  }
  return nullptr;
}

std::string WrapKeyRing(const KeyRing& ring, const std::string& master_key) {
  std::string body;
  PutFixed32(body, ring.complete_for);
  for (const DataKey& key : ring.keys) {
    PutFixed64(body, key.id);
    PutFixed64(body, key.created_s);
    body += key.secret;
  }
  const std::string prefix = std::string(kRingMagic) + FingerprintOf(master_key);
  std::string bytes = prefix + security::Seal(master_key).Close(body, prefix);
  PutFixed32(bytes, Crc32c(bytes));
  return bytes;
}

Result<KeyRing> UnwrapKeyRing(std::string_view bytes, const MasterKeys& masters,
                              std::string_view path) {
  auto damaged = Fail(ErrorCode::kCorruptState, fmt::format("{} is damaged.", path));
  if (bytes.size() < kRingPrefixBytes + 4 || !bytes.starts_with(kRingMagic)) return damaged;
  const std::uint32_t checksum = LoadFixed32(&bytes[bytes.size() - 4]);
  bytes.remove_suffix(4);
  if (Crc32c(bytes) != checksum) return damaged;
  const std::string_view wanted = bytes.substr(kRingMagic.size(), kFingerprintDigits);
  std::vector<std::string> given;
  for (const std::string& master : masters) {
    if (given.emplace_back(FingerprintOf(master)) != wanted) continue;
    const std::optional<std::string> body = security::Seal(master).Open(
        bytes.substr(kRingPrefixBytes), bytes.substr(0, kRingPrefixBytes));
    std::optional<KeyRing> ring = body.and_then(DecodeKeyRing);
    if (!ring) return damaged;
    ring->master_fingerprint = wanted;
    return std::move(*ring);
  }
  return Fail(
      ErrorCode::kEncryptionKey,
      fmt::format(
          "{} needs the key with fingerprint {}, but {}. Nothing was changed.", path, wanted,
          given.empty() ? "no key is configured" : fmt::format("got {}", fmt::join(given, ", "))));
}

}  // namespace coterie::encryption
