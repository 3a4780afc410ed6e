#pragma once

#include "door/s3/request.h"
#include "service/files/writer.h"

namespace coterie::door::s3 {

inline constexpr std::string_view kChecksumHeader = "x-amz-checksum-";

/// A request's body, which is compared with every digest that the request states.
class RequestBody final : public Body {
 public:
  /// Without `with_checksum` the x-amz-checksum headers are not about the body.
  static FileResult<RequestBody> Open(Request& request, bool with_checksum = true);
  Task<FileResult<std::size_t>> Read(std::span<char> into) override;
  FileStatus Verify() const override;

 private:
  explicit RequestBody(net::HttpExchange& http) : http_(&http) { memory = http.memory(); }

  net::HttpExchange* http_;
  std::optional<ChunkedDecoder> chunks_;
  std::string signed_sha256_;
  std::map<std::string, std::string> stated_;  // in base64, by algorithm
  std::uint64_t received_ = 0;
};

/// `stated` is in base64, by algorithm. Error BadDigest.
FileStatus CheckDigests(const Body& body, const std::map<std::string, std::string>& stated);

inline constexpr std::size_t kDocumentBytesMax = 256u << 10;
/// The whole body, with memory reserved for parsing it. Errors: MaxMessageLengthExceeded, SlowDown.
Task<FileResult<std::string>> ReadDocument(Request* request,
                                           std::size_t bytes_max = kDocumentBytesMax);
/// Enough for 10,000 parts or 1,000 keys.
inline constexpr std::size_t kListDocumentBytesMax = 3u << 20;

}  // namespace coterie::door::s3
