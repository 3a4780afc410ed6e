#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "encryption/file_cipher.h"
#include "encryption/key_ring.h"

namespace coterie::encryption {

/// A rewrite's unfinished copy has this in front of its file's name.
inline constexpr std::string_view kCopyPrefix = ".rewrite-";

/// Without repeated or final slashes.
std::string NormalPath(std::string_view path);
/// Whether `path` is `directory` or lies below it. Both are normal.
bool IsWithin(std::string_view path, std::string_view directory);
std::string_view BaseNameOf(std::string_view path);
std::string DirectoryOf(std::string_view path);
std::string CopyPathOf(std::string_view path);

/// Decides which files of a node are encrypted, and with which key. Thread-safe, except that only
/// one thread may change it.
class FileKeys {
 public:
  explicit FileKeys(std::string_view data_dir);

  void AddChunkDirectory(std::string_view directory);
  /// The data directory, and then the chunk directories outside it.
  std::vector<std::string> roots() const;
  /// Whether the node encrypts that file, or the files in that directory. `path` is normal.
  bool Covers(std::string_view path) const;

  /// Null until the first SetRing.
  std::shared_ptr<const KeyRing> ring() const { return ring_.load(); }
  void SetRing(KeyRing ring) { ring_ = std::make_shared<const KeyRing>(std::move(ring)); }
  /// From this call on, nothing is written in plain text. Requires: there is a ring.
  void StartEncrypting() { encrypting_ = true; }
  bool encrypting() const { return encrypting_; }

  /// With the current data key and a new salt. Requires: there is a ring.
  CipherPtr NewCipher(std::string_view path) const;
  /// Of the file that begins with `head`. Error kEncryptionKey: its data key is not in the ring.
  Result<CipherPtr> CipherOf(std::string_view path, std::string_view head) const;
  /// Whether a file with that cipher needs no rewrite. Requires: there is a ring.
  bool IsCurrent(const CipherPtr& cipher) const;

 private:
  using Directories = std::vector<std::string>;

  const std::string data_dir_;
  std::atomic<std::shared_ptr<const Directories>> chunk_dirs_;
  std::atomic<std::shared_ptr<const KeyRing>> ring_;
  std::atomic<bool> encrypting_ = false;
};

}  // namespace coterie::encryption
