#include "door/s3/attributes.h"
#include "door/s3/body.h"
#include "door/s3/encryption.h"
#include "door/s3/operations.h"
#include "security/base64.h"
#include "service/files/uploads.h"

namespace coterie::door::s3 {
namespace {

std::string NameXml(const Path& path) {
  return Element("Bucket", path.bucket) + Element("Key", path.key);
}

FileResult<std::uint32_t> ParsePartNumber(std::string_view text) {
  const std::uint64_t number = text::ParseUnsigned(text).value_or(0);
  if (number >= 1 && number <= kPartsMax) return static_cast<std::uint32_t>(number);
  return Refuse(kInvalidArgument, "The part number must be an integer between 1 and 10000.");
}

/// What is not base64 becomes a value that no checksum equals.
std::string DecodeChecksum(std::string_view text) {
  return security::FromBase64(text::Cut(text, '-')).value_or("?");
}

AsyncReply CopyPart(Request* request, std::uint32_t number) {
  COT_CO_ASSIGN(const Entry source, co_await FindCopySource(request));
  ByteRange range{0, source.object->size()};
  if (auto header = request->http.Header("x-amz-copy-source-range")) {
    const bool in_bytes = text::Cut(*header, '=') == "bytes";
    const auto first = text::ParseUnsigned(text::Cut(*header, '-'));
    const auto last = text::ParseUnsigned(*header);
    if (!in_bytes || !first || !last || *last < *first)
      co_return Refuse(kInvalidArgument, "The range of a copy must be bytes=FIRST-LAST.");
    if (*last >= range.length)
      co_return Refuse({"InvalidRange"}, "The range is not within the source.");
    range = {*first, *last - *first + 1};
  }
  CopiedBody body(*request->service, request->http.memory(), *source.object, range.offset,
                  range.length);
  COT_CO_ASSIGN(const Object part,
                co_await UploadPart(request->service, &request->path,
                                    request->Parameter("uploadId"), number, &body));
  AddEncryptionHeader(*request);
  co_return Reply{Document("CopyPartResult", CopyXml(part))};
}

FileResult<Completion> ReadCompletion(const Request& request, std::string_view text) {
  COT_ASSIGN(const pugi::xml_document document, ParseXml(text, "CompleteMultipartUpload"));
  Completion completion{.upload = request.Parameter("uploadId")};
  COT_ASSIGN(completion.write, ReadWrite(request));
  if (completion.write.append) return Refuse(kInvalidRequest, "A multipart upload cannot append.");
  for (const pugi::xml_node node : document.first_child().children("Part")) {
    Completion::Part& part = completion.parts.emplace_back();
    COT_ASSIGN(part.number, ParsePartNumber(node.child_value("PartNumber")));
    part.etag = node.child_value("ETag");
    std::erase(part.etag, '"');
    for (const pugi::xml_node field : node) {
      if (std::string_view(field.name()).starts_with("Checksum"))
        part.checksum += DecodeChecksum(field.child_value());
    }
  }
  if (completion.parts.empty()) return MalformedXml();
  if (const auto size = request.http.Header("x-amz-mp-object-size")) {
    completion.size = text::ParseUnsigned(*size);
    if (!completion.size) return Refuse(kInvalidRequest, "x-amz-mp-object-size must be a number.");
  }
  for (const std::string_view algorithm : kChecksumAlgorithms)
    completion.checksum +=
        DecodeChecksum(request.Header(std::string(kChecksumHeader).append(algorithm)));
  return completion;
}

/// The request's checksums of the whole object for which the parts' bytes must be read.
std::map<std::string, std::string> UnstoredChecksums(const Request& request) {
  std::map<std::string, std::string> stated;
  for (const std::string_view algorithm : kVerifiedAlgorithms) {
    if (const auto value = request.http.Header(std::string(kChecksumHeader).append(algorithm)))
      stated.emplace(algorithm, DecodeChecksum(*value));
  }
  return stated;
}

}  // namespace

AsyncReply OnCreateMultipartUpload(Request* request) {
  COT_CO_ASSIGN(Write write, ReadWrite(*request));
  COT_CO_ASSIGN(const std::string algorithm, ReadAlgorithm(*request));
  if (!algorithm.empty()) {
    const bool full =
        algorithm == "crc64nvme" || request->Header("x-amz-checksum-type") == "FULL_OBJECT";
    if (full && !algorithm.starts_with("crc"))
      co_return Refuse(kInvalidRequest, "The checksum type FULL_OBJECT needs a CRC.");
    write.attributes.set_checksum_algorithm(algorithm);
    write.attributes.set_composite(!full);
    request->http.Add("x-amz-checksum-algorithm", AlgorithmName(algorithm));
    request->http.Add("x-amz-checksum-type", ChecksumType(write.attributes));
  }
  COT_CO_ASSIGN(const Object upload, co_await Transact(request->service, CreateUpload, &write));
  AddEncryptionHeader(*request);
  co_return Reply{Document("InitiateMultipartUploadResult",
                           NameXml(request->path) + Element("UploadId", upload.upload()))};
}

AsyncReply OnUploadPart(Request* request) {
  COT_CO_ASSIGN(const std::uint32_t number, ParsePartNumber(request->Parameter("partNumber")));
  if (request->http.Header("x-amz-copy-source")) co_return co_await CopyPart(request, number);
  COT_CO_ASSIGN(RequestBody body, RequestBody::Open(*request));
  COT_CO_ASSIGN(const Object part,
                co_await UploadPart(request->service, &request->path,
                                    request->Parameter("uploadId"), number, &body));
  request->http.Add("ETag", QuotedEtag(part));
  AddEncryptionHeader(*request);
  AddChecksum(request->http, part);
  co_return Reply();
}

AsyncReply OnCompleteMultipartUpload(Request* request) {
  COT_CO_ASSIGN(const std::string text, co_await ReadDocument(request, kListDocumentBytesMax));
  COT_CO_ASSIGN(const Completion completion, ReadCompletion(*request, text));
  COT_CO_TRY(co_await VerifyUpload(request->service, &completion, UnstoredChecksums(*request),
                                   request->http.memory()));
  COT_CO_ASSIGN(const Object object,
                co_await Transact(request->service, CompleteUpload, &completion));
  AddVersion(request->http, object);
  AddEncryptionHeader(*request);
  co_return Reply{Document("CompleteMultipartUploadResult",
                           Element("Location", RequestUrl(request->http)) + NameXml(request->path) +
                               Element("ETag", QuotedEtag(object)) + ChecksumXml(object))};
}

AsyncReply OnAbortMultipartUpload(Request* request) {
  COT_CO_TRY(co_await Transact(request->service, AbortUpload, &request->path,
                               request->Parameter("uploadId")));
  co_return NoContent();
}

AsyncReply OnListParts(Request* request) {
  COT_CO_ASSIGN(std::uint32_t marker, request->Number("part-number-marker", 0));
  COT_CO_ASSIGN(std::uint32_t limit, request->Number("max-parts", kPageEntriesMax));
  limit = std::min(limit, kPageEntriesMax);
  COT_CO_ASSIGN(Parts listed,
                co_await Transact<kReadOnly>(request->service, ListParts, &request->path,
                                             request->Parameter("uploadId"), marker, limit + 1));
  // The parts, and the copies of the response.
  constexpr std::size_t kListedPartBytes = 1024;
  if (!request->memory.TryGrow(kListedPartBytes * listed.parts.size()))
    co_return std::unexpected(request->memory.Refuse().error());
  const bool truncated = listed.parts.size() > limit;
  if (truncated) listed.parts.pop_back();
  const std::string owner = UserXml(listed.upload.owner());
  std::string xml = NameXml(request->path) + Element("UploadId", listed.upload.upload()) +
                    Wrap("Initiator", owner) + Wrap("Owner", owner) +
                    Element("StorageClass", "STANDARD") + Element("PartNumberMarker", marker) +
                    Element("MaxParts", limit) + Flag("IsTruncated", truncated);
  for (const Object& part : listed.parts) {
    marker = part.blobs(0).part();
    xml +=
        Wrap("Part", Element("PartNumber", marker) + Element("Size", part.size()) + CopyXml(part));
  }
  co_return Reply{Document("ListPartsResult", xml + Element("NextPartNumberMarker", marker))};
}

}  // namespace coterie::door::s3
