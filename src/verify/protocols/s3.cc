#include "verify/protocols/s3.h"

#include <fmt/format.h>
#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include "base/text.h"
#include "keyspace/files.h"
#include "security/aws_signature.h"
#include "security/base64.h"
#include "verify/protocols/s3_client.h"
#include "verify/protocols/scratch_keys.h"
#include "verify/workloads/levels.h"
#include "verify/workloads/registers.h"
#include "verify/workloads/sets.h"

namespace coterie::verify {
namespace {

constexpr Duration kS3BucketTimeout = 30s;
/// Less than the elements of a set, so that listings continue from tokens.
constexpr std::size_t kS3PageKeys = 16;
constexpr std::size_t kS3RequestKeysMax = 1000;
/// Coterie stores objects above 64 KiB in chunks, apart from their metadata.
constexpr std::size_t kS3LargeBytes = 80U << 10;
constexpr std::int64_t kS3ValuesPerLargeObject = 16;

std::int64_t S3Number(std::string_view digits) {
  const std::uint64_t number = text::ParseUnsigned(digits).value_or(0);
  return number > 0 && std::in_range<std::int64_t>(number) ? static_cast<std::int64_t>(number)
                                                           : check::kForeignValue;
}

/// The value on a line, which is repeated in a large object so that a mix of two objects shows.
std::string S3BodyOf(std::int64_t value) {
  const std::string line = fmt::format("{}\n", value);
  std::string body = line;
  while (value % kS3ValuesPerLargeObject == 0 && body.size() < kS3LargeBytes) body += line;
  return body;
}

std::string S3Prefix(const Target& target) { return target.scratch + "/"; }

std::string S3HeaderOf(const net::HttpAnswer& response, std::string_view name) {
  const auto found = std::ranges::find(response.headers, name, &net::Headers::value_type::first);
  return found == response.headers.end() ? "" : found->second;
}

/// An ETag in the form of an MD5 digest is that of the body, unless the store encrypts the object.
void CheckS3Etag(const net::HttpAnswer& response, std::string_view body, check::Call* call) {
  const std::string etag = S3HeaderOf(response, "etag");
  const std::string md5 = security::Md5(body);
  if (etag.size() == md5.size() + 2 &&
      text::HexDecode(etag.substr(1, etag.size() - 2)) != text::HexDecode(md5) &&
      S3HeaderOf(response, "x-amz-server-side-encryption").empty())
    call->wrong_reply = fmt::format("A PUT returned the ETag {} instead of {}.", etag, md5);
}

/// A register is an object.
class S3RegisterConnection final : public Connection {
 public:
  S3RegisterConnection(S3Client client, std::string prefix)
      : client_(std::move(client)), prefix_(std::move(prefix)) {}

  Task<Status> Execute(check::Call* call) override {
    return call->writes ? Write(call) : Read(call->actions.data());
  }

 private:
  static bool IsAbsent(const net::HttpAnswer& response) {
    return response.status == 404 && S3ErrorCode(response) == "NoSuchKey";
  }

  Task<Status> Read(check::Action* read) {
    S3Request get{.method = "GET", .key = prefix_ + read->key};
    COT_CO_ASSIGN(const net::HttpAnswer response, co_await client_.Send(std::move(get)));
    if (IsAbsent(response)) co_return Ok();
    if (response.status != 200) co_return client_.ErrorOf(response);
    const std::string_view body = response.body;
    const std::int64_t value = S3Number(body.substr(0, body.find('\n')));
    read->value = body == S3BodyOf(value) ? value : check::kForeignValue;
    last_value_ = read->value;
    last_etag_ = S3HeaderOf(response, "etag");
    co_return Ok();
  }

