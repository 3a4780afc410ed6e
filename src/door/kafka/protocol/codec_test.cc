// Claim: messages are what other implementations of Kafka's protocol take them for, in every
// version that is served, and bytes that are none of it are refused within bounds.
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>

#include "base/coding.h"
#include "door/kafka/protocol/apis.h"
#include "door/kafka/protocol/errors.h"
#include "door/kafka/protocol/messages.h"

namespace coterie::door::kafka {
namespace {

std::string Unhex(std::string_view text) {
  std::string bytes;
  for (std::size_t i = 0; i + 1 < text.size(); i += 2)
    bytes += static_cast<char>(std::stoi(std::string(text.substr(i, 2)), nullptr, 16));
  return bytes;
}

/// What becomes of a message that is read and written again; "": it was not read to its end.
template <class Message>
std::string Recode(int version, std::string_view bytes) {
  Reader in(bytes);
  Message message;
  if (!Read(in, version, message) || !in.left().empty()) return "";
  Writer out;
  Write(out, version, message);
  return std::move(out).Finish().ToString().substr(4);
}

const std::map<std::string, std::function<std::string(int, std::string_view)>>& Messages() {
  static const std::map<std::string, std::function<std::string(int, std::string_view)>> kMessages{
#define COT_KAFKA_API(name, key, oldest, newest) \
  {#name "Request", Recode<name##Request>}, {#name "Response", Recode<name##Response>},
#include "door/kafka/protocol/apis.inc"
#undef COT_KAFKA_API
      {"ConsumerProtocolSubscription", Recode<ConsumerProtocolSubscription>},
  };
  return kMessages;
}

struct Sample {
  const char* name;
  int version;
  std::string_view hex;
};
// Encoded by table.py. test/protocols/kafka/e2e_kafka_codecs.py shows that Kafka's Java client
// reads the same values from these bytes, and writes the same bytes.
constexpr Sample kSamples[] = {
#include "door/kafka/protocol/samples.inc"
};

// Each version has two samples: one with every field set, one with nulls.
TEST(Codec, ReadsAndWritesWhatOthersDo) {
  int of_apis = 0;
  for (const auto& [name, version, hex] : kSamples) {
    EXPECT_EQ(Hex(Messages().at(name)(version, Unhex(hex))), hex) << name << " " << version;
    if (std::string_view(name) != "ConsumerProtocolSubscription") ++of_apis;
  }
  int served = 0;
  for (const ApiInfo& api : kApis) served += 2 * (api.newest - api.oldest + 1);
  EXPECT_EQ(of_apis, 2 * served);
}

// A message that ends early is none, wherever it ends; one more byte is seen.
TEST(Codec, RefusesWhatIsCutShort) {
  for (const auto& [name, version, hex] : kSamples) {
    const std::string bytes = Unhex(hex);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_EQ(Messages().at(name)(version, std::string_view(bytes).substr(0, size)), "")
          << name << " " << version << " of " << size << " bytes";
  }
}

TEST(Codec, BoundsWhatAMessageMayClaim) {
  // An array of 2^31 - 1 elements in five bytes.
  EXPECT_EQ(Recode<DescribeGroupsRequest>(0, std::string_view("\x7f\xff\xff\xff\0", 5)), "");
  // As many empty texts as there are bytes for.
  Writer out;
  out.Count(Reader::kElementsMax + 1);
  const std::string many = std::move(out).Finish().ToString().substr(4) +
                           std::string(2 * Reader::kElementsMax + 2, '\0');
  EXPECT_EQ(Recode<DescribeGroupsRequest>(0, many), "");
  // Negative lengths where there is no null.
  EXPECT_EQ(Recode<HeartbeatRequest>(0, std::string_view("\xff\xff\0\0\0\1\0\0", 8)), "");
}

// Names go into logs and files whose format knows UTF-8 only.
TEST(Codec, TakesTextsForUtf8) {
  const auto takes = [](std::string_view text) {
    Writer out;
    out.Put(static_cast<std::int16_t>(text.size()));
    const std::string bytes = std::move(out).Finish().ToString().substr(4).append(text);
    Reader in(bytes);
    std::string_view read;
    in.Text(read);
    return in.ok() && read == text;
  };
  for (const char* text :
       {"", "plain", "\xc3\xa4", "\xe2\x82\xac", "\xf0\x9f\x90\x8e", "\xf4\x8f\xbf\xbf"})
    EXPECT_TRUE(takes(text)) << text;
  for (const char* text : {"\x80", "\xc3", "\xc0\xaf", "\xe0\x9f\xbf", "\xed\xa0\x80",
                           "\xf4\x90\x80\x80", "\xff", "\xe2\x82", "a\xf0\x9f\x90"})
    EXPECT_FALSE(takes(text)) << Hex(text);
}

// The length of a text has 15 bits in the classic encoding, whichever version it came in.
TEST(Codec, WritesOnlyTextsThatClientsCanRead) {
  const auto written = [](std::string_view text, bool flexible) {
    Writer out;
    out.set_flexible(flexible);
    out.Text(text);
    const std::string bytes = std::move(out).Finish().ToString().substr(4);
    Reader in(bytes);
    in.set_flexible(flexible);
    std::string read;
    in.Text(read);
    return in.ok() && in.left().empty() ? read : "(unreadable)";
  };
  std::string umlauts;
  while (umlauts.size() < 70'000) umlauts += "\xc3\xa4";
  for (const bool flexible : {false, true}) {
    EXPECT_EQ(written(umlauts, flexible), umlauts.substr(0, 32'766));
    EXPECT_EQ(written("a\xff-\xc3", flexible), "a\xef\xbf\xbd-\xef\xbf\xbd");
  }
  const std::string too_long = "\x81\x80\x02" + std::string(32'768, 'a');
  Reader in(too_long);
  in.set_flexible(true);
  std::string_view read;
  in.Text(read);
  EXPECT_FALSE(in.ok());
}

// Records are moved into the answer, not copied, and an empty set of them is not null.
TEST(Codec, SendsRecordsApart) {
  FetchResponse response;
  auto& partition = response.responses.emplace_back().partitions.emplace_back();
  const Buffer records(std::string(BufferChain::kReferenceBytesMin, 'r'));
  partition.records.Append(records);
  response.responses[0].partitions.emplace_back();
  Writer out;
  Write(out, 11, response);
  const BufferChain pieces = std::move(out).Finish();
  ASSERT_EQ(pieces.piece_count(), 3u);
  EXPECT_EQ(pieces.piece(1).data(), records.data());
  EXPECT_TRUE(pieces.piece(2).ends_with(std::string(4, '\0')));
  const std::string all = pieces.ToString();
  Reader in(all);
  std::int32_t length = 0;
  in.Take(length);
  EXPECT_EQ(static_cast<std::size_t>(length), all.size() - 4);
}

TEST(Codec, NamesErrorsAsKafkaDoes) {
  EXPECT_EQ(NameOf(KafkaError::kNotLeaderOrFollower), "NOT_LEADER_OR_FOLLOWER");
  EXPECT_EQ(NameOf(KafkaError(1234)), "UNKNOWN_SERVER_ERROR");
}

}  // namespace
}  // namespace coterie::door::kafka
