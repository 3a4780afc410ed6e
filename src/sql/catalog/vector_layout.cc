#include "sql/catalog/vector_layout.h"

#include <bit>

#include "base/coding.h"
#include "base/status.h"
#include "sql/catalog/layout.h"
#include "sql/types/type_methods.h"
#include "sql/types/vectors/vector_codes.h"

namespace coterie::sql {
namespace {

constexpr std::size_t kCodeHashBytes = 4;

std::unexpected<SqlError> DamagedVectorIndex() {
  return Refuse("XX001", "a record of a vector index cannot be read");
}

std::string WithPartition(std::string prefix, std::uint32_t partition) {
  AppendBigEndian(partition, sizeof(partition), prefix);
  return prefix;
}

}  // namespace

std::optional<VectorMetric> MetricOfIndex(const catalog::Index& index) {
  if (index.method() == 0 || index.parts_size() != 1) return std::nullopt;
  return MetricOfOperatorClass(index.parts(0).operator_class());
}

VectorKeys::VectorKeys(std::uint32_t storage) : storage_(StorageKey(storage)) {}

std::string VectorKeys::Centroid(std::uint32_t partition) const {
  return WithPartition(storage_ + 'c', partition);
}

std::string VectorKeys::Entries(std::uint32_t partition) const {
  return WithPartition(storage_ + 'e', partition);
}

std::pair<std::string, std::string> EncodePending(const VectorKeys& keys, std::string_view row_key,
                                                  std::string_view code, bool adds,
                                                  std::uint64_t unique) {
  std::string key = keys.Pending().append(row_key);
  PutFixed32(key, Crc32c(code));
  PutFixed64(key, unique);
  std::string value{kLayout, adds ? '+' : '-'};
  if (adds) value += code;
  return {std::move(key), std::move(value)};
}

SqlResult<PendingRecord> DecodePending(std::string_view key, std::string_view value) {
  if (key.size() < kCodeHashBytes + sizeof(std::uint64_t) || value.size() < 2)
    return DamagedVectorIndex();
  key.remove_suffix(sizeof(std::uint64_t));
  return PendingRecord{.id = key, .adds = value[1] == '+', .code = value.substr(2)};
}

std::string_view RowKeyOfVectorId(std::string_view id) {
  return id.substr(0, id.size() - std::min(id.size(), kCodeHashBytes));
}

std::string EncodeVectorNumber(std::uint32_t number) {
  std::string out(1, kLayout);
  PutVarint(out, number);
  return out;
}

SqlResult<std::uint32_t> DecodeVectorNumber(std::string_view value) {
  if (!value.starts_with(kLayout)) return DamagedVectorIndex();
  value.remove_prefix(1);
  const std::optional<std::uint64_t> number = GetVarint(value);
  if (!number) return DamagedVectorIndex();
  return static_cast<std::uint32_t>(*number);
}

std::string EncodeDirectory(const VectorPartitions& partitions) {
  std::string out = EncodeVectorNumber(partitions.next_id);
  for (std::uint32_t last = 0; const VectorPartition& one : partitions.all) {
    PutVarint(out, one.id - std::exchange(last, one.id));
    PutVarint(out, one.size);
    PutFixed32(out, std::bit_cast<std::uint32_t>(one.spread));
  }
  return out;
}

SqlResult<VectorPartitions> DecodeDirectory(std::string_view value) {
  VectorPartitions out;
  COT_ASSIGN(out.next_id, DecodeVectorNumber(value));
  value.remove_prefix(EncodeVectorNumber(out.next_id).size());
  for (std::uint32_t id = 0; !value.empty();) {
    const std::optional<std::uint64_t> gap = GetVarint(value);
    const std::optional<std::uint64_t> size = GetVarint(value);
    if (!gap || !size || value.size() < sizeof(float)) return DamagedVectorIndex();
    id += static_cast<std::uint32_t>(*gap);
    out.all.push_back({.id = id,
                       .size = static_cast<std::uint32_t>(*size),
                       .spread = std::bit_cast<float>(LoadFixed32(&value.front()))});
    value.remove_prefix(sizeof(float));
  }
  return out;
}

}  // namespace coterie::sql
