// The blobs are written first, listed as garbage, as an upload does (docs/design/storage.md). Then
// the bucket is created, and each object takes its blobs off that list.
#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "backup/restore_placement.h"
#include "backup/restore_target.h"
#include "backup/selective_restore.h"
#include "base/coding.h"
#include "client/listed.h"
#include "clock/wall_interval.h"
#include "model/files/rows.h"
#include "runtime/real/real_world.h"

namespace coterie::cli {
namespace {

/// The blobs of a restore that was killed are collected after this time.
constexpr std::chrono::milliseconds kRestoredBlobsKept = std::chrono::days(7);
/// The tag of a bucket whose restore has not ended.
constexpr const char* kRestoringTag = "coterie:restoring";

template <class Message>
Result<Message> ParseFileRow(std::string_view value) {
  return files::ParseRow<Message>(std::string(value));
}

/// A policy names its bucket, and under another name its denials would no longer apply.
Status RenameInPolicy(files::Bucket& bucket, const std::string& name) {
  const std::string& old = bucket.name();
  for (files::PolicyStatement& statement : *bucket.mutable_policy()) {
    for (std::string& resource : *statement.mutable_resources()) {
      const std::string named = resource.substr(0, resource.find('/'));
      if (named == old) resource.replace(0, old.size(), name);
      if (named == old || named == "*") continue;
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The bucket's policy has the resource '{}', which cannot be renamed.",
                              Printable(resource)));
    }
  }
  const std::string arn = "arn:aws:s3:::";
  std::string& document = *bucket.mutable_policy_document();
  for (std::size_t at = document.find(arn + old); at != std::string::npos;
       at = document.find(arn + old, at + 1))
    document.replace(at + arn.size(), old.size(), name);
  return Ok();
}

class BucketRestore {
 public:
  BucketRestore(OpenBackup& backup, const BackedUpKeyspace& from, std::string old_name,
                std::string name, std::uint64_t seed, std::uint64_t now_ms)
      : backup_(backup),
        from_(from),
        old_name_(std::move(old_name)),
        name_(std::move(name)),
        seed_(seed),
        now_ms_(now_ms) {
    files::Garbage garbage;
    garbage.set_due_ms(now_ms + kRestoredBlobsKept.count());
    garbage_ = garbage.SerializeAsString();
  }

  const files::Bucket& bucket() const { return bucket_; }

  /// Finds the bucket, its directories and its blobs in the backup.
  Status Find() {
    std::vector<std::string> buckets;
    std::multimap<std::string, Directory> children;  // by the parent's ID
    const auto take = [&](const storage::BackupRecord& record,
                          const BlockPlace& place) -> Result<bool> {
      COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
      if (row.key.starts_with(files::RowKey(files::Table::kBuckets))) {
        buckets.emplace_back(files::RestOf(row.key));
        if (buckets.back() != old_name_) return true;
        COT_ASSIGN(bucket_, ParseFileRow<files::Bucket>(row.value));
      }
      const bool in_tree = row.key.starts_with(TreePrefix(old_name_));
      if (!in_tree && !IsFlatRow(row.key)) return true;
      if (blocks_.empty() || blocks_.back() != place) blocks_.push_back(place);
      COT_ASSIGN(files::Object object, ParseFileRow<files::Object>(row.value));
      if (in_tree && !object.directory().empty())
        children.emplace(ParentId(row.key), Directory{std::string(row.key), std::move(object)});
      return true;
    };
    COT_TRY(VisitRecords(backup_, from_.parts, take));
    if (bucket_.name().empty()) {
      return Fail(ErrorCode::kInvalidArgument,
                  fmt::format("The backup has no bucket '{}'. Buckets: {}.", old_name_,
                              buckets.empty() ? "none" : Listed(buckets)));
    }
    // Deleted directories keep their entries for a while, so only those below the root count.
    std::vector<std::string> pending;
    if (!bucket_.root().empty()) pending.push_back(bucket_.root());
    for (std::size_t i = 0; i < pending.size(); ++i) {
      if (!reachable_.insert(pending[i]).second) continue;
      const auto [begin, end] = children.equal_range(pending[i]);
      for (auto child = begin; child != end; ++child) {
        pending.push_back(child->second.object.directory());
        directories_.push_back(std::move(child->second));
      }
    }
    if (name_ != old_name_) COT_TRY(RenameInPolicy(bucket_, name_));
    return VisitObjects([this](std::string_view, const files::Object& object) {
      for (const files::Blob& blob : object.blobs()) {
        if (!blob.id().empty()) ++blobs_[blob.id()].uses;
      }
      return Ok();
    });
  }

