// Claim: compressed batches are taken from whoever compressed them, stored as they came, and
// refused if they do not hold what they say, or inflate without end.
#include <gtest/gtest.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include <optional>
#include <string>
#include <vector>

#include "base/coding.h"
#include "door/kafka/testing/door_fixture.h"

namespace coterie::door::kafka {
namespace {

std::string Gzip(const std::string& bytes) {
  z_stream stream{};
  deflateInit2(&stream, 6, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY);
  std::string out(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  deflate(&stream, Z_FINISH);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

std::string Snappy(const std::string& bytes) {
  std::size_t size = snappy_max_compressed_length(bytes.size());
  std::string out(size, '\0');
  snappy_compress(bytes.data(), bytes.size(), out.data(), &size);
  return out.substr(0, size);
}

/// As Java's clients do it: blocks with their lengths, behind a head.
std::string SnappyBlocks(const std::string& bytes) {
  std::string out("\x82SNAPPY\0\0\0\0\1\0\0\0\1", 16);
  for (std::size_t at = 0; at < bytes.size(); at += 1000) {
    Writer block;
    block.Bytes(Snappy(bytes.substr(at, 1000)));
    out += std::move(block).Finish().ToString().substr(4);
  }
  return out;
}

std::string Lz4(const std::string& bytes) {
  std::string out(LZ4F_compressFrameBound(bytes.size(), nullptr), '\0');
  out.resize(LZ4F_compressFrame(out.data(), out.size(), bytes.data(), bytes.size(), nullptr));
  return out;
}

std::string Zstd(const std::string& bytes) {
  std::string out(ZSTD_compressBound(bytes.size()), '\0');
  out.resize(ZSTD_compress(out.data(), out.size(), bytes.data(), bytes.size(), 3));
  return out;
}

struct Case {
  const char* name;
  std::uint16_t codec;
  std::string (*compress)(const std::string&);
};

class Compressed : public DoorTest, public testing::WithParamInterface<Case> {
 protected:
  Compressed() {
    Start({.inflated_bytes_max = 1u << 20});
    client_.emplace(world, runtime::Address{"10.0.0.1", kPort});
    client_->Ask(2, CreateTopicsRequest{
                        .topics = {{.name = "t", .num_partitions = 1, .replication_factor = 1}}});
  }

  /// A batch of as many equal records, compressed after `change` was done to them.
  static std::string Make(std::size_t count, std::size_t bytes,
                          const std::function<void(std::string&)>& change = {}) {
    const std::string value(bytes, 'v');
    std::string batch =
        Batch(std::vector<std::string_view>(count, value), {.attributes = GetParam().codec});
    std::string records = GetParam().compress(batch.substr(streams::kBatchHeadBytes));
    if (change) change(records);
    batch.replace(streams::kBatchHeadBytes, batch.npos, records);
    // Its length and its sum are those of what it has now.
    Writer head;
    head.Put(static_cast<std::int32_t>(batch.size() - 12));
    batch.replace(8, 4, std::move(head).Finish().ToString().substr(4));
    Writer sum;
    sum.Put(Crc32c(std::string_view(batch).substr(21)));
    return batch.replace(17, 4, std::move(sum).Finish().ToString().substr(4));
  }
  std::string Send(const std::string& batch) {
    return ErrorOf(client_->Ask(7, Produce("t", batch)));
  }

  std::optional<KafkaClient> client_;
};

TEST_P(Compressed, IsStoredAsItCame) {
  for (const std::size_t bytes : {0u, 10u, 5000u}) {
    const std::string batch = Make(100, bytes);
    EXPECT_EQ(Send(batch), "NONE");
    const auto fetched = client_->Ask(11, Fetch("t", 0));
    EXPECT_TRUE(fetched->responses[0].partitions[0].records.ToString().ends_with(batch.substr(16)));
  }
}

TEST_P(Compressed, IsRefusedIfItIsDamaged) {
  EXPECT_EQ(Send(Make(100, 50, [](std::string& records) { records.resize(records.size() / 2); })),
            "INVALID_RECORD");
  EXPECT_EQ(Send(Make(100, 50, [](std::string& records) { records = "none"; })), "INVALID_RECORD");
  EXPECT_EQ(Send(Make(2, 50,
                      [](std::string& records) {
                        records =
                            GetParam().compress(Batch({"a"}).substr(streams::kBatchHeadBytes));
                      })),
            "INVALID_RECORD");
}

TEST_P(Compressed, IsRefusedIfItIsABomb) {
  EXPECT_EQ(Send(Make(1, 1000u << 10)), "NONE");
  EXPECT_EQ(Send(Make(1, 16u << 20)), "INVALID_RECORD");  // compressed, within max.message.bytes
}

INSTANTIATE_TEST_SUITE_P(All, Compressed,
                         testing::Values(Case{"Gzip", 1, Gzip}, Case{"Snappy", 2, Snappy},
                                         Case{"SnappyBlocks", 2, SnappyBlocks}, Case{"Lz4", 3, Lz4},
                                         Case{"Zstd", 4, Zstd}),
                         [](const testing::TestParamInfo<Case>& info) { return info.param.name; });

}  // namespace
}  // namespace coterie::door::kafka
