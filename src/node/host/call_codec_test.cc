// Older nodes use the generated classes, so those define the bytes of calls and replies.

#include "node/host/call_codec.h"

#include <gtest/gtest.h>

#include "base/random.h"
#include "coterie/peer.pb.h"

namespace coterie::node {
namespace {

class CallCodec : public ::testing::Test {
 protected:
  static constexpr int kRounds = 300;

  std::uint64_t Number() { return random_.Chance(0.2) ? 0 : random_.Next() >> random_.Below(64); }
  std::string Bytes() {
    std::string bytes(random_.Below(std::uint64_t{1} << random_.Below(16)), '\0');
    for (char& byte : bytes) byte = static_cast<char>(random_.Next());
    return bytes;
  }
  BufferChain Body() {
    BufferChain body(Bytes());
    while (random_.Chance(0.5)) body.Append(Buffer(Bytes()));
    return body;
  }

  Random random_{5};
};

TEST_F(CallCodec, KnowsEveryField) {
  EXPECT_EQ(peer::Call::descriptor()->field_count(), 5);
  EXPECT_EQ(peer::Reply::descriptor()->field_count(), 5);
  EXPECT_EQ(peer::ForwardProposal::descriptor()->field_count(), 2);
}

TEST_F(CallCodec, CallsMatchProtobuf) {
  for (int round = 0; round < kRounds; ++round) {
    const BufferChain body = Body();
    peer::Call call;
    call.set_id(Number());
    call.set_method(static_cast<std::uint32_t>(Number()));
    call.set_shard(Number());
    call.set_body(body.ToString());
    call.set_traceparent(Bytes());
    const std::string wire = call.SerializeAsString();
    const CallHead head{call.id(), static_cast<Method>(call.method()), ShardId(call.shard()),
                        call.traceparent()};
    ASSERT_EQ(EncodePeerCall(head, body).ToString(), wire);
    const auto got = DecodePeerCall(wire);
    ASSERT_TRUE(got);
    ASSERT_EQ(EncodePeerCall(*got, BufferChain(std::string(got->body))).ToString(), wire);
    const std::string cut = wire.substr(0, random_.Below(wire.size() + 1));
    ASSERT_EQ(DecodePeerCall(cut).has_value(), call.ParseFromString(cut));
  }
}

TEST_F(CallCodec, RepliesMatchProtobuf) {
  for (int round = 0; round < kRounds; ++round) {
    const BufferChain body = Body();
    peer::Reply reply;
    reply.set_id(Number());
    reply.set_body(body.ToString());
    const std::string wire = reply.SerializeAsString();
    ASSERT_EQ(EncodePeerReply(reply.id(), body).ToString(), wire);
    const auto got = DecodePeerReply(wire);
    ASSERT_TRUE(got && got->body);
    ASSERT_EQ(got->id, reply.id());
    ASSERT_EQ(*got->body, reply.body());
  }
}

TEST_F(CallCodec, ErrorsKeepTheirOutcome) {
  for (const Outcome outcome : {Outcome::kNotApplied, Outcome::kUnknown}) {
    const std::string wire = EncodePeerError(7, {ErrorCode::kIo, outcome, "\xff"}).ToString();
    const auto got = DecodePeerReply(wire);
    ASSERT_TRUE(got && !got->body);
    EXPECT_EQ(got->id, 7U);
    EXPECT_EQ(got->body.error().code, ErrorCode::kIo);
    EXPECT_EQ(got->body.error().outcome, outcome);
    EXPECT_EQ(got->body.error().message, "\xff");
  }
}

TEST_F(CallCodec, ProposalsMatchProtobuf) {
  for (int round = 0; round < kRounds; ++round) {
    peer::ForwardProposal proposal;
    proposal.set_command(Bytes());
    proposal.set_term(Number());
    const std::string wire = proposal.SerializeAsString();
    const Term term(proposal.term());
    ASSERT_EQ(EncodeForwardProposal(Buffer::Copy(proposal.command()), term).ToString(), wire);
    const auto got = DecodeForwardProposal(wire);
    ASSERT_TRUE(got);
    ASSERT_EQ(got->payload, proposal.command());
    ASSERT_EQ(got->term, term);
  }
}

TEST_F(CallCodec, SkipsTheFieldsOfNewerVersions) {
  peer::Call newer;
  auto* const fields = peer::Call::GetReflection()->MutableUnknownFields(&newer);
  fields->AddVarint(6, 1);
  fields->AddFixed32(7, 2);
  fields->AddFixed64(8, 3);
  fields->AddLengthDelimited(900, "four");
  const std::string wire = newer.SerializeAsString() +
                           EncodePeerCall({.id = 9}, BufferChain(std::string("body"))).ToString();
  const auto got = DecodePeerCall(wire);
  ASSERT_TRUE(got);
  EXPECT_EQ(got->id, 9U);
  EXPECT_EQ(got->body, "body");
}

TEST_F(CallCodec, SharesALargeBody) {
  const Buffer body(std::string(100'000, 'x'));
  for (const BufferChain& message :
       {EncodePeerCall({.id = 1}, EncodeForwardProposal(body, Term(2))),
        EncodePeerReply(1, BufferChain(body))}) {
    std::size_t shared = 0;
    message.ForEach(
        [&](std::string_view piece) { shared += body.Contains(piece) ? piece.size() : 0; });
    EXPECT_EQ(shared, body.size());
  }
}

}  // namespace
}  // namespace coterie::node
