#include "door/kafka/protocol/writer.h"

#include "base/utf8.h"

namespace coterie::door::kafka {

void Writer::Varint(std::uint32_t value) {
  for (; value >= 0x80; value >>= 7) out_ += static_cast<char>(value | 0x80);
  out_ += static_cast<char>(value);
}

void Writer::Text(std::string_view text) {
  std::string repaired;
  if (text.size() > kTextBytesMax || !utf8::IsValid(text))
    text = repaired = utf8::Repaired(text, kTextBytesMax);
  TextSize(static_cast<std::int64_t>(text.size()));
  out_ += text;
}

void Writer::Records(std::string records) {
  if (records.size() < kPieceMin) return Bytes(records);
  BytesSize(static_cast<std::int64_t>(records.size()));
  pieces_.push_back(std::exchange(out_, {}));
  pieces_.push_back(std::move(records));
}

Writer::Tag::~Tag() {
  const std::string field = std::exchange(writer_.out_, std::move(before_));
  writer_.Varint(tag_);
  writer_.Varint(static_cast<std::uint32_t>(field.size()));
  writer_.out_ += field;
}

std::vector<std::string> Writer::Finish() && {
  if (!out_.empty()) pieces_.push_back(std::move(out_));
  std::size_t size = 0;
  for (const std::string& piece : pieces_) size += piece.size();
  size -= sizeof(std::int32_t);
  for (std::size_t i = 0; i < sizeof(std::int32_t); ++i)
    pieces_.front()[i] = static_cast<char>(size >> 8 * (3 - i));
  return std::move(pieces_);
}

}  // namespace coterie::door::kafka
