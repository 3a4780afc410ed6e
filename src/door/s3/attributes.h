#pragma once

#include "door/s3/documents.h"
#include "door/s3/request.h"
#include "service/files/copy.h"
#include "service/files/objects.h"

namespace coterie::door::s3 {

/// The standard headers that are stored with an object.
inline constexpr std::string_view kStoredHeaders[] = {"cache-control",    "content-disposition",
                                                      "content-encoding", "content-language",
                                                      "content-type",     "expires"};

/// The request's headers and the parameters that stand for headers, or the fields of its form.
Fields FieldsOf(const Request& request);
/// For RequestContext::lookup.
std::optional<std::string> ConditionValue(const Request& request, std::string_view key);
/// The write that a request's headers describe: attributes, preconditions, and the offset of an
/// append.
FileResult<Write> ReadWrite(const Request& request);
/// What x-amz-checksum-algorithm names, or "". Error InvalidRequest.
FileResult<std::string> ReadAlgorithm(const Request& request);
/// What x-amz-copy-source names, with the request's preconditions. The request must outlive it.
FileResult<CopySource> ReadCopySource(const Request& request);
/// The object that it names now.
Task<FileResult<Entry>> FindCopySource(Request* request);

/// `list` is "*" or ETags, with or without quotes.
bool MatchesEtag(std::string_view list, const Object& object);
/// The status that the headers `prefix`if-match and so on call for: 200, 304 or 412.
int EvaluatePreconditions(const Request& request, const std::string& prefix, const Object& object);
std::unexpected<FileError> PreconditionFailed();

inline std::string QuotedEtag(const Object& object) { return '"' + object.etag() + '"'; }
inline std::string_view ChecksumType(const Object& object) {
  return object.composite() ? "COMPOSITE" : "FULL_OBJECT";
}
/// "CRC32" for "crc32".
std::string AlgorithmName(std::string_view algorithm);
/// Of the object, or of `part` of it. Both give nothing if it has no checksum.
std::string ChecksumXml(const Object& object, const Blob* part = nullptr);
void AddChecksum(net::HttpExchange& http, const Object& object, const Blob* part = nullptr);
void AddVersion(net::HttpExchange& http, const Object& object);
void AddSourceVersion(net::HttpExchange& http, const Object& source);
/// The content of a copy's result.
std::string CopyXml(const Object& object);

}  // namespace coterie::door::s3
