#include <gtest/gtest.h>

#include <algorithm>

#include "base/random.h"
#include "door/postgres/copy_reader.h"
#include "door/postgres/copy_writer.h"
#include "door/postgres/messages.h"
#include "door/postgres/testing/scripted_session.h"
#include "net/test_world.h"

namespace coterie::door::postgres {
namespace {

using Format = sql::CopyOrder::Format;

class CopyTest : public ::testing::Test {
 protected:
  CopyTest() : session_(script_, {}), style_({}, session_) {}

  static sql::CopyOrder Texts(std::size_t columns, Format format) {
    sql::CopyOrder order{.from_client = true, .format = format};
    for (std::size_t i = 0; i < columns; ++i) {
      order.columns.push_back({.name = "c" + std::to_string(i), .type = sql::type_oid::kText});
    }
    if (format == Format::kCsv) order.delimiter = ',';
    if (format == Format::kCsv) order.null = "";
    return order;
  }

  /// What `writer` sends, without the messages around it.
  std::string Write(const sql::CopyOrder& order, const std::vector<sql::Row>& rows) {
    CopyWriter writer(order, style_);
    std::string out;
    EXPECT_TRUE(writer.Begin(out));
    for (const sql::Row& row : rows) EXPECT_TRUE(writer.Append(out, row));
    writer.End(out);
    std::string data;
    for (std::string_view rest = out; !rest.empty();) {
      const std::size_t size = 1 + LoadBigEndian<std::uint32_t>(rest.data() + 1);
      data += rest.substr(5, size - 5);
      rest.remove_prefix(size);
    }
    return data;
  }

  /// What is read of it, cut at random: fields with bars between them, "~" for NULL; at the end an
  /// error's code and message.
  std::string Read(const sql::CopyOrder& order, std::string_view data, Random* random) {
    const std::unique_ptr<CopyReader> reader = NewCopyReader(order, style_);
    std::string out;
    for (bool more = true; more;) {
      const std::size_t count =
          random == nullptr ? data.size() : std::min<std::size_t>(data.size(), random->Below(9));
      more = !data.empty();
      if (more) reader->Add(data.substr(0, count));
      if (!more) reader->End();
      data.remove_prefix(count);
      for (;;) {
        const auto row = reader->Next();
        if (!row) return out + std::string(row.error().state) + " " + row.error().message;
        if (!*row) break;
        for (const sql::Datum& value : **row) out += value.is_null() ? "~|" : value.text() + "|";
        out += "\n";
      }
    }
    return out;
  }

  net::test::TestWorld world_;
  Script script_{world_};
  ScriptedSession session_;
  ClientStyle style_;
};

// Whatever is in the values: what was written is read again, in every format, with any delimiter
// and quote, and however it is cut into messages.
TEST_F(CopyTest, RowsSurviveBothWays) {
  constexpr std::string_view kAlphabet = "ab,;|\\\"'\t\n\r\b.N x1";
  Random random(14);
  for (int round = 0; round < 3000; ++round) {
    const Format format = static_cast<Format>(random.Below(3));
    sql::CopyOrder order = Texts(1 + random.Below(3), format);
    if (format == Format::kText && random.Chance(0.5)) order.delimiter = ';';
    if (format == Format::kCsv && random.Chance(0.5)) order.quote = '\'';
    if (format == Format::kCsv) order.escape = random.Chance(0.5) ? '\\' : order.quote;
    order.header = random.Chance(0.3) && format != Format::kBinary;
    order.match_header = order.header;
    std::vector<sql::Row> rows(random.Below(5));
    std::string expected;
    for (sql::Row& row : rows) {
      for (std::size_t i = 0; i < order.columns.size(); ++i) {
        std::string text;
        for (std::uint64_t n = random.Below(6); n > 0; --n) {
          text += kAlphabet[random.Below(kAlphabet.size())];
        }
        const bool null = random.Chance(0.2);
        expected += null ? "~|" : text + "|";
        row.push_back(null ? sql::Datum() : sql::Datum(std::move(text)));
      }
      expected += "\n";
    }
    const std::string data = Write(order, rows);
    ASSERT_EQ(Read(order, data, &random), expected) << round << ": " << data;
  }
}

// Any bytes: an error or rows, the same however they are cut.
TEST_F(CopyTest, CutsChangeNothing) {
  constexpr std::string_view kAlphabet = "a,\\\"\n\r.\n\\.\tN";
  Random random(15);
  for (int round = 0; round < 5000; ++round) {
    const sql::CopyOrder order = Texts(1, random.Chance(0.5) ? Format::kText : Format::kCsv);
    std::string data;
    for (std::uint64_t n = random.Below(20); n > 0; --n) {
      data += kAlphabet[random.Below(kAlphabet.size())];
    }
    ASSERT_EQ(Read(order, data, &random), Read(order, data, nullptr)) << round << ": " << data;
  }
}

TEST_F(CopyTest, BadBinariesAreNamed) {
  const sql::CopyOrder order = Texts(1, Format::kBinary);
  const std::string good = Write(order, {{sql::Datum::Text("x")}});
  const auto changed = [&](std::size_t at, std::string_view bytes) {
    return std::string(good).replace(at, bytes.size(), bytes);
  };
  const std::pair<std::string, std::string_view> kCases[] = {
      {good, "x|\n"},
      {good + "x", "x|\n22P04 received copy data after EOF marker"},
      {good.substr(0, good.size() - 3), "22P04 unexpected EOF in COPY data"},
      {"PGCOPZ" + good.substr(6), "22P04 COPY file signature not recognized"},
      {good.substr(0, 12), "22P04 invalid COPY file header (missing flags)"},
      {good.substr(0, 16), "22P04 invalid COPY file header (missing length)"},
      {changed(15, "\xff\xff"), "22P04 invalid COPY file header (wrong length)"},
      {changed(12, "\1"), "22P04 invalid COPY file header (WITH OIDS)"},
      {changed(11, "\1"), "22P04 unrecognized critical flags in COPY file header"},
      {changed(20, "\2"), "22P04 row field count is 2, expected 1"},
      {changed(21, "\xff\xff\xff\xfe"), "22P04 invalid field size"},
      {changed(21, "\x7f\xff"), "22P04 unexpected EOF in COPY data"}};
  for (const auto& [data, expected] : kCases) EXPECT_EQ(Read(order, data, nullptr), expected);
}

}  // namespace
}  // namespace coterie::door::postgres