  /// The bytes of a backup are in rows until they have fragments. The blobs of a confined bucket
  /// get IDs with a prefix that stands for its data centers, so that one span has all those rows.
  Status SettleConfinement(const RestoreSpec& spec) {
    if (spec.ignore_placement) bucket_.clear_confined_to();
    if (bucket_.confined_to().empty() || blobs_.empty()) return Ok();
    const std::vector<std::string> allowed(bucket_.confined_to().begin(),
                                           bucket_.confined_to().end());
    id_prefix_ = fmt::format("~{:04x}", Crc32c(Listed(allowed)) & 0xffffU);
    return ConfineRestoredBytes(spec, from_.name, id_prefix_, allowed);
  }

  Status CheckNameIsFree(RestoreTarget& target) const {
    ConditionalWrite write;
    write.expected.push_back({BucketKey(), std::nullopt});
    COT_ASSIGN(const bool absent, target.WriteIf(write));
    if (absent) return Ok();
    return NameIsTaken();
  }

  Result<std::string> Run(RestoreTarget& target) {
    COT_TRY(WriteBlobs(target));
    COT_TRY(CreateBucket(target));
    const Status filled = WriteObjects(target);
    if (!filled) {
      return PartlyApplied(
          filled.error(),
          fmt::format("Bucket '{}' is incomplete. Remove it before you restore it again.", name_));
    }
    const bool expires = !bucket_.lifecycle().empty();
    return fmt::format(
        "Restored bucket {}: {} objects and versions, {} bytes.\n{}{}", name_, objects_, bytes_,
        expires ? "Its lifecycle rules apply again, to the objects' original ages.\n" : "",
        bucket_.leaders_in().empty()
            ? ""
            : "Set its preferred leaders again with `coterie fs alter --leaders-in`.\n");
  }

  /// Has the blobs collected that no object has taken.
  void Abandon(RestoreTarget& target) const {
    WriteBatcher batcher([&target](const ConditionalWrite& batch) -> Status {
      COT_TRY(target.WriteIf(batch));
      return Ok();
    });
    for (const auto& [blob, use] : blobs_) {
      if (use.taken > 0) continue;
      ConditionalWrite write;
      write.expected.push_back({GarbageRow(blob), garbage_});
      write.writes.push_back({GarbageRow(blob), files::Garbage().SerializeAsString()});
      if (!batcher.Add(std::move(write))) return;
    }
    std::ignore = batcher.Flush();
  }

 private:
  struct Directory {
    std::string key;
    files::Object object;
  };
  struct BlobUse {
    std::uint64_t uses = 0;   ///< with more than one, each has a reference
    std::uint64_t taken = 0;  ///< how many of them are written, or in the current batch
    std::uint64_t batch = 0;  ///< that has the first
  };

  static std::string TreePrefix(const std::string& bucket) {
    return files::RowKey(files::Table::kObjects, bucket) + ':';
  }
  std::string BucketKey() const { return files::RowKey(files::Table::kBuckets, name_); }
  std::string GarbageRow(std::string_view blob) const {
    return files::RowKey(files::Table::kGarbage, NewId(blob));
  }
  std::string ParentId(std::string_view key) const {
    return std::string(key.substr(TreePrefix(old_name_).size(), files::kIdBytes));
  }
  bool IsFlatRow(std::string_view key) const {
    return key.starts_with(files::BucketPrefix(files::Table::kObjects, old_name_)) ||
           key.starts_with(files::BucketPrefix(files::Table::kVersions, old_name_));
  }
  std::unexpected<Error> NameIsTaken() const {
    return Fail(ErrorCode::kNotEmpty,
                fmt::format("Bucket '{}' exists. Remove it, or pass --as NAME.", name_));
  }

  /// The old IDs may still be in use here, or listed as garbage.
  std::string NewId(std::string_view id) const {
    const XXH128_hash_t hash = XXH3_128bits_withSeed(id.data(), id.size(), seed_);
    std::string fresh;
    PutFixed64(fresh, hash.low64);
    PutFixed64(fresh, hash.high64);
    return fresh.replace(0, id_prefix_.size(), id_prefix_);
  }

