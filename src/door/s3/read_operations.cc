#include <fmt/format.h>

#include "door/s3/attributes.h"
#include "door/s3/encryption.h"
#include "door/s3/operations.h"
#include "service/files/encryption_header.h"

namespace coterie::door::s3 {
namespace {

struct Selection {
  ByteRange range;
  bool partial = false;
  const Blob* part = nullptr;
};

FileResult<Selection> SelectPart(const Request& request, const Object& object) {
  COT_ASSIGN(const std::uint32_t number, request.Number("partNumber", 0));
  if (object.upload().empty() && number == 1)
    return Selection{{0, object.size()}, object.size() > 0};
  if (object.upload().empty() || number == 0 || std::cmp_greater(number, object.blobs_size()))
    return Refuse({"InvalidPartNumber", 416}, "The object has no such part.");
  const Blob& part = object.blobs(static_cast<int>(number) - 1);
  Selection selection{{0, part.size()}, part.size() > 0, &part};
  for (int i = 0; &object.blobs(i) != &part; ++i) selection.range.offset += object.blobs(i).size();
  return selection;
}

/// As in HTTP, a Range header that is not understood selects everything.
FileResult<Selection> SelectRange(const Request& request, const Object& object) {
  const Selection all{{0, object.size()}};
  std::string_view to = request.http.Header("range").value_or("");
  if (text::Cut(to, '=') != "bytes" || !to.contains('-')) return all;
  const auto validator = request.http.Header("if-range");
  if (validator && !MatchesEtag(*validator, object) && *validator != HttpTime(object.modified_ms()))
    return all;
  const std::string_view from = text::Cut(to, '-');
  auto first = text::ParseUnsigned(from);
  auto last = to.empty() && first ? UINT64_MAX : text::ParseUnsigned(to);
  if (from.empty() && last)
    first = object.size() - std::min(object.size(), std::exchange(*last, UINT64_MAX));
  if (!first || !last || *last < *first) return all;
  if (*first < object.size())
    return Selection{{*first, std::min(*last, object.size() - 1) - *first + 1}, true};
  request.http.Add("Content-Range", fmt::format("bytes */{}", object.size()));
  return Refuse({"InvalidRange", 416}, "The requested range is not satisfiable.");
}

void DescribeObject(const Request& request, const Object& object, const Selection& selection) {
  net::HttpExchange& http = request.http;
  std::map<std::string_view, std::string_view> headers{{"content-type", "binary/octet-stream"}};
  for (const Pair& header : object.headers()) headers[header.name()] = header.value();
  // It may have been restored into a cluster that does not encrypt.
  if (headers.contains(kEncryptionHeader) && !EncryptsAtRest(request))
    headers.erase(kEncryptionHeader);
  // Only a signed request may override them, or anyone could present a public object as a page.
  if (!request.query.empty() && (request.caller.identity || !request.caller.access.on())) {
    for (const std::string_view name : kStoredHeaders) {
      const auto wanted = request.query.find(std::string("response-").append(name));
      if (wanted != request.query.end()) headers[name] = wanted->second;
    }
  }
  for (const auto& [name, value] : headers) http.Add(name, value);
  http.Add("Accept-Ranges", "bytes");
  AddLockHeaders(http, object);
  if (!object.tags().empty()) http.Add("x-amz-tagging-count", std::to_string(object.tags_size()));
  if (selection.part != nullptr)
    http.Add("x-amz-mp-parts-count", std::to_string(object.blobs_size()));
  const auto [offset, length] = selection.range;
  if (selection.partial)
    http.Add("Content-Range",
             fmt::format("bytes {}-{}/{}", offset, offset + length - 1, object.size()));
  if (http.Header("x-amz-checksum-mode") == "ENABLED" &&
      (selection.part != nullptr || !selection.partial))
    AddChecksum(http, object, selection.part);
}

std::string PartsXml(const Request& request, const Object& object) {
  const auto after = text::ParseUnsigned(request.Header("x-amz-part-number-marker")).value_or(0);
  const auto limit = text::ParseUnsigned(request.Header("x-amz-max-parts")).value_or(1000);
  std::string xml = Element("PartsCount", object.blobs().size()) +
                    Element("PartNumberMarker", after) + Element("MaxParts", limit);
  std::uint64_t count = 0;
  std::uint64_t last = 0;
  for (const Blob& part : object.blobs()) {
    if (part.part() <= after || ++count > limit) continue;
    last = part.part();
    xml += Wrap("Part", Element("PartNumber", last) + Element("Size", part.size()) +
                            ChecksumXml(object, &part));
  }
  return xml + Element("NextPartNumberMarker", last) + Flag("IsTruncated", count > limit);
}

}  // namespace

Task<FileResult<Entry>> FindRequested(Request* request) {
  const std::string version = request->Parameter("versionId");
  // As in S3, a client that may list a key is told that it is absent.
  const auto guard = [request, &version](const Bucket& bucket, const Object* object) -> FileStatus {
    if (object == nullptr && version.empty() &&
        request->caller.May(kListBucket, bucket, request->path.key, nullptr))
      return NoSuchKey();
    return request->path.guard(bucket, object);
  };
  Path path = request->path;
  path.guard = guard;
  FileResult<Entry> found =
      co_await Transact<kReadOnly>(request->service, FindVersion, &path, version);
  if (!found && found.error().code.name == kNoSuchKey.name)
    request->http.Add("x-amz-delete-marker", "false");
  COT_CO_ASSIGN(Entry entry, std::move(found));
  AddVersion(request->http, *entry.object);
  if (!entry.object->delete_marker()) co_return entry;
  co_return version.empty() ? NoSuchKey()
                            : Refuse({"MethodNotAllowed", 405}, "The version is a delete marker.");
}

AsyncReply OnGetObject(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindRequested(request));
  const Object& object = *entry.object;
  const int status = EvaluatePreconditions(*request, "", object);
  if (status == 412) co_return PreconditionFailed();
  request->http.Add("ETag", QuotedEtag(object));
  request->http.Add("Last-Modified", HttpTime(object.modified_ms()));
  if (status == 304) co_return Reply{.status = status};
  COT_CO_ASSIGN(
      const Selection selection,
      (request->query.contains("partNumber") ? SelectPart : SelectRange)(*request, object));
  const auto describe = [&] { DescribeObject(*request, object, selection); };
  COT_CO_TRY(co_await SendObject(request->service, &request->http, &entry, selection.range,
                                 selection.partial ? 206 : 200, describe));
  co_return Reply();
}

AsyncReply OnGetObjectAttributes(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindRequested(request));
  const Object& object = *entry.object;
  request->http.Add("Last-Modified", HttpTime(object.modified_ms()));
  std::string xml = Element("ETag", object.etag()) + Element("ObjectSize", object.size()) +
                    Element("StorageClass", "STANDARD");
  if (!object.checksum_algorithm().empty()) xml += Wrap("Checksum", ChecksumXml(object));
  if (!object.upload().empty()) xml += Wrap("ObjectParts", PartsXml(*request, object));
  co_return Reply{Document("GetObjectAttributesResponse", xml)};
}

AsyncReply OnGetObjectTagging(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindRequested(request));
  co_return Reply{TagsDocument(entry.object->tags())};
}

AsyncReply OnGetObjectAcl(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindRequested(request));
  co_return Reply{AclDocument(entry.object->owner(), entry.object->acl())};
}

}  // namespace coterie::door::s3
