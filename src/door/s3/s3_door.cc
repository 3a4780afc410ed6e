#include <fmt/format.h>

#include <algorithm>

#include "base/contains.h"
#include "base/user_text.h"
#include "door/s3/attributes.h"
#include "door/s3/body.h"
#include "door/s3/request.h"
#include "model/files/checksum.h"
#include "security/base64.h"

namespace coterie::door::s3 {
namespace {

constexpr std::string_view kProtocol = "s3";

/// The bucket is in the host's name if that ends with the configured domain, or else in the path.
void ReadPath(Request& request) {
  const net::HttpExchange& http = request.http;
  const std::string& domain = request.service->config().s3_domain;
  std::string_view rest = http.path();
  text::Cut(rest, '/');
  std::string_view authority = http.Header("host").value_or("");
  const std::string_view host = text::Cut(authority, ':');
  const bool in_host = !domain.empty() && host.ends_with('.' + domain);
  const std::string_view bucket =
      in_host ? host.substr(0, host.size() - domain.size() - 1) : text::Cut(rest, '/');
  request.bucket_in_host = in_host;
  request.path = {text::PercentDecode(bucket, false), text::PercentDecode(rest, false)};
}

/// Policies have other names for the operations on one version of an object.
Action ActionOf(const Operation& operation, bool of_version) {
  constexpr std::pair<std::string_view, std::string_view> kImpliedByVersion[] = {
      {"GetObjectAcl", "GetObjectVersionAcl"},
      {"PutObjectAcl", "PutObjectVersionAcl"},
      {"GetObjectAttributes", "GetObjectVersionAttributes"},
      {"GetObjectTagging", "GetObjectVersionTagging"},
      {"PutObjectTagging", "PutObjectVersionTagging"},
      {"DeleteObjectTagging", "DeleteObjectVersionTagging"}};
  Action action = operation.action;
  if (!of_version) return action;
  if (action.name == kGetObject.name) action.name = "GetObjectVersion";
  if (operation.name == "DeleteObject") action.name = "DeleteObjectVersion";
  for (const auto& [name, implied] : kImpliedByVersion) {
    if (operation.name == name) action.implied = implied;
  }
  return action;
}

/// An owner's ID is the name of the user who created the bucket.
Task<FileStatus> CheckExpectedOwner(Request* request, std::string name, std::string_view expected) {
  const Path unguarded{std::move(name)};
  COT_CO_ASSIGN(const Bucket bucket,
                co_await Transact<kReadOnly>(request->service, LoadBucket, &unguarded));
  if (expected == (bucket.owner().empty() ? "anonymous" : bucket.owner())) co_return FileStatus();
  co_return Refuse(kAccessDenied, "The bucket does not have the expected owner.");
}

std::string SourceBucketOf(const Request& request) {
  const std::string source = text::PercentDecode(request.Header("x-amz-copy-source"), false);
  std::string_view rest = std::string_view(source).substr(source.starts_with('/') ? 1 : 0);
  return std::string(text::Cut(rest, '/'));
}

/// Not that of an empty body, which SDKs presign whatever the body will be.
bool StatesChecksum(std::string_view name, std::string_view value) {
  if (!name.starts_with(kChecksumHeader)) return false;
  const std::string_view algorithm = name.substr(kChecksumHeader.size());
  return (RangeContains(kChecksumAlgorithms, algorithm) ||
          RangeContains(kVerifiedAlgorithms, algorithm)) &&
         value != security::ToBase64(ChecksumOf(algorithm, ""));
}

/// Presigning moves headers into the query. This restores those that decide what is written, and
/// where.
void RestorePresignedHeaders(Request& request) {
  constexpr std::string_view kRestored[] = {"x-amz-bucket-object-lock-enabled",
                                            "x-amz-copy-source",
                                            "x-amz-expected-bucket-owner",
                                            "x-amz-if-match-",
                                            "x-amz-metadata-directive",
                                            "x-amz-mp-object-size",
                                            "x-amz-source-expected-bucket-owner",
                                            "x-amz-tagging-directive",
                                            "x-amz-write-offset-bytes"};
  const bool version_2 = request.query.contains("AWSAccessKeyId") ||
                         request.Header("authorization").starts_with("AWS ");
  for (const auto& [given, value] : request.query) {
    const std::string name = user_text::Lowercase(given);
    // A signature of version 2 covers only the names in lower case.
    if ((version_2 && name != given) || request.http.Header(name)) continue;
    const auto matches = [&name](std::string_view one) { return name.starts_with(one); };
    if (std::ranges::any_of(kRestored, matches) || StatesChecksum(name, value))
      request.http.AddRequestHeader(name, value);
  }
}

AsyncReply Dispatch(Request* request, const Error* refusal, std::string_view* name) {
  if (refusal != nullptr) co_return std::unexpected(RefusalOf(*refusal));
  Path& path = request->path;
  ReadPath(*request);
  COT_CO_TRY(CheckKey(path.key));
  COT_CO_ASSIGN(const Operation* const operation, Route(*request));
  *name = operation->name;
  if (operation->method != "OPTIONS") {
    // Without a matching rule it is the browser that withholds the response.
    if (request->http.Header("origin")) {
      const FileStatus allowed = co_await ApplyCors(request);
      // Any page can send an unsigned POST without a preflight.
      if (operation->method == "POST" && !request->caller.access.on() &&
          !request->http.Header("authorization"))
        COT_CO_TRY(allowed);
    }
    COT_CO_TRY(Authenticate(*request));
    COT_CO_TRY(request->caller.Admit());
    RestorePresignedHeaders(*request);
  }
  if (const auto owner = request->http.Header("x-amz-expected-bucket-owner"))
    COT_CO_TRY(co_await CheckExpectedOwner(request, path.bucket, *owner));
  if (const auto owner = request->http.Header("x-amz-source-expected-bucket-owner"))
    COT_CO_TRY(co_await CheckExpectedOwner(request, SourceBucketOf(*request), *owner));
  request->caller.context = {
      .encrypted = request->http.stream().encrypted(),
      .continues_upload =
          operation->subresource == "uploadId" && operation->action.name == kPutObject.name,
      .lookup = [request](std::string_view key) { return ConditionValue(*request, key); }};
  const Action action = ActionOf(*operation, !request->Parameter("versionId").empty());
  path = request->caller.PathFor(
      action, path.bucket,
      action.name.starts_with(kListBucket.name) ? request->Parameter("prefix") : path.key);
  COT_CO_ASSIGN(Reply reply, co_await operation->run(request));
  if (action.access == access::kAdmin)
    request->caller.Audit(operation->name, path.bucket + '/' + path.key, false);
  co_return reply;
}

Task<std::string_view> Serve(Service* service, node::AccessControl* access, net::HttpExchange* http,
                             const Error* refusal) {
  Request request{service,
                  *http,
                  {*access, kProtocol, http->stream().peer().host},
                  net::ParseQuery(http->query())};
  const std::string id = fmt::format("{:016X}", service->world().random().Below(UINT64_MAX));
  http->Add("x-amz-request-id", id);
  http->Add("Date", HttpTime(service->NowMs()));
  std::string_view name = "other";
  FileResult<Reply> reply = co_await Dispatch(&request, refusal, &name);
  if (http->status() != 0) co_return name;
  if (!reply) {
    const FileError error = reply.error();
    reply = Reply{
        Document("Error", Element("Code", error.code.name) + Element("Message", error.message) +
                              Element("Resource", http->path()) + Element("RequestId", id)),
        error.code.status};
  }
  if (!reply->body.empty())
    http->Add("Content-Type",
              reply->body.starts_with('<') ? "application/xml" : "application/json");
  std::ignore = co_await http->Respond(reply->status, std::move(reply->body));
  co_return name;
}

}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) {
  return NewFileDoor(host, kProtocol, [](Service& service, node::AccessControl& access) {
    return net::StreamingHttpServer::Handler(std::bind_front(Serve, &service, &access));
  });
}

}  // namespace coterie::door::s3
