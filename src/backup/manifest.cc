#include "backup/manifest.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <span>
#include <utility>

#include "backup/place.h"
#include "base/coding.h"
#include "base/text.h"
#include "client/process.h"
#include "keyspace/files.h"
#include "keyspace/traits.h"
#include "security/base64.h"
#include "security/scram.h"

namespace coterie::cli {

namespace {

// A release refuses a higher format than it knows, so each format version has one of its own.
constexpr int kFirstFormat = 1;  // blocks without frames (frame.h)
constexpr int kFormatOfVersion12 = 4;
constexpr int kFormatOfVersion13 = 5;
constexpr const char* kSourceVersion = "source_version";
/// Archive files that one index file lists.
constexpr std::size_t kIndexEntries = 256;
constexpr std::string_view kManifest = "/manifest.json";
// The last member: CRC32C of all before it.
constexpr std::string_view kChecksum = R"(,"checksum":")";

std::unexpected<Error> Damaged(std::string message) {
  return Fail(ErrorCode::kDamagedBackup, std::move(message));
}

std::uint64_t Number(const std::string& hex) { return text::ParseUnsigned(hex, 16).value_or(0); }

Json ToJson(const BackupPart& part) {
  Json item = Json::Object();
  item.Set("file", part.file)
      .Set("moment", part.moment)
      .Set("revision", part.revision)
      .Set("at_ms", part.at_ms)
      .Set("bytes", part.bytes)
      .Set("stored", part.stored)
      .Set("records", part.digest.records)
      .Set("passing", part.digest.passing)
      .Set("sum", fmt::format("{:016x}", part.digest.sum));
  if (part.shard != 0) item.Set("shard", part.shard);
  if (part.ended_ms != 0) item.Set("ended_ms", part.ended_ms).Set("identity", part.identity);
  if (!part.token.empty()) item.Set("token", part.token);
  if (part.linked) item.Set("linked", true);
  if (part.only_changes) item.Set("only_changes", true);
  if (part.read != 0) item.Set("read", part.read);
  if (part.base_read != 0) item.Set("base_read", part.base_read);
  return item;
}

BackupPart PartOf(const Json& item) {
  const auto number = [&](std::string_view name) {
    return static_cast<std::uint64_t>(item[name].Int());
  };
  const std::uint64_t bytes = number("bytes");
  return {.file = item["file"].Text(),
          .moment = item["moment"].Text(),
          .revision = item["revision"].Int(),
          .at_ms = number("at_ms"),
          .bytes = bytes,
          .stored = item["stored"].IsNull() ? bytes : number("stored"),
          .digest = {number("records"), Number(item["sum"].Text()), number("passing")},
          .shard = number("shard"),
          .ended_ms = number("ended_ms"),
          .identity = number("identity"),
          .token = item["token"].Text(),
          .linked = item["linked"].Bool(),
          .only_changes = item["only_changes"].Bool(),
          .read = number("read"),
          .base_read = number("base_read")};
}

void AddArchive(const BackedUpKeyspace& keyspace, Json& item) {
  Json changes = Json::Array();
  for (const BackupPart& part : std::span(keyspace.changes).subspan(keyspace.indexed))
    changes.Push(ToJson(part));
  item.Set("changes", std::move(changes))
      .Set("archived_revision", keyspace.archived.revision)
      .Set("archived_ms", keyspace.archived.at_ms);
  if (keyspace.indexed != 0) item.Set("index", keyspace.index).Set("indexed", keyspace.indexed);
  if (!keyspace.cursor.empty()) item.Set("cursor", Hex(keyspace.cursor));
}

void ReadArchive(const Json& item, BackedUpKeyspace& keyspace) {
  for (const Json& part : item["changes"].items()) keyspace.changes.push_back(PartOf(part));
  keyspace.archived = {item["archived_revision"].Int(),
                       static_cast<std::uint64_t>(item["archived_ms"].Int())};
  keyspace.index = item["index"].Text();
  keyspace.indexed = static_cast<std::size_t>(item["indexed"].Int());
  keyspace.cursor = text::HexDecode(item["cursor"].Text()).value_or("");
}

int FormatOf(const BackupManifest& manifest) {
  return manifest.source_version > 12 ? kFormatOfVersion13 : kFormatOfVersion12;
}

Json WithSourceVersion(Json saved, const BackupManifest& manifest) {
  if (!saved.IsNull() && manifest.source_version != 0)
    saved.Replace(kSourceVersion, std::int64_t{manifest.source_version});
  return saved;
}

std::uint32_t SourceVersionIn(const Json& document) {
  std::int64_t version = document["users"][kSourceVersion].Int();
  for (const Json& item : document["keyspaces"].items())
    version = std::max(version, item["declared"][kSourceVersion].Int());
  return static_cast<std::uint32_t>(version);
}

Json ToJson(const BackupManifest& manifest) {
  Json keyspaces = Json::Array();
  for (const BackedUpKeyspace& keyspace : manifest.keyspaces) {
    Json parts = Json::Array();
    for (const BackupPart& part : keyspace.parts) parts.Push(ToJson(part));
    Json item = Json::Object();
    item.Set("name", keyspace.name).Set("parts", std::move(parts));
    if (ArchiveModelOf(keyspace.declared) == ArchiveModel::kKeys) {
      AddArchive(keyspace, item);
    } else {
      Json archive = Json::Object();
      AddArchive(keyspace, archive);
      item.Set("archive", std::move(archive));
    }
    item.Set("declared", WithSourceVersion(keyspace.declared, manifest));
    if (!keyspace.warnings.empty()) {
      Json warnings = Json::Array();
      for (const std::string& warning : keyspace.warnings) warnings.Push(warning);
      item.Set("warnings", std::move(warnings)).Set("partial", keyspace.partial);
    }
    keyspaces.Push(std::move(item));
  }
  Json since = Json::Array();
  for (const BackupManifest::Earlier& earlier : manifest.since) {
    Json item = Json::Object();
    item.Set("id", fmt::format("{:016x}", earlier.id))
        .Set("dir", earlier.dir)
        .Set("begun_s", earlier.begun_s);
    since.Push(std::move(item));
  }
  Json document = Json::Object();
  document.Set("format", FormatOf(manifest))
      .Set("id", fmt::format("{:016x}", manifest.id))
      .Set("cluster", manifest.cluster)
      .Set("version", manifest.version)
      .Set("begun_s", manifest.begun_s)
      .Set("complete", manifest.complete)
      .Set("note", manifest.note)
      .Set("since", std::move(since))
      .Set("users", WithSourceVersion(manifest.users, manifest))
      .Set("settings", manifest.settings)
      .Set("keyspaces", std::move(keyspaces));
  if (!manifest.unreadable.empty()) document.Set("unreadable", UnreadableJson(manifest));
  if (!manifest.cluster_id.empty()) document.Set("cluster_id", manifest.cluster_id);
  if (!manifest.skipped.empty()) document.Set("skipped", SkippedJson(manifest));
  if (manifest.authentication || !manifest.authentication_unknown)
    document.Set("authentication", manifest.authentication);
  if (!manifest.user_history.empty()) {
    Json states = Json::Array();
    for (const Json& state : manifest.user_history) states.Push(state);
    document.Set("user_history", std::move(states));
  }
  if (manifest.archive_authentication) document.Set("archive_authentication", true);
  if (manifest.erasable_keys) document.Set("erasable_keys", true);
  return document;
}

BackupManifest ManifestOf(const Json& document) {
  BackupManifest manifest{.id = Number(document["id"].Text()),
                          .cluster = document["cluster"].Text(),
                          .version = document["version"].Text(),
                          .begun_s = document["begun_s"].Int(),
                          .complete = document["complete"].Bool(),
                          .note = document["note"].Text(),
                          .users = document["users"],
                          .settings = document["settings"]};
  for (const Json& item : document["since"].items()) {
    manifest.since.push_back(
        {Number(item["id"].Text()), item["dir"].Text(), item["begun_s"].Int()});
  }
  manifest.source_version = SourceVersionIn(document);
  manifest.cluster_id = document["cluster_id"].Text();
  manifest.authentication = document["authentication"].Bool();
  manifest.authentication_unknown = document["authentication"].IsNull();
  manifest.user_history = document["user_history"].items();
  manifest.archive_authentication = document["archive_authentication"].Bool();
  manifest.erasable_keys = document["erasable_keys"].Bool();
  for (const Json& name : document["skipped"].items()) manifest.skipped.push_back(name.Text());
  for (const Json& item : document["unreadable"].items())
    manifest.unreadable.push_back({item["name"].Text(), item["reason"].Text()});
  for (const Json& item : document["keyspaces"].items()) {
    BackedUpKeyspace keyspace{.name = item["name"].Text(), .declared = item["declared"]};
    for (const Json& part : item["parts"].items()) keyspace.parts.push_back(PartOf(part));
    ReadArchive(item["archive"].IsNull() ? item : item["archive"], keyspace);
    for (const Json& warning : item["warnings"].items())
      keyspace.warnings.push_back(warning.Text());
    keyspace.partial = item["partial"].Bool();
    manifest.keyspaces.push_back(std::move(keyspace));
  }
  return manifest;
}

/// What a manifest's file says openly. Errors: as ReadManifest.
Result<Json> ReadDocument(BackupPlaces& places, const std::string& dir) {
  const Result<std::string> text = places.ReadWhole(dir + std::string(kManifest));
  if (!text) {
    // What is no directory has none either.
    const ErrorCode why = text.error().code;
    if (why != ErrorCode::kNotFound && why != ErrorCode::kIo) return std::unexpected(text.error());
    return Fail(ErrorCode::kNotFound, fmt::format("There is no backup in {}.", dir));
  }
  const std::size_t end = text->rfind(kChecksum);
  const auto damaged = [&] { return Damaged(fmt::format("{}{} is damaged.", dir, kManifest)); };
  if (end == std::string::npos) return damaged();
  const std::uint64_t sum = Number(text->substr(end + kChecksum.size(), 8));
  if (sum != Crc32c(std::string_view(*text).substr(0, end))) return damaged();
  Result<Json> document = Json::Parse(*text);
  if (!document) return damaged();
  const std::int64_t format = (*document)["format"].Int();
  if (format < kFirstFormat || format > kFormatOfVersion13) {
    return Fail(ErrorCode::kNewerData, fmt::format("{} was created by a newer version.", dir));
  }
  return document;
}

std::string About(std::uint64_t id) { return fmt::format("{:016x}{}", id, kManifest); }

/// An index file is the CRC32C of its JSON in eight digits, and the JSON. Null: it is damaged.
Result<Json> ReadIndex(BackupPlaces& places, const std::string& dir, const std::string& file,
                       const BackupManifest& manifest, const BackupKey& key) {
  const Result<std::string> stored = places.ReadWhole(fmt::format("{}/{}", dir, file));
  if (!stored && stored.error().code != ErrorCode::kNotFound)
    return std::unexpected(stored.error());
  std::string text = stored.value_or("");
  if (const auto seal = key.SealOf(manifest.salt))
    text = seal->Open(text, About(manifest.id) + file).value_or("");
  if (text.size() < 8 || Number(text.substr(0, 8)) != Crc32c(text.substr(8))) return Json();
  return Json::Parse(text.substr(8)).value_or(Json());
}

/// Puts the indexed archive files before the others. A damaged index file stands in for those that
/// it hides, so reading the archive fails with its name, and the backup itself stays usable.
Result<BackupManifest> WithIndexedChanges(BackupPlaces& places, const std::string& dir,
                                          BackupManifest manifest, const BackupKey& key) {
  constexpr std::size_t kIndexedMax = 1U << 24;
  for (BackedUpKeyspace& keyspace : manifest.keyspaces) {
    if (keyspace.indexed > kIndexedMax)
      return Damaged(fmt::format("{}{} is damaged.", dir, kManifest));
    keyspace.changes.insert(keyspace.changes.begin(), keyspace.indexed, BackupPart());
    std::string file = keyspace.index;
    std::size_t left = keyspace.indexed;
    while (left > 0) {
      COT_ASSIGN(const Json index, ReadIndex(places, dir, file, manifest, key));
      const std::vector<Json>& items = index["changes"].items();
      if (items.empty() || items.size() > left) break;
      left -= items.size();
      for (std::size_t i = 0; i < items.size(); ++i) keyspace.changes[left + i] = PartOf(items[i]);
      file = index["previous"].Text();
    }
    for (std::size_t i = 0; i < left; ++i) keyspace.changes[i].file = file;
  }
  return manifest;
}

}  // namespace

