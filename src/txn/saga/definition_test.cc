// Claims: a definition that could not end well is refused, and the message names what is wrong with
// it; values are put in where a text names them, and nowhere else.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include "txn/saga/definition.h"
#include "txn/saga/template.h"

namespace coterie::saga {
namespace {

std::string WhyNot(const std::string& json) {
  const auto parsed = ParseDefinition(json);
  return parsed ? "" : parsed.error().message;
}
std::string Steps(const std::string& steps) {
  return fmt::format(R"({{"saga":"order.place","steps":[{}]}})", steps);
}

TEST(SagaDefinition, HasStepsInAnOrder) {
  const auto parsed = ParseDefinition(R"({"saga":"order.place","deadline":"15m","steps":[
    {"id":"reserve","http":{"url":"http://127.0.0.1:8001/r","body":{"sku":"${input.sku}"}},
     "retry":{"maxAttempts":3,"initialBackoff":"0.1s"},
     "compensate":{"http":{"method":"DELETE","url":"http://127.0.0.1:8001/r/${reserve.id}"}}},
    {"id":"mail","task":{"queue":"mails","payload":{"to":"${input.to}"}},"after":[]},
    {"id":"pay","keys":[{"op":"add","key":"${input.who}","amount":1}],
     "after":["reserve","mail"]}]})");
  ASSERT_TRUE(parsed) << Describe(parsed.error());
  EXPECT_EQ(parsed->deadline, std::chrono::minutes(15));
  EXPECT_EQ(parsed->steps[0].retry.max_attempts, 3u);
  EXPECT_EQ(parsed->steps[0].retry.initial_backoff, 100ms);
  EXPECT_EQ(parsed->steps[0].timeout, 10s);
  EXPECT_EQ(parsed->steps[1].before_it, 0u);
  EXPECT_EQ(parsed->steps[2].before_it, 3u);
}

