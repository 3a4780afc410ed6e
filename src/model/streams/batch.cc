#include "model/streams/batch.h"

#include <bit>
#include <concepts>
#include <cstring>

#include "base/coding.h"
#include "model/streams/records.h"

namespace coterie::streams {

namespace {

enum Place : std::size_t {
  kBase = 0,
  kLength = 8,  // of what follows it
  kEpoch = 12,
  kFormat = 16,
  kSum = 17,
  kAttributes = 21,
  kLastDelta = 23,
  kFirstMs = 27,
  kNewestMs = 35,
  kProducer = 43,
  kProducerEpoch = 51,
  kSequence = 53,
  kRecords = 57,
};
constexpr char kTheFormat = 2;
constexpr std::uint16_t kCodecMask = 0x07;
constexpr std::uint16_t kCodecMax = 4;
constexpr std::uint16_t kStampedBit = 0x08;

template <std::integral T>
T Load(std::string_view bytes, std::size_t place) {
  T value;
  std::memcpy(&value, bytes.data() + place, sizeof value);
  return std::byteswap(value);
}

template <std::integral T>
void Store(std::string& bytes, std::size_t place, T value) {
  value = std::byteswap(value);
  std::memcpy(bytes.data() + place, &value, sizeof value);
}

std::unexpected<Error> Bad(const char* why) { return Fail(ErrorCode::kBadBatch, why); }

}  // namespace

std::optional<BatchHead> ReadHead(std::string_view bytes) { return ReadHeadOfPart(bytes, 0); }

std::optional<BatchHead> ReadHeadOfPart(std::string_view bytes, std::size_t more) {
  if (bytes.size() < kBatchHeadBytes || bytes[kFormat] != kTheFormat) return std::nullopt;
  const auto length = Load<std::int32_t>(bytes, kLength);
  if (length < static_cast<std::int32_t>(kBatchHeadBytes - kEpoch)) return std::nullopt;
  BatchHead head;
  head.bytes = kEpoch + static_cast<std::size_t>(length);
  if (head.bytes > bytes.size() + more) return std::nullopt;
  head.base = Load<std::int64_t>(bytes, kBase);
  head.epoch = Load<std::int32_t>(bytes, kEpoch);
  head.sum = Load<std::uint32_t>(bytes, kSum);
  head.attributes = Load<std::uint16_t>(bytes, kAttributes);
  head.last_delta = Load<std::int32_t>(bytes, kLastDelta);
  head.first_ms = Load<std::int64_t>(bytes, kFirstMs);
  head.newest_ms = Load<std::int64_t>(bytes, kNewestMs);
  head.producer = Load<std::int64_t>(bytes, kProducer);
  head.producer_epoch = Load<std::int16_t>(bytes, kProducerEpoch);
  head.sequence = Load<std::int32_t>(bytes, kSequence);
  head.records = Load<std::int32_t>(bytes, kRecords);
  return head;
}

bool HasRightSum(std::string_view batch) {
  const std::size_t size = kEpoch + static_cast<std::size_t>(Load<std::int32_t>(batch, kLength));
  return Crc32c(batch.substr(kAttributes, size - kAttributes)) == Load<std::uint32_t>(batch, kSum);
}

Result<BatchHead> CheckBatch(std::string_view batch) {
  const auto head = ReadHead(batch);
  if (!head) return Bad("no whole batch of format 2");
  if (head->bytes != batch.size()) return Bad("more than one batch");
  if (!HasRightSum(batch)) return Bad("its sum is wrong");
  if (head->records <= 0 || head->last_delta != head->records - 1) {
    return Bad("its records are not as many as it says");
  }
  if ((head->attributes & kCodecMask) > kCodecMax) return Bad("an unknown compression");
  if (head->control()) return Bad("only the cluster ends transactions");
  const bool numbered = head->producer >= 0;
  if (numbered && (head->producer_epoch < 0 || head->sequence < 0)) return Bad("no sequence");
  if (head->transactional() && !numbered) return Bad("a transaction of nobody");
  if (!head->compressed() && !SummarizeRecords(batch)) return Bad("its records are damaged");
  return *head;
}

void PlaceBatch(std::string& batch, std::int64_t base, std::int32_t epoch) {
  Store(batch, kBase, base);
  Store(batch, kEpoch, epoch);
}

void AppendPlaced(BufferChain& out, const Buffer& batch, std::int64_t base, std::int32_t epoch) {
  const bool shares = batch.size() >= BufferChain::kReferenceBytesMin;
  std::string& copied = out.inline_bytes();
  const std::size_t at = copied.size();
  copied += shares ? batch.view().substr(0, kFormat) : batch.view();
  Store(copied, at + kBase, base);
  Store(copied, at + kEpoch, epoch);
  if (shares) out.AppendReference(batch.Slice(kFormat));
}

std::string WithRecords(std::string_view batch, std::string_view records, std::int32_t count,
                        int codec) {
  std::string changed;
  changed.reserve(kBatchHeadBytes + records.size());
  changed.append(batch.substr(0, kBatchHeadBytes)).append(records);
  Store(changed, kLength, static_cast<std::int32_t>(changed.size() - kEpoch));
  const int others = Load<std::uint16_t>(batch, kAttributes) & ~kCodecMask;
  Store(changed, kAttributes, static_cast<std::uint16_t>(others | codec));
  Store(changed, kRecords, count);
  Store(changed, kSum, Crc32c(std::string_view(changed).substr(kAttributes)));
  return changed;
}

void StampBatch(std::string& batch, std::int64_t at_ms) {
  const auto attributes = Load<std::uint16_t>(batch, kAttributes);
  Store(batch, kAttributes, static_cast<std::uint16_t>(attributes | kStampedBit));
  SetNewestTime(batch, at_ms);
}

void SetNewestTime(std::string& batch, std::int64_t newest_ms) {
  Store(batch, kNewestMs, newest_ms);
  Store(batch, kSum, Crc32c(std::string_view(batch).substr(kAttributes)));
}

}  // namespace coterie::streams
