#include "door/s3/attributes.h"
#include "door/s3/body.h"
#include "door/s3/encryption.h"
#include "door/s3/operations.h"

namespace coterie::door::s3 {
namespace {

constexpr std::size_t kDeletionsMax = 1000;
constexpr Knob kDeletionsPerTransaction{"s3.deletions_per_transaction", 50};

AsyncReply CopyRequested(Request* request, Write write) {
  COT_CO_ASSIGN(CopySource source, ReadCopySource(*request));
  COT_CO_ASSIGN(std::string algorithm, ReadAlgorithm(*request));
  const CopyRequest copy{.source = std::move(source),
                         .write = std::move(write),
                         .keep_headers = request->Header("x-amz-metadata-directive") != "REPLACE",
                         .keep_tags = request->Header("x-amz-tagging-directive") != "REPLACE",
                         .checksum_algorithm = std::move(algorithm),
                         .memory = request->http.memory()};
  COT_CO_ASSIGN(const CopyResult result, co_await CopyObject(request->service, &copy));
  AddSourceVersion(request->http, result.source);
  AddVersion(request->http, result.copy);
  AddEncryptionHeader(*request);
  co_return Reply{Document("CopyObjectResult", CopyXml(result.copy))};
}

/// What is empty is not compared.
Precondition DeleteIf(const std::string& etag, const std::string& size, const std::string& time) {
  return [=](const Object* object) {
    const bool holds = object == nullptr ||
                       ((etag.empty() || MatchesEtag(etag, *object)) &&
                        (size.empty() || size == std::to_string(object->size())) &&
                        (time.empty() || ParseTime(time) == object->modified_ms() / 1000 * 1000));
    return holds ? FileStatus() : PreconditionFailed();
  };
}

/// Returns the elements of the result.
Task<FileResult<std::string>> DeleteSome(Metadata* metadata, Request* request,
                                         std::span<const pugi::xml_node> items, bool quiet) {
  std::string result;
  for (const pugi::xml_node item : items) {
    const std::string version = item.child_value("VersionId");
    Path path = request->caller.PathFor(
        version.empty() ? kDeleteObject : Action{"DeleteObjectVersion", access::kWrite},
        request->path.bucket, item.child_value("Key"));
    const Precondition condition = DeleteIf(item.child_value("ETag"), item.child_value("Size"),
                                            item.child_value("LastModifiedTime"));
    const DeleteOptions options{condition, GuardBypass(*request, path)};
    const auto deleted = co_await DeleteObject(metadata, &path, version, options);
    std::string xml =
        Element("Key", path.key) + (version.empty() ? "" : Element("VersionId", version));
    if (!deleted) {
      const FileError& error = deleted.error();
      if (error.cause || error.code == kNoSuchBucket) co_return std::unexpected(error);
      result +=
          Wrap("Error", xml + Element("Code", error.code.name) + Element("Message", error.message));
    } else if (!quiet) {
      if (*deleted && (*deleted)->delete_marker())
        xml += Flag("DeleteMarker", true) + Element("DeleteMarkerVersionId", VersionOf(**deleted));
      result += Wrap("Deleted", xml);
    }
  }
  co_return result;
}

}  // namespace

AsyncReply EditRequested(Request* request, ObjectEdit edit) {
  COT_CO_ASSIGN(const Object object,
                co_await Transact(request->service, EditObject, &request->path,
                                  request->Parameter("versionId"), std::move(edit)));
  AddVersion(request->http, object);
  co_return request->http.method() == "DELETE" ? NoContent() : Reply();
}

AsyncReply OnPutObject(Request* request) {
  COT_CO_ASSIGN(const Write write, ReadWrite(*request));
  if (request->http.Header("x-amz-copy-source")) co_return co_await CopyRequested(request, write);
  // A small object is otherwise authorized only as it commits, which saves a transaction.
  if (request->caller.access.on() && !request->caller.identity && request->http.Header("expect"))
    COT_CO_TRY(co_await Transact<kReadOnly>(request->service, Locate, &write.path, false));
  COT_CO_ASSIGN(RequestBody body, RequestBody::Open(*request));
  COT_CO_ASSIGN(const Object object, co_await PutObject(request->service, &write, &body));
  request->http.Add("ETag", QuotedEtag(object));
  if (write.append) request->http.Add("x-amz-object-size", std::to_string(object.size()));
  AddVersion(request->http, object);
  AddChecksum(request->http, object);
  AddEncryptionHeader(*request);
  co_return Reply();
}

AsyncReply OnDeleteObject(Request* request) {
  const Precondition condition =
      DeleteIf(request->Header("if-match"), request->Header("x-amz-if-match-size"),
               request->Header("x-amz-if-match-last-modified-time"));
  const DeleteOptions options{condition, GuardBypass(*request, request->path)};
  COT_CO_ASSIGN(const auto deleted,
                co_await Transact(request->service, DeleteObject, &request->path,
                                  request->Parameter("versionId"), options));
  if (deleted) AddVersion(request->http, *deleted);
  co_return NoContent();
}

AsyncReply OnDeleteTree(Request* request) {
  COT_CO_TRY(co_await Transact(request->service, Unlink, &request->path, true));
  co_return NoContent();
}

AsyncReply OnDeleteObjects(Request* request) {
  COT_CO_ASSIGN(const std::string text, co_await ReadDocument(request, kListDocumentBytesMax));
  COT_CO_ASSIGN(const pugi::xml_document document, ParseXml(text, "Delete"));
  const auto children = document.first_child().children("Object");
  const std::vector<pugi::xml_node> items(children.begin(), children.end());
  if (items.empty() || items.size() > kDeletionsMax) co_return MalformedXml();
  const bool quiet = document.first_child().child("Quiet").text().as_bool();
  std::string result;
  for (std::span rest = items; !rest.empty();) {
    const std::span some = rest.first(std::min(rest.size(), kDeletionsPerTransaction.value()));
    rest = rest.subspan(some.size());
    COT_CO_ASSIGN(const std::string xml,
                  co_await Transact(request->service, DeleteSome, request, some, quiet));
    result += xml;
  }
  co_return Reply{Document("DeleteResult", result)};
}

AsyncReply OnRenameObject(Request* request) {
  for (const auto& [name, value] : request->http.headers()) {
    if ((name.starts_with("if-") || name.starts_with("x-amz-rename-source-if-")) &&
        (name != "if-none-match" || value != "*"))
      co_return Refuse(kNotImplemented, "The only precondition of a rename is If-None-Match: *.");
  }
  const std::string& bucket = request->path.bucket;
  std::string source = text::PercentDecode(request->Header("x-amz-rename-source"), false);
  if (source.starts_with('/'))
    source.erase(0, source.starts_with('/' + bucket + '/') ? bucket.size() + 2 : 1);
  const Path from = request->caller.MovedFrom(bucket, source);
  const Path to = request->caller.MovedTo(bucket, request->path.key);
  const RenameOptions options{.replace = !request->http.Header("if-none-match"),
                              .create_parents = true};
  COT_CO_TRY(co_await Transact(request->service, Rename, &from, &to, options));
  co_return Reply();
}

AsyncReply OnPutObjectTagging(Request* request) {
  COT_CO_ASSIGN(const std::string text, co_await ReadDocument(request));
  COT_CO_ASSIGN(const Pairs tags, ParseTags(text, kObjectTagsMax));
  request->body_tags.emplace();
  for (const Pair& tag : tags) request->body_tags->emplace(tag.name(), tag.value());
  co_return co_await EditRequested(request, [&tags](const Bucket&, Object& object) {
    *object.mutable_tags() = tags;
    return FileStatus();
  });
}

AsyncReply OnDeleteObjectTagging(Request* request) {
  return EditRequested(request, [](const Bucket&, Object& object) {
    object.clear_tags();
    return FileStatus();
  });
}

AsyncReply OnPutObjectAcl(Request* request) {
  COT_CO_ASSIGN(const Acl acl, ParseAcl(request->http.Header("x-amz-acl").value_or("custom")));
  co_return co_await EditRequested(request, [acl](const Bucket&, Object& object) {
    object.set_acl(acl);
    return FileStatus();
  });
}

}  // namespace coterie::door::s3
