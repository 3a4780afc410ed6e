#include "encryption/file_cipher.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <utility>

#include "base/assert.h"
#include "base/coding.h"
#include "runtime/disk.h"
#include "security/scram.h"

namespace coterie::encryption {
namespace {

constexpr std::string_view kFileMagic = "COTCRYPT";
constexpr std::size_t kSaltBytes = 32;
constexpr std::size_t kKeyIdAt = kFileMagic.size() + 1;
constexpr std::size_t kSaltAt = kKeyIdAt + 8;
constexpr std::size_t kHeaderChecksumAt = kSaltAt + kSaltBytes;
/// With one copy, one flipped bit would make the whole file unreadable.
constexpr std::array<std::size_t, 2> kHeaderCopiesAt = {0, kHeaderBytes / 2};

constexpr std::size_t kAesBlockBytes = 16;
/// XTS's data unit. Its blocks are independent of each other, so a torn write damages no other
/// sector, and a larger unit only saves calls.
constexpr std::size_t kTweakBytes = 4096;
constexpr std::size_t kCallBytesMax = std::size_t{1} << 30U;

using CipherContext = std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)>;

CipherContext NewContext(CipherMode mode, const std::string& key, bool encrypt) {
  // Looking an algorithm up costs more than encrypting a page.
  static const EVP_CIPHER* const ctr = EVP_CIPHER_fetch(nullptr, "AES-256-CTR", nullptr);
  static const EVP_CIPHER* const xts = EVP_CIPHER_fetch(nullptr, "AES-256-XTS", nullptr);
  CipherContext context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  const int done = EVP_CipherInit_ex2(context.get(), mode == CipherMode::kStream ? ctr : xts,
                                      reinterpret_cast<const unsigned char*>(key.data()), nullptr,
                                      encrypt ? 1 : 0, nullptr);
  COT_ASSERT(done == 1);
  return context;
}

/// The IV is `number` as a big-endian integer, which is how CTR counts.
void SetIv(EVP_CIPHER_CTX* context, std::uint64_t number) {
  const std::array<std::uint64_t, 2> iv = {0, std::byteswap(number)};
  const int done = EVP_CipherInit_ex2(
      context, nullptr, nullptr, reinterpret_cast<const unsigned char*>(iv.data()), -1, nullptr);
  COT_ASSERT(done == 1);
}

void Transform(EVP_CIPHER_CTX* context, std::span<char> bytes) {
  while (!bytes.empty()) {
    const std::size_t size = std::min(bytes.size(), kCallBytesMax);
    auto* const data = reinterpret_cast<unsigned char*>(bytes.data());
    int written = 0;
    const int done = EVP_CipherUpdate(context, data, &written, data, static_cast<int>(size));
    COT_ASSERT(done == 1);
    bytes = bytes.subspan(size);
  }
}

/// `sectors` lie within one data unit.
void TransformUnit(EVP_CIPHER_CTX* context, std::uint64_t offset, std::span<char> sectors) {
  SetIv(context, offset / kTweakBytes);
  const std::size_t skipped = offset % kTweakBytes;
  if (skipped == 0) return Transform(context, sectors);
  std::array<char, kTweakBytes> unit{};
  std::memcpy(unit.data() + skipped, sectors.data(), sectors.size());
  Transform(context, std::span(unit).first(skipped + sectors.size()));
  std::memcpy(sectors.data(), unit.data() + skipped, sectors.size());
}

bool IsZeroSector(const char* sector) {
  static constexpr std::array<char, kSectorBytes> kZeros{};
  return std::memcmp(sector, kZeros.data(), kSectorBytes) == 0;
}

void DecryptUnit(EVP_CIPHER_CTX* context, std::uint64_t offset, std::span<char> sectors) {
  const std::size_t count = sectors.size() / kSectorBytes;
  unsigned zero = 0;
  for (std::size_t i = 0; i < count; ++i) {
    if (IsZeroSector(&sectors[i * kSectorBytes])) zero |= 1U << i;
  }
  if (std::cmp_equal(std::popcount(zero), count)) return;
  TransformUnit(context, offset, sectors);
  for (std::size_t i = 0; i < count; ++i) {
    if ((zero & (1U << i)) != 0) std::memset(&sectors[i * kSectorBytes], 0, kSectorBytes);
  }
}

}  // namespace

FileHeader FileHeader::Create(CipherMode mode, std::uint64_t key_id) {
  return {.mode = mode, .key_id = key_id, .salt = security::RandomBytes(kSaltBytes)};
}

std::optional<FileHeader> FileHeader::Parse(std::string_view bytes) {
  for (const std::size_t at : kHeaderCopiesAt) {
    if (bytes.size() < at + kHeaderChecksumAt + 4) break;
    const std::string_view copy = bytes.substr(at, kHeaderChecksumAt);
    if (!copy.starts_with(kFileMagic)) continue;
    if (Crc32c(copy) != LoadFixed32(&bytes[at + kHeaderChecksumAt])) continue;
    const auto mode = static_cast<CipherMode>(copy[kFileMagic.size()]);
    if (mode != CipherMode::kStream && mode != CipherMode::kSectors) continue;
    return FileHeader{.mode = mode,
                      .key_id = LoadFixed64(&copy[kKeyIdAt]),
                      .salt = std::string(copy.substr(kSaltAt))};
  }
  return std::nullopt;
}

std::string FileHeader::Encode() const {
  std::string copy(kFileMagic);
  copy.push_back(static_cast<char>(mode));
  PutFixed64(copy, key_id);
  copy += salt;
  PutFixed32(copy, Crc32c(copy));
  std::string bytes(kHeaderBytes, '\0');
  for (const std::size_t at : kHeaderCopiesAt) bytes.replace(at, copy.size(), copy);
  return bytes;
}

FileCipher::FileCipher(FileHeader header, std::string_view data_key) : header_(std::move(header)) {
  const std::string context = static_cast<char>(header_.mode) + header_.salt;
  key_ = security::Sign(data_key, context + "data");
  if (header_.mode == CipherMode::kSectors) key_ += security::Sign(data_key, context + "tweak");
}

// The log aligns its frames to the disk's write unit, so the header must not shift them off it.
std::uint64_t FileCipher::content_offset() const {
  return header_.mode == CipherMode::kSectors ? runtime::Disk::kWriteUnitMax : kHeaderBytes;
}

void FileCipher::Apply(std::uint64_t offset, std::span<char> bytes, bool encrypt) const {
  COT_ASSERT(offset % alignment() == 0);
  if (bytes.empty()) return;
  const CipherContext context = NewContext(header_.mode, key_, encrypt);
  if (header_.mode == CipherMode::kStream) {
    SetIv(context.get(), offset / kAesBlockBytes);
    std::array<char, kAesBlockBytes> skipped{};
    Transform(context.get(), std::span(skipped).first(offset % kAesBlockBytes));
    return Transform(context.get(), bytes);
  }
  std::ranges::fill(bytes.last(bytes.size() % kSectorBytes), '\0');
  while (bytes.size() >= kSectorBytes) {
    const std::size_t size = std::min<std::size_t>(kTweakBytes - (offset % kTweakBytes),
                                                   bytes.size() / kSectorBytes * kSectorBytes);
    (encrypt ? TransformUnit : DecryptUnit)(context.get(), offset, bytes.first(size));
    bytes = bytes.subspan(size);
    offset += size;
  }
}

}  // namespace coterie::encryption
