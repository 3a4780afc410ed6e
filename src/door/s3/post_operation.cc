// PostObject: an upload from an HTML form.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/coding.h"
#include "base/contains.h"
#include "door/s3/attributes.h"
#include "door/s3/body.h"
#include "door/s3/encryption.h"
#include "door/s3/operations.h"
#include "door/s3/signature_v2.h"
#include "model/files/checksum.h"
#include "security/aws_signature.h"
#include "security/base64.h"
#include "security/scram.h"

namespace coterie::door::s3 {
namespace {

constexpr std::size_t kFormReadBytes = 64U << 10;
/// The buffer, and the copies of the fields and the policy.
constexpr std::size_t kFormMemoryBytes = 2 * kFormReadBytes + 8 * kFormHeadBytesMax;

/// The file in a form. Fields after it are ignored.
class FormBody final : public Body {
 public:
  FormBody(net::HttpExchange& http, std::string delimiter)
      : http_(http), delimiter_(std::move(delimiter)) {
    memory = http.memory();
  }

  Task<FileResult<FormHead>> ReadHead() {
    for (;;) {
      COT_CO_TRY(co_await Fill());
      COT_CO_ASSIGN(std::optional<FormHead> head, ParseFormHead(buffer_, delimiter_));
      if (!head) continue;
      buffer_.erase(0, head->bytes);
      co_return std::move(*head);
    }
  }

  /// Demands one of these sizes, and the checksums that the fields state.
  FileStatus Expect(SizeRange sizes, const Fields& fields) {
    sizes_ = sizes;
    for (const auto& [name, value] : fields) {
      if (name == "content-md5") stated_["md5"] = value;
      if (!name.starts_with(kChecksumHeader) || name.ends_with("-algorithm")) continue;
      checksum_algorithm = name.substr(kChecksumHeader.size());
      if (!RangeContains(kChecksumAlgorithms, checksum_algorithm))
        return Refuse(kNotImplemented, fmt::format("The field {} is not supported.", name));
      stated_[checksum_algorithm] = value;
      digests[checksum_algorithm];
    }
    return {};
  }

  Task<FileResult<std::size_t>> Read(std::span<char> into) override {
    while (buffer_.size() < delimiter_.size()) COT_CO_TRY(co_await Fill());
    // The end of the buffer may be the start of the delimiter.
    const std::size_t count =
        std::min({buffer_.find(delimiter_), buffer_.size() - delimiter_.size() + 1, into.size()});
    buffer_.copy(into.data(), count);
    buffer_.erase(0, count);
    received_ += count;
    if (received_ > sizes_.max)
      co_return Refuse(kEntityTooLarge, "The file is larger than the policy allows.");
    co_return count;
  }

  FileStatus Verify() const override {
    if (received_ < sizes_.min)
      return Refuse({"EntityTooSmall"}, "The file is smaller than the policy allows.");
    return CheckDigests(*this, stated_);
  }

 private:
  Task<FileStatus> Fill() {
    const std::size_t held = buffer_.size();
    buffer_.resize(held + kFormReadBytes);
    COT_CO_ASSIGN(const std::size_t count,
                  co_await ReadUpload(&http_, std::span(buffer_).subspan(held)));
    buffer_.resize(held + count);
    if (count == 0) co_return Refuse({"MalformedPOSTRequest"}, "The form ends within a field.");
    co_return FileStatus();
  }

