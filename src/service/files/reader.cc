#include "service/files/reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "model/files/redundancy.h"
#include "service/files/metadata.h"
#include "storage/chunks/erasure.h"

#include "base/coding.h"

namespace coterie::files {
namespace {

std::unexpected<FileError> Collected() {
  return Refuse(kUnavailable, "The object was deleted or replaced while it was read.");
}

}  // namespace

Task<FileResult<std::optional<Chunk>>> LoadChunk(Service* service, std::string id) {
  const std::vector keys{RowKey(Table::kChunks, id)};
  COT_CO_ASSIGN(const auto rows, co_await Transact<kReadOnly>(service, ReadRows, keys));
  if (!rows[0]) co_return std::nullopt;
  COT_CO_ASSIGN(Chunk chunk, ParseChunk(*rows[0]));
  co_return chunk;
}

ChunkReader::ChunkReader(Service& service, std::string id, Chunk chunk, std::uint32_t first,
                         std::uint32_t end)
    : service_(service), id_(std::move(id)), chunk_(std::move(chunk)), stripe_(first), end_(end) {
  OrderSources();
}

// This node's fragment saves a transfer, and data fragments save decoding.
void ChunkReader::OrderSources() {
  sources_.clear();
  for (const Fragment& fragment : chunk_.fragments()) {
    if (fragment.pending_since_ms() == 0) sources_.push_back({fragment});
  }
  const auto rank = [this, salt = service_.world().random().Next()](const Fragment& fragment) {
    return std::tuple(fragment.node() != service_.self().value, RoleOf(chunk_, fragment),
                      fragment.id() ^ salt);
  };
  sources_.sort(
      [&](const Source& a, const Source& b) { return rank(a.fragment) < rank(b.fragment); });
}

Task<bool> ChunkReader::ReadFragments(std::vector<std::string>* cells) {
  std::uint32_t missing = chunk_.redundancy().data();
  std::list<Source> failed;
  for (auto next = sources_.begin(); next != sources_.end() && missing > 0;) {
    const auto source = next++;
    std::string& cell = (*cells)[RoleOf(chunk_, source->fragment)];
    if (!cell.empty()) continue;
    if (!source->reader || source->reader->position() != stripe_) {
      FragmentRequest request = RequestFor(service_, id_, chunk_, source->fragment);
      request.set_first_frame(stripe_);
      request.set_frames(end_ - stripe_);
      source->reader.emplace(service_, std::move(request));
    }
    Result<std::string> frame = co_await source->reader->Next();
    if (frame && chunks::DataBytesOf(*frame) == CellBytes(chunk_, stripe_)) {
      cell = std::move(*frame);
      cell.resize(CellBytes(chunk_, stripe_));
      --missing;
    } else {
      source->reader.reset();
      failed.splice(failed.end(), sources_, source);
    }
  }
  sources_.splice(sources_.end(), failed);
  co_return missing == 0;
}

Task<bool> ChunkReader::ReadRestored(std::vector<std::string>* cells) {
  const std::uint64_t data = chunk_.redundancy().data();
  for (std::uint64_t i = 0; i < data; ++i) {
    const std::vector keys{RowKey(Table::kRestored, Numbered(id_, stripe_ * data + i))};
    auto rows = co_await Transact<kReadOnly>(&service_, ReadRows, keys);
    if (rows) (*cells)[i] = std::move(rows->front()).value_or("");
    if ((*cells)[i].size() != CellBytes(chunk_, stripe_)) co_return false;
  }
  co_return true;
}

void ChunkReader::SwitchTo(Chunk stored) {
  if (stored.redundancy().data() == chunk_.redundancy().data()) {
    chunk_ = std::move(stored);
    OrderSources();
    return;
  }
  const std::uint64_t own_bytes = chunk_.redundancy().data() * chunks::kFrameDataBytes;
  const std::uint64_t stored_bytes = stored.redundancy().data() * chunks::kFrameDataBytes;
  const std::uint64_t begin = stripe_ * own_bytes;
  const std::uint64_t end = std::min<std::uint64_t>(end_ * own_bytes, stored.size());
  sources_.clear();
  skip_ = begin % stored_bytes;
  converted_ = std::make_unique<ChunkReader>(
      service_, id_, std::move(stored), static_cast<std::uint32_t>(begin / stored_bytes),
      static_cast<std::uint32_t>((end + stored_bytes - 1) / stored_bytes));
}

Task<FileStatus> ChunkReader::ReadConverted(std::vector<std::string>* cells) {
  const std::size_t data = chunk_.redundancy().data();
  const std::size_t stripe_bytes = data * chunks::kFrameDataBytes;
  const std::size_t bytes = std::min(stripe_bytes, chunk_.size() - stripe_ * stripe_bytes);
  while (buffer_.size() < skip_ + bytes) {
    if (converted_->done()) co_return Collected();
    COT_CO_ASSIGN(const std::vector<std::string> stored, co_await converted_->Next());
    for (const std::string& cell : stored) buffer_ += cell;
  }
  buffer_.erase(0, std::exchange(skip_, 0));
  const std::size_t cell_bytes = CellBytes(chunk_, stripe_);
  for (std::size_t i = 0; i < data; ++i) {
    (*cells)[i] = buffer_.substr(std::min(i * cell_bytes, bytes), cell_bytes);
    (*cells)[i].resize(cell_bytes);
  }
  buffer_.erase(0, bytes);
  co_return FileStatus();
}

Task<FileResult<std::vector<std::string>>> ChunkReader::Next(std::size_t cells) {
  COT_ASSERT(!done());
  const std::uint32_t data = chunk_.redundancy().data();
  if (cells == 0) cells = data;
  for (const bool reload : {false, true}) {
    // The fragments may have been moved or converted.
    if (reload) {
      COT_CO_ASSIGN(std::optional<Chunk> now, co_await LoadChunk(&service_, id_));
      if (!now) co_return Collected();
      SwitchTo(std::move(*now));
    }
    std::vector<std::string> stripe(WidthOf(chunk_.redundancy()));
    if (converted_ != nullptr) {
      COT_CO_TRY(co_await ReadConverted(&stripe));
    } else {
      Task<bool> reading = chunk_.restored() ? ReadRestored(&stripe) : ReadFragments(&stripe);
      if (const bool read = co_await std::move(reading); !read) continue;
    }
    chunks::CompleteStripe(stripe, data, cells);
    stripe.resize(cells);
    ++stripe_;
    co_return stripe;
  }
  co_return Refuse(kUnavailable,
                   fmt::format("Too few intact fragments of chunk {} can be reached.", Hex(id_)));
}

Task<FileStatus> ObjectReader::Refill() {
  const Blob& blob = object_.blobs(blob_);
  if (blob.chunk_bytes() == 0) {
    std::string bytes = blob.data();
    if (!blob.id().empty()) {
      const std::vector keys{RowKey(Table::kInline, blob.id())};
      COT_CO_ASSIGN(auto rows, co_await Transact<kReadOnly>(&service_, ReadRows, keys));
      bytes = std::move(rows[0]).value_or("");
    }
    if (bytes.size() != blob.size()) co_return Collected();
    cells_.push_back(std::move(bytes));
    skip_ = offset_;
    co_return FileStatus();
  }
  if (!chunk_ || chunk_->done()) {
    const std::string id = Numbered(blob.id(), offset_ / blob.chunk_bytes());
    const std::uint64_t within = offset_ % blob.chunk_bytes();
    COT_CO_ASSIGN(std::optional<Chunk> chunk, co_await LoadChunk(&service_, id));
    if (!chunk || within >= chunk->size()) co_return Collected();
    const std::uint64_t stripe = chunk->redundancy().data() * chunks::kFrameDataBytes;
    const std::uint64_t last = std::min<std::uint64_t>(within + left_, chunk->size()) - 1;
    chunk_.emplace(service_, id, std::move(*chunk), within / stripe, last / stripe + 1);
    skip_ = within % stripe;
  }
  COT_CO_ASSIGN(std::vector<std::string> cells, co_await chunk_->Next());
  std::ranges::move(cells, std::back_inserter(cells_));
  co_return FileStatus();
}

Task<FileResult<std::string>> ObjectReader::Next() {
  while (left_ > 0) {
    if (blob_ == object_.blobs_size())
      co_return Refuse(kInternalError, "The object's metadata is damaged.");
    const std::uint64_t size = object_.blobs(blob_).size();
    if (offset_ >= size) {
      offset_ -= size;
      ++blob_;
      cells_.clear();  // only padding is left
      continue;
    }
    if (cells_.empty()) COT_CO_TRY(co_await Refill());
    std::string bytes = std::move(cells_.front());
    cells_.pop_front();
    const std::uint64_t skipped = std::min<std::uint64_t>(skip_, bytes.size());
    skip_ -= skipped;
    bytes.resize(std::min<std::uint64_t>(bytes.size(), skipped + std::min(left_, size - offset_)));
    bytes.erase(0, skipped);
    COT_ASSERT(bytes.size() <= left_ && offset_ + bytes.size() <= size);
    offset_ += bytes.size();
    left_ -= bytes.size();
    if (!bytes.empty()) co_return bytes;
  }
  co_return std::string();
}

}  // namespace coterie::files
