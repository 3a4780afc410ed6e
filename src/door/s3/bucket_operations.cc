#include "base/user_text.h"
#include "door/s3/body.h"
#include "door/s3/denials.h"
#include "door/s3/documents.h"
#include "door/s3/encryption.h"
#include "door/s3/operations.h"
#include "model/files/confinement.h"
#include "model/files/denied_roles.h"
#include "model/files/policy_names.h"
#include "model/files/redundancy.h"
#include "service/files/bucket_placement.h"
#include "service/files/buckets.h"

namespace coterie::door::s3 {
namespace {

FileStatus ApplyOptions(const Request& request, Bucket& bucket) {
  if (const auto text = request.http.Header("x-amz-coterie-redundancy")) {
    COT_ASSIGN(*bucket.mutable_redundancy(), ParseRedundancy(*text));
    bucket.clear_default_redundancy();
    COT_TRY(CheckRedundancy(*request.service, bucket.redundancy()));
  }
  if (const auto text = request.http.Header("x-amz-coterie-quota")) {
    const auto bytes = text::ParseUnsigned(*text);
    if (!bytes) return Refuse(kInvalidArgument, "The quota must be a number of bytes.");
    bucket.set_bytes_max(*bytes);
    bucket.clear_full();
  }
  if (const auto text = request.http.Header("x-amz-coterie-leaders-in"))
    COT_TRY(SetLeadersIn(bucket, *text));
  if (const auto text = request.http.Header("x-amz-coterie-confine-to"))
    COT_TRY(SetConfinedTo(bucket, *text));
  return {};
}

FileStatus AlterOptions(const Request& request, Bucket& bucket) {
  const std::string confined_to = ConfinedToText(bucket);
  COT_TRY(ApplyOptions(request, bucket));
  if (ConfinedToText(bucket) != confined_to) {
    return Refuse(kInvalidArgument,
                  "A bucket's confinement cannot be changed. Copy the objects to a new bucket.");
  }
  // A quota can be changed while the data centers lack nodes.
  if (request.http.Header("x-amz-coterie-redundancy") ||
      request.http.Header("x-amz-coterie-leaders-in")) {
    return CheckBucketPlacement(*request.service, bucket);
  }
  return {};
}

/// A document of a bucket's configuration.
struct Configuration {
  std::string_view subresource;
  FileStatus (*set)(Bucket&, const std::string&);
  int status_of_put;
  std::string (*get)(const Bucket&);
  std::string_view missing;  ///< the error for an empty document
  void (*clear)(Bucket&);
};
constexpr Configuration kConfigurations[] = {
    {"cors", SetCors, 200, [](const Bucket& bucket) { return bucket.cors_document(); },
     "NoSuchCORSConfiguration",
     [](Bucket& bucket) {
       bucket.clear_cors();
       bucket.clear_cors_document();
     }},
    {"encryption", SetEncryption, 200, EncryptionDocument,
     "ServerSideEncryptionConfigurationNotFoundError",
     [](Bucket& bucket) { bucket.clear_encrypted(); }},
    {"lifecycle", SetLifecycle, 200,
     [](const Bucket& bucket) { return bucket.lifecycle_document(); },
     "NoSuchLifecycleConfiguration",
     [](Bucket& bucket) {
       bucket.clear_lifecycle();
       bucket.clear_lifecycle_document();
     }},
    {"policy", SetPolicy, 204, [](const Bucket& bucket) { return bucket.policy_document(); },
     "NoSuchBucketPolicy",
     [](Bucket& bucket) {
       bucket.clear_policy();
       bucket.clear_policy_document();
     }},
    {"tagging", SetTags, 204,
     [](const Bucket& bucket) { return bucket.tags().empty() ? "" : TagsDocument(bucket.tags()); },
     "NoSuchTagSet", [](Bucket& bucket) { bucket.clear_tags(); }},
};

/// Route has made sure that the request has exactly one subresource.
const Configuration& ConfigurationOf(const Request& request) {
  return *std::ranges::find_if(kConfigurations, [&request](const Configuration& one) {
    return request.query.contains(one.subresource);
  });
}

}  // namespace

Task<FileResult<Bucket>> LoadRequested(Request* request) {
  return Transact<kReadOnly>(request->service, LoadBucket, &request->path);
}

AsyncReply Reconfigure(Request* request, int status, std::function<FileStatus(Bucket&)> edit) {
  COT_CO_TRY(co_await Transact(request->service, EditBucket, &request->path, std::move(edit)));
  co_return Reply{.status = status};
}

AsyncReply OnCreateBucket(Request* request) {
  Bucket bucket;
  bucket.set_name(request->path.bucket);
  bucket.set_owner(request->caller.user());
  COT_CO_TRY(request->path.guard(bucket, nullptr));
  COT_CO_ASSIGN(const std::string text, co_await ReadDocument(request, 4096));
  if (!text.empty()) {
    COT_CO_ASSIGN(const pugi::xml_document document, ParseXml(text, "CreateBucketConfiguration"));
    bucket.set_region(document.first_child().child_value("LocationConstraint"));
  }
  COT_CO_ASSIGN(const Acl acl, ParseAcl(request->Header("x-amz-acl")));
  bucket.set_acl(acl);
  COT_CO_TRY(ApplyOptions(*request, bucket));
  const std::string layout = request->Header("x-amz-coterie-layout");
  if (!layout.empty() && layout != "flat" && layout != "tree")
    co_return Refuse(kInvalidArgument, "The layout must be flat or tree.");
  if (user_text::Lowercase(request->Header("x-amz-bucket-object-lock-enabled")) == "true") {
    if (layout != "tree") bucket.set_versioning(Bucket::ENABLED);
    COT_CO_TRY(EnableLock(bucket));
  }
  const FileStatus created = co_await CreateBucket(request->service, bucket, layout == "tree");
  // As in S3's default region, creating one's own bucket again succeeds, unless options would be
  // lost.
  const bool plain = text.empty() && layout.empty() && acl == PRIVATE && !bucket.has_redundancy() &&
                     bucket.bytes_max() == 0 && bucket.confined_to().empty() &&
                     bucket.leaders_in().empty() && !bucket.has_lock();
  if (!created && !(plain && created.error().code == kBucketExists))
    co_return std::unexpected(created.error());
  request->http.Add("Location", '/' + bucket.name());
  co_return Reply();
}

AsyncReply OnDeleteBucket(Request* request) {
  COT_CO_TRY(co_await Transact(request->service, DeleteBucket, &request->path));
  // Its shards can then merge. After a failure, the next bucket of this name resets them.
  Bucket deleted;
  deleted.set_name(request->path.bucket);
  std::ignore = co_await PlaceBucketRows(request->service, std::move(deleted));
  co_return NoContent();
}

AsyncReply OnHeadBucket(Request* request) {
  COT_CO_ASSIGN(const Bucket bucket, co_await LoadRequested(request));
  request->http.Add("x-amz-bucket-region", bucket.region().empty() ? "us-east-1" : bucket.region());
  co_return Reply();
}

AsyncReply OnGetBucketOptions(Request* request) {
  COT_CO_ASSIGN(const Bucket bucket, co_await LoadRequested(request));
  const bool survives = ChunksSurviveDataCenter(*request->service->directory().map(), bucket);
  std::string placement;
  if (!bucket.confined_to().empty()) {
    placement =
        Element("ConfinedTo", ConfinedToText(bucket)) + Flag("ChunksSurviveDataCenter", survives);
  }
  if (!bucket.leaders_in().empty()) placement += Element("LeadersIn", bucket.leaders_in());
  co_return Reply{Document(
      "BucketOptions", Element("Layout", bucket.root().empty() ? "flat" : "tree") +
                           Element("Redundancy", ToText(bucket.redundancy())) +
                           Element("DataFragments", bucket.redundancy().data()) +
                           Element("ParityFragments", bucket.redundancy().parity()) +
                           Element("MetadataReplicas", CountMetadataReplicas(*request->service)) +
                           Element("Quota", bucket.bytes_max()) + placement)};
}

AsyncReply OnPutBucketOptions(Request* request) {
  const auto edit = [request](Bucket& bucket) { return AlterOptions(*request, bucket); };
  COT_CO_ASSIGN(Reply reply, co_await Reconfigure(request, 200, edit));
  if (request->http.Header("x-amz-coterie-redundancy")) request->service->NoteAlteration();
  if (request->http.Header("x-amz-coterie-leaders-in")) {
    COT_CO_ASSIGN(Bucket bucket, co_await LoadRequested(request));
    COT_CO_TRY(co_await PlaceBucketRows(request->service, std::move(bucket)));
  }
  co_return reply;
}

AsyncReply OnGetBucketLocation(Request* request) {
  COT_CO_ASSIGN(const Bucket bucket, co_await LoadRequested(request));
  co_return Reply{Document("LocationConstraint", text::PercentEncode(bucket.region()))};
}

AsyncReply OnGetBucketAcl(Request* request) {
  COT_CO_ASSIGN(const Bucket bucket, co_await LoadRequested(request));
  co_return Reply{AclDocument(bucket.owner(), bucket.acl())};
}

AsyncReply OnPutBucketAcl(Request* request) {
  COT_CO_ASSIGN(const Acl acl, ParseAcl(request->http.Header("x-amz-acl").value_or("custom")));
  co_return co_await Reconfigure(request, 200, [acl](Bucket& bucket) {
    bucket.set_acl(acl);
    return FileStatus();
  });
}

AsyncReply OnGetBucketVersioning(Request* request) {
  COT_CO_ASSIGN(const Bucket bucket, co_await LoadRequested(request));
  const std::string status =
      Element("Status", bucket.versioning() == Bucket::ENABLED ? "Enabled" : "Suspended");
  co_return Reply{Document("VersioningConfiguration",
                           bucket.versioning() == Bucket::UNVERSIONED ? "" : status)};
}

AsyncReply OnPutBucketVersioning(Request* request) {
  COT_CO_ASSIGN(const std::string text, co_await ReadDocument(request));
  co_return co_await Reconfigure(request, 200,
                                 [&text](Bucket& bucket) { return SetVersioning(bucket, text); });
}

AsyncReply OnGetConfiguration(Request* request) {
  COT_CO_ASSIGN(const Bucket bucket, co_await LoadRequested(request));
  const Configuration& configuration = ConfigurationOf(*request);
  std::string document = configuration.get(bucket);
  if (document.empty())
    co_return Refuse({configuration.missing, 404}, "The bucket has no such configuration.");
  if (configuration.subresource == "policy")
    document = PolicyDocument(bucket, request->caller.access.users());
  co_return Reply{std::move(document)};
}

AsyncReply OnPutConfiguration(Request* request) {
  COT_CO_ASSIGN(const std::string text, co_await ReadDocument(request));
  const Configuration& configuration = ConfigurationOf(*request);
  node::AccessControl& control = request->caller.access;
  if (configuration.subresource == "policy") {
    // An edit that changes nothing brings the users up to date: a principal may just have been
    // created through another node.
    const Service& service = *request->service;
    const auto keep = [](access::Users&) { return access::Refusal::kNone; };
    const Instant deadline = service.world().Now() + service.config().request_timeout;
    COT_CO_TRY(co_await control.Change(keep, deadline));
  }
  const auto edit = [&](Bucket& bucket) -> FileStatus {
    COT_TRY(configuration.set(bucket, text));
    if (configuration.subresource != "policy") return {};
    COT_TRY(CheckPrincipals(bucket, control.users()));
    AddDeniedRoleIds(bucket, control.users());
    BindAllowedUsers(bucket, control.users());
    return {};
  };
  co_return co_await Reconfigure(request, configuration.status_of_put, edit);
}

AsyncReply OnDeleteConfiguration(Request* request) {
  return Reconfigure(request, 204, [request](Bucket& bucket) {
    ConfigurationOf(*request).clear(bucket);
    return FileStatus();
  });
}

}  // namespace coterie::door::s3
