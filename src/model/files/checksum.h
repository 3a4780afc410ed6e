#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

struct evp_md_ctx_st;

namespace coterie::files {

/// Those that S3 stores with an object, as its headers name them.
inline constexpr std::string_view kChecksumAlgorithms[] = {"crc32", "crc32c", "crc64nvme", "sha1",
                                                           "sha256"};

/// Those that are verified if a request states them, and not stored.
inline constexpr std::string_view kVerifiedAlgorithms[] = {"md5", "sha512", "xxhash3", "xxhash64",
                                                           "xxhash128"};

/// A running checksum.
class Checksum {
 public:
  /// Requires: `algorithm` is one of kChecksumAlgorithms or kVerifiedAlgorithms.
  explicit Checksum(std::string_view algorithm);
  void Update(std::string_view bytes);
  /// Its bytes, a CRC or an XXHash in big-endian order. Once.
  std::string Finish();

 private:
  std::string algorithm_;
  // Both are null for a CRC.
  std::shared_ptr<evp_md_ctx_st> digest_;
  std::shared_ptr<void> xxhash_;  // an XXH64_state_t or an XXH3_state_t
  std::uint64_t crc_ = 0;
};

std::string ChecksumOf(std::string_view algorithm, std::string_view bytes);
/// The CRC of two pieces in a row, from the CRC of each. Requires: `algorithm` is a CRC.
std::string CombineCrcs(std::string_view algorithm, std::string_view first, std::string_view second,
                        std::uint64_t second_bytes);

}  // namespace coterie::files
