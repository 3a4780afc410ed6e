#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace coterie::encryption {

/// Secrets of 32 bytes. The first is the current one, and the others only open an older key ring.
using MasterKeys = std::vector<std::string>;

/// Reads one key a line, in hexadecimal or base64, or one key of 32 raw bytes. Error
/// kEncryptionKey, which names `source` and never quotes `text`.
Result<MasterKeys> ParseMasterKeys(std::string_view text, std::string_view source);
/// 16 hexadecimal digits that identify a master key and reveal nothing about it.
std::string FingerprintOf(std::string_view master_key);

struct DataKey {
  std::uint64_t id = 0;
  std::uint64_t created_s = 0;  ///< since the epoch
  std::string secret;
};

/// A node's data keys. None is ever dropped, so a file that a rotation has missed, such as one on a
/// disk that was not mounted, stays readable.
struct KeyRing {
  static constexpr std::size_t kKeysMax = 10'000;

  std::vector<DataKey> keys;  ///< not empty; the last is the current one
  /// A checksum of the directories in which every file has the current key; 0: there are none.
  std::uint32_t complete_for = 0;
  std::string master_fingerprint;  ///< of the key that it is stored under

  /// Makes a new random key the current one.
  void AddKey(std::uint64_t now_s);
  /// Null: there is none with that ID.
  const DataKey* Find(std::uint64_t id) const;
};

inline std::string KeyRingPath(const std::string& data_dir) {
  return data_dir + "/encryption-keys";
}

/// The content of the key ring's file.
std::string WrapKeyRing(const KeyRing& ring, const std::string& master_key);
/// Errors, which name `path`: kEncryptionKey (none of `masters` fits), kCorruptState.
Result<KeyRing> UnwrapKeyRing(std::string_view bytes, const MasterKeys& masters,
                              std::string_view path);

}  // namespace coterie::encryption
