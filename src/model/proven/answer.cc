#include "model/proven/answer.h"

#include <utility>

#include "base/coding.h"
#include "consensus/pbft/codec.h"

namespace coterie::proven {
namespace {

bool GetText(std::string_view& in, std::string& text) {
  const auto read = GetLengthPrefixed(in);
  if (read) text = *read;
  return read.has_value();
}

void PutOptional(std::string& out, const std::optional<std::string>& text) {
  PutVarint(out, text ? 1 : 0);
  PutLengthPrefixed(out, text.value_or(""));
}

bool GetOptional(std::string_view& in, std::optional<std::string>& text) {
  const auto there = GetVarint(in);
  std::string read;
  if (!there || !GetText(in, read)) return false;
  if (*there != 0) text = std::move(read);
  return true;
}

}  // namespace

std::string Encode(const Answer& answer) {
  std::string out;
  PutLengthPrefixed(out, pbft::Encode(answer.proof));
  PutVarint(out, answer.time_ms);
  PutOptional(out, answer.client);
  Put(out, answer.client_path);
  PutOptional(out, answer.value);
  Put(out, answer.value_path);
  if (answer.result) PutLengthPrefixed(out, *answer.result);
  return out;
}

std::optional<Answer> DecodeAnswer(std::string_view bytes) {
  std::string proof;
  if (!GetText(bytes, proof)) return std::nullopt;
  auto certificate = pbft::DecodeCertificate(proof);
  const auto time_ms = GetVarint(bytes);
  if (!certificate || !time_ms) return std::nullopt;
  Answer answer{.proof = std::move(*certificate), .time_ms = *time_ms};
  const bool whole = GetOptional(bytes, answer.client) && Get(bytes, answer.client_path) &&
                     GetOptional(bytes, answer.value) && Get(bytes, answer.value_path) &&
                     (bytes.empty() || GetText(bytes, answer.result.emplace())) && bytes.empty();
  return whole ? std::optional(std::move(answer)) : std::nullopt;
}

Answer AnswerFrom(const State& state, pbft::Certificate proof, std::string_view client,
                  std::string_view key) {
  const auto held = [&state](const std::string& row) {
    const std::string* const value = state.trie().Find(row);
    return value == nullptr ? std::nullopt : std::optional(*value);
  };
  const std::string client_row = ClientRow(client);
  const std::string value_row = ValueRow(key);
  return {.proof = std::move(proof),
          .time_ms = state.time_ms(),
          .client = held(client_row),
          .client_path = state.trie().PathOf(client_row),
          .value = held(value_row),
          .value_path = state.trie().PathOf(value_row)};
}

Status Check(Lineage& lineage, std::string_view client, std::string_view key,
             const Answer& answer) {
  const pbft::Statement& said = answer.proof.statement;
  if (said.phase != pbft::Phase::kCheckpoint || !lineage.IsProven(answer.proof)) {
    return Fail(ErrorCode::kUnproven, "no quorum of the keyspace's replicas has signed the state");
  }
  const auto is_in_state = [&](const std::string& row, const std::optional<std::string>& value,
                               const Path& path) {
    const auto root = RootOf(row, value, path);
    return root && StateHash(*root, answer.time_ms) == said.digest;
  };
  if (!is_in_state(ClientRow(client), answer.client, answer.client_path)) {
    return Fail(ErrorCode::kUnproven, "the client's record is not what the signed state has");
  }
  if (!is_in_state(ValueRow(key), answer.value, answer.value_path)) {
    return Fail(ErrorCode::kUnproven, "the key's value is not what the signed state has");
  }
  if (!answer.result) return Ok();
  const auto record = DecodeClient(answer.client.value_or(""));
  if (!record || record->result != security::HashOf(*answer.result)) {
    return Fail(ErrorCode::kUnproven, "what was read is not what the client's record says");
  }
  return Ok();
}

}  // namespace coterie::proven