  Task<Status> Write(check::Call* call) {
    check::Action& write = call->actions[0];
    const bool conditional = write.f == "cas";
    S3Request put{
        .method = "PUT", .key = prefix_ + write.key, .body = S3BodyOf(write.value.value_or(0))};
    if (conditional && write.values.empty()) {
      put.headers = {{"if-none-match", "*"}};
    } else if (conditional) {
      if (last_value_ != write.values[0] || last_etag_.empty())
        co_return Fail(ErrorCode::kMalformed, "the object was read without an ETag");
      put.headers = {{"if-match", last_etag_}};
    }
    COT_CO_ASSIGN(const net::HttpAnswer response, co_await client_.Send(std::move(put)));
    const bool written = response.status == 200;
    const bool differs = response.status == 412 || (!write.values.empty() && IsAbsent(response));
    if (!written && !(conditional && differs)) {
      // This conflict with a concurrent write says nothing about the condition.
      call->rejected = response.status == 409;
      co_return client_.ErrorOf(response);
    }
    if (written) CheckS3Etag(response, S3BodyOf(write.value.value_or(0)), call);
    if (conditional) write.position = written ? 1 : 0;
    co_return Ok();
  }

  const S3Client client_;
  const std::string prefix_;
  std::optional<std::int64_t> last_value_;
  std::string last_etag_;  // of that value
};

/// A set is a prefix, with an empty object for each element.
class S3ListingConnection final : public Connection {
 public:
  S3ListingConnection(S3Client client, std::string prefix)
      : client_(std::move(client)), prefix_(std::move(prefix)) {}

  Task<Status> Execute(check::Call* call) override {
    check::Action& action = call->actions[0];
    const std::string set = prefix_ + action.key + "/";
    if (call->writes) {
      S3Request request{.method = action.f == "add" ? "PUT" : "DELETE",
                        .key = set + std::to_string(action.value.value_or(0))};
      COT_CO_ASSIGN(const net::HttpAnswer response, co_await client_.Require(std::move(request)));
      if (action.f == "add") CheckS3Etag(response, "", call);
      co_return Ok();
    }
    COT_CO_ASSIGN(const auto names, co_await client_.List(set, kS3PageKeys, kRequestTimeout));
    for (const std::string& name : names) action.values.push_back(S3Number(name));
    co_return Ok();
  }

 private:
  const S3Client client_;
  const std::string prefix_;
};

/// Works below one prefix, in the bucket that --database names or else in a bucket of its own.
class S3Driver final : public Driver {
 public:
  S3Driver(const Target& target, bool lists)
      : target_(target), lists_(lists), owns_bucket_(target.keyspace || target.database.empty()) {}

  Task<Status> SetUp() override {
    return ProbeEndpoints(&target_, [this](std::size_t endpoint) { return Prepare(endpoint); });
  }

  Task<Result<std::unique_ptr<Connection>>> Connect(std::size_t endpoint,
                                                    std::size_t /*client*/) override {
    if (lists_)
      co_return std::make_unique<S3ListingConnection>(ClientOf(endpoint), S3Prefix(target_));
    co_return std::make_unique<S3RegisterConnection>(ClientOf(endpoint), S3Prefix(target_));
  }

  Task<Status> TearDown() override {
    if (!may_exist_) co_return Ok();
    const S3Client client = ClientOf(removals_++ % target_.endpoints.size());
    Status removed = co_await Remove(&client);
    if (!removed && removed.error().code == ErrorCode::kNotFound) co_return Ok();
    co_return removed;
  }

 private:
  S3Client ClientOf(std::size_t endpoint) const {
    return {target_, endpoint, owns_bucket_ ? target_.scratch : target_.database};
  }

  Task<Status> Prepare(std::size_t endpoint) {
    const S3Client client = ClientOf(endpoint);
    if (endpoint == 0 && owns_bucket_) COT_CO_TRY(co_await CreateBucket(&client));
    // Without the permissions to list and to delete, the objects could not be removed afterwards.
    COT_CO_TRY(co_await client.List(S3Prefix(target_), kS3PageKeys, kS3BucketTimeout));
    S3Request probe{.key = S3Prefix(target_) + "probe", .timeout = kS3BucketTimeout};
    for (const char* const method : {"DELETE", "PUT", "GET"}) {
      probe.method = method;
      COT_CO_TRY(co_await client.Require(probe));
      may_exist_ = true;
    }
    co_return Ok();
  }