TEST(SagaDefinition, SaysWhatIsWrong) {
  const std::string wait = R"("wait":"1s")";
  const struct {
    std::string json;
    std::string_view why;
  } cases[] = {
      {"[]", "JSON object"},
      {R"({"saga":"x y","steps":[{"id":"a","wait":"1s"}]})", "letters"},
      {R"({"saga":"x"})", "no 'steps'"},
      {Steps(R"({"id":"a"})"), "no action"},
      {Steps(R"({"id":"a","wait":"1s","signal":"x"})"), "more than one"},
      {Steps(R"({"id":"a","wait":"1s"},{"id":"a","wait":"1s"})"), "Duplicate step ID 'a'"},
      {Steps(R"({"id":"a","wait":"soon"})"), "not a duration"},
      {Steps(R"({"id":"a","wait":"1s","after":["b"]},{"id":"b","wait":"1s"})"), "cycle: a, b"},
      {Steps(R"({"id":"a","wait":"1s","after":["a"]})"), "cycle: a"},
      {Steps(R"({"id":"a","wait":"1s","after":["z"]})"), "'z', which does not exist"},
      {Steps(R"({"id":"a","grpc":{}})"), "'grpc' has no 'url'"},
      {Steps(R"({"id":"a","http":{"url":"http://127.0.0.1:1/${b}"}},{"id":"b","wait":"1s"})"),
       "does not run after"},
      {Steps(R"({"id":"a","http":{"url":"http://127.0.0.1:1/${nobody.x}"}})"), "no such step"},
      {Steps(R"({"id":"a","http":{"url":"http://${input.host}/"}})"), "before its path"},
      {Steps(R"({"id":"a","http":{"url":"http://127.0.0.1:1/${input"}})"), "no closing brace"},
      {Steps(R"({"id":"a","wait":"1s","unknown":"probe"})"), "no 'probe'"},
      {Steps(R"({"id":"a","wait":"1s","pivot":true},{"id":"b","wait":"1s","after":[]})"), "pivot"},
      {Steps(R"({"id":"a","wait":"1s","pivot":true,"compensate":{"keys":[]}})"), "pivot cannot"},
      {Steps(R"({"id":"a","http":{"url":"http://127.0.0.1:1/"},"timeout":"2h"})"), "at most 1h"},
      {Steps(fmt::format(R"({{"id":"a","signal":"{}"}})", std::string(70'000, 'x'))),
       "bytes at most"},
  };
  for (const auto& one : cases) {
    EXPECT_NE(WhyNot(one.json).find(one.why), std::string::npos)
        << one.why << " | " << WhyNot(one.json) << " | " << one.json.substr(0, 200);
  }
}

TEST(SagaTemplate, PutsValuesIn) {
  const Lookup lookup = [](std::string_view name) -> std::optional<std::string> {
    if (name == "input") return R"({"a":{"b":[1,"t w/o"]},"no":null,"s":"\"q\"","t":true})";
    return std::nullopt;
  };
  EXPECT_EQ(FillText("x ${input.a.b.0}${input.t} $y", lookup).value(), "x 1true $y");
  EXPECT_EQ(FillUrl("/${input.a.b.1}?q=1", lookup).value(), "/t%20w%2Fo?q=1");
  EXPECT_EQ(
      FillJson(R"({"v":"${input.a}","w":["${input.a.b.1}!",2.5,null],"x":"${input.y}"})", lookup)
          .value(),
      R"({"v":{"b":[1,"t w/o"]},"w":["t w/o!",2.5,null],"x":null})");
  EXPECT_EQ(FillJson(R"("<${input.s}>")", lookup).value(), R"("<\"q\">")");
  for (const char* const bad :
       {"${input.nothing}", "${input.a}", "${input.no}", "${other}", "${}"}) {
    EXPECT_FALSE(FillText(bad, lookup)) << bad;
  }
}

TEST(SagaTemplate, KeepsEveryDigit) {
  for (const std::string number :
       {"1.000000000000000001", "25000000000000000000", "-9223372036854775809", "1e999", "1.10",
        "-0", "0.5", "2E-7", "18446744073709551615"}) {
    const std::string input = fmt::format(R"({{"s":"\\\"0.25","n":[0.75, {}]}})", number);
    const Lookup lookup = [&](std::string_view) { return input; };
    EXPECT_EQ(MemberOf(input, "n"), "[0.75," + number + "]");
    EXPECT_EQ(MemberOf(input, "s"), R"("\\\"0.25")");
    EXPECT_EQ(FillText("${input.n.1}", lookup).value(), number);
    EXPECT_EQ(FillJson(R"([3.5,"${input.n.1}",)" + number + "]", lookup).value(),
              fmt::format("[3.5,{0},{0}]", number));
    const auto parsed = ParseDefinition(Steps(fmt::format(
        R"({{"id":"a","task":{{"queue":"q","payload":{0}}},"retry":{{"backoffMultiplier":2.25}},)"
        R"("compensate":{{"task":{{"queue":"q","payload":[{0}]}}}}}})",
        number)));
    ASSERT_TRUE(parsed) << Describe(parsed.error());
    EXPECT_EQ(parsed->steps[0].act.body, number);
    EXPECT_EQ(parsed->steps[0].undo.body, "[" + number + "]");
    EXPECT_EQ(parsed->steps[0].retry.backoff_multiplier, 2.25);
  }
  for (const char* malformed :
       {"01.5", "1.", "1.5.5", "-", "1e", "1e+", ".5", "1.5x", "[1.5 2.5]"}) {
    EXPECT_EQ(MemberOf(malformed, ""), std::nullopt) << malformed;
  }
}

TEST(SagaTemplate, ValuesStayInTheirPathSegment) {
  const auto fill = [](std::string_view url, const std::string& json) {
    return FillUrl(url, [&](std::string_view) { return json; }).value_or("refused");
  };
  for (const char* json : {R"("..")", R"(".")", R"("")", R"("/")", R"("../x")", R"("x\\..")"}) {
    for (const char* url : {"/a/${input}", "/${input}/b", "/a/${input}?q"}) {
      EXPECT_EQ(fill(url, json), "refused") << url << " with " << json;
    }
  }
  EXPECT_EQ(fill("/a/${input}${input}", R"(".")"), "refused");
  EXPECT_EQ(fill("/a/%2e${input}", R"(".")"), "refused");
  EXPECT_EQ(fill("/x${input}/${input}", R"("")"), "refused");
  EXPECT_EQ(fill("/a${input}/../b?q=/${input}", R"("..")"), "/a../../b?q=/..");
  EXPECT_EQ(fill("/a?${input}", R"("")"), "/a?");
  EXPECT_EQ(fill("/${input}", R"("%2e%2e")"), "/%252e%252e");
  EXPECT_EQ(fill("/${input}", R"("...")"), "/...");
}

}  // namespace
}  // namespace coterie::saga
