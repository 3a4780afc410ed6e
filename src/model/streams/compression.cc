#include "model/streams/compression.h"

#include <lz4frame.h>
#include <snappy.h>
#include <zlib.h>
#include <zstd.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "base/assert.h"
#include "model/streams/batch.h"

namespace coterie::streams {

namespace {

constexpr std::size_t kStep = 64u << 10;
enum Codec : int { kNone = 0, kGzip = 1, kSnappy = 2, kLz4 = 3, kZstd = 4 };

/// What comes out of a codec, which must not be more than a bound, however little went in.
class Output {
 public:
  Output(std::string& to, std::size_t bytes_max) : to_(to), bytes_max_(bytes_max) {}
  /// Room for the next step.
  char* Room() {
    used_ = to_.size();
    to_.resize(used_ + kStep);
    return to_.data() + used_;
  }
  /// So much of it was used. False: that is too much.
  bool Take(std::size_t bytes) {
    to_.resize(used_ + bytes);
    return to_.size() <= bytes_max_;
  }

 private:
  std::string& to_;
  const std::size_t bytes_max_;
  std::size_t used_ = 0;
};

bool Gunzip(std::string_view in, Output out) {
  z_stream stream{};
  constexpr int kGzipOrZlib = 15 + 32;
  if (inflateInit2(&stream, kGzipOrZlib) != Z_OK) return false;
  const std::unique_ptr<z_stream, int (*)(z_stream*)> ends(&stream, inflateEnd);
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(in.data()));
  stream.avail_in = static_cast<uInt>(in.size());
  for (;;) {
    stream.next_out = reinterpret_cast<Bytef*>(out.Room());
    stream.avail_out = kStep;
    const int done = inflate(&stream, Z_NO_FLUSH);
    if (!out.Take(kStep - stream.avail_out)) return false;
    if (done == Z_STREAM_END) return true;
    if (done != Z_OK) return false;
  }
}

bool Unlz4(std::string_view in, Output out) {
  LZ4F_dctx* made = nullptr;
  if (LZ4F_isError(LZ4F_createDecompressionContext(&made, LZ4F_VERSION))) return false;
  const std::unique_ptr<LZ4F_dctx, decltype(&LZ4F_freeDecompressionContext)> context(
      made, LZ4F_freeDecompressionContext);
  for (;;) {
    std::size_t written = kStep;
    std::size_t read = in.size();
    const std::size_t left =
        LZ4F_decompress(context.get(), out.Room(), &written, in.data(), &read, nullptr);
    if (!out.Take(written) || LZ4F_isError(left)) return false;
    in.remove_prefix(read);
    if (left == 0) return true;
    if (read == 0 && written == 0) return false;  // it is cut short
  }
}

bool Unzstd(std::string_view in, Output out) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                     ZSTD_freeDCtx);
  ZSTD_inBuffer from{in.data(), in.size(), 0};
  for (;;) {
    ZSTD_outBuffer to{out.Room(), kStep, 0};
    const std::size_t before = from.pos;
    const std::size_t left = ZSTD_decompressStream(context.get(), &to, &from);
    if (!out.Take(to.pos) || ZSTD_isError(left)) return false;
    if (left == 0) return true;
    if (from.pos == before && to.pos == 0) return false;
  }
}

bool UnsnappyOne(std::string_view in, std::string& out, std::size_t bytes_max) {
  std::size_t size = 0;
  if (!snappy::GetUncompressedLength(in.data(), in.size(), &size)) return false;
  if (size > bytes_max - std::min(out.size(), bytes_max)) return false;
  const std::size_t used = out.size();
  out.resize(used + size);
  return snappy::RawUncompress(in.data(), in.size(), out.data() + used);
}