  Task<Status> CreateBucket(const S3Client* client) {
    S3Request create{.method = "PUT", .timeout = kS3BucketTimeout};
    if (!target_.keyspace && target_.region != "us-east-1")
      create.body = fmt::format(
          "<CreateBucketConfiguration><LocationConstraint>{}</LocationConstraint>"
          "</CreateBucketConfiguration>",
          target_.region);
    const Result<net::HttpAnswer> response = co_await client->Send(std::move(create));
    Status created = Ok();
    if (!response) {
      created = std::unexpected(response.error());
    } else if (response->status != 200 && S3ErrorCode(*response) != "BucketAlreadyOwnedByYou") {
      created = client->ErrorOf(*response);
    }
    may_exist_ = may_exist_ || created || created.error().outcome == Outcome::kUnknown;
    co_return created;
  }

  Task<Status> Remove(const S3Client* client) const {
    COT_CO_ASSIGN(const std::vector<std::string> names,
                  co_await client->List(S3Prefix(target_), kS3RequestKeysMax, kS3BucketTimeout));
    for (std::span<const std::string> rest = names; !rest.empty();) {
      const std::span<const std::string> batch =
          rest.first(std::min(rest.size(), kS3RequestKeysMax));
      rest = rest.subspan(batch.size());
      COT_CO_ASSIGN(const net::HttpAnswer response, co_await client->Require(DeletionOf(batch)));
      if (response.body.contains("<Error>"))
        co_return Fail(ErrorCode::kNotEmpty,
                       fmt::format("objects below {} were not deleted", S3Prefix(target_)));
    }
    S3Request remove{.method = "DELETE", .timeout = kS3BucketTimeout};
    if (owns_bucket_) COT_CO_TRY(co_await client->Require(std::move(remove)));
    co_return Ok();
  }

  /// The workloads' keys need no escaping.
  S3Request DeletionOf(std::span<const std::string> names) const {
    S3Request request{.method = "POST", .body = "<Delete><Quiet>true</Quiet>"};
    for (const std::string& name : names)
      request.body += fmt::format("<Object><Key>{}{}</Key></Object>", S3Prefix(target_),
                                  text::PercentEncode(name, "/"));
    request.body += "</Delete>";
    const std::string md5 = text::HexDecode(security::Md5(request.body)).value_or("");
    request.query["delete"] = "";
    request.headers = {{"content-md5", security::ToBase64(md5)}};
    request.timeout = kS3BucketTimeout;
    return request;
  }

  const Target& target_;
  const bool lists_;
  const bool owns_bucket_;
  bool may_exist_ = false;
  std::size_t removals_ = 0;
};

Workload AtEveryS3Endpoint(const Target& target, Workload workload) {
  workload.clients = std::max(workload.clients, target.endpoints.size());
  return workload;
}

Workload S3Registers(const Target& target) {
  return AtEveryS3Endpoint(target, RegisterWorkload(std::make_unique<S3Driver>(target, false),
                                                    {.level = LevelOf(target), .cas = true}));
}

Workload S3Listings(const Target& target) {
  return AtEveryS3Endpoint(target, SetWorkload(std::make_unique<S3Driver>(target, true),
                                               {.level = LevelOf(target), .removes = true}));
}

bool HoldsS3Metadata(const Subject& subject) {
  return subject.promise.name == keyspace::kFilesKeyspace;
}

}  // namespace

std::vector<WorkloadType> S3Workloads() {
  return {
      {.name = "s3-register",
       .summary = "GET and PUT with If-Match and If-None-Match; detects stale reads, lost writes, "
                  "ignored conditions and damaged objects.",
       .door = "s3",
       .peer = "s3",
       .scratch_keyspace = false,
       .applies = HoldsS3Metadata,
       .create = S3Registers},
      {.name = "s3-listing",
       .summary = "PUT, DELETE and listings of several pages; detects missing, repeated and "
                  "deleted keys.",
       .door = "s3",
       .peer = "s3",
       .scratch_keyspace = false,
       .applies = HoldsS3Metadata,
       .create = S3Listings},
  };
}

}  // namespace coterie::verify
