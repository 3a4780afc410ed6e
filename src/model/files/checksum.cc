#include "model/files/checksum.h"

#include <isa-l/crc.h>
#include <openssl/evp.h>
#include <xxhash.h>

#include <array>

#include "base/coding.h"

namespace coterie::files {
namespace {

/// A reflected CRC.
struct CrcShape {
  std::uint64_t polynomial;
  std::size_t bytes;

  constexpr std::uint64_t TimesX(std::uint64_t value) const {
    return value >> 1 ^ ((value & 1) != 0 ? polynomial : 0);
  }
  std::uint64_t one() const { return std::uint64_t{1} << (8 * bytes - 1); }
  std::uint64_t Multiply(std::uint64_t a, std::uint64_t b) const {
    std::uint64_t product = 0;
    for (std::uint64_t bit = one(); bit != 0; bit >>= 1, b = TimesX(b))
      product ^= (a & bit) != 0 ? b : 0;
    return product;
  }
  std::string Encode(std::uint64_t crc) const {
    std::string out;
    PutBigEndian64(out, crc);
    return out.substr(8 - bytes);
  }
};
constexpr CrcShape kNvme{0x9a6c9329ac4bc9b5, 8};

CrcShape ShapeOf(std::string_view algorithm) {
  return algorithm == "crc64nvme" ? kNvme
                                  : CrcShape{algorithm == "crc32" ? 0xedb88320 : 0x82f63b78, 4};
}

/// Entry [n][b] is the effect of byte b when n more bytes follow. ISA-L 2.30 lacks this CRC.
constexpr auto kNvmeTables = [] {
  std::array<std::array<std::uint64_t, 256>, 8> tables{};
  for (std::uint64_t byte = 0; byte < 256; ++byte) {
    std::uint64_t value = byte;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) value = kNvme.TimesX(value);
      table[byte] = value;
    }
  }
  return tables;
}();

std::uint64_t UpdateNvme(std::uint64_t crc, std::string_view bytes) {
  crc = ~crc;
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    const std::uint64_t word = crc ^ LoadFixed64(&bytes.front());
    crc = 0;
    for (std::size_t i = 0; i < 8; ++i) crc ^= kNvmeTables[7 - i][word >> 8 * i & 0xff];
  }
  for (const char c : bytes)
    crc = crc >> 8 ^ kNvmeTables[0][(crc ^ static_cast<unsigned char>(c)) & 0xff];
  return ~crc;
}

std::uint64_t DecodeCrc(std::string_view bytes) {
  std::uint64_t crc = 0;
  for (const char c : bytes) crc = crc << 8 | static_cast<unsigned char>(c);
  return crc;
}

// XXH3's hashes of 64 and 128 bits differ only in how they finish.
std::shared_ptr<void> NewXxhashState(std::string_view algorithm) {
  if (algorithm == "xxhash64") {
    const std::shared_ptr<XXH64_state_t> state(XXH64_createState(), XXH64_freeState);
    XXH64_reset(state.get(), 0);
    return state;
  }
  const std::shared_ptr<XXH3_state_t> state(XXH3_createState(), XXH3_freeState);
  XXH3_64bits_reset(state.get());
  return state;
}

std::string FinishXxhash(std::string_view algorithm, const void* state) {
  std::string out;
  if (algorithm == "xxhash64") {
    PutBigEndian64(out, XXH64_digest(static_cast<const XXH64_state_t*>(state)));
  } else if (algorithm == "xxhash3") {
    PutBigEndian64(out, XXH3_64bits_digest(static_cast<const XXH3_state_t*>(state)));
  } else {
    const XXH128_hash_t hash = XXH3_128bits_digest(static_cast<const XXH3_state_t*>(state));
    PutBigEndian64(out, hash.high64);
    PutBigEndian64(out, hash.low64);
  }
  return out;
}

}  // namespace

Checksum::Checksum(std::string_view algorithm) : algorithm_(algorithm) {
  if (algorithm.starts_with("crc")) return;
  if (algorithm.starts_with("xxhash")) {
    xxhash_ = NewXxhashState(algorithm);
    return;
  }
  digest_.reset(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  EVP_DigestInit_ex(digest_.get(),
                    algorithm == "md5"      ? EVP_md5()
                    : algorithm == "sha1"   ? EVP_sha1()
                    : algorithm == "sha512" ? EVP_sha512()
                                            : EVP_sha256(),
                    nullptr);
}

void Checksum::Update(std::string_view bytes) {
  const auto narrow = static_cast<std::uint32_t>(crc_);
  if (digest_ != nullptr) {
    EVP_DigestUpdate(digest_.get(), bytes.data(), bytes.size());
  } else if (algorithm_ == "xxhash64") {
    XXH64_update(static_cast<XXH64_state_t*>(xxhash_.get()), bytes.data(), bytes.size());
  } else if (xxhash_ != nullptr) {
    XXH3_64bits_update(static_cast<XXH3_state_t*>(xxhash_.get()), bytes.data(), bytes.size());
  } else if (algorithm_ == "crc32") {
    crc_ =
        crc32_gzip_refl(narrow, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
  } else {
    crc_ = algorithm_ == "crc32c" ? Crc32c(bytes, narrow) : UpdateNvme(crc_, bytes);
  }
}

std::string Checksum::Finish() {
  if (xxhash_ != nullptr) return FinishXxhash(algorithm_, xxhash_.get());
  if (digest_ == nullptr) return ShapeOf(algorithm_).Encode(crc_);
  std::array<unsigned char, EVP_MAX_MD_SIZE> sum{};
  unsigned size = 0;
  EVP_DigestFinal_ex(digest_.get(), sum.data(), &size);
  return {sum.begin(), sum.begin() + size};
}

std::string ChecksumOf(std::string_view algorithm, std::string_view bytes) {
  Checksum checksum(algorithm);
  checksum.Update(bytes);
  return checksum.Finish();
}

// The first CRC is multiplied by x to the power of the second piece's bits, by repeated squaring.
std::string CombineCrcs(std::string_view algorithm, std::string_view first, std::string_view second,
                        std::uint64_t second_bytes) {
  const CrcShape shape = ShapeOf(algorithm);
  std::uint64_t crc = DecodeCrc(first);
  for (std::uint64_t power = shape.one() >> 8; second_bytes != 0;
       second_bytes >>= 1, power = shape.Multiply(power, power)) {
    if ((second_bytes & 1) != 0) crc = shape.Multiply(crc, power);
  }
  return shape.Encode(crc ^ DecodeCrc(second));
}

}  // namespace coterie::files
