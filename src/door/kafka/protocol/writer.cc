#include "door/kafka/protocol/writer.h"

#include "base/utf8.h"

namespace coterie::door::kafka {

void Writer::Varint(std::uint32_t value) {
  for (; value >= 0x80; value >>= 7) out() += static_cast<char>(value | 0x80);
  out() += static_cast<char>(value);
}

void Writer::Text(std::string_view text) {
  std::string repaired;
  if (text.size() > kTextBytesMax || !utf8::IsValid(text))
    text = repaired = utf8::Repaired(text, kTextBytesMax);
  TextSize(static_cast<std::int64_t>(text.size()));
  out() += text;
}

void Writer::Records(BufferChain records) {
  BytesSize(static_cast<std::int64_t>(records.size()));
  if (!records.empty()) message_.Append(std::move(records));
}

Writer::Tag::~Tag() {
  const std::string field = std::exchange(writer_.out(), std::move(before_));
  writer_.Varint(tag_);
  writer_.Varint(static_cast<std::uint32_t>(field.size()));
  writer_.out() += field;
}

BufferChain Writer::Finish() && {
  const std::size_t size = message_.size() - sizeof(std::int32_t);
  for (std::size_t i = 0; i < sizeof(std::int32_t); ++i)
    out()[i] = static_cast<char>(size >> 8 * (3 - i));
  return std::move(message_);
}

}  // namespace coterie::door::kafka
