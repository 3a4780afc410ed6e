#include "door/webhdfs/operations.h"

#include <fmt/format.h>

#include "base/text.h"
#include "base/user_text.h"
#include "door/webhdfs/file_operations.h"
#include "json/writer.h"
#include "service/files/buckets.h"
#include "service/files/listing.h"
#include "service/files/objects.h"
#include "service/files/permissions.h"

namespace coterie::door::webhdfs {
namespace {

constexpr std::size_t kListingBytesMax = 64u << 20;
/// The array as it grows, the two objects around it, and the response.
constexpr std::size_t kListingCopies = 5;

class UploadBody final : public Body {
 public:
  /// Null: it is empty.
  explicit UploadBody(net::HttpExchange* http) : http_(http) {
    size = http ? text::ParseUnsigned(http->Header("content-length").value_or("")) : 0;
    if (http != nullptr) memory = http->memory();
  }
  Task<FileResult<std::size_t>> Read(std::span<char> into) override {
    if (http_ == nullptr) co_return 0;
    co_return co_await ReadUpload(http_, into);
  }

 private:
  net::HttpExchange* http_;
};

bool IsMissing(const FileError& error) {
  return error.code == kNoSuchKey || error.code == kNoSuchBucket;
}
std::string Below(const std::string& key) { return key.empty() ? key : key + '/'; }

/// Takes the permission to read the file or to list the directory of that name.
Path PathToInspect(const Request& request, const PathAccess& needs) {
  return {request.bucket, request.key,
          [&request](const Bucket& bucket, const Object* object) {
            const bool is_file = object != nullptr && object->directory().empty();
            return request.caller.Check(is_file ? kGetObject : kListBucket, bucket,
                                        is_file ? request.key : Below(request.key), object);
          },
          &request.caller, needs};
}

Object DirectoryAt(std::uint64_t ms) {
  Object directory;
  directory.set_directory("/");
  directory.set_modified_ms(ms);
  return directory;
}

json::Object StatusOf(std::string_view name, const Object& object, const Bucket& bucket) {
  const bool file = object.directory().empty();
  const FileAttributes set = EffectiveAttributes(object);
  return {{"pathSuffix", text::Cut(name, '/')},
          {"type", file ? "FILE" : "DIRECTORY"},
          {"length", object.size()},
          {"modificationTime", set.has_modified_ms() ? set.modified_ms() : object.modified_ms()},
          {"accessTime", set.accessed_ms()},
          {"blockSize", file ? kBlockBytes : 0},
          {"replication", file ? bucket.redundancy().parity() + 1 : 0},
          {"owner", set.owner().empty() ? "anonymous" : set.owner()},
          {"group", set.group()},
          {"permission", fmt::format("{:o}", set.permission())}};
}

/// A top-level directory is created with the first path in it.
Task<FileStatus> EnsureBucket(Request* request) {
  const Path root{request->bucket};
  const auto found = co_await Transact<kReadOnly>(request->service, Stat, &root);
  if (found) co_return FileStatus();
  if (!IsMissing(found.error())) co_return std::unexpected(found.error());
  Bucket bucket;
  bucket.set_name(request->bucket);
  bucket.set_owner(request->caller.user());
  Object top;
  if (request->key.empty())
    COT_CO_TRY(SetInitialPermission(*request, kNewDirectoryPermission, top));
  if (top.has_attributes()) {
    *bucket.mutable_root_attributes() = top.attributes();
    bucket.mutable_root_attributes()->set_owner(bucket.owner());
  }
  COT_CO_TRY(request->caller.Check(kCreateBucket, bucket, "", nullptr));
  const FileStatus created = co_await CreateBucket(request->service, bucket, true);
  if (created) request->caller.Audit(kCreateBucket.name, bucket.name(), false);
  co_return !created && created.error().code == kBucketExists ? FileStatus() : created;
}

AsyncReply GetFileStatus(Request* request) {
  if (request->bucket.empty()) co_return Field("FileStatus", StatusOf("", DirectoryAt(0), {}));
  const Path path = PathToInspect(*request, {});
  COT_CO_ASSIGN(const Entry entry, co_await Transact<kReadOnly>(request->service, Stat, &path));
  co_return Field("FileStatus", StatusOf("", *entry.object, entry.bucket));
}

Task<FileResult<Listing>> ListPage(Request* request, std::string after,
                                   runtime::Reservation* memory) {
  const ListRequest list{
      .path = PathToInspect(*request, {.directory = PathAccess::kRead | PathAccess::kExecute}),
      .after_key = after,
      .memory = memory};
  if (!request->bucket.empty())
    co_return co_await Transact<kReadOnly>(request->service, ListDirectory, &list);
  COT_CO_ASSIGN(const std::vector<Bucket> buckets, co_await ListBuckets(request->service));
  Listing listing;
  for (const Bucket& bucket : buckets) {
    if (!bucket.root().empty() && bucket.name() > after &&
        request->caller.May(kListBucket, bucket, "", nullptr)) {
      listing.entries.push_back({bucket.name(), DirectoryAt(bucket.created_ms())});
      *listing.entries.back().object.mutable_attributes() = bucket.root_attributes();
    }
  }
  co_return listing;
}

template <bool kBatch>
AsyncReply ListStatus(Request* request) {
  runtime::Reservation page_memory = net::ReserveIn(request->http.memory());
  runtime::Reservation copies = net::ReserveIn(request->http.memory());
  json::Array statuses;
  Listing page{.last_key = request->query["startafter"]};
  do {
    if (statuses.text().size() > kListingBytesMax)
      co_return Refuse(kInvalidRequest, "The listing is larger than 64 MiB. Use LISTSTATUS_BATCH.");
    COT_CO_ASSIGN(page, co_await ListPage(request, page.last_key, &page_memory));
    for (const Listed& entry : page.entries)
      statuses.Add(StatusOf(entry.key, entry.object, page.bucket));
    // A single page has its response reserved already.
    const std::size_t needed = kListingCopies * statuses.text().size();
    const bool pages = !kBatch && (page.truncated || copies.bytes() > 0);
    if (pages && !copies.TryGrow(needed - copies.bytes()))
      co_return std::unexpected(copies.Refuse().error());
    co_await runtime::Yield(request->service->world().executor());
  } while (!kBatch && page.truncated);
  const json::Object listed{{"FileStatuses", json::Object{{"FileStatus", statuses}}}};
  if (!kBatch) co_return Reply{listed.text()};
  co_return Field("DirectoryListing", json::Object{{"partialListing", listed},
                                                   {"remainingEntries", page.truncated ? 1 : 0}});
}

AsyncReply GetContentSummary(Request* request) {
  std::uint64_t bytes = 0;
  std::uint64_t consumed = 0;
  std::uint64_t file_count = 0;
  std::uint64_t directory_count = 1;
  // Each is a directory, and where its listing continues.
  std::vector<std::pair<std::string, std::string>> pending{
      {request->bucket + '/' + request->key, ""}};
  runtime::Reservation page_memory = net::ReserveIn(request->http.memory());
  while (!pending.empty()) {
    const auto [path, after] = pending.back();
    pending.pop_back();
    Request below = *request;
    std::tie(below.bucket, below.key) = SplitPath(path);
    COT_CO_ASSIGN(const Listing page, co_await ListPage(&below, after, &page_memory));
    if (page.truncated) pending.emplace_back(path, page.last_key);
    const Redundancy& redundancy = page.bucket.redundancy();
    for (const Listed& entry : page.entries) {
      const bool file = entry.object.directory().empty();
      ++(file ? file_count : directory_count);
      if (entry.key.empty()) --directory_count;
      if (!file) pending.emplace_back(path + '/' + entry.key, "");
      bytes += entry.object.size();
      consumed += entry.object.size() * (redundancy.data() + redundancy.parity()) /
                  std::max(redundancy.data(), 1u);
    }
    co_await runtime::Yield(request->service->world().executor());
  }
  co_return Field("ContentSummary", json::Object{{"directoryCount", directory_count},
                                                 {"fileCount", file_count},
                                                 {"length", bytes},
                                                 {"spaceConsumed", consumed},
                                                 {"quota", -1},
                                                 {"spaceQuota", -1}});
}

AsyncReply Open(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindFile(request));
  const std::uint64_t size = entry.object->size();
  const auto number = [request](const char* name, std::uint64_t fallback) {
    return request->query[name].empty() ? fallback : text::ParseUnsigned(request->query[name]);
  };
  const auto offset = number("offset", 0);
  const auto length = number("length", size);
  if (!offset || !length)
    co_return Refuse(kInvalidArgument, "The offset and the length must not be negative.");
  if (*offset > size) co_return Refuse(kEndOfFile, "The offset is after the end of the file.");
  if (!IsSet(*request, "data")) co_return Redirect(*request);
  const auto describe = [request] {
    request->http.Add("Content-Type", "application/octet-stream");
  };
  COT_CO_TRY(co_await SendObject(request->service, &request->http, &entry,
                                 {*offset, std::min(*length, size - *offset)}, 200, describe));
  co_return Reply();
}

/// Every node serves every file, so a file is one block without a preferred host.
AsyncReply GetFileBlockLocations(Request* request) {
  COT_CO_ASSIGN(const Entry entry, co_await FindFile(request));
  const json::Array none;
  json::Array blocks;
  if (entry.object->size() > 0) {
    blocks.Add({{"offset", 0},
                {"length", entry.object->size()},
                {"corrupt", false},
                {"hosts", none},
                {"names", none},
                {"cachedHosts", none},
                {"topologyPaths", none},
                {"storageTypes", none}});
  }
  co_return Field("BlockLocations", json::Object{{"BlockLocation", blocks}});
}

template <bool kAppend>
AsyncReply Upload(Request* request) {
  if (request->key.empty())
    co_return Refuse(kIsDirectory, "A file must be inside a top-level directory.");
  if (!kAppend) COT_CO_TRY(co_await EnsureBucket(request));
  Write write{.path = PathOf(*request, kPutObject, {.creates = !kAppend}), .append = kAppend};
  write.attributes.set_owner(request->caller.user());
  COT_CO_TRY(SetInitialPermission(*request, kNewFilePermission, write.attributes));
  const bool overwrite = IsSet(*request, "overwrite") ||
                         user_text::Lowercase(request->query["createflag"]).contains("overwrite");
  if (kAppend || overwrite) write.path.needs.file = PathAccess::kWrite;
  write.condition = [overwrite](const Object* current) -> FileStatus {
    if (kAppend && current == nullptr) return NoSuchKey();
    if (!kAppend && current != nullptr && !overwrite)
      return Refuse(kPreconditionFailed, "The file already exists.");
    return {};
  };
  if (!IsSet(*request, "data")) {
    // Like HDFS, it creates the parents when the file is opened.
    const bool parents =
        !kAppend && user_text::Lowercase(request->query["createparent"]) != "false";
    COT_CO_ASSIGN(const Entry entry,
                  co_await Transact(request->service, CheckWrite, &write, parents));
    if (entry.row.empty()) co_return Refuse(kNoSuchKey, "The parent directory does not exist.");
    co_return Redirect(*request);
  }
  UploadBody body(&request->http);
  COT_CO_TRY(co_await PutObject(request->service, &write, &body));
  co_return Reply{.status = kAppend ? 200 : 201};
}

AsyncReply MakeDirectories(Request* request) {
  if (!request->bucket.empty()) COT_CO_TRY(co_await EnsureBucket(request));
  if (request->key.empty()) co_return Field("boolean", true);
  Write write{request->caller.PathFor(kPutObject, request->bucket, Below(request->key))};
  write.attributes.set_owner(request->caller.user());
  COT_CO_TRY(SetInitialPermission(*request, kNewDirectoryPermission, write.attributes));
  const FileAttributes& given = write.attributes.attributes();
  write.path.needs = {.creates = true};
  if (given.has_permission()) write.path.needs.parent_permission = given.permission();
  write.condition = [](const Object* current) {
    return current ? Refuse(kPreconditionFailed, "") : FileStatus();
  };
  UploadBody empty(nullptr);
  const auto made = co_await PutObject(request->service, &write, &empty);
  if (!made && made.error().code != kPreconditionFailed) co_return std::unexpected(made.error());
  co_return Field("boolean", true);
}

/// Without options, a path that is renamed to an existing directory moves into it.
Task<FileStatus> Move(Metadata* metadata, Request* request, std::string options) {
  const auto [bucket, key] = SplitPath(request->query["destination"]);
  const Path from = request->caller.MovedFrom(request->bucket, request->key);
  Path to = request->caller.MovedTo(bucket, key);
  if (options.empty()) {
    const auto there = co_await Stat(metadata, &to);
    if (!there && !IsMissing(there.error())) co_return std::unexpected(there.error());
    if (there && !there->object->directory().empty())
      to = request->caller.MovedTo(bucket, Below(key) + from.key.substr(from.key.rfind('/') + 1));
  }
  co_return co_await Rename(metadata, &from, &to, {.replace = options.contains("overwrite")});
}

AsyncReply RenamePath(Request* request) {
  if (!request->query["destination"].starts_with('/'))
    co_return Refuse(kInvalidRequest, "The destination must be an absolute path.");
  const bool leaves_bucket = SplitPath(request->query["destination"]).first != request->bucket;
  if (leaves_bucket && request->key.empty())
    co_return Refuse(kInvalidRequest, "A top-level directory cannot be renamed.");
  const std::string options = user_text::Lowercase(request->query["renameoptions"]);
  const FileStatus moved = co_await Transact(request->service, Move, request, options);
  if (!moved && (!options.empty() || moved.error().cause || moved.error().code == kAccessDenied ||
                 moved.error().code == kInvalidRequest || moved.error().code == kQuotaExceeded))
    co_return std::unexpected(moved.error());
  if (moved && leaves_bucket) request->service->NoteAlteration();  // the redundancy may differ
  co_return options.empty() ? Field("boolean", moved.has_value()) : Reply();
}

/// A bucket is emptied entry by entry, and then deleted.
Task<FileStatus> DeleteTopLevel(Request* request, bool recursive) {
  const Path bucket = PathOf(*request, {"DeleteBucket", access::kAdmin}, {.superuser_only = true});
  const ListRequest list{bucket};
  for (;;) {
    COT_CO_ASSIGN(const Listing page,
                  co_await Transact<kReadOnly>(request->service, ListDirectory, &list));
    if (page.entries.empty()) co_return co_await Transact(request->service, DeleteBucket, &bucket);
    if (!recursive) co_return Refuse(kNotEmpty, "The directory is not empty.");
    for (const Listed& entry : page.entries) {
      const Path path = request->caller.PathFor(kDeleteTree, request->bucket, entry.key);
      COT_CO_TRY(co_await Transact(request->service, Unlink, &path, true));
    }
  }
}

AsyncReply DeletePath(Request* request) {
  const bool recursive = IsSet(*request, "recursive");
  const Path path = PathOf(*request, kDeleteTree, {.unlinks = true, .recursive = recursive});
  Task<FileStatus> deleting = path.key.empty()
                                  ? DeleteTopLevel(request, recursive)
                                  : Transact(request->service, Unlink, &path, recursive);
  const FileStatus deleted = co_await std::move(deleting);
  if (!deleted && !IsMissing(deleted.error())) co_return std::unexpected(deleted.error());
  co_return Field("boolean", deleted.has_value());
}

AsyncReply GetHomeDirectory(Request* request) {
  co_return Field("Path", "/user/" + (request->caller.identity ? request->caller.user()
                                                               : request->query["user.name"]));
}

constexpr Operation kOperations[] = {
    {"append", "POST", Upload<true>},
    {"concat", "POST", ConcatFiles},
    {"create", "PUT", Upload<false>},
    {"delete", "DELETE", DeletePath},
    {"getcontentsummary", "GET", GetContentSummary},
    {"getfileblocklocations", "GET", GetFileBlockLocations},
    {"getfilechecksum", "GET", GetFileChecksum},
    {"getfilelinkstatus", "GET", GetFileStatus},
    {"getfilestatus", "GET", GetFileStatus},
    {"gethomedirectory", "GET", GetHomeDirectory},
    {"liststatus", "GET", ListStatus<false>},
    {"liststatus_batch", "GET", ListStatus<true>},
    {"mkdirs", "PUT", MakeDirectories},
    {"open", "GET", Open},
    {"rename", "PUT", RenamePath},
    {"setowner", "PUT", SetOwner},
    {"setpermission", "PUT", SetPermission},
    {"settimes", "PUT", SetTimes},
    {"truncate", "POST", TruncateFile},
};

}  // namespace

