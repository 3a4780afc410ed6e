#include "door/s3/body.h"
#include "base/coding.h"
#include "base/user_text.h"
#include "model/files/redundancy.h"
#include "security/base64.h"

namespace coterie::door::s3 {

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
  const std::string trailer = user_text::Lowercase(request.Header("x-amz-trailer"));
  for (const std::string_view algorithm : kChecksumAlgorithms) {
    const std::string name = std::string(kChecksumHeader).append(algorithm);
    if (!with_checksum || (trailer != name && !request.http.Header(name))) continue;
    body.checksum_algorithm = algorithm;
    body.stated_[body.checksum_algorithm] = request.Header(name);
    body.digests[body.checksum_algorithm];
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
  for (const auto& [algorithm, value] : stated_) {
    if (value != security::ToBase64(digests.at(algorithm)))
      return Refuse({"BadDigest"}, "The body does not match its " + algorithm + " checksum.");
  }
  return {};
}

Task<FileResult<std::string>> ReadDocument(Request* request, std::size_t bytes_max) {
  COT_CO_ASSIGN(RequestBody body,
                RequestBody::Open(*request, !request->query.contains("uploadId")));
  // A longer document counts as a transfer, and anonymous clients must not use those up.
  if (request->caller.access.on() && !request->caller.identity)
    bytes_max = std::min(bytes_max, kDocumentBytesMax);
  std::optional<runtime::Semaphore::Permit> permit;
  std::string document;
  for (std::string buffer(8192, '\0');;) {
    COT_CO_ASSIGN(const std::size_t count, co_await body.Read(buffer));
    if (count == 0) break;
    document.append(buffer, 0, count);
    if (document.size() > bytes_max)
      co_return Refuse({"MaxMessageLengthExceeded"},
                       "The body is longer than " + std::to_string(bytes_max) + " bytes.");
    if (permit || document.size() <= kDocumentBytesMax) continue;
    const Redundancy single = MakeRedundancy(1, 0);
    COT_CO_ASSIGN(auto admitted, co_await request->service->AdmitTransfer(single));
    permit.emplace(std::move(admitted));
  }
  for (auto& [algorithm, value] : body.digests) value = ChecksumOf(algorithm, document);
  COT_CO_TRY(body.Verify());
  co_return document;
}

}  // namespace coterie::door::s3
