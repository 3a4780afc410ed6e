#include "model/events/chain.h"

#include <openssl/sha.h>

#include <array>

namespace coterie::events {

namespace {

using Sum = std::array<char, SHA256_DIGEST_LENGTH>;

// OpenSSL 3.0's EVP interface allocates and frees a context for each sum, even if the caller reuses
// its own, and an event needs two short sums. These functions work on the stack.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
Sum SumOf(std::string_view first, std::string_view second) {
  SHA256_CTX context;
  Sum sum;
  SHA256_Init(&context);
  SHA256_Update(&context, first.data(), first.size());
  SHA256_Update(&context, second.data(), second.size());
  SHA256_Final(reinterpret_cast<unsigned char*>(sum.data()), &context);
  return sum;
}
#pragma GCC diagnostic pop

std::string_view BytesOf(const Sum& sum) { return {sum.data(), sum.size()}; }

}  // namespace

std::string DigestOf(std::string_view event) { return std::string(BytesOf(SumOf(event, {}))); }

std::string ChainOf(std::string_view before, std::string_view digest) {
  return std::string(BytesOf(SumOf(before, digest)));
}

void ExtendChain(std::string& chain, std::string_view event) {
  chain = BytesOf(SumOf(chain, BytesOf(SumOf(event, {}))));
}

}  // namespace coterie::events
