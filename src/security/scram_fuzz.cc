#include <cstddef>
#include <cstdint>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "security/scram.h"
#include "security/token.h"

// Any bytes as each message of an exchange, as a verifier and as a token.

COT_FUZZER(security_scram_fuzz)(const std::uint8_t* data, std::size_t size) {
  using namespace coterie;
  using namespace coterie::security;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const access::Password known{
      .salt = "salt", .iterations = 4096, .keys = {{std::string(32, 'a'), std::string(32, 'b')}}};
  if (auto server = ScramServer::Begin(text)) (void)server->Challenge(known);
  auto server = ScramServer::Begin("n,,n=user,r=abc");
  COT_ASSERT(server.has_value());
  (void)server->Challenge(known);
  COT_ASSERT(!server->Finish(text));  // nobody guesses the nonce
  const auto password = ParsePassword(text);
  if (password) COT_ASSERT(ParsePassword(ToText(*password)) == password);
  COT_ASSERT(!ReadToken(text, "secret"));
  return 0;
}
