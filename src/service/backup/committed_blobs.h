#pragma once

#include <deque>
#include <optional>
#include <string>

#include "coterie/feed.pb.h"
#include "service/files/export.h"
#include "storage/backup_block.h"

namespace coterie::node::backup {

/// Reads the chunks of the blobs that the writes to file metadata commit, as the records of a
/// backup. Each chunk's own row follows its cells, so an archive has that row only if it has all
/// of the bytes.
class CommittedBlobs {
 public:
  /// `service` outlives it. Chunks that have been collected are always left out.
  CommittedBlobs(files::Service& service, bool skip_unreadable)
      : service_(service), skip_unreadable_(skip_unreadable) {}

  /// Notes a write, and returns whether an archive has it. Those about fragments it has not.
  bool Keeps(const feed::Change& change);
  /// Whether all noted blobs have been read.
  bool empty() const { return blobs_.empty() && chunks_.empty(); }
  /// Adds at most one stripe. After an error it can be called again. Requires: not empty.
  runtime::Task<Status> ReadSome(storage::BackupBlockWriter* block);

 private:
  runtime::Task<Status> ListChunks();

  files::Service& service_;
  const bool skip_unreadable_;
  std::deque<std::string> blobs_;
  std::deque<txn::Item> chunks_;
  std::optional<files::ChunkExport> export_;  // of the first of `chunks_`
  std::optional<txn::Item> chunk_row_;        // as `export_` has returned it
};

}  // namespace coterie::node::backup
