#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "cli/common/cluster_command.h"
#include "cli/common/exit_code.h"
#include "cli/files/fs_command.h"
#include "cli/files/transfer.h"
#include "client/s3_protocol.h"
#include "keyspace/placement_rules.h"
#include "node/settings/setting_text.h"

namespace coterie::cli {
namespace {

constexpr std::string_view kS3Scheme = "s3://";

struct FsOptions {
  ClusterChoice cluster;
  OutputFormat format = OutputFormat::kText;
  std::string path;
  std::string destination;
  bool recursive = false;
  bool tags = false;
  bool tree = false;
  bool deep = false;
  std::string redundancy;
  std::string quota;
  std::string confine_to;
  std::string leaders_in;
  std::string source_endpoint;

  /// Where only the cluster can be meant, the scheme is optional.
  static std::string Remote(const std::string& text) {
    return text.substr(text.starts_with(kS3Scheme) ? kS3Scheme.size() : 0);
  }
  Status Print(const Json& json, const std::string& text) const {
    fmt::print("{}\n", format == OutputFormat::kJson ? json.ToText() : text);
    return Ok();
  }
};

Json ObjectJson(const ObjectInfo& info) {
  return Json::Object()
      .Set("path", "s3://" + info.path)
      .Set("size", info.size)
      .Set("etag", info.etag)
      .Set("modified", info.modified);
}

/// Visits the object with that path, and what is below it.
Status VisitPath(const ObjectStore& store, const std::string& path, bool recursive,
                 const std::function<Status(const ObjectInfo&)>& visit) {
  // A user may have permission for the directory alone.
  const auto object = path.ends_with('/') ? std::nullopt : store.Find(path).value_or(std::nullopt);
  if (object) COT_TRY(visit(*object));
  return store.List(AsDirectory(path), recursive, visit);
}

Status ListFiles(const FsOptions& options, const ObjectStore& store) {
  return VisitPath(
      store, FsOptions::Remote(options.path), options.recursive, [&](const ObjectInfo& info) {
        return options.Print(ObjectJson(info),
                             fmt::format("{:24} {:>13} {}", info.modified,
                                         info.etag.empty() ? "DIR" : std::to_string(info.size),
                                         Printable("s3://" + info.path)));
      });
}

Status SumFiles(const FsOptions& options, const ObjectStore& store) {
  TransferTotals sum;
  COT_TRY(VisitPath(store, FsOptions::Remote(options.path), true, [&sum](const ObjectInfo& info) {
    ++sum.files;
    sum.bytes += info.size;
    return Ok();
  }));
  return options.Print(Json::Object().Set("objects", sum.files).Set("bytes", sum.bytes),
                       fmt::format("{} objects, {} bytes", sum.files, sum.bytes));
}

/// The lines of `explain` for a bucket with a placement.
std::string BucketPlacementText(const S3Document& xml) {
  std::string text;
  if (const std::string names = xml.Text("ConfinedTo"); !names.empty()) {
    text += fmt::format(
        "\nConfined to  {}: the bytes of objects. Their names, tags and headers are in the "
        "keyspace "
        "coterie-files. The chunks {} the loss of a data center.",
        names, xml.Text("ChunksSurviveDataCenter") == "true" ? "survive" : "do not survive");
  }
  if (const std::string name = xml.Text("LeadersIn"); !name.empty())
    text += fmt::format("\nLeaders in   {}: the shards with the bucket's listing.", name);
  return text;
}

Status ExplainBucket(const FsOptions& options, const ObjectStore& store) {
  const std::string bucket = BucketOf(FsOptions::Remote(options.path));
  COT_ASSIGN(const std::string body, store.OptionsOf(bucket));
  const S3Document xml(body);
  const auto number = [&xml](const char* name) {
    return text::ParseUnsigned(xml.Text(name)).value_or(0);
  };
  const std::string layout = xml.Text("Layout");
  const std::string redundancy = xml.Text("Redundancy");
  const std::uint64_t parity = number("ParityFragments");
  const std::uint64_t width = number("DataFragments") + parity;
  const std::uint64_t quota = number("Quota");
  const std::uint64_t replicas = number("MetadataReplicas");  // 0: an older node does not say
  const std::uint64_t spare = replicas == 0 ? 0 : (replicas - 1) / 2;
  const std::uint64_t survives = std::min(parity, spare);
  const std::string failures =
      replicas == 0
          ? fmt::format("The chunks can lose {}; `coterie status` shows what the metadata can.",
                        parity)
          : fmt::format(
                "The bucket survives the loss of {} node{}: its chunks can lose {}, and "
                "its metadata, with {} replica{}, can lose {}.",
                survives, survives == 1 ? "" : "s", parity, replicas, replicas == 1 ? "" : "s",
                spare);
  const auto text_or_null = [&xml](const char* name) {
    const std::string text = xml.Text(name);
    return text.empty() ? Json() : Json(text);
  };
  return options.Print(
      Json::Object()
          .Set("bucket", bucket)
          .Set("layout", layout)
          .Set("redundancy", redundancy)
          .Set("can_lose", replicas == 0 ? Json() : Json(static_cast<std::int64_t>(survives)))
          .Set("quota_bytes", quota)
          .Set("confined_to", text_or_null("ConfinedTo"))
          .Set("leaders_in", text_or_null("LeadersIn")),
      fmt::format(
          "Bucket       s3://{}\nLayout       {}: {}.\n"
          "Redundancy   {}: a chunk is stored on {} nodes, and takes {:.3g} times its size.\n"
          "Failures     {} This holds while `coterie status` is healthy.\n"
          "Consistency  Reads, writes and listings are linearizable. They need a majority "
          "of the keyspace coterie-files.\nQuota        {}{}",
          bucket, layout,
          layout == "tree" ? "directories with atomic rename and append" : "keys as in S3",
          redundancy, width, static_cast<double>(width) / static_cast<double>(width - parity),
          failures, quota == 0 ? "none" : node::BytesText(quota), BucketPlacementText(xml)));
}

Status StatFile(const FsOptions& options, const ObjectStore& store) {
  const std::string path = FsOptions::Remote(options.path);
  if (ObjectKeyOf(path).empty()) return ExplainBucket(options, store);
  COT_ASSIGN(const auto info, store.Find(path));
  if (!info) return NoSuchObject(path);
  std::string text =
      fmt::format("size: {}\netag: {}\nmodified: {}", info->size, info->etag, info->modified);
  Json headers = Json::Object();
  for (const auto& [name, value] : info->headers) {
    text += fmt::format("\n{}: {}", name, value);
    headers.Set(name, value);
  }
  return options.Print(ObjectJson(*info).Set("headers", headers), text);
}

Result<std::string> NamedBucket(const FsOptions& options) {
  const std::string path = FsOptions::Remote(options.path);
  if (BucketOf(path).empty() || !ObjectKeyOf(path).empty())
    return Fail(ErrorCode::kInvalidArgument, "Name a bucket, as in s3://photos.");
  return BucketOf(path);
}

template <bool kCreate>
Status ConfigureBucket(const FsOptions& options, const ObjectStore& store) {
  S3Requests::Ask ask{.method = "PUT",
                      .headers = {{"x-amz-coterie-layout", options.tree ? "tree" : "flat"}}};
  COT_ASSIGN(ask.object, NamedBucket(options));
  if (!kCreate) ask.query["coterie-options"];
  if (!options.redundancy.empty())
    ask.headers.emplace_back("x-amz-coterie-redundancy", text::PercentEncode(options.redundancy));
  if (!options.quota.empty()) {
    COT_ASSIGN(const std::uint64_t bytes, node::ParseBytes(options.quota));
    ask.headers.emplace_back("x-amz-coterie-quota", std::to_string(bytes));
  }
  for (const auto& [header, names] : {std::pair("x-amz-coterie-confine-to", &options.confine_to),
                                      std::pair("x-amz-coterie-leaders-in", &options.leaders_in)}) {
    keyspace::Placement parsed;
    COT_TRY(keyspace::SetConfinedTo(parsed, *names));  // the header must be printable
    if (!names->empty()) ask.headers.emplace_back(header, *names);
  }
  COT_TRY(store.Send(ask));
  return ExplainBucket(options, store);
}

Status RemoveBucket(const FsOptions& options, const ObjectStore& store) {
  COT_ASSIGN(const std::string bucket, NamedBucket(options));
  COT_TRY(store.Send({"DELETE", bucket}));
  return Ok();
}

bool IsInTree(const ObjectStore& store, const std::string& path) {
  return !ObjectKeyOf(path).empty() &&
         S3Document(store.OptionsOf(path).value_or("")).Text("Layout") == "tree";
}

Status RemoveFiles(const FsOptions& options, const ObjectStore& store) {
  const std::string path = FsOptions::Remote(options.path);
  if (BucketOf(path).empty()) return NoSuchObject(path);
  const auto remove = [&store](const ObjectInfo& info) -> Status {
    COT_TRY(store.Send({"DELETE", info.path}));
    return Ok();
  };
  if (!options.recursive) {
    COT_ASSIGN(const auto object, store.Find(path));
    return object ? remove(*object) : NoSuchObject(path);
  }
  if (!IsInTree(store, path)) return VisitPath(store, path, true, remove);
  COT_TRY(store.Send({"DELETE", path, {{"coterie-recursive", ""}}}));
  return Ok();
}

Status ReportTransfer(const FsOptions& options, const Transfer& transfer) {
  for (const Transfer::End& end : {transfer.from, transfer.to}) {
    if ((end.store == nullptr ? end.path : BucketOf(end.path)).empty())
      return Fail(ErrorCode::kInvalidArgument, "A path must name a local file or s3://BUCKET/KEY.");
  }
  COT_ASSIGN(const TransferTotals totals, RunTransfer(transfer));
  if (totals.without_tags > 0) {
    fmt::print(stderr, "Warning: {} objects were copied without their tags; --tags copies them.\n",
               totals.without_tags);
  }
  return options.Print(
      Json::Object()
          .Set("files", totals.files)
          .Set("bytes", totals.bytes)
          .Set("skipped", totals.skipped),
      fmt::format("{} files, {} bytes{}", totals.files, totals.bytes,
                  transfer.mirror ? fmt::format("; {} were up to date", totals.skipped) : ""));
}

template <bool kMove>
Status CopyFiles(const FsOptions& options, const ObjectStore& store) {
  const auto end = [&store](const std::string& text) {
    return Transfer::End{text.starts_with(kS3Scheme) ? &store : nullptr, FsOptions::Remote(text)};
  };
  const Transfer transfer{end(options.path), end(options.destination),
                          options.recursive, kMove,
                          /*mirror=*/false,  options.tags};
  const std::string& from = transfer.from.path;
  if (transfer.from.store != transfer.to.store) return ReportTransfer(options, transfer);
  if (transfer.from.store == nullptr)
    return Fail(ErrorCode::kInvalidArgument,
                "The source or the destination must begin with s3://.");
  if (!kMove || BucketOf(from) != BucketOf(transfer.to.path) || !IsInTree(store, from))
    return ReportTransfer(options, transfer);
  COT_TRY(store.Send({.method = "PUT",
                      .object = options.recursive ? transfer.to.path : transfer.SingleTarget(),
                      .query = {{"renameObject", ""}},
                      .headers = {{"x-amz-rename-source", '/' + text::PercentEncode(from, "/")}}}));
  return Ok();
}

Status MirrorFiles(const FsOptions& options, const ObjectStore& store) {
  COT_ASSIGN(const ObjectStore source, store.Other(options.source_endpoint));
  return ReportTransfer(options, {.from = {&source, FsOptions::Remote(options.path)},
                                  .to = {&store, FsOptions::Remote(options.destination)},
                                  .recursive = true,
                                  .mirror = true,
                                  .tags = options.tags});
}

int CheckFiles(const FsOptions& options) {
  const std::string path = FsOptions::Remote(options.path);
  std::int64_t objects = 0;
  std::size_t damaged = 0;
  Result<Json> page = Json();
  do {
    const Json body = Json::Object()
                          .Set("prefix", ObjectKeyOf(path))
                          .Set("deep", options.deep ? "true" : "false")
                          .Set("after_key", (*page)["next_key"].Text())
                          .Set("after_id", (*page)["next_id"].Text());
    page = AskCluster(options.cluster,
                      {.method = "POST",
                       .path = "/buckets/" + text::PercentEncode(BucketOf(path)) + "/check",
                       .body = body.ToText()},
                      std::chrono::hours(1));
    if (!page) return Complain(page.error());
    objects += (*page)["objects"].Int();
    for (const Json& finding : (*page)["findings"].items()) {
      ++damaged;
      std::ignore =
          options.Print(finding, fmt::format("{} {} (version {}), on nodes {}",
                                             finding["readable"].Bool() ? "degraded" : "UNREADABLE",
                                             Printable(finding["key"].Text()),
                                             finding["version"].Text(), finding["nodes"].ToText()));
    }
  } while (!(*page)["next_key"].Text().empty());
  std::ignore = options.Print(Json::Object().Set("objects", objects).Set("damaged", damaged),
                              fmt::format("{} objects checked, {} damaged", objects, damaged));
  return damaged == 0 ? kExitOk : kExitCheckFailed;
}

int ShowAccessKey(const FsOptions& options) {
  const Result<Json> key = AskCluster(
      options.cluster, {.method = "POST", .path = "/access-key", .body = "{}"}, kChangePatience);
  if (!key) return Complain(key.error());
  std::ignore = options.Print(
      *key, fmt::format("aws_access_key_id = {}\naws_secret_access_key = {}",
                        (*key)["access_key_id"].Text(), (*key)["secret_access_key"].Text()));
  return kExitOk;
}

template <Status (*kPerform)(const FsOptions&, const ObjectStore&)>
int WithStore(const FsOptions& options) {
  const Result<ObjectStore> store = ObjectStore::OfCluster(options.cluster);
  if (!store) return Complain(store.error());
  const Status done = kPerform(options, *store);
  return done ? kExitOk : Complain(done.error());
}

}  // namespace

void AddFiles(Command& app, Run& run) {
  Command* const fs = app.AddSubcommand("fs", "Manage buckets, and copy and check files.");
  fs->RequireSubcommand();
  const auto options = std::make_shared<FsOptions>();
  const auto add = [&](const char* name, int (*perform)(const FsOptions&), const char* help) {
    Command* const command = fs->AddSubcommand(name, help);
    MakeClusterCommand(*command, run, options->cluster, options->format,
                       [options, perform] { return perform(*options); });
    return command;
  };
  auto* ls = add("ls", WithStore<ListFiles>, "List buckets or objects.");
  auto* cp = add("cp", WithStore<CopyFiles<false>>, "Upload, download or copy files.");
  auto* mv = add("mv", WithStore<CopyFiles<true>>, "Move files; atomically within a tree bucket.");
  auto* rm = add("rm", WithStore<RemoveFiles>, "Delete objects.");
  auto* du = add("du", WithStore<SumFiles>, "Count objects and their bytes.");
  auto* stat = add("stat", WithStore<StatFile>, "Show an object's size and metadata.");
  auto* fsck = add("fsck", CheckFiles, "Check that objects have all their fragments.");
  auto* mirror =
      add("mirror", WithStore<MirrorFiles>, "Copy new and changed objects from another S3 store.");
  auto* mb = add("mb", WithStore<ConfigureBucket<true>>, "Create a bucket.");
  auto* alter = add("alter", WithStore<ConfigureBucket<false>>,
                    "Change a bucket's quota, redundancy or leaders.");
  auto* rb = add("rb", WithStore<RemoveBucket>, "Delete an empty bucket.");
  auto* explain = add("explain", WithStore<ExplainBucket>, "Show what a bucket guarantees.");
  add("access-key", ShowAccessKey, "Show your access key for S3 and SQS clients.");
  for (Command* one : {ls, du})
    one->AddOption("path", options->path, "s3://BUCKET/PATH; without it, all buckets");
  for (Command* one : {rm, stat, fsck})
    one->AddOption("path", options->path, "s3://BUCKET/PATH")->Required();
  for (Command* one : {mb, alter, rb, explain})
    one->AddOption("bucket", options->path, "s3://BUCKET")->Required();
  for (Command* one : {cp, mv, mirror}) {
    const char* const help =
        one == mirror ? "s3://BUCKET/PATH" : "s3://BUCKET/PATH or a local path";
    one->AddOption("source", options->path, help)->Required();
    one->AddOption("destination", options->destination, help)->Required();
    one->AddFlag("--tags", options->tags, "also copy the tags of objects");
  }
  for (Command* one : {ls, cp, mv, rm})
    one->AddFlag("-r,--recursive", options->recursive, "everything below the path");
  for (Command* one : {mb, alter}) {
    one->AddOption("--redundancy", options->redundancy,
                   "for all objects: replicas-1 to replicas-5, xor-2-1, rs-3-2 or rs-6-3");
    one->AddOption("--quota", options->quota, "size at which writes are refused; 0: none")
        ->TypeName("BYTES");
    one->AddOption("--leaders-in", options->leaders_in,
                   "prefer this data center for the leaders of the bucket's metadata; none: any")
        ->TypeName("NAME");
  }
  mb->AddOption("--confine-to", options->confine_to,
                "store the objects' bytes only in these data centers, separated by commas")
      ->TypeName("NAMES");
  mb->AddFlag("--tree", options->tree, "with directories, rename and append, also for WebHDFS");
  fsck->AddFlag("--deep", options->deep, "read and verify every byte");
  mirror
      ->AddOption(
          "--from", options->source_endpoint,
          "the other store; AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are its credentials")
      ->TypeName("URL")
      ->Required();
}

}  // namespace coterie::cli
