#include <cstdint>
#include <tuple>

#include "base/assert.h"
#include "base/testing/fuzzer.h"
#include "door/s3/chunked.h"
#include "door/s3/documents.h"
#include "door/s3/form.h"
#include "security/aws_signature.h"

namespace coterie::door::s3 {
namespace {

std::optional<std::string> DecodeInPieces(const std::string& input, std::size_t piece_bytes) {
  ChunkedDecoder decoder(std::nullopt);
  std::string payload;
  for (std::size_t at = 0; at < input.size(); at += piece_bytes) {
    std::string piece = input.substr(at, piece_bytes);
    const auto count = decoder.Decode(piece);
    if (!count) return std::nullopt;
    payload.append(piece, 0, *count);
  }
  return decoder.Finish() ? std::optional(payload) : std::nullopt;
}

void TryAllParsers(const std::string& input) {
  COT_ASSERT(DecodeInPieces(input, 3) == DecodeInPieces(input, input.size()));
  Bucket bucket;
  std::ignore = SetCors(bucket, Wrap("CORSConfiguration", Wrap("CORSRule", input)));
  std::ignore = SetLifecycle(
      bucket, Wrap("LifecycleConfiguration", Wrap("Rule", Wrap("Status", "Enabled") + input)));
  std::ignore = SetPolicy(bucket, R"({"Statement":{"Effect":"Allow",)" + input + "}}");
  std::ignore = FormDelimiter(input);
  std::ignore = ParseFormHead("\r\n--b\r\nContent-Disposition:" + input, "\r\n--b");
  std::ignore = CheckFormPolicy(input, {{"key", "k"}}, 0);
  std::ignore = SetTags(bucket, input);
  const std::vector<std::pair<std::string, std::string>> headers{
      {"authorization", "AWS4-HMAC-SHA256 Credential=" + input},
      {"host", "h"},
      {"x-amz-date", "20260102T030405Z"}};
  const security::AwsRequest request{"GET", "/", input, headers, ""};
  for (const auto& signature :
       {security::ReadAwsSignature(request), security::ReadPresigned(request)}) {
    if (signature) std::ignore = security::IsHeadSigned(request, *signature, "secret");
  }
}

}  // namespace
}  // namespace coterie::door::s3

// Any bytes as a chunked body, as each kind of document, and as a signature.
COT_FUZZER(door_s3_request_fuzz)(const std::uint8_t* data, std::size_t size) {
  coterie::door::s3::TryAllParsers({reinterpret_cast<const char*>(data), size});
  return 0;
}