bool HasRedisModel(const Json& declared) { return declared["partition"].Text() == "slot"; }

bool CanBeArchived(const Json& declared) {
  const std::string& replication = declared["replication"].Text();
  const ArchiveModel model = ArchiveModelOf(declared);
  // After a failover, a primary may give the same offsets to other records.
  if (model == ArchiveModel::kStreams || model == ArchiveModel::kEvents)
    return replication == "raft";
  if (model != ArchiveModel::kKeys || declared["partition"].Text() == "range") return true;
  // The shards of the Redis model have no common order.
  if (HasRedisModel(declared)) return declared["shards"].items().size() == 1;
  const keyspace::Traits* const traits = keyspace::FindTraits(replication);
  return traits != nullptr && traits->model == keyspace::Model::kKv;
}

ArchiveModel ArchiveModelOf(const Json& declared) {
  const std::string& partition = declared["partition"].Text();
  if (partition == "stream") return ArchiveModel::kStreams;
  if (partition == "events") return ArchiveModel::kEvents;
  if (partition == "token") return ArchiveModel::kTables;
  return declared["name"].Text() == keyspace::kFilesKeyspace ? ArchiveModel::kFiles
                                                             : ArchiveModel::kKeys;
}

storage::BackupDigest BackedUpKeyspace::digest() const {
  storage::BackupDigest sum;
  for (const BackupPart& part : parts) sum.Add(part.digest);
  return sum;
}

