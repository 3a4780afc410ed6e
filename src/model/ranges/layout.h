#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "clock/hybrid.h"
#include "coterie/txn.pb.h"
#include "model/kv/layout.h"

// The records of a range shard in its Engine; README.md lists them. Versions of keys are laid out
// as a kv store's, with hybrid times in the place of revisions.
namespace coterie::ranges::layout {

using clock::HybridTime;

/// Told apart by a record's first byte; versions are in kv::layout::kKeys, 'k'.
inline constexpr char kTombstones = 'd';
inline constexpr char kGarbage = 'g';
inline constexpr char kIntents = 'i';
inline constexpr char kMeta = 'm';
inline constexpr char kRecords = 'r';
inline constexpr char kRuns = 's';

inline std::string VersionKey(std::string_view key, HybridTime at) {
  return kv::layout::KeyRecord(key, static_cast<kv::Revision>(at.value));
}
/// The end of the versions of the keys before `end`; "": of all.
std::string VersionsEnd(std::string_view end);

struct Version {
  bool removed = false;
  /// By how much its intent was earlier.
  std::uint64_t moved = 0;
  std::string_view value{};
  std::string_view departures{};  ///< txn/departures.h
};
/// The first byte of a version that has nothing but its value behind it.
inline constexpr char kPlainValue = 1;
std::string EncodeVersion(const Version& version);
void AppendVersion(std::string& out, const Version& version);
std::optional<Version> ParseVersion(std::string_view bytes);

inline std::string IntentKey(std::string_view key) { return std::string(1, kIntents).append(key); }
/// The end of the intents on the keys before `end`; "": of all.
std::string IntentsEnd(std::string_view end);

inline constexpr std::size_t kRunPrefixBytes = 9;
std::string RunKey(std::uint64_t run, std::string_view key);
/// The end of a run's records on the keys before `end`; "": of all.
std::string RunEnd(std::uint64_t run, std::string_view end);
/// The key that an intent is on, be it in a run or not; nullopt: it is another record.
inline std::optional<std::string_view> KeyOfIntent(std::string_view record) {
  if (record.starts_with(kIntents)) return record.substr(1);
  if (!record.starts_with(kRuns) || record.size() < kRunPrefixBytes) return std::nullopt;
  return record.substr(kRunPrefixBytes);
}

std::string RecordKey(const txn::Owner& owner);
/// The anchor and ID in such a key; nullopt: it is damaged.
std::optional<txn::Owner> OwnerOfRecord(std::string_view record);

/// All keys in [begin, end) were removed at a time; `end` "": all from `begin` on. A shard may have
/// only some of them.
struct RangeTombstone {
  std::string begin;
  std::string end;
  HybridTime at;
};
std::string TombstoneKey(const RangeTombstone& tombstone);
std::optional<RangeTombstone> ParseTombstone(std::string_view record);

/// Where the records about keys from `key` on are, in ascending order. Among them is all that lies
/// in the order of time, and all runs, which began one after the other: see IsBehind.
struct Span {
  std::string begin;
  std::string end;
  bool by_time() const {
    return begin[0] == kTombstones || begin[0] == kGarbage || begin[0] == kRuns;
  }
};
std::vector<Span> SpansBehind(std::string_view key);
/// Whether a record is about `key` or a later one.
bool IsBehind(std::string_view record, std::string_view key);

/// What a write made needless from its time on: `record` is a key's older versions (and itself, if
/// it removed the key), or a transaction's record.
std::string GarbageKey(HybridTime at, char space, std::string_view key);
/// What a version made needless, as the value of its garbage record says; "": it is to be looked
/// for.
struct Needless {
  HybridTime before{};      ///< when the one before it was written; 0: there was none
  bool itself = false;      ///< it only says that there is nothing
  std::uint64_t bytes = 0;  ///< of all that goes
};
std::string EncodeNeedless(const Needless& needless);
std::optional<Needless> ParseNeedless(std::string_view value);

/// In the place of a space: the garbage record is about all keys that its value lists, and has the
/// last of them in its own key.
inline constexpr char kKeyList = 'b';
/// Ascending keys, each without the prefix that it shares with the one before it.
class KeyList {
 public:
  void Add(std::string_view key);
  const std::string& bytes() const { return bytes_; }
  const std::string& last() const { return last_; }

 private:
  std::string bytes_;
  std::string last_;
};
std::optional<std::vector<std::string>> ParseKeyList(std::string_view bytes);

struct Garbage {
  HybridTime at;
  char space;
  std::string_view key;
};
std::optional<Garbage> ParseGarbage(std::string_view record);

}  // namespace coterie::ranges::layout
