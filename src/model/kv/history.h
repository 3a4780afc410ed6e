#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "model/kv/dead_ranges.h"
#include "model/kv/key_cache.h"
#include "model/kv/layout.h"
#include "model/kv/pending.h"

namespace coterie::kv {

struct StoreState;

/// One version of one key. Views are valid during the visit, or as long as what they were read
/// from.
struct VersionView {
  std::string_view key;
  Head head;
  std::string_view value;
};

/// The first record after all attachments of a lease.
std::string AttachmentsEnd(std::int64_t lease);

/// Reading versions: of the Engine alone, or with an Apply call's pending batch laid over it. Lives
/// for one read or one Apply call. All reads may answer kCorruptState and the Engine's errors.
class History {
 public:
  /// `pending` nullptr: the Engine alone.
  explicit History(StoreState& state, Pending* pending = nullptr);

  /// Whether scans show the ClientView of a store of the Redis model. At and VersionAt never do.
  void ShowClientView(bool on);
  bool client_view() const { return client_view_; }

  /// The newest change of `key` at or before `revision`, the store's newest or the one before:
  /// beyond it lies only what a command writes that is not over. What it learns goes into the
  /// cache.
  Result<Head> At(std::string_view key, Revision revision);
  /// The version of `key` made at `revision`; nullopt: not stored (any more).
  struct Version {
    Head head;
    std::string value;
  };
  Result<std::optional<Version>> VersionAt(std::string_view key, Revision revision);

  /// Answers whether to go on.
  using Visit = std::function<bool(const VersionView&)>;
  /// Visits, in key order, the version live at `revision` of each key in [key, range_end) (etcd's
  /// meaning of range_end). The batch must not change meanwhile.
  Status Scan(std::string_view key, std::string_view range_end, Revision revision,
              const Visit& visit);
  /// Where a scan that is made in steps stands.
  struct Stop {
    /// To look at in this step. Of one key some records are stepped over before a seek: a step gets
    /// further than that if it is kRecordsMin or more.
    std::size_t records_max;
    std::string next;  ///< the record to go on at; "": everything was visited
    static constexpr std::size_t kRecordsMin = 64;
  };
  /// Visits as Scan does a range that is not one key, from `stop.next` on ("": from its start),
  /// until `stop.records_max` records were looked at.
  Status Scan(std::string_view key, std::string_view range_end, Revision revision,
              const Visit& visit, Stop& stop);
  /// Visits as Scan does from key record `begin` to `end`, until `visit` answers false or
  /// `stop.records_max` records were looked at. Without a pending batch.
  Status ScanSome(const std::string& begin, const std::string& end, Revision revision,
                  const Visit& visit, Stop& stop);
  /// Records that scans have looked at so far.
  std::uint64_t scanned() const { return scanned_; }
  /// Visits the keys attached to a lease in order, starting at `from`, until `visit` returns false.
  Status ScanAttachments(std::int64_t lease, std::string_view from,
                         const std::function<bool(std::string_view key)>& visit);

 private:
  Result<Head> Newest(std::string_view key);
  Cursor& KeysCursor();
  Cursor NewCursor(const std::string& begin, const std::string& end,
                   std::optional<Revision> revision) const;
  /// The version at `revision`, without the newest one or a cache.
  Result<Head> StoredAt(std::string_view key, Revision revision);
  Status ScanVersionsOf(std::string_view key, Revision revision, const Visit& visit);
  /// Requires: ResidentTable::AllLiveAt. The bounds are those of VisitLive.
  void ScanLive(std::string_view begin, std::string_view end, Revision revision, const Visit& visit,
                Stop* stop);
  /// Runs `scan` with a visitor that passes the ClientView of each version to `visit`.
  Status Translated(Revision revision, const Visit& visit,
                    const std::function<Status(const Visit&)>& scan);
  /// ScanRecords in the view that is shown.
  Status ScanView(const std::string& begin, const std::string& end, Revision revision,
                  const Visit& visit, Stop& stop);
  Status ScanCursor(Cursor& cursor, const std::string& begin, const std::string& end,
                    Revision revision, const Visit& visit, Stop* stop);
  Status ScanRecords(const std::string& begin, const std::string& end, Revision revision,
                     const Visit& visit, Stop* stop = nullptr);
  Status ScanOne(std::string_view key, Revision revision, const Visit& visit);

  StoreState& state_;
  const storage::Engine& engine_;
  KeyCache& cache_;
  Pending* pending_;
  bool client_view_ = false;
  std::uint64_t scanned_ = 0;
  std::unique_ptr<Cursor> keys_;  // over all keys, shared by the reads of one Apply call
};

}  // namespace coterie::kv