bool IsSet(Request& request, const char* name) {
  return user_text::Lowercase(request.query[name]) == "true";
}
Reply Field(std::string_view name, const json::Value& value) {
  return {json::Object{{name, value}}.text()};
}
Path PathOf(const Request& request, Action action, const PathAccess& needs) {
  Path path = request.caller.PathFor(action, request.bucket, request.key);
  path.needs = needs;
  return path;
}

Reply Redirect(Request& request) {
  net::HttpExchange& http = request.http;
  const std::string location = fmt::format("{}?data=true&{}", RequestUrl(http), http.query());
  if (IsSet(request, "noredirect")) return Field("Location", location);
  http.Add("Location", location);
  return {.status = 307};
}

Task<FileResult<Entry>> FindFile(Request* request) {
  const Path path = PathOf(*request, kGetObject, {.file = PathAccess::kRead});
  COT_CO_ASSIGN(Entry entry, co_await Transact<kReadOnly>(request->service, Stat, &path));
  if (!entry.object->directory().empty()) co_return Refuse(kNoSuchKey, "The path is not a file.");
  co_return entry;
}

std::span<const Operation> Operations() { return kOperations; }

std::pair<std::string, std::string> SplitPath(std::string_view path) {
  std::string bucket;
  std::string key;
  while (!path.empty()) {
    const std::string_view name = text::Cut(path, '/');
    if (!name.empty()) (bucket.empty() ? bucket : key).append(key.empty() ? "" : "/").append(name);
  }
  return {bucket, key};
}

}  // namespace coterie::door::webhdfs
