#include <fmt/format.h>

#include "base/text.h"
#include "base/user_text.h"
#include "door/webhdfs/operations.h"
#include "json/writer.h"
#include "node/access/logins.h"
#include "security/tls_stream.h"
#include "service/files/client_headers.h"

namespace coterie::door::webhdfs {
namespace {

constexpr char kProtocol[] = "webhdfs";
constexpr std::string_view kRoot = "/webhdfs/v1";
constexpr Code kUnauthorized{"Unauthorized", 401};

/// Hadoop's client throws the Java class that the response names.
Reply ToException(const FileError& error, const Request& request) {
  constexpr std::pair<Code, Code> kExceptions[] = {
      {kNoSuchBucket, {"java.io.FileNotFoundException", 404}},
      {kNoSuchKey, {"java.io.FileNotFoundException", 404}},
      {kEndOfFile, {"java.io.EOFException", 403}},
      {kInvalidArgument, {"java.lang.IllegalArgumentException", 400}},
      {kNotImplemented, {"java.lang.UnsupportedOperationException", 400}},
      {kUnauthorized, {"java.lang.SecurityException", 401}},
      {kAccessDenied, {"org.apache.hadoop.security.AccessControlException", 403}},
      {kPreconditionFailed, {"org.apache.hadoop.fs.FileAlreadyExistsException", 403}},
      {kIsDirectory, {"org.apache.hadoop.fs.FileAlreadyExistsException", 403}},
      {kNotDirectory, {"org.apache.hadoop.fs.ParentNotDirectoryException", 403}},
      {kNotEmpty, {"org.apache.hadoop.fs.PathIsNotEmptyDirectoryException", 403}},
      {kSlowDown, {"org.apache.hadoop.ipc.RetriableException", 403}},
      {kUnavailable, {"org.apache.hadoop.ipc.RetriableException", 403}},
  };
  Code thrown{"java.io.IOException", 403};
  for (const auto& [code, exception] : kExceptions) {
    if (code == error.code) thrown = exception;
  }
  const json::Object exception{
      {"exception", thrown.name.substr(thrown.name.rfind('.') + 1)},
      {"javaClassName", thrown.name},
      {"message", fmt::format("/{}/{}: {}", request.bucket, request.key, error.message)}};
  return {json::Object{{"RemoteException", exception}}.text(), thrown.status};
}

AsyncReply Dispatch(Request* request, node::Logins* logins, const Error* refusal,
                    std::string_view* name) {
  net::HttpExchange& http = request->http;
  if (refusal != nullptr) co_return std::unexpected(RefusalOf(*refusal));
  if (!http.path().starts_with(kRoot))
    co_return Refuse(kNoSuchKey, "The path of a request must begin with /webhdfs/v1.");
  if (http.Header("origin"))
    co_return Refuse(kAccessDenied, "Requests from web pages are not allowed.");
  std::tie(request->bucket, request->key) =
      SplitPath(text::PercentDecode(http.path().substr(kRoot.size()), false));
  for (const auto& [parameter, value] : net::ParseQuery(http.query()))
    request->query.emplace(user_text::Lowercase(parameter), value);
  if (request->caller.access.on()) {
    const auto identity =
        co_await logins->Identify(std::string(http.Header("authorization").value_or("")),
                                  security::PeerNameOf(http.stream()), request->caller.client);
    if (!identity) {
      http.Add("WWW-Authenticate", "Basic realm=\"coterie\"");
      co_return Refuse(identity.error().code == ErrorCode::kOverloaded ? kSlowDown : kUnauthorized,
                       Describe(identity.error()));
    }
    request->caller.identity = *identity;
    COT_CO_TRY(request->caller.Admit());
  }
  const std::string wanted = user_text::Lowercase(request->query["op"]);
  for (const Operation& operation : Operations()) {
    if (operation.name != wanted || operation.method != http.method()) continue;
    *name = operation.name;
    co_return co_await operation.run(request);
  }
  co_return Refuse(kNotImplemented, fmt::format("The operation {} op={} is not supported.",
                                                http.method(), request->query["op"]));
}

Task<std::string_view> Serve(Service* service, node::AccessControl* access,
                             std::shared_ptr<node::Logins> logins, net::HttpExchange* http,
                             const Error* refusal) {
  Request request{service, *http, {*access, kProtocol, http->stream().peer().host}};
  request.caller.context.encrypted = http->stream().encrypted();
  request.caller.context.lookup = [http](std::string_view key) {
    const auto header = files::HeaderOfConditionKey(key);
    return header ? std::optional<std::string>(http->Header(*header)) : std::nullopt;
  };
  std::string_view name = "other";
  FileResult<Reply> reply = co_await Dispatch(&request, logins.get(), refusal, &name);
  if (http->status() != 0) co_return name;
  if (!reply) reply = ToException(reply.error(), request);
  if (!reply->json.empty()) http->Add("Content-Type", "application/json");
  std::ignore = co_await http->Respond(reply->status, std::move(reply->json));
  co_return name;
}

}  // namespace

std::unique_ptr<Door> NewDoor(const Host& host) {
  return NewFileDoor(host, kProtocol, [](Service& service, node::AccessControl& access) {
    return net::StreamingHttpServer::Handler(
        std::bind_front(Serve, &service, &access,
                        std::make_shared<node::Logins>(service.world(), access, kProtocol)));
  });
}

}  // namespace coterie::door::webhdfs
