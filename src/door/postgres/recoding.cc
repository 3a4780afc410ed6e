#include "door/postgres/recoding.h"

#include <algorithm>
#include <utility>

#include "base/status.h"
#include "sql/types/extensions/extension.h"
#include "sql/types/type.h"

namespace coterie::door::postgres {
namespace {

using namespace sql::type_oid;

/// Copies one value from front to back, converting its texts.
class BinaryRecoder {
 public:
  BinaryRecoder(std::string_view bytes, const sql::Encoding& encoding, Direction direction,
                int depth)
      : in_(bytes), encoding_(encoding), direction_(direction), depth_(depth) {}

  sql::SqlResult<std::string> Run(sql::Oid type) && {
    if (depth_ > 2 * sql::kTypeDepthMax) return sql::Refuse("54001", "value is nested too deeply");
    COT_TRY(Value(sql::RepresentationOf(type)));
    if (in_.missed()) return sql::Refuse("08P01", std::string(in_.problem()));
    Copy(in_.left());
    return std::move(out_);
  }

 private:
  static constexpr sql::Oid kJsonPath = 4072;

  sql::SqlStatus Value(sql::Oid type) {
    // jsonb and the types after it begin with a version, which is an ASCII byte.
    constexpr sql::Oid kTexts[] = {kText,    kVarchar,  kBpchar,    kName,     kJson,
                                   kUnknown, kCstring,  kRefcursor, kNodeTree, kCitext,
                                   kJsonb,   kJsonPath, kLtree,     kLquery,   kLtxtquery};
    if (std::ranges::count(kTexts, type) > 0 || sql::IsEnum(type))
      return Text(in_.Bytes(in_.left()));
    if (type == kRecord || sql::IsRowType(type)) return Record();
    if (type == kHstore) return Strings();
    if (type == kTsvector) return Lexemes();
    if (type == kTsquery) return QueryItems();
    const sql::Type* const known = sql::FindType(type);
    if (sql::IsCatalogArray(type) || type == kAnyarray ||
        (known != nullptr && known->category == 'A'))
      return Array();
    if (!sql::IsUserRangeOrMultirange(type)) return {};
    const auto is_ascii = [](char c) { return static_cast<unsigned char>(c) < 0x80; };
    if (std::ranges::all_of(Copy(in_.left()), is_ascii)) return {};
    return sql::Refuse("0A000",
                       "this range type needs the text format or the client encoding UTF8");
  }

  std::string_view Copy(std::size_t count) {
    const std::string_view bytes = in_.Bytes(count);
    out_ += bytes;
    return bytes;
  }
  std::int32_t CopyInt32() {
    const std::int32_t value = in_.Int32();
    AppendBigEndian(out_, value);
    return value;
  }
  sql::SqlStatus Text(std::string_view text) {
    return direction_ == Direction::kToClient ? encoding_.Encode(text, out_)
                                              : encoding_.Decode(text, out_);
  }
  sql::SqlStatus TerminatedText() {
    COT_TRY(Text(in_.Text()));
    out_ += '\0';
    return {};
  }
  /// A length, or -1 for NULL, and a value.
  sql::SqlStatus Field(sql::Oid type) {
    const std::int32_t length = in_.Int32();
    if (length < 0) {
      AppendBigEndian(out_, length);
      return {};
    }
    const std::string_view bytes = in_.Bytes(static_cast<std::size_t>(length));
    COT_ASSIGN(const std::string value,
               BinaryRecoder(bytes, encoding_, direction_, depth_ + 1).Run(type));
    AppendBigEndian(out_, static_cast<std::int32_t>(value.size()));
    out_ += value;
    return {};
  }

  sql::SqlStatus Array() {
    const auto dimensions = static_cast<std::uint32_t>(CopyInt32());
    CopyInt32();
    const auto element = static_cast<sql::Oid>(CopyInt32());
    Copy(std::size_t{dimensions} * 8);
    while (in_.left() > 0) COT_TRY(Field(element));
    return {};
  }
  sql::SqlStatus Record() {
    CopyInt32();
    while (in_.left() > 0) COT_TRY(Field(static_cast<sql::Oid>(CopyInt32())));
    return {};
  }
  sql::SqlStatus Strings() {
    CopyInt32();
    while (in_.left() > 0) COT_TRY(Field(kText));
    return {};
  }
  sql::SqlStatus Lexemes() {
    CopyInt32();
    while (in_.left() > 0) {
      COT_TRY(TerminatedText());
      const std::uint16_t positions = in_.Int16();
      AppendBigEndian(out_, positions);
      Copy(std::size_t{positions} * 2);
    }
    return {};
  }
  /// An operand has its weights, whether it is a prefix, and its text. Only the operator of a
  /// phrase has a distance.
  sql::SqlStatus QueryItems() {
    constexpr std::string_view kOperand = "\1", kPhrase = "\4";
    CopyInt32();
    while (in_.left() > 0) {
      if (Copy(1) == kOperand) {
        Copy(2);
        COT_TRY(TerminatedText());
      } else if (Copy(1) == kPhrase) {
        Copy(2);
      }
    }
    return {};
  }

  FieldReader in_;
  std::string out_;
  const sql::Encoding& encoding_;
  const Direction direction_;
  const int depth_;
};

}  // namespace

bool HasClientText(char type) { return std::string_view("QPBEDC").contains(type); }

sql::SqlResult<std::string> DecodeMessage(const Message& message, const sql::Encoding& encoding) {
  std::string_view rest = message.body;
  std::string out;
  if (message.type == 'D' || message.type == 'C') {
    out = rest.substr(0, 1);
    rest.remove_prefix(out.size());
  }
  for (int texts = message.type == 'P' || message.type == 'B' ? 2 : 1; texts > 0; --texts) {
    const std::size_t end = rest.find('\0');
    if (end == std::string_view::npos) break;
    COT_TRY(encoding.Decode(rest.substr(0, end), out));
    out += '\0';
    rest.remove_prefix(end + 1);
  }
  out += rest;
  return out;
}

sql::SqlStatus EncodeTail(std::string& out, std::size_t begin, const sql::Encoding& encoding) {
  while (begin < out.size() && static_cast<unsigned char>(out[begin]) < 0x80) ++begin;
  if (begin == out.size()) return {};
  const std::string tail = out.substr(begin);
  out.resize(begin);
  return encoding.Encode(tail, out);
}

std::string EncodeLossy(std::string_view text, const sql::Encoding* encoding) {
  return encoding == nullptr ? std::string(text) : encoding->EncodeLossy(text);
}

sql::SqlResult<std::string> RecodeBinary(sql::Oid type, std::string_view bytes,
                                         const sql::Encoding& encoding, Direction direction) {
  return BinaryRecoder(bytes, encoding, direction, /*depth=*/0).Run(type);
}

}  // namespace coterie::door::postgres
