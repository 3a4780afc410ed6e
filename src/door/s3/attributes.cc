#include "door/s3/attributes.h"
#include "base/user_text.h"
#include "door/s3/body.h"
#include "door/s3/encryption.h"
#include "door/s3/operations.h"
#include "security/base64.h"
#include "service/files/client_headers.h"
#include "service/files/encryption_header.h"

namespace coterie::door::s3 {
namespace {

constexpr std::size_t kStoredHeaderBytesMax = 16u << 10;

/// The encoding of the transfer is not one of the object.
std::string WithoutAwsChunked(std::string_view encodings) {
  std::string kept;
  while (!encodings.empty()) {
    const std::string_view encoding = text::Cut(encodings, ',');
    if (user_text::Trimmed(encoding) != "aws-chunked")
      kept.append(kept.empty() ? "" : ",").append(encoding);
  }
  return std::string(user_text::Trimmed(kept));
}

FileResult<Object> ReadAttributes(const Request& request) {
  Fields headers = FieldsOf(request);
  Object object;
  for (auto& [name, value] : headers) {
    if (name == "content-encoding") value = WithoutAwsChunked(value);
    if (!name.starts_with("x-amz-meta-") &&
        (value.empty() || !std::ranges::count(kStoredHeaders, name)))
      continue;
    Pair& header = *object.add_headers();
    header.set_name(name);
    header.set_value(value);
  }
  if (object.ByteSizeLong() > kStoredHeaderBytesMax)
    return Refuse({"MetadataTooLarge"}, "The metadata is larger than 16 KiB.");
  if (EncryptsAtRest(request)) {
    Pair& header = *object.add_headers();
    header.set_name(std::string(kEncryptionHeader));
    header.set_value(std::string(kAes256));
  }
  for (const auto& [name, value] : net::ParseQuery(headers["x-amz-tagging"]))
    COT_TRY(AddTag(*object.mutable_tags(), name, value, kObjectTagsMax));
  COT_ASSIGN(const Acl acl, ParseAcl(headers["x-amz-acl"]));
  object.set_acl(acl);
  COT_TRY(ReadLockFields(request, headers, object));
  object.set_owner(request.caller.user());
  return object;
}

std::string ChecksumText(const Object& object, const Blob* part) {
  if (part != nullptr) return security::ToBase64(part->checksum());
  return security::ToBase64(object.checksum()) +
         (object.composite() ? '-' + std::to_string(object.blobs_size()) : "");
}

}  // namespace

Fields FieldsOf(const Request& request) {
  if (request.form) return *request.form;
  Fields headers;
  for (const auto& [name, value] : request.http.headers()) {
    if (!headers.emplace(name, value).second) headers[name] += ',' + value;
  }
  // A presigned URL may carry them as parameters.
  for (const auto& [name, value] : request.query) {
    if (name.starts_with("x-amz-") && text::PercentEncode(name) == name)
      headers.emplace(user_text::Lowercase(name), value);
  }
  return headers;
}

std::optional<std::string> ConditionValue(const Request& request, std::string_view key) {
  const auto find = [](const Fields& fields, std::string_view name) {
    const auto found = fields.find(name);
    return found == fields.end() ? std::nullopt : std::optional(found->second);
  };
  if (key.starts_with(kRequestTagKey)) {
    return find(request.body_tags.value_or(net::ParseQuery(FieldsOf(request)["x-amz-tagging"])),
                key.substr(kRequestTagKey.size()));
  }
  const std::string_view name = key.substr(key.find(':') + 1);
  if (const auto header = files::HeaderOfConditionKey(key))
    return std::optional<std::string>(request.http.Header(*header));
  // As ReadCopySource reads it, so that another spelling does not evade a Deny.
  if (name == "x-amz-copy-source") {
    const auto source = request.http.Header(name);
    if (!source || request.form) return std::nullopt;
    const std::string decoded = text::PercentDecode(source->substr(0, source->find('?')), false);
    return decoded.substr(decoded.starts_with('/') ? 1 : 0);
  }
  // Encryption that is requested but not applied must not satisfy a policy that requires it.
  if (name.starts_with(kEncryptionHeader) &&
      !(EncryptsAtRest(request) && name == kEncryptionHeader &&
        find(FieldsOf(request), name) == kAes256))
    return std::nullopt;
  if (name.starts_with("x-amz-")) return find(FieldsOf(request), name);
  if (name == "prefix" || name == "delimiter" || name == "max-keys")
    return find(request.query, name);
  return std::nullopt;
}

FileResult<Write> ReadWrite(const Request& request) {
  Write write{request.path};
  COT_ASSIGN(write.attributes, ReadAttributes(request));
  std::vector<Action> further;
  if (write.attributes.acl() != PRIVATE) further.push_back({"PutObjectAcl", access::kAdmin});
  if (!write.attributes.tags().empty())
    further.push_back({kPutObject.name, access::kWrite, false, "PutObjectTagging"});
  if (write.attributes.has_retention()) further.push_back(kPutRetention);
  if (write.attributes.legal_hold()) further.push_back(kPutLegalHold);
  if (!further.empty()) {
    write.path.guard = [&request, further](const Bucket& bucket,
                                           const Object* object) -> FileStatus {
      COT_TRY(request.path.guard(bucket, object));
      for (const Action& action : further)
        COT_TRY(request.caller.Check(action, bucket, request.path.key, object));
      return {};
    };
  }
  if (request.form) return write;  // its headers are not signed
  const auto offset = request.http.Header("x-amz-write-offset-bytes");
  write.append = offset.has_value();
  write.path.needs.appends = write.append;
  write.condition = [&request, offset](const Object* current) -> FileStatus {
    if (offset && text::ParseUnsigned(*offset) != (current ? current->size() : 0))
      return Refuse({"InvalidWriteOffset"}, "The offset is not the current size of the object.");
    if (current == nullptr) return request.http.Header("if-match") ? NoSuchKey() : FileStatus();
    return EvaluatePreconditions(request, "", *current) == 200 ? FileStatus()
                                                               : PreconditionFailed();
  };
  return write;
}

FileResult<std::string> ReadAlgorithm(const Request& request) {
  std::string name = user_text::Lowercase(request.Header("x-amz-checksum-algorithm"));
  if (name.empty() || std::ranges::count(kChecksumAlgorithms, name) > 0) return name;
  return Refuse(kInvalidRequest,
                "The checksum algorithm must be CRC32, CRC32C, CRC64NVME, SHA1 or SHA256.");
}

FileResult<CopySource> ReadCopySource(const Request& request) {
  std::string_view header = request.http.Header("x-amz-copy-source").value_or("");
  const std::string name = text::PercentDecode(text::Cut(header, '?'), false);
  const std::string version = net::ParseQuery(header)["versionId"];
  std::string_view key = std::string_view(name).substr(name.starts_with('/') ? 1 : 0);
  const std::string bucket(text::Cut(key, '/'));
  if (key.empty()) return Refuse(kInvalidArgument, "The source of a copy must be BUCKET/KEY.");
  const Path path = request.caller.PathFor(
      version.empty() ? kGetObject : Action{"GetObjectVersion"}, bucket, std::string(key));
  const bool changes = request.query.contains("uploadId") ||
                       request.Header("x-amz-metadata-directive") == "REPLACE" ||
                       request.http.Header("x-amz-storage-class") ||
                       request.http.Header(kEncryptionHeader) ||
                       request.http.Header("x-amz-checksum-algorithm");
  const bool pointless =
      bucket == request.path.bucket && key == request.path.key && version.empty() && !changes;
  const Precondition condition = [&request, pointless](const Object* source) -> FileStatus {
    if (EvaluatePreconditions(request, "x-amz-copy-source-", *source) != 200)
      return PreconditionFailed();
    if (!pointless) return {};
    return Refuse(kInvalidRequest,
                  "An object can be copied to itself only to replace its metadata.");
  };
  return CopySource{path, version, condition};
}

Task<FileResult<Entry>> FindCopySource(Request* request) {
  COT_CO_ASSIGN(const CopySource named, ReadCopySource(*request));
  COT_CO_ASSIGN(Entry source, co_await Transact<kReadOnly>(request->service, FindSource, &named));
  AddSourceVersion(request->http, *source.object);
  co_return source;
}

bool MatchesEtag(std::string_view list, const Object& object) {
  while (!list.empty()) {
    const std::string_view etag = user_text::Trimmed(text::Cut(list, ','));
    if (etag == "*" || etag == object.etag() || etag == QuotedEtag(object)) return true;
  }
  return false;
}

int EvaluatePreconditions(const Request& request, const std::string& prefix, const Object& object) {
  const std::uint64_t modified = object.modified_ms() / 1000 * 1000;
  const auto match = request.http.Header(prefix + "if-match");
  const auto none_match = request.http.Header(prefix + "if-none-match");
  const auto time = [&](const char* name) {
    return request.http.Header(prefix + name).and_then(ParseTime);
  };
  if (match ? !MatchesEtag(*match, object)
            : modified > time("if-unmodified-since").value_or(modified))
    return 412;
  return (none_match ? MatchesEtag(*none_match, object) : time("if-modified-since") >= modified)
             ? 304
             : 200;
}

std::unexpected<FileError> PreconditionFailed() {
  return Refuse(kPreconditionFailed, "At least one of the preconditions does not hold.");
}

std::string AlgorithmName(std::string_view algorithm) { return user_text::Uppercase(algorithm); }

std::string ChecksumXml(const Object& object, const Blob* part) {
  if (object.checksum_algorithm().empty()) return "";
  return Element("Checksum" + AlgorithmName(object.checksum_algorithm()),
                 ChecksumText(object, part)) +
         Element("ChecksumType", ChecksumType(object));
}

void AddChecksum(net::HttpExchange& http, const Object& object, const Blob* part) {
  if (object.checksum_algorithm().empty()) return;
  http.Add(std::string(kChecksumHeader) + object.checksum_algorithm(), ChecksumText(object, part));
  http.Add("x-amz-checksum-type", ChecksumType(object));
}

void AddVersion(net::HttpExchange& http, const Object& object) {
  if (object.versioned() || object.delete_marker()) http.Add("x-amz-version-id", VersionOf(object));
  if (object.delete_marker()) http.Add("x-amz-delete-marker", "true");
}

void AddSourceVersion(net::HttpExchange& http, const Object& source) {
  if (source.versioned()) http.Add("x-amz-copy-source-version-id", VersionOf(source));
}

std::string CopyXml(const Object& object) {
  return Element("LastModified", IsoTime(object.modified_ms())) +
         Element("ETag", QuotedEtag(object)) + ChecksumXml(object);
}

}  // namespace coterie::door::s3
