#include "door/s3/body.h"
#include <utility>
#include "base/coding.h"
#include "base/user_text.h"
#include "model/files/checksum.h"
#include "security/base64.h"

namespace coterie::door::s3 {
namespace {

/// The text as it grows, the parser's copy, and a response that repeats it.
constexpr std::size_t kDocumentCopies = 4;
constexpr std::size_t kXmlNodeBytes = 128;

/// The algorithm and value of each checksum header. The value of one in the trailer is "".
std::vector<std::pair<std::string, std::string>> StatedChecksums(const Request& request) {
  std::vector<std::pair<std::string, std::string>> stated;
  const auto add = [&stated](std::string_view name, std::string_view value) {
    if (!name.starts_with(kChecksumHeader)) return;
    name.remove_prefix(kChecksumHeader.size());
    if (name != "algorithm" && name != "mode" && name != "type") stated.emplace_back(name, value);
  };
  for (const auto& [name, value] : request.http.headers()) add(name, value);
  const std::string trailer = user_text::Lowercase(request.Header("x-amz-trailer"));
  for (std::string_view rest = trailer; !rest.empty();)
    add(user_text::Trimmed(text::Cut(rest, ',')), "");
  return stated;
}

}  // namespace

FileResult<RequestBody> RequestBody::Open(Request& request, bool with_checksum) {
  RequestBody body(request.http);
  const std::string mode = request.Header("x-amz-content-sha256");
  if (mode.starts_with("STREAMING-")) {
    body.chunks_.emplace(request.chain);
  } else if (!mode.empty() && mode != "UNSIGNED-PAYLOAD") {
    body.signed_sha256_ = user_text::Lowercase(mode);
    body.digests["sha256"];
  }
  body.size = text::ParseUnsigned(
      request.Header(body.chunks_ ? "x-amz-decoded-content-length" : "content-length"));
  if (const auto md5 = request.http.Header("content-md5")) {
    if (security::FromBase64(*md5).value_or("").size() != 16)
      return Refuse({"InvalidDigest"}, "The Content-MD5 header is not valid.");
    body.stated_["md5"] = *md5;
  }
  for (const auto& [algorithm, value] : StatedChecksums(request)) {
    const bool stored = std::ranges::count(kChecksumAlgorithms, algorithm) > 0;
    if (!stored && std::ranges::count(kVerifiedAlgorithms, algorithm) == 0)
      return Refuse(kNotImplemented, "The checksum " + algorithm + " is not supported here.");
    if (!with_checksum) continue;
    if (stored) body.checksum_algorithm = algorithm;
    const auto [known, is_new] = body.stated_.emplace(algorithm, value);
    if (!is_new && !value.empty() && value != known->second)
      return Refuse({"BadDigest"}, "The request states two different " + algorithm + " checksums.");
    body.digests[algorithm];
  }
  return body;
}

Task<FileResult<std::size_t>> RequestBody::Read(std::span<char> into) {
  for (;;) {
    COT_CO_ASSIGN(std::size_t count, co_await ReadUpload(http_, into));
    if (count == 0) break;
    if (chunks_) {
      COT_CO_ASSIGN(count, chunks_->Decode(into.first(count)));
    }
    received_ += count;
    if (size && received_ > *size)
      co_return Refuse(kIncompleteBody, "The body is longer than stated.");
    if (count > 0) co_return count;
  }
  if (chunks_) {
    COT_CO_ASSIGN(auto trailers, chunks_->Finish());
    chunks_.reset();
    for (auto& [algorithm, value] : stated_) {
      if (value.empty()) value = trailers[std::string(kChecksumHeader) + algorithm];
    }
  }
  if (size && received_ != *size)
    co_return Refuse(kIncompleteBody, "The body is shorter than stated.");
  co_return 0;
}

FileStatus RequestBody::Verify() const {
  if (!signed_sha256_.empty() && signed_sha256_ != Hex(digests.at("sha256")))
    return Refuse({"XAmzContentSHA256Mismatch"}, "The body does not match x-amz-content-sha256.");
  return CheckDigests(*this, stated_);
}

FileStatus CheckDigests(const Body& body, const std::map<std::string, std::string>& stated) {
  for (const auto& [algorithm, value] : stated) {
    if (value != security::ToBase64(body.digests.at(algorithm)))
      return Refuse({"BadDigest"}, "The body does not match its " + algorithm + " checksum.");
  }
  return {};
}

Task<FileResult<std::string>> ReadDocument(Request* request, std::size_t bytes_max) {
  COT_CO_ASSIGN(RequestBody body,
                RequestBody::Open(*request, !request->query.contains("uploadId")));
  // Anonymous clients must not use up the memory of requests.
  if (request->caller.access.on() && !request->caller.identity)
    bytes_max = std::min(bytes_max, kDocumentBytesMax);
  const std::size_t expected = std::min<std::uint64_t>(body.size.value_or(bytes_max), bytes_max);
  COT_CO_TRY(co_await request->service->Reserve(&request->memory, kDocumentCopies * expected));
  std::string document;
  for (std::string buffer(8192, '\0');;) {
    COT_CO_ASSIGN(const std::size_t count, co_await body.Read(buffer));
    if (count == 0) break;
    document.append(buffer, 0, count);
    if (document.size() > bytes_max)
      co_return Refuse({"MaxMessageLengthExceeded"},
                       "The body is longer than " + std::to_string(bytes_max) + " bytes.");
  }
  for (auto& [algorithm, value] : body.digests) value = ChecksumOf(algorithm, document);
  COT_CO_TRY(body.Verify());
  // Each element, text or attribute becomes a node, however short it is.
  const auto nodes = std::ranges::count_if(document, [](char c) { return c == '<' || c == '='; });
  COT_CO_TRY(co_await request->service->Reserve(&request->memory, kXmlNodeBytes * nodes));
  co_return document;
}

}  // namespace coterie::door::s3