  net::HttpExchange& http_;
  const std::string delimiter_;
  std::string buffer_ = "\r\n";  // so that the first boundary is a delimiter too
  SizeRange sizes_;
  std::map<std::string, std::string> stated_;
  std::uint64_t received_ = 0;
};

std::string FormField(const Fields& fields, std::string_view name) {
  const auto found = fields.find(name);
  return found == fields.end() ? "" : found->second;
}

FileResult<std::string> KeyOfForm(const FormHead& head) {
  constexpr std::string_view kVariable = "${filename}";
  std::string key = FormField(head.fields, "key");
  for (std::size_t at = key.find(kVariable); at <= kKeyBytesMax;
       at = key.find(kVariable, at + head.filename.size()))
    key.replace(at, kVariable.size(), head.filename);
  if (key.empty())
    return Refuse(kInvalidArgument, "The form needs the field 'key' before the file.");
  COT_TRY(CheckKey(key));
  return key;
}

/// Logs in with the signature of the form's policy, and checks the fields against that.
FileResult<SizeRange> AuthenticateForm(Request& request, const Fields& fields) {
  const bool v4 = fields.contains("x-amz-credential");
  const std::string credential = FormField(fields, v4 ? "x-amz-credential" : "awsaccesskeyid");
  const std::string signature = FormField(fields, v4 ? "x-amz-signature" : "signature");
  const std::string policy = FormField(fields, "policy");
  if (credential.empty() && signature.empty() && policy.empty()) return SizeRange();
  if (credential.empty() || signature.empty() || policy.empty())
    return Refuse(kInvalidArgument, "A signed form needs an access key, a policy and a signature.");
  if (request.caller.access.on()) {
    std::string_view scope = credential;
    const std::string key_id(text::Cut(scope, '/'));
    COT_TRY(LogIn(request, key_id, [&](const std::string& secret) {
      if (!v4) return IsSignedV2(secret, policy, signature);
      return std::ranges::count(scope, '/') == 3 &&
             security::SameBytes(
                 Hex(security::Sign(security::AwsSigningKey(secret, scope), policy)), signature);
    }));
    COT_TRY(request.caller.Admit());
  }
  return CheckFormPolicy(security::FromBase64(policy).value_or(""), fields,
                         request.service->NowMs());
}

/// Gives the fields the names and the syntax of PutObject's headers.
FileResult<Fields> HeadersOfForm(const Request& request, Fields fields) {
  for (const auto& [name, value] : fields) COT_TRY(CheckHeader(request, name, value));
  if (fields.contains("acl")) fields["x-amz-acl"] = fields["acl"];
  if (!fields.contains("tagging")) return fields;
  COT_ASSIGN(const Pairs tags, ParseTags(fields["tagging"], kObjectTagsMax));
  std::string query;
  for (const Pair& tag : tags) {
    query += fmt::format("{}{}={}", query.empty() ? "" : "&", text::PercentEncode(tag.name()),
                         text::PercentEncode(tag.value()));
  }
  fields["x-amz-tagging"] = std::move(query);
  return fields;
}

Reply ReplyToForm(const Request& request, const Object& object) {
  const Path& path = request.path;
  const std::string etag = QuotedEtag(object);
  request.http.Add("ETag", etag);
  AddVersion(request.http, object);
  AddChecksum(request.http, object);
  AddEncryptionHeader(request);
  std::string target = FormField(*request.form, "success_action_redirect");
  if (target.empty()) target = FormField(*request.form, "redirect");
  if (target.starts_with("http://") || target.starts_with("https://")) {
    const std::size_t end = std::min(target.find('#'), target.size());
    target.insert(
        end, fmt::format("{}bucket={}&key={}&etag={}", target.find('?') < end ? '&' : '?',
                         path.bucket, text::PercentEncode(path.key), text::PercentEncode(etag)));
    request.http.Add("Location", target);
    return {.status = 303};
  }
  std::string location = RequestUrl(request.http);
  location += (location.ends_with('/') ? "" : "/") + text::PercentEncode(path.key, "/");
  request.http.Add("Location", location);
  const std::string status = FormField(*request.form, "success_action_status");
  if (status != "201") return status == "200" ? Reply() : NoContent();
  return {Wrap("PostResponse", Element("Location", location) + Element("Bucket", path.bucket) +
                                   Element("Key", path.key) + Element("ETag", etag)),
          201};
}

}  // namespace

AsyncReply OnPostObject(Request* request) {
  COT_CO_ASSIGN(std::string delimiter, FormDelimiter(request->Header("content-type")));
  COT_CO_TRY(co_await request->service->Reserve(&request->memory, kFormMemoryBytes));
  FormBody body(request->http, std::move(delimiter));
  COT_CO_ASSIGN(FormHead head, co_await body.ReadHead());
  COT_CO_ASSIGN(const std::string key, KeyOfForm(head));
  head.fields["key"] = key;
  head.fields["bucket"] = request->path.bucket;
  COT_CO_ASSIGN(const SizeRange sizes, AuthenticateForm(*request, head.fields));
  COT_CO_TRY(body.Expect(sizes, head.fields));
  COT_CO_ASSIGN(request->form, HeadersOfForm(*request, std::move(head.fields)));
  request->path = request->caller.PathFor(kPutObject, request->path.bucket, key);
  COT_CO_ASSIGN(Write write, ReadWrite(*request));
  write.event = "s3:ObjectCreated:Post";
  COT_CO_ASSIGN(const Object object, co_await PutObject(request->service, &write, &body));
  co_return ReplyToForm(*request, object);
}

}  // namespace coterie::door::s3
