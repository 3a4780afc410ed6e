#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "sql/types/inverted/key_scheme.h"
#include "sql/types/search/lexizer.h"
#include "sql/types/search/pattern_trigrams.h"
#include "sql/types/search/trigrams.h"
#include "sql/types/testing/evaluate.h"

namespace coterie::sql::fts {
namespace {

std::string RepeatedText(std::string_view piece, std::size_t times) {
  std::string out;
  while (times-- > 0) out += piece;
  return out;
}

std::string CallOnTexts(std::string_view function, std::initializer_list<std::string> texts) {
  std::vector<testing::Literal> arguments;
  for (const std::string& text : texts) arguments.push_back({.text = text});
  return testing::CallFunction(function, arguments);
}

// Claim: texts that make a form fail after a long look ahead are split in linear time. At this size
// quadratic time would exceed the test's timeout.
TEST(Tokenizer, DoesNotRescanFailedForms) {
  for (const std::string_view piece :
       {"a_", "1.a-", "a@", "a.bb@", "/.", "/~", "<!--", "<a '", "<a \"'", "&a", "é-1"}) {
    const std::string text = RepeatedText(piece, 100'000);
    Tokenizer tokens(text);
    std::string_view last;
    while (const std::optional<Token> token = tokens.Next()) last = token->text;
    EXPECT_EQ(last.data() + last.size(), text.data() + text.size()) << piece;
  }
}

// Claim: the library has a stemmer for every built-in language, and its stems are those that stored
// indexes were built with.
TEST(Lexizer, HasEveryStemmer) {
  Lexizer lexizer;
  for (const BuiltInSearchObject& one : BuiltInSearchDictionaries())
    EXPECT_EQ(lexizer.Lexize(*FindSearchDictionary(one.oid, nullptr), "7"), "7") << one.name;
  EXPECT_EQ(CallOnTexts("ts_lexize", {"english_stem", "organization"}), "text[]:{organ}");
  EXPECT_EQ(CallOnTexts("ts_lexize", {"dutch_stem", "lichamelijk"}), "text[]:{licham}");
}

// Claim: a query may be as deep as it is long, and only nesting in its text is limited.
TEST(Tsquery, NeedsNoStackForLongChains) {
  const std::string chain = "a" + RepeatedText("&a<->b|c", 20'000);
  EXPECT_EQ(CallOnTexts("numnode", {chain}), "integer:120001");
  EXPECT_EQ(CallOnTexts("ts_match_vq", {"a:1 b:2", chain}), "boolean:true");
  EXPECT_TRUE(CallOnTexts("querytree", {chain}).ends_with("'b' | 'c'"));
  EXPECT_EQ(CallOnTexts("numnode", {RepeatedText("(", 20'000) + "a"}), "!54001");
  EXPECT_EQ(CallOnTexts("websearch_to_tsquery", {RepeatedText("-", 20'000) + "a"}), "!54001");
  EXPECT_EQ(CallOnTexts("ts_rewrite", {"a" + RepeatedText("<->a", 5000), "a", "b"}), "!54001");
}

// Claim: values beyond PostgreSQL's limits, and work beyond a call's budget, are refused.
TEST(TextSearch, RefusesWhatIsTooLarge) {
  std::string words;
  for (int i = 0; i < 1100; ++i) words += fmt::format("{:01000} ", i);
  EXPECT_EQ(CallOnTexts("strip", {words}), "!54000");
  EXPECT_EQ(CallOnTexts("plainto_tsquery", {"simple", words}), "!54000");
  const std::string wide = "a" + RepeatedText("|a", 2000);
  EXPECT_EQ(CallOnTexts("ts_rewrite", {wide, "a", "b" + RepeatedText("&b", 900)}), "!54000");
  std::string dense;
  for (int i = 1; i <= 4000; ++i) dense += fmt::format("a{}:{} ", i, i);
  EXPECT_EQ(CallOnTexts("ts_rank_cd", {dense, "a:*" + RepeatedText("|a:*", 1000)}), "!54000");
}

// Claim: a long document of few words has the first positions of each, across the builder's merges.
TEST(TextSearch, KeepsTheFirstPositionsOfALongDocument) {
  const std::string word(2000, 'x');
  const std::string vector =
      CallOnTexts("to_tsvector", {"simple", RepeatedText(word + " y ", 1200)});
  EXPECT_TRUE(vector.starts_with("tsvector:'" + word + "':1,3,5,"));
  EXPECT_TRUE(vector.contains(",507,509 'y':2,4,"));
  EXPECT_TRUE(vector.ends_with(",508,510"));
}

// Claim: a pattern's trigrams admit a text that matches it and exclude one that clearly does not.
TEST(PatternTrigrams, AreNecessaryAndSelective) {
  const auto admits = [](const KeyQuery& query, std::string_view text) {
    std::vector<std::string> keys;
    for (const Trigram one : DistinctTrigrams(text, LetterSet::kUnicode15))
      keys.push_back(BytesOfTrigram(one));
    return query.Matches(keys);
  };
  const std::tuple<KeyQuery, std::string_view, std::string_view> cases[] = {
      {TrigramsOfLike("a%"), "ab", "ba"},
      {TrigramsOfLike("%x_yz"), "x1yz", "yzx"},
      {TrigramsOfLike("%a\\%b%"), "ca%bc", "acb"},
      {TrigramsOfRegex("colou?r", false), "color", "collar"},
      {TrigramsOfRegex("(red|tan) +fox(es)*$", false), "tan  fox", "blue fox"},
      {TrigramsOfRegex("ab+cd", false), "abbbcd", "abbd"},
      {TrigramsOfRegex("mist", true), "MIſT", "most"},
      {TrigramsOfRegex("οδος", true), "ΟΔΟΣ", "οδοι"}};
  for (const auto& [query, matching, other] : cases) {
    EXPECT_TRUE(admits(query, matching)) << matching;
    EXPECT_FALSE(admits(query, other)) << other;
  }
  for (const std::string_view pattern : {"abc|", "(abc)?", "(?q)abc", "***=abc", "abc\\x64"})
    EXPECT_EQ(TrigramsOfRegex(pattern, false).kind, KeyQuery::Kind::kAll) << pattern;
}

}  // namespace
}  // namespace coterie::sql::fts
