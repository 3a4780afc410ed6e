#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "model/proven/roster.h"
#include "model/proven/state.h"

namespace coterie::proven {

/// What a client is told: its own record and a key's, in a state that a quorum has signed. It
/// proves itself, so it does not matter who tells it.
struct Answer {
  pbft::Certificate proof;
  std::uint64_t time_ms = 0;  ///< of the state
  std::optional<std::string> client{};
  Path client_path{};
  std::optional<std::string> value{};
  Path value_path{};
  /// What the client's latest request read, if that is more than its key (reads.h).
  std::optional<std::string> result{};
};
std::string Encode(const Answer& answer);
std::optional<Answer> DecodeAnswer(std::string_view bytes);

Answer AnswerFrom(const State& state, pbft::Certificate proof, std::string_view client,
                  std::string_view key);
/// Whether a quorum of the keyspace's replicas has signed a state in which the client's record and
/// the key are what the answer says. Error ErrorCode::kUnproven, with what is wrong.
Status Check(Lineage& lineage, std::string_view client, std::string_view key, const Answer& answer);

}  // namespace coterie::proven
