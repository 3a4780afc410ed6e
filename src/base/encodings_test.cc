#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/base64.h"
#include "base/byte_reader.h"
#include "base/coding.h"
#include "base/masked_json.h"
#include "base/text.h"
#include "base/user_text.h"
#include "base/utf8.h"

namespace coterie {
namespace {

TEST(Utf8Encoding, AppendsTheFirstAndLastCharacterOfEachLength) {
  std::string text;
  for (const char32_t character : U"\x7f\u0080\u07ff\u0800\uffff\U00010000\U0010ffff")
    utf8::Append(character, text);
  EXPECT_EQ(text, std::string("\x7f\u0080\u07ff\u0800\uffff\U00010000\U0010ffff") + '\0');
}

TEST(Utf8Encoding, EveryCharacterIsValidAndSortsByItsCodePoint) {
  std::string previous;
  for (std::uint32_t code_point = 0; code_point <= 0x10ffff; ++code_point) {
    if (code_point >= 0xd800 && code_point <= 0xdfff) continue;
    std::string character;
    utf8::Append(code_point, character);
    ASSERT_EQ(utf8::CharacterBytes(character), character.size()) << code_point;
    ASSERT_LT(previous, character) << code_point;
    previous = std::move(character);
  }
}

TEST(Utf8Encoding, RefusesOverlongFormsSurrogatesAndCutCharacters) {
  for (const std::string_view text :
       {"\x80", "\xc0\x80", "\xe0\x9f\xbf", "\xf0\x8f\xbf\xbf", "\xed\xa0\x80", "\xf4\x90\x80\x80",
        "\xff", "\xe2\x82", "\xc3("}) {
    EXPECT_EQ(utf8::CharacterBytes(text), 0U) << Hex(text);
    EXPECT_FALSE(utf8::IsValid(text)) << Hex(text);
  }
  EXPECT_EQ(utf8::CharacterBytes({}), 0U);
  EXPECT_TRUE(utf8::IsValid({}));
  EXPECT_TRUE(utf8::IsValid(std::string("a\0b", 3)));
}

TEST(Base64Encoding, AcceptsOneTextForEachValue) {
  for (const char* text :
       {"aw", "aw=", "aw===", "ax==", "aw..", "a w==", "aw==\n", "====", "aw==aw==", "AA\xe9Z"}) {
    EXPECT_FALSE(FromBase64(text)) << text;
  }
  for (const char* text : {"a", "aw==", "ax", "a w", "AA\xe9Z"}) EXPECT_FALSE(FromBase64Url(text));
  EXPECT_FALSE(FromBase64(std::string("a2V5\0\0\0\0", 8)));
  EXPECT_EQ(FromBase64({}), "");
}

TEST(Base64Encoding, PadsToFourDigits) {
  for (const auto& [bytes, text] :
       {std::pair("", ""), {"k", "aw=="}, {"ke", "a2U="}, {"key", "a2V5"}, {"keys", "a2V5cw=="}}) {
    EXPECT_EQ(ToBase64(bytes), text);
    EXPECT_EQ(FromBase64(text), bytes);
  }
}

TEST(Base64Encoding, EachFormRefusesTheDigitsOfTheOther) {
  EXPECT_EQ(ToBase64("\xfb\xff"), "+/8=");
  EXPECT_EQ(ToBase64Url("\xfb\xff"), "-_8");
  EXPECT_EQ(FromBase64Url("-_8"), "\xfb\xff");
  EXPECT_FALSE(FromBase64("-_8="));
  EXPECT_FALSE(FromBase64Url("+/8"));
}

TEST(HexEncoding, AcceptsOnlyPairsOfDigits) {
  EXPECT_EQ(text::HexDecode("00fFa9"), std::string("\0\xff\xa9", 3));
  EXPECT_EQ(text::HexDecode({}), "");
  for (const char* digits : {"a", "abc", "0g", "ab  ", "0x", "\xb0\xb0", "\xc1\xe1"})
    EXPECT_FALSE(text::HexDecode(digits)) << digits;
  EXPECT_FALSE(text::HexDecode(std::string("ab\0\0", 4)));
}

TEST(PlainText, SplitsAndComparesWithoutALocale) {
  using Parts = std::vector<std::string_view>;
  EXPECT_EQ(text::Split({}, ','), Parts{""});
  EXPECT_EQ(text::Split("a,,b,", ','), (Parts{"a", "", "b", ""}));
  EXPECT_EQ(text::SplitAtSpaces("  a b\tc  "), (Parts{"a", "b\tc"}));
  EXPECT_EQ(user_text::Uppercase("az`{\xe9"), "AZ`{\xe9");
  EXPECT_TRUE(user_text::EqualsIgnoringCase("aZ", "Az"));
  EXPECT_FALSE(user_text::EqualsIgnoringCase(std::string("a\0b", 3), std::string("a\0c", 3)));
}

TEST(PlainText, ParsesOnlyWholeIntegersInRange) {
  EXPECT_EQ(text::ParseCanonicalInt("-9223372036854775808"), INT64_MIN);
  EXPECT_EQ(text::ParseCanonicalInt("0"), 0);
  for (const char* digits : {"", "-", "-0", "-01", "00", "+1", " 1", "1 ", "9223372036854775808"})
    EXPECT_FALSE(text::ParseCanonicalInt(digits)) << digits;
  EXPECT_FALSE(text::ParseInt<std::uint16_t>("65536"));
}

TEST(ByteReader, ReadsNothingAfterTheFirstError) {
  ByteReader in(std::string_view("\1\2\1\2a\0bc", 8));
  EXPECT_EQ(in.BigEndian(2), 0x102U);
  EXPECT_EQ(in.LittleEndian(2), 0x201U);
  EXPECT_EQ(in.TakeUntilZero(), "a");
  EXPECT_TRUE(in.ok());
  EXPECT_EQ(in.TakeUntilZero(), "");
  EXPECT_EQ(in.Byte(), 0);
  EXPECT_FALSE(in.ok());
  EXPECT_FALSE(in.Finished());
}

TEST(MaskedJson, MasksNumbersOnlyOutsideStrings) {
  const std::string json = R"(["",1.10,"a\"2.20","b\\",-3e0,"\\\"4.40",5])";
  const MaskedJson masked(json);
  EXPECT_EQ(masked.text(), R"(["",0.5,"a\"2.20","b\\",1.5,"\\\"4.40",5])");
  EXPECT_EQ(masked.Restore(masked.text()), json);
  EXPECT_EQ(MaskedJson("1.10").text(), "0.5");
  for (const char* unclosed : {"\"", "\"1.10\\", "\"\\\"1.10"}) {
    EXPECT_EQ(MaskedJson(unclosed).text(), unclosed);
  }
}

}  // namespace
}  // namespace coterie
