#include "service/files/export.h"

#include <utility>

#include "model/files/redundancy.h"

namespace coterie::files {

Task<Result<std::vector<txn::Item>>> ChunkExport::Next() {
  const std::string id(RestOf(row_.key()));
  std::vector<txn::Item> rows;
  if (!reader_) {
    COT_CO_ASSIGN(const Chunk chunk, ParseChunk(row_.value()));
    reader_.emplace(service_, id, chunk, 0, CountStripes(chunk));
    rows.emplace_back(row_).set_value(AsRestored(chunk).SerializeAsString());
  } else if (!reader_->done()) {
    FileResult<std::vector<std::string>> cells = co_await reader_->Next();
    if (!cells) co_return Fail(ErrorCode::kTooFewReplicas, cells.error().message);
    for (std::string& cell : *cells) {
      rows.emplace_back().set_key(RowKey(Table::kRestored, Numbered(id, cells_++)));
      rows.back().set_value(std::move(cell));
    }
  }
  co_return rows;
}

}  // namespace coterie::files
