#include "door/postgres/copy_reader.h"

#include <fmt/format.h>

#include <cstdint>
#include <utility>

#include "door/postgres/errors.h"
#include "door/postgres/messages.h"
#include "door/postgres/parameters.h"
#include "sql/run/copy/copy_text_reader.h"
#include "sql/types/type.h"

namespace coterie::door::postgres {
namespace {

std::unexpected<sql::SqlError> BadFormat(std::string message) {
  return sql::Refuse("22P04", std::move(message));
}

class TextReader final : public CopyReader {
 public:
  TextReader(const sql::CopyOrder& order, ClientStyle& style)
      : text_(order, {.encoding = order.encoding.value_or(style.encoding()),
                      .style_for = [&style](sql::Oid type) -> const sql::TextStyle& {
                        return style.For(type);
                      },
                      .check_text = CheckText}) {}

  void Add(std::string_view data) override { text_.Add(data); }
  void End() override { text_.End(); }
  std::size_t left() const override { return text_.left(); }
  std::string where() const override {
    std::string text = fmt::format("COPY, line {}", text_.line_number());
    if (const sql::Column* const column = text_.failed_column())
      text += fmt::format(", column {}", column->name);
    return text;
  }
  sql::SqlResult<std::optional<sql::Row>> Next() override { return text_.Next(); }

 private:
  sql::CopyTextReader text_;
};

/// [PG15 COPY, "Binary Format"]
class BinaryReader final : public CopyReader {
 public:
  BinaryReader(const sql::CopyOrder& order, ClientStyle& style) : order_(order), style_(style) {}

  void Add(std::string_view data) override {
    if (begin_ * 2 >= data_.size()) {
      data_.erase(0, begin_);
      begin_ = 0;
    }
    data_ += data;
  }
  void End() override { ended_ = true; }
  std::size_t left() const override { return data_.size() - begin_; }
  std::string where() const override {
    std::string text = fmt::format("COPY, line {}", row_);
    if (column_ != nullptr) text += fmt::format(", column {}", column_->name);
    return text;
  }

  sql::SqlResult<std::optional<sql::Row>> Next() override {
    if (!begun_) {
      auto begun = TakeHeader();
      if (!begun) return std::unexpected(std::move(begun.error()));
      if (!*begun) return std::nullopt;
      begun_ = true;
    }
    const std::string_view rest = std::string_view(data_).substr(begin_);
    if (over_ && !rest.empty()) return BadFormat("received copy data after EOF marker");
    if (rest.size() < sizeof(std::int16_t)) {
      if (ended_ && !rest.empty()) return BadFormat("unexpected EOF in COPY data");
      return std::nullopt;
    }
    ++row_;
    return TakeRow(rest);
  }

 private:
  static constexpr std::string_view kSignature{"PGCOPY\n\xff\r\n\0", 11};

  /// False: it has not come whole.
  sql::SqlResult<bool> TakeHeader() {
    const std::string_view rest = std::string_view(data_).substr(begin_);
    constexpr std::size_t kFlagsAt = kSignature.size();
    constexpr std::size_t kLengthAt = kFlagsAt + sizeof(std::int32_t);
    constexpr std::size_t kSize = kLengthAt + sizeof(std::int32_t);
    if (rest.size() < kFlagsAt && !ended_) return false;
    if (!rest.starts_with(kSignature)) return BadFormat("COPY file signature not recognized");
    if (rest.size() < kSize) {
      if (!ended_) return false;
      return BadFormat(rest.size() < kLengthAt ? "invalid COPY file header (missing flags)"
                                               : "invalid COPY file header (missing length)");
    }
    const auto flags = LoadBigEndian<std::uint32_t>(rest.data() + kFlagsAt);
    if ((flags & 1u << 16) != 0) return BadFormat("invalid COPY file header (WITH OIDS)");
    if (flags >> 16 != 0) return BadFormat("unrecognized critical flags in COPY file header");
    const auto extension = LoadBigEndian<std::int32_t>(rest.data() + kLengthAt);
    const bool whole =
        extension >= 0 && rest.size() - kSize >= static_cast<std::uint32_t>(extension);
    if (extension >= 0 && !whole && !ended_) return false;
    if (!whole) return BadFormat("invalid COPY file header (wrong length)");
    begin_ += kSize + static_cast<std::uint32_t>(extension);
    return true;
  }

  sql::SqlResult<std::optional<sql::Row>> TakeRow(std::string_view rest) {
    column_ = nullptr;
    FieldReader fields(rest);
    const auto count = static_cast<std::int16_t>(fields.Int16());
    if (count == -1) {
      over_ = true;
      begin_ += sizeof count;
      return Next();
    }
    const std::vector<sql::Column>& columns = order_.columns;
    if (static_cast<std::size_t>(count) != columns.size()) {
      return BadFormat(fmt::format("row field count is {}, expected {}", count, columns.size()));
    }
    auto whole = IsWhole(fields);
    if (!whole) return std::unexpected(std::move(whole.error()));
    if (!*whole) {
      --row_;
      return std::nullopt;
    }
    sql::Row row;
    row.reserve(columns.size());
    for (const sql::Column& column : columns) {
      const std::int32_t length = fields.Int32();
      if (length == -1) {
        row.emplace_back();
        continue;
      }
      const std::string_view bytes = fields.Bytes(static_cast<std::uint32_t>(length));
      auto value = ReadBinaryValue(column.type, column.modifier, bytes, style_);
      if (!value) {
        column_ = &column;
        return std::unexpected(std::move(value.error()));
      }
      row.push_back(std::move(*value));
    }
    begin_ = data_.size() - fields.left();
    return row;
  }

  /// Whether all fields of a row are there: nothing is made of them before.
  sql::SqlResult<bool> IsWhole(FieldReader fields) const {
    for (std::size_t i = 0; i < order_.columns.size() && !fields.missed(); ++i) {
      const std::int32_t length = fields.Int32();
      if (length < -1) return BadFormat("invalid field size");
      if (length > 0) fields.Bytes(static_cast<std::uint32_t>(length));
    }
    if (fields.missed() && ended_) return BadFormat("unexpected EOF in COPY data");
    return !fields.missed();
  }

  const sql::CopyOrder& order_;
  ClientStyle& style_;
  std::string data_;
  std::size_t begin_ = 0;
  bool begun_ = false;
  bool ended_ = false;
  bool over_ = false;  // behind the trailer
  std::uint64_t row_ = 0;
  const sql::Column* column_ = nullptr;
};

}  // namespace

std::unique_ptr<CopyReader> NewCopyReader(const sql::CopyOrder& order, ClientStyle& style) {
  if (order.format == sql::CopyOrder::Format::kBinary)
    return std::make_unique<BinaryReader>(order, style);
  return std::make_unique<TextReader>(order, style);
}

}  // namespace coterie::door::postgres