  /// All but the directories.
  Status VisitObjects(
      const std::function<Status(std::string_view key, const files::Object& object)>& visit) {
    const auto take = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
      COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
      const bool in_tree = row.key.starts_with(TreePrefix(old_name_));
      if (in_tree ? !reachable_.contains(ParentId(row.key)) : !IsFlatRow(row.key)) return true;
      COT_ASSIGN(const files::Object object, ParseFileRow<files::Object>(row.value));
      if (object.directory().empty()) COT_TRY(visit(row.key, object));
      return true;
    };
    return VisitRecordsAt(backup_, blocks_, take);
  }

  Status WriteBlobs(RestoreTarget& target) {
    // The condition keeps a delayed request from changing blobs that objects have by then.
    WriteBatcher batcher([&](ConditionalWrite batch) -> Status {
      batch.expected.push_back({BucketKey(), std::nullopt});
      COT_ASSIGN(const bool applied, target.WriteIf(batch));
      if (!applied) return NameIsTaken();
      return Ok();
    });
    for (const auto& [blob, use] : blobs_) COT_TRY(batcher.Put(GarbageRow(blob), garbage_));
    const auto copy = [&](const storage::BackupRecord& record, const BlockPlace&) -> Result<bool> {
      COT_ASSIGN(const BackupRow row, ParseBackupRow(record.bytes));
      for (const auto table :
           {files::Table::kChunks, files::Table::kInline, files::Table::kRestored}) {
        if (!row.key.starts_with(files::RowKey(table))) continue;
        const std::string_view rest = files::RestOf(row.key);
        const std::string_view blob = rest.substr(0, files::kIdBytes);
        if (!blobs_.contains(blob)) break;
        std::string value(row.value);
        if (table == files::Table::kChunks) {
          COT_ASSIGN(files::Chunk chunk, ParseFileRow<files::Chunk>(value));
          chunk.clear_buckets();
          chunk.add_buckets(name_);
          *chunk.mutable_confined_to() = bucket_.confined_to();
          value = chunk.SerializeAsString();
        }
        COT_TRY(batcher.Put(files::RowKey(table, NewId(blob)).append(rest.substr(blob.size())),
                            std::move(value)));
      }
      return true;
    };
    if (!blobs_.empty()) COT_TRY(VisitRecords(backup_, from_.parts, copy));
    return batcher.Flush();
  }

  /// Without its lifecycle rules and its quota, so that no background work acts on half of it.
  Status CreateBucket(RestoreTarget& target) {
    files::Bucket bucket = bucket_;
    bucket.set_name(name_);
    bucket.set_created_ms(now_ms_);
    if (!bucket.root().empty()) bucket.set_root(NewId(bucket_.root()));
    bucket.clear_lifecycle();
    bucket.clear_lifecycle_document();
    bucket.clear_bytes_max();
    bucket.clear_full();
    bucket.clear_leaders_in();  // only a node can place its rows
    files::Pair& tag = *bucket.add_tags();
    tag.set_name(kRestoringTag);
    tag.set_value(fmt::format("{:016x}", seed_));
    row_ = bucket.SerializeAsString();
    ConditionalWrite write;
    write.expected.push_back({BucketKey(), std::nullopt});
    write.writes.push_back({BucketKey(), row_});
    COT_ASSIGN(const bool applied, target.WriteIf(write));
    if (applied) return Ok();
    return NameIsTaken();
  }

  /// Applies what `make` returns for the bucket's row, and follows changes of its settings.
  Status WriteInBucket(RestoreTarget& target,
                       const std::function<Result<ConditionalWrite>()>& make) {
    for (;;) {
      COT_ASSIGN(ConditionalWrite write, make());
      write.expected.push_back({BucketKey(), row_});
      COT_ASSIGN(const bool applied, target.WriteIf(write));
      if (applied) return Ok();
      COT_ASSIGN(const std::vector<std::string> records, target.Read({BucketKey()}));
      BackupRow now;
      if (!records.empty()) {
        COT_ASSIGN(now, ParseBackupRow(records.front()));
      }
      COT_ASSIGN(const files::Bucket bucket, ParseFileRow<files::Bucket>(now.value));
      if (now.key != BucketKey() || now.value == row_ || bucket.created_ms() != now_ms_) {
        return Fail(
            ErrorCode::kContended,
            fmt::format("A client has written to bucket '{}', or removed it, during the restore.",
                        name_));
      }
      row_ = now.value;
    }
  }

  /// Objects of this bucket that shared a blob still do. Those of other buckets keep the old one.
  void TakeBlob(files::Blob& blob, ConditionalWrite& write) {
    BlobUse& use = blobs_[blob.id()];
    if (use.taken == 0) {
      use.batch = batches_;
      write.expected.push_back({GarbageRow(blob.id()), garbage_});
      write.writes.push_back({GarbageRow(blob.id()), std::nullopt});
    }
    blob.set_id(NewId(blob.id()));
    blob.clear_reference();
    if (use.batch != batches_) {
      // A client may have deleted the first object, and the blob with it.
      blob.set_reference(files::MakeReference(name_, 0));
      write.expected.push_back({files::ReferenceKey(files::Table::kReferences, blob), name_});
    }
    if (use.uses > 1) {
      blob.set_reference(files::MakeReference(name_, use.taken));
      write.writes.push_back({files::ReferenceKey(files::Table::kReferences, blob), name_});
    }
    ++use.taken;
  }

  ConditionalWrite WriteOf(std::string_view old_key, files::Object object) {
    const bool in_tree = old_key.starts_with(TreePrefix(old_name_));
    const std::string_view rest = files::RestOf(old_key).substr(old_name_.size());
    std::string key = std::string(old_key.substr(0, 2)) + name_;
    if (in_tree) key += ':' + NewId(ParentId(old_key));
    key += in_tree ? rest.substr(1 + files::kIdBytes) : rest;
    if (!object.directory().empty()) object.set_directory(NewId(object.directory()));
    ConditionalWrite write;
    for (files::Blob& blob : *object.mutable_blobs()) {
      if (!blob.id().empty()) TakeBlob(blob, write);
    }
    write.expected.push_back({key, std::nullopt});
    write.writes.push_back({key, object.SerializeAsString()});
    return write;
  }

  Status WriteObjects(RestoreTarget& target) {
    WriteBatcher batcher([&](const ConditionalWrite& batch) {
      ++batches_;
      return WriteInBucket(target, [&batch]() -> Result<ConditionalWrite> { return batch; });
    });
    // Parents come first, so that removing an unfinished bucket finds every row.
    for (const Directory& directory : directories_)
      COT_TRY(batcher.Add(WriteOf(directory.key, directory.object)));
    const auto add = [&](std::string_view key, const files::Object& object) {
      ++objects_;
      bytes_ += object.size();
      return batcher.Add(WriteOf(key, object));
    };
    COT_TRY(VisitObjects(add));
    COT_TRY(batcher.Flush());
    return WriteInBucket(target, [this]() -> Result<ConditionalWrite> {
      COT_ASSIGN(files::Bucket bucket, ParseFileRow<files::Bucket>(row_));
      *bucket.mutable_tags() = bucket_.tags();
      *bucket.mutable_lifecycle() = bucket_.lifecycle();
      bucket.set_lifecycle_document(bucket_.lifecycle_document());
      bucket.set_bytes_max(bucket_.bytes_max());
      ConditionalWrite write;
      write.writes.push_back({BucketKey(), bucket.SerializeAsString()});
      return write;
    });
  }

  OpenBackup& backup_;
  const BackedUpKeyspace& from_;
  const std::string old_name_;
  const std::string name_;
  const std::uint64_t seed_;
  const std::uint64_t now_ms_;
  std::string id_prefix_;
  std::string garbage_;  // the value of the blobs' garbage rows

  // As the backup has them.
  files::Bucket bucket_;
  std::vector<BlockPlace> blocks_;      // with rows of objects
  std::set<std::string> reachable_;     // IDs of directories
  std::vector<Directory> directories_;  // each after its parent
  std::map<std::string, BlobUse, std::less<>> blobs_;

  std::string row_;  // of the new bucket
  std::uint64_t batches_ = 0;
  std::uint64_t objects_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace

Result<std::string> RestoreBucket(const RestoreSpec& spec, AdminSession& session,
                                  OpenBackup& backup, const BackedUpKeyspace& from,
                                  const std::string& name) {
  const std::string& to = name.empty() ? spec.bucket : name;
  if (const auto valid = files::CheckBucketName(to); !valid)
    return Fail(ErrorCode::kInvalidArgument, valid.error().message);
  BucketRestore restore(backup, from, spec.bucket, to, session.world().random().Next(),
                        clock::MiddleMs(session.world().WallNow()));
  COT_TRY(restore.Find());
  COT_ASSIGN(Json declared, FindOrCreateKeyspace(spec, backup, from));
  RestoreTarget target(spec, session, std::move(declared));
  COT_TRY(target.CatchUp());
  COT_TRY(restore.CheckNameIsFree(target));
  COT_TRY(restore.SettleConfinement(spec));
  Result<std::string> done = restore.Run(target);
  if (!done) restore.Abandon(target);
  return done;
}

}  // namespace coterie::cli