/// Java's clients write blocks behind a head of their own, each behind its length; others one
/// block.
bool Unsnappy(std::string_view in, std::string& out, std::size_t bytes_max) {
  constexpr std::string_view kMagic("\x82SNAPPY\0", 8);
  constexpr std::size_t kHeadBytes = 16;
  if (!in.starts_with(kMagic) || in.size() < kHeadBytes) return UnsnappyOne(in, out, bytes_max);
  for (in.remove_prefix(kHeadBytes); !in.empty();) {
    if (in.size() < 4) return false;
    std::size_t size = 0;
    for (int i = 0; i < 4; ++i) size = size << 8 | static_cast<std::uint8_t>(in[i]);
    in.remove_prefix(4);
    if (size > in.size() || !UnsnappyOne(in.substr(0, size), out, bytes_max)) return false;
    in.remove_prefix(size);
  }
  return true;
}

}  // namespace

Result<std::string> Decompressed(std::string_view batch, std::size_t bytes_max) {
  const auto head = ReadHead(batch);
  COT_ASSERT(head.has_value());
  batch = batch.substr(0, head->bytes);
  if (!head->compressed()) return std::string(batch);
  const std::string_view records = batch.substr(kBatchHeadBytes);
  std::string plain;
  const Output out(plain, bytes_max);
  const int codec = head->codec();
  const bool whole = codec == kGzip     ? Gunzip(records, out)
                     : codec == kSnappy ? Unsnappy(records, plain, bytes_max)
                     : codec == kLz4    ? Unlz4(records, out)
                     : codec == kZstd   ? Unzstd(records, out)
                                        : false;
  if (!whole) return Fail(ErrorCode::kBadBatch, "it cannot be decompressed");
  return WithRecords(batch, plain, head->records, kNone);
}

namespace {

std::string Gzipped(std::string_view in, int level) {
  z_stream stream{};
  constexpr int kGzip15 = 15 + 16;
  constexpr int kMemory = 8;
  const int begun = deflateInit2(&stream, level, Z_DEFLATED, kGzip15, kMemory, Z_DEFAULT_STRATEGY);
  COT_ASSERT(begun == Z_OK);
  std::string out(deflateBound(&stream, in.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(in.data()));
  stream.avail_in = static_cast<uInt>(in.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  const int done = deflate(&stream, Z_FINISH);
  COT_ASSERT(done == Z_STREAM_END);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

std::string Compressed(int codec, int level, std::string_view in) {
  std::string out;
  if (codec == kGzip) return Gzipped(in, level);
  if (codec == kSnappy) {
    snappy::Compress(in.data(), in.size(), &out);
    return out;
  }
  LZ4F_preferences_t lz4{};
  lz4.frameInfo.blockMode = LZ4F_blockIndependent;  // the Java client reads no linked blocks
  lz4.compressionLevel = level;
  const std::size_t bound =
      codec == kZstd ? ZSTD_compressBound(in.size()) : LZ4F_compressFrameBound(in.size(), &lz4);
  out.resize(bound);
  constexpr int kZstdLevelMax = 12;  // higher ones take up to 700 MB for a large batch
  const std::size_t size =
      codec == kZstd
          ? ZSTD_compress(out.data(), bound, in.data(), in.size(), std::min(level, kZstdLevelMax))
          : LZ4F_compressFrame(out.data(), bound, in.data(), in.size(), &lz4);
  COT_ASSERT(!(codec == kZstd ? ZSTD_isError(size) : LZ4F_isError(size)));
  out.resize(size);
  return out;
}

}  // namespace

std::string CompressedAs(std::string_view as, std::string batch) {
  const auto wanted = ReadHead(as);
  COT_ASSERT(wanted.has_value());
  const int codec = wanted->codec();
  const int level = codec == kGzip ? Z_DEFAULT_COMPRESSION : 0;  // for the others, 0 is the default
  return CompressedBy(codec, level, std::move(batch));
}

std::string CompressedBy(int codec, int level, std::string batch) {
  const auto head = ReadHead(batch);
  COT_ASSERT(head && !head->compressed());
  if (codec == kNone) return batch;
  const std::string_view records = std::string_view(batch).substr(kBatchHeadBytes);
  return WithRecords(batch, Compressed(codec, level, records), head->records, codec);
}

}  // namespace coterie::streams