BackupMoment BackedUpKeyspace::moment() const {
  if (parts.size() != 1) return {};
  return {parts.front().revision, parts.front().at_ms};
}

std::uint64_t BackedUpKeyspace::bytes() const {
  std::uint64_t sum = 0;
  for (const BackupPart& part : parts) sum += part.bytes;
  return sum;
}

std::uint64_t BackedUpKeyspace::stored() const {
  std::uint64_t sum = 0;
  for (const BackupPart& part : parts) sum += part.stored;
  return sum;
}

std::uint64_t BackedUpKeyspace::read() const {
  std::uint64_t sum = 0;
  for (const BackupPart& part : parts) sum += part.read != 0 ? part.read : part.bytes;
  return sum;
}

const BackedUpKeyspace* BackupManifest::Find(std::string_view keyspace) const {
  for (const BackedUpKeyspace& one : std::views::reverse(keyspaces)) {
    if (one.name == keyspace) return &one;
  }
  return nullptr;
}

Json UnreadableJson(const BackupManifest& manifest) {
  Json list = Json::Array();
  for (const BackupManifest::Unreadable& keyspace : manifest.unreadable) {
    Json item = Json::Object();
    item.Set("name", keyspace.name).Set("reason", keyspace.reason);
    list.Push(std::move(item));
  }
  return list;
}

