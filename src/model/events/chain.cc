#include "model/events/chain.h"

#include <openssl/evp.h>

#include <memory>

#include "base/assert.h"

namespace coterie::events {

namespace {

/// Of both, one behind the other. To look SHA-256 up, as SHA256() does each time, costs more than
/// the sum of an event.
std::string SumOf(std::string_view first, std::string_view second) {
  static EVP_MD* const sha256 = EVP_MD_fetch(nullptr, "SHA256", nullptr);
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(),
                                                                        EVP_MD_CTX_free);
  std::string sum(static_cast<std::size_t>(EVP_MD_get_size(sha256)), '\0');
  const bool done =
      EVP_DigestInit_ex(context.get(), sha256, nullptr) == 1 &&
      EVP_DigestUpdate(context.get(), first.data(), first.size()) == 1 &&
      EVP_DigestUpdate(context.get(), second.data(), second.size()) == 1 &&
      EVP_DigestFinal_ex(context.get(), reinterpret_cast<unsigned char*>(sum.data()), nullptr) == 1;
  COT_ASSERT(done);
  return sum;
}

}  // namespace

std::string DigestOf(std::string_view event) { return SumOf(event, {}); }

std::string ChainOf(std::string_view before, std::string_view digest) {
  return SumOf(before, digest);
}

}  // namespace coterie::events
