#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace coterie::encryption {

inline constexpr std::size_t kHeaderBytes = 4096;
inline constexpr std::size_t kSectorBytes = 512;

/// The values are stored.
enum class CipherMode : std::uint8_t {
  kStream = 1,   ///< AES-256-CTR, for files in which each byte is written once
  kSectors = 2,  ///< AES-256-XTS, for files that are overwritten in whole sectors
};

/// The beginning of an encrypted file. None of it is secret.
struct FileHeader {
  CipherMode mode = CipherMode::kStream;
  std::uint64_t key_id = 0;  ///< of the data key
  std::string salt;

  /// With a new random salt.
  static FileHeader Create(CipherMode mode, std::uint64_t key_id);
  /// nullopt: the file that begins with `bytes` is not encrypted.
  static std::optional<FileHeader> Parse(std::string_view bytes);
  /// kHeaderBytes bytes.
  std::string Encode() const;
};

/// Encrypts the content of one file, with a key that no other file has. Ciphertext is as long as
/// its plaintext. Offsets are those of the content, without the header. Thread-safe.
class FileCipher {
 public:
  /// `data_key` is the secret of the key that `header` names.
  FileCipher(FileHeader header, std::string_view data_key);

  const FileHeader& header() const { return header_; }
  /// Where the content begins in the file.
  std::uint64_t content_offset() const;
  /// Offsets must be multiples of this.
  std::size_t alignment() const { return header_.mode == CipherMode::kSectors ? kSectorBytes : 1; }

  /// In place. With kSectors, a partial sector at the end becomes zeros.
  void Encrypt(std::uint64_t offset, std::span<char> bytes) const { Apply(offset, bytes, true); }
  /// The same. With kSectors, a sector of zeros stays zeros, since it was only preallocated.
  void Decrypt(std::uint64_t offset, std::span<char> bytes) const { Apply(offset, bytes, false); }

 private:
  void Apply(std::uint64_t offset, std::span<char> bytes, bool encrypt) const;

  FileHeader header_;
  std::string key_;
};

/// Null stands for a file in plain text.
using CipherPtr = std::shared_ptr<const FileCipher>;

inline std::uint64_t ContentOffsetOf(const CipherPtr& cipher) {
  return cipher == nullptr ? 0 : cipher->content_offset();
}
/// The size of the content of a file that has `stored` bytes.
inline std::uint64_t ContentSizeOf(const CipherPtr& cipher, std::uint64_t stored) {
  const std::uint64_t skipped = ContentOffsetOf(cipher);
  return stored > skipped ? stored - skipped : 0;
}

}  // namespace coterie::encryption
