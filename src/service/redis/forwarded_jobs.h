#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "service/redis/raft.h"

// What a replica sends to its leader to have jobs run there, and what comes back.
namespace coterie::redis::ordered {

/// The request travels as the `operation` of an EXEC with this argument.
inline constexpr std::string_view kForwardedJobsWord = "JOBS";
/// Once the replies to a request are larger, the leader leaves its other jobs to the origin.
inline constexpr std::size_t kForwardedReplyBytesMax = 16U << 20;
/// A larger reply is left out of a receipt.
inline constexpr std::size_t kReceiptReplyBytesMax = 4096;

/// In place of a reply: the job was not run, and neither is a later one of its request.
inline constexpr std::string_view kJobNotRun;
/// In front of an error reply whose outcome is unknown: the origin's log may tell it.
inline constexpr char kJobInDoubt = '?';

/// The jobs of one connection, in order.
struct ForwardedJobs {
  std::string key;                   ///< see RaftJobs::Change
  std::vector<std::string> scripts;  ///< texts to compile first
  std::vector<Job> jobs;             ///< each with its origin
};
std::string EncodeForwardedJobs(const JobOrigin& origin, std::string_view key,
                                std::span<const std::string> scripts, std::span<const Job> jobs,
                                Instant now);
/// nullopt: malformed.
std::optional<ForwardedJobs> DecodeForwardedJobs(std::string_view bytes, Instant now);
/// The same request as one job, whose commands are added to `pipeline`. nullopt: it has more than
/// plain commands with the same options, or is malformed.
std::optional<Job> DecodeForwardedPipeline(std::string_view bytes, Instant now,
                                           const std::shared_ptr<Pipeline>& pipeline);

struct ForwardedReplies {
  struct Item {
    std::string reply;
    bool script_read = true;
  };
  kv::Revision revision = 0;
  std::vector<Item> items;  ///< of the first jobs; the others were not run
};
std::string EncodeForwardedReplies(const ForwardedReplies& replies);
/// nullopt: malformed, or an error reply.
std::optional<ForwardedReplies> DecodeForwardedReplies(std::string_view bytes);

/// What a transaction's log entry says of the forwarded jobs in it, so that their origins learn the
/// outcome even if the leader fails.
struct Receipt {
  struct Item {
    JobOrigin origin;        ///< without its term
    std::string_view reply;  ///< empty: only the leader has it
  };
  bool one_client = false;  ///< no other client has a job in the transaction
  std::vector<Item> items;
};
/// For the first jobs, which have these replies; "" if none of them was forwarded.
std::string EncodeReceipt(std::span<const Job* const> jobs, std::span<const std::string> replies);
/// The same without a reply.
std::string EncodeReceiptInDoubt(const Job& job);
/// `options` with the receipt, and with the term to which `job` is bound.
kv::CommandOptions OptionsFor(kv::CommandOptions options, const Job& job, std::string_view receipt);
/// nullopt: malformed. Views are into `bytes`.
std::optional<Receipt> DecodeReceipt(std::string_view bytes);

}  // namespace coterie::redis::ordered
