#include "service/backup/committed_blobs.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "base/prefix_end.h"
#include "service/files/metadata.h"

namespace coterie::node::backup {
namespace {

void AddBlobRow(const txn::Item& row, storage::BackupBlockWriter& block) {
  std::string bytes;
  PutLengthPrefixed(bytes, row.key());
  bytes += row.value();
  block.Add(row.key(), {.kind = storage::BackupKind::kItem, .bytes = bytes});
}

}  // namespace

bool CommittedBlobs::Keeps(const feed::Change& change) {
  using files::ChunkExport;
  const std::string& key = change.key();
  // The collector removes this row too, but then the blob has no chunks any more.
  if (key.starts_with(files::RowKey(files::Table::kGarbage)) && !change.has_after())
    blobs_.emplace_back(files::RestOf(key));
  return !ChunkExport::IsChunkRow(key) && !ChunkExport::IsCellRow(key) &&
         !ChunkExport::IsIndexRow(key);
}

runtime::Task<Status> CommittedBlobs::ListChunks() {
  const std::string prefix = files::RowKey(files::Table::kChunks, blobs_.front());
  std::vector<txn::Item> rows;
  for (txn::ScanPart part{prefix, PrefixEnd(prefix)}; !part.begin.empty();) {
    files::FileResult<txn::ScanPage> page =
        co_await files::Transact<files::kReadOnly>(&service_, files::ReadPage, part);
    if (!page) co_return Fail(ErrorCode::kTooFewReplicas, page.error().message);
    std::ranges::move(page->items, std::back_inserter(rows));
    part.begin = std::move(page->next);
  }
  std::ranges::move(rows, std::back_inserter(chunks_));
  blobs_.pop_front();
  co_return Ok();
}

runtime::Task<Status> CommittedBlobs::ReadSome(storage::BackupBlockWriter* block) {
  if (chunks_.empty()) co_return co_await ListChunks();
  if (!export_) export_.emplace(service_, chunks_.front());
  Result<std::vector<txn::Item>> rows = co_await export_->Next();
  if (rows && !rows->empty()) {
    if (!chunk_row_) {
      chunk_row_ = std::move(rows->front());
    } else {
      for (const txn::Item& cell : *rows) AddBlobRow(cell, *block);
    }
    co_return Ok();
  }
  if (rows && chunk_row_) AddBlobRow(*chunk_row_, *block);
  if (!rows && !skip_unreadable_) {
    const auto now =
        co_await files::LoadChunk(&service_, std::string(files::RestOf(chunks_.front().key())));
    if (!now || now->has_value()) co_return std::unexpected(std::move(rows.error()));
  }
  export_.reset();
  chunk_row_.reset();
  chunks_.pop_front();
  co_return Ok();
}

}  // namespace coterie::node::backup
