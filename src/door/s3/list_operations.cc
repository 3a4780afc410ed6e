#include "door/s3/attributes.h"
#include "door/s3/operations.h"
#include "security/base64.h"
#include "service/files/buckets.h"
#include "service/files/listing.h"

namespace coterie::door::s3 {
namespace {

std::string KeyElement(const Request& request, std::string_view name, std::string_view key) {
  return request.query.contains("encoding-type") ? Wrap(name, text::PercentEncode(key, "/"))
                                                 : Element(name, key);
}

/// A listing, with the elements that all kinds of result share.
struct ListPage : Listing {
  std::string xml{};
};

Task<FileResult<ListPage>> ListRequested(Request* request, Table table, std::string after_key,
                                         std::string after_id) {
  const bool uploads = table == Table::kUploads;
  const bool encoded = request->query.contains("encoding-type");
  if (encoded && request->Parameter("encoding-type") != "url")
    co_return Refuse(kInvalidArgument, "The encoding type must be url.");
  COT_CO_ASSIGN(const std::uint32_t limit,
                request->Number(uploads ? "max-uploads" : "max-keys", kPageEntriesMax));
  const ListRequest list{request->path,
                         table,
                         request->Parameter("delimiter"),
                         std::move(after_key),
                         std::move(after_id),
                         std::min(limit, kPageEntriesMax),
                         &request->memory};
  COT_CO_ASSIGN(Listing listing, co_await Transact<kReadOnly>(request->service, List, &list));
  ListPage page{std::move(listing)};
  page.truncated &= limit > 0;
  page.xml = Element(uploads ? "Bucket" : "Name", list.path.bucket) +
             KeyElement(*request, "Prefix", list.path.key) +
             Element(uploads ? "MaxUploads" : "MaxKeys", limit) +
             Flag("IsTruncated", page.truncated);
  if (!list.delimiter.empty()) page.xml += KeyElement(*request, "Delimiter", list.delimiter);
  if (encoded) page.xml += Element("EncodingType", "url");
  for (const std::string& prefix : page.prefixes)
    page.xml += Wrap("CommonPrefixes", KeyElement(*request, "Prefix", prefix));
  co_return page;
}

std::string ListedXml(const Request& request, const Listed& entry, bool with_owner) {
  const Object& object = entry.object;
  std::string xml =
      KeyElement(request, "Key", entry.key) + Wrap("LastModified", IsoTime(object.modified_ms()));
  if (!object.delete_marker())
    xml += Wrap("ETag", QuotedEtag(object)) + Element("Size", object.size()) +
           Wrap("StorageClass", "STANDARD");
  if (with_owner) xml += Wrap("Owner", UserXml(object.owner()));
  return xml;
}

/// A page of versions or uploads. `id` is "VersionId" or "UploadId".
Task<FileResult<ListPage>> ListWithIds(Request* request, Table table, std::string id,
                                       std::string after_id) {
  const std::string after_key = request->Parameter("key-marker");
  COT_CO_ASSIGN(ListPage page, co_await ListRequested(request, table, after_key, after_id));
  page.xml += KeyElement(*request, "KeyMarker", after_key) + Element(id + "Marker", after_id);
  if (page.truncated)
    page.xml += KeyElement(*request, "NextKeyMarker", page.last_key) +
                Element("Next" + id + "Marker", page.last_id);
  co_return page;
}

}  // namespace

AsyncReply OnListBuckets(Request* request) {
  const Caller& caller = request->caller;
  if (caller.access.on() && !caller.identity)
    co_return Refuse(kAccessDenied, "An anonymous client cannot list buckets.");
  COT_CO_ASSIGN(const std::uint32_t limit, request->Number("max-buckets", INT32_MAX));
  if (limit == 0) co_return Refuse(kInvalidArgument, "max-buckets must be at least 1.");
  COT_CO_ASSIGN(std::vector<Bucket> buckets, co_await ListBuckets(request->service));
  std::erase_if(buckets, [&](const Bucket& bucket) {
    return bucket.name() <= request->Parameter("continuation-token") ||
           !bucket.name().starts_with(request->Parameter("prefix")) ||
           !caller.May(kListBucket, bucket, "", nullptr);
  });
  std::string xml = Wrap("Owner", UserXml(caller.user()));
  if (buckets.size() > limit) {
    buckets.resize(limit);
    xml += Element("ContinuationToken", buckets.back().name());
  }
  std::string items;
  for (const Bucket& bucket : buckets)
    items += Wrap("Bucket", Element("Name", bucket.name()) +
                                Element("CreationDate", IsoTime(bucket.created_ms())));
  co_return Reply{Document("ListAllMyBucketsResult", xml + Wrap("Buckets", items))};
}

AsyncReply OnListObjects(Request* request) {
  const bool v2 = request->Parameter("list-type") == "2";
  const std::string start = request->Parameter(v2 ? "start-after" : "marker");
  const std::string token = request->Parameter("continuation-token");
  const auto after = token.empty() ? start : security::FromBase64Url(token);
  if (!after) co_return Refuse(kInvalidArgument, "The continuation token is not valid.");
  COT_CO_ASSIGN(ListPage page, co_await ListRequested(request, Table::kObjects, *after, ""));
  if (v2) {
    page.xml += Element("KeyCount", page.entries.size() + page.prefixes.size());
    if (!start.empty()) page.xml += KeyElement(*request, "StartAfter", start);
    if (request->query.contains("continuation-token"))
      page.xml += Element("ContinuationToken", token);
    if (page.truncated)
      page.xml += Element("NextContinuationToken", security::ToBase64Url(page.last_key));
  } else {
    page.xml += KeyElement(*request, "Marker", start);
    if (page.truncated) page.xml += KeyElement(*request, "NextMarker", page.last_key);
  }
  const bool with_owner = !v2 || request->Parameter("fetch-owner") == "true";
  for (const Listed& entry : page.entries)
    page.xml += Wrap("Contents", ListedXml(*request, entry, with_owner));
  co_return Reply{Document("ListBucketResult", page.xml)};
}

AsyncReply OnListObjectVersions(Request* request) {
  COT_CO_ASSIGN(ListPage page, co_await ListWithIds(request, Table::kVersions, "VersionId",
                                                    request->Parameter("version-id-marker")));
  for (const Listed& entry : page.entries) {
    page.xml +=
        Wrap(entry.object.delete_marker() ? "DeleteMarker" : "Version",
             ListedXml(*request, entry, true) + Element("VersionId", VersionOf(entry.object)) +
                 Flag("IsLatest", entry.latest));
  }
  co_return Reply{Document("ListVersionsResult", page.xml)};
}

AsyncReply OnListMultipartUploads(Request* request) {
  COT_CO_ASSIGN(ListPage page, co_await ListWithIds(request, Table::kUploads, "UploadId",
                                                    request->Parameter("upload-id-marker")));
  for (const Listed& entry : page.entries) {
    const std::string owner = UserXml(entry.object.owner());
    page.xml +=
        Wrap("Upload", KeyElement(*request, "Key", entry.key) +
                           Element("UploadId", entry.object.upload()) + Wrap("Initiator", owner) +
                           Wrap("Owner", owner) + Element("StorageClass", "STANDARD") +
                           Element("Initiated", IsoTime(entry.object.modified_ms())));
  }
  co_return Reply{Document("ListMultipartUploadsResult", page.xml)};
}

}  // namespace coterie::door::s3