Json SkippedJson(const BackupManifest& manifest) {
  Json list = Json::Array();
  for (const std::string& name : manifest.skipped) list.Push(name);
  return list;
}

std::string SkippedText(const BackupManifest& manifest, std::string_view indent) {
  std::string text;
  for (const std::string& name : manifest.skipped) {
    text += fmt::format(
        "{}The pbft keyspace '{}' is not in the backup. Use `coterie bft save` and `load`.\n",
        indent, name);
  }
  return text;
}

std::vector<std::string> OmissionsOf(const BackupManifest& manifest) {
  std::vector<std::string> omissions;
  omissions.reserve(manifest.unreadable.size());
  for (const BackupManifest::Unreadable& keyspace : manifest.unreadable) {
    omissions.push_back(fmt::format("The backup is incomplete: keyspace '{}' was unreadable. {}",
                                    keyspace.name, keyspace.reason));
  }
  if (!manifest.complete && omissions.empty()) {
    omissions.emplace_back(
        "The backup is incomplete: it was interrupted before all keyspaces were copied.");
  }
  return omissions;
}

std::string BackupKey::name() const {
  if (secret.empty()) return "";
  const std::string told = security::Sign(secret, "name of a backup's key");
  return fmt::format("{:02x}{:02x}{:02x}{:02x}", static_cast<unsigned char>(told[0]),
                     static_cast<unsigned char>(told[1]), static_cast<unsigned char>(told[2]),
                     static_cast<unsigned char>(told[3]));
}

std::optional<security::Seal> BackupKey::SealOf(std::string_view salt) const {
  if (salt.empty()) return std::nullopt;
  return security::Seal(security::Sign(secret, "backup " + std::string(salt)));
}

