#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "base/base64.h"
#include "base/masked_json.h"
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
