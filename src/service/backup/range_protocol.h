#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "base/varint_reader.h"
#include "storage/backup_block.h"
#include "txn/written_spans.h"

// What `coterie backup create` and the nodes exchange about a range keyspace. Pure.
//
// A cut that is requested with a cursor returns a token. With kCursorNow it has all rows. With the
// token of an earlier cut it is a patch: for each span that may have changed, a kStateReset record
// with a ReplacedSpan, and then the rows that the span holds now.
//
// A cut that is requested with `digest_only` has kStateRow records with a RowsDigest instead of its
// rows.
namespace coterie::node::backup {

struct CutSection {
  std::string_view begin;
  std::string_view end;
};
inline constexpr std::string_view kFirstUserKey("\1", 1);
/// Where coordinators look for sagas to work on (service/saga/rows.h).
inline constexpr CutSection kDueSagas{{"\0saga/due/", 10}, {"\0saga/due0", 10}};
/// The order of a cut, and so of a restore: the users' rows, of which SQL has the version of its
/// catalog last; the cluster's own records; and those that make coordinators resume. Keys ascend
/// within a section, except that the cells of a chunk directly follow its row.
inline constexpr std::array kCutSections = {CutSection{kFirstUserKey, ""},
                                            CutSection{"", kDueSagas.begin},
                                            CutSection{kDueSagas.end, kFirstUserKey}, kDueSagas};

struct ReplacedSpan {
  txn::KeySpan keys;     ///< within one section
  bool unknown = false;  ///< it is read because its leader does not know what has changed
};

inline std::string EncodeReplacedSpan(const ReplacedSpan& span) {
  std::string bytes;
  PutLengthPrefixed(bytes, span.keys.begin);
  PutLengthPrefixed(bytes, span.keys.end);
  PutVarint(bytes, span.unknown ? 1 : 0);
  return bytes;
}

inline std::optional<ReplacedSpan> DecodeReplacedSpan(std::string_view bytes) {
  VarintReader in(bytes);
  ReplacedSpan span{.keys = {in.Bytes(), in.Bytes()}, .unknown = in.Flag()};
  if (!in.Finished() || span.keys.empty()) return std::nullopt;
  return span;
}

struct RowsDigest {
  storage::BackupDigest digest;
  std::uint64_t bytes = 0;  ///< of the rows
};

inline std::string EncodeRowsDigest(const RowsDigest& rows) {
  std::string bytes;
  for (const std::uint64_t number :
       {rows.digest.records, rows.digest.sum, rows.digest.passing, rows.bytes})
    PutVarint(bytes, number);
  return bytes;
}

inline std::optional<RowsDigest> DecodeRowsDigest(std::string_view bytes) {
  VarintReader in(bytes);
  const RowsDigest rows{.digest = {in.Varint(), in.Varint(), in.Varint()}, .bytes = in.Varint()};
  return in.Finished() ? std::optional(rows) : std::nullopt;
}

}  // namespace coterie::node::backup