Result<BackupKey> ReadBackupKey(const std::string& path) {
  if (path.empty()) return BackupKey();
  Result<std::string> text = ReadTextFile(path);
  if (!text) return Fail(ErrorCode::kInvalidArgument, fmt::format("{} cannot be read.", path));
  std::string digits = *text;
  digits.erase(digits.find_last_not_of(" \t\r\n") + 1);
  const auto secret =
      digits.size() == 2 * security::kSealKeyBytes ? text::HexDecode(digits) : std::nullopt;
  if (secret) return BackupKey{*secret};
  if (text->size() == security::kSealKeyBytes) return BackupKey{std::move(*text)};
  return Fail(ErrorCode::kInvalidArgument,
              fmt::format("{} is not a valid key: expected 32 bytes or 64 hexadecimal digits. "
                          "Create one with `openssl rand -hex 32`.",
                          path));
}

Status IndexArchive(BackupPlaces& places, const std::string& dir, const BackupManifest& manifest,
                    const BackupKey& key, BackedUpKeyspace& keyspace) {
  while (keyspace.changes.size() >= keyspace.indexed + kIndexEntries) {
    const auto parts = std::span(keyspace.changes).subspan(keyspace.indexed, kIndexEntries);
    Json changes = Json::Array();
    for (const BackupPart& part : parts) changes.Push(ToJson(part));
    Json index = Json::Object();
    index.Set("previous", keyspace.index).Set("changes", std::move(changes));
    const std::string file = parts.back().file + ".index";
    std::string text = index.ToText();
    text = fmt::format("{:08x}{}", Crc32c(text), text);
    if (const auto seal = key.SealOf(manifest.salt))
      text = seal->Close(text, About(manifest.id) + file);
    COT_TRY(places.Replace(fmt::format("{}/{}", dir, file), std::move(text)));
    keyspace.index = file;
    keyspace.indexed += kIndexEntries;
  }
  return Ok();
}

Status WriteManifest(BackupPlaces& places, const std::string& dir, const BackupManifest& manifest,
                     const BackupKey& key) {
  Json document = ToJson(manifest);
  if (const auto seal = key.SealOf(manifest.salt)) {
    const std::string sealed = seal->Close(document.ToText(), About(manifest.id));
    document = Json::Object();
    document.Set("format", FormatOf(manifest))
        .Set("id", fmt::format("{:016x}", manifest.id))
        .Set("begun_s", manifest.begun_s)
        .Set("key", key.name())
        .Set("salt", manifest.salt)
        .Set("sealed", security::ToBase64(sealed));
  }
  std::string text = document.ToText();
  text.pop_back();
  text += fmt::format("{}{:08x}\"}}\n", kChecksum, Crc32c(text));
  return places.Replace(dir + std::string(kManifest), std::move(text));
}

Result<BackupManifest> ReadManifest(BackupPlaces& places, const std::string& dir,
                                    const BackupKey& key) {
  COT_ASSIGN(Json document, ReadDocument(places, dir));
  const std::string salt = document["salt"].Text();
  if (salt.empty()) return WithIndexedChanges(places, dir, ManifestOf(document), key);
  const std::string& wanted = document["key"].Text();
  if (key.name() != wanted) {
    return Fail(ErrorCode::kPermissionDenied,
                fmt::format("{} is encrypted with key {}{}.", dir, wanted,
                            key.secret.empty() ? std::string("; pass it with --key-file")
                                               : fmt::format(", not with {}", key.name())));
  }
  const auto sealed = security::FromBase64(document["sealed"].Text());
  const auto text =
      sealed ? key.SealOf(salt)->Open(*sealed, About(Number(document["id"].Text()))) : std::nullopt;
  if (!text) return Damaged(fmt::format("{}{} was changed.", dir, kManifest));
  COT_ASSIGN(document, Json::Parse(*text));
  BackupManifest manifest = ManifestOf(document);
  manifest.salt = salt;
  return WithIndexedChanges(places, dir, std::move(manifest), key);
}

Result<std::int64_t> BegunTimeIn(BackupPlaces& places, const std::string& dir) {
  COT_ASSIGN(const Json document, ReadDocument(places, dir));
  return document["begun_s"].Int();
}

std::uint64_t BackupIdIn(BackupPlaces& places, const std::string& dir) {
  const Result<Json> document = ReadDocument(places, dir);
  return document ? Number((*document)["id"].Text()) : 0;
}

}  // namespace coterie::cli
