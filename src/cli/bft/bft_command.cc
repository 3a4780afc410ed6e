// `coterie bft`: keyspaces whose nodes may lie. What it prints is proven.
#include "cli/bft/bft_command.h"

#include <fmt/format.h>

#include <memory>
#include <string>
#include <utility>

#include "base/coding.h"
#include "base/text.h"
#include "cli/bft/bft_asking.h"
#include "cli/bft/bft_save.h"
#include "cli/common/command_line.h"
#include "cli/common/exit_code.h"
#include "cli/common/output_format.h"
#include "security/authority.h"
#include "security/base64.h"

namespace coterie::cli {
namespace {

using proven::Op;
using proven::Verdict;

std::string SignersOf(const pbft::Certificate& proof) {
  std::string signers;
  for (const auto& [replica, signature] : proof.signatures) {
    signers += fmt::format("{}{}", signers.empty() ? "" : ", ", replica.value);
  }
  return signers;
}

std::string WhenText(const ProofFile& proof) {
  return fmt::format("after batch {} of {}, {}; signed by nodes {}",
                     proof.answer.proof.statement.sequence.value, proof.lineage.current().keyspace,
                     security::DateText(static_cast<std::int64_t>(proof.answer.time_ms / 1000)),
                     SignersOf(proof.answer.proof));
}

Json ToJson(const ProofFile& proof) {
  Json signers = Json::Array();
  for (const auto& [replica, signature] : proof.answer.proof.signatures)
    signers.Push(replica.value);
  Json out = Json::Object();
  out.Set("keyspace", proof.lineage.current().keyspace)
      .Set("key", proof.key)
      .Set("value", proof.answer.value ? Json(*proof.answer.value) : Json())
      .Set("batch", proof.answer.proof.statement.sequence.value)
      .Set("time_ms", proof.answer.time_ms)
      .Set("signed_by", std::move(signers));
  return out;
}

int Finish(const BftOptions& options, const Result<ProofFile>& done) {
  if (!done) return Complain(done.error());
  if (options.format == OutputFormat::kJson) fmt::print("{}\n", ToJson(*done).ToText());
  return kExitOk;
}

int Claim(const BftOptions& options) { return Finish(options, AskFor(options, Op::kClaim, "")); }
int Put(const BftOptions& options) {
  return Finish(options, AskFor(options, Op::kPut, options.key, options.value));
}
int Delete(const BftOptions& options) {
  return Finish(options, AskFor(options, Op::kDelete, options.key));
}
int Swap(const BftOptions& options) {
  const Result<ProofFile> done = AskFor(options, Op::kSwap, options.key, options.value);
  if (done || done.error().code != ErrorCode::kCancelled) return Finish(options, done);
  fmt::print(stderr, "{}\n", done.error().message);
  return kExitRefused;
}

int Print(const BftOptions& options, const Result<ProofFile>& proof) {
  if (!proof || options.format == OutputFormat::kJson) return Finish(options, proof);
  if (!proof->answer.value) {
    return Complain(Error{ErrorCode::kKeyNotFound, Outcome::kNotApplied, proof->key});
  }
  fmt::print("{}\n", *proof->answer.value);
  return kExitOk;
}

int Get(const BftOptions& options) {
  return Print(options, AskFor(options, Op::kRead, options.key));
}

/// A node that has a replica is known by that one's key.
std::optional<std::string> KeyOfNode(const BftOptions& options) {
  const auto nodes = FindNodesWithRetry(options.cluster, 2s);
  Result<BftClient> client = BftClient::Open(options.cluster, options.keys);
  if (!nodes || !client) return std::nullopt;
  const auto lineage = client->LineageOf(options.keyspace);
  for (const NodeView& node : *nodes) {
    if (node.name != options.key || !lineage) continue;
    for (const auto& [replica, key] : lineage->current().keys) {
      if (replica.value == node.id) return key;
    }
  }
  return std::nullopt;
}

int ChangeClient(const BftOptions& options, Op op) {
  auto key = text::HexDecode(options.key);
  if (!key || key->size() != security::kPublicKeyBytes) key = KeyOfNode(options);
  // The node may have got its replica since this client's last request. A proven response brings
  // the remembered roster up to date.
  if (!key && AskFor(options, Op::kRead, options.key)) key = KeyOfNode(options);
  if (!key || key->size() != security::kPublicKeyBytes) {
    return Complain(Error{ErrorCode::kInvalidArgument, Outcome::kNotApplied,
                          "Expected a client key (the output of `coterie bft key`) or the name of "
                          "a node with a replica."});
  }
  return Finish(options, AskFor(options, op, *key));
}
int Allow(const BftOptions& options) { return ChangeClient(options, Op::kAllow); }
int Forbid(const BftOptions& options) { return ChangeClient(options, Op::kForbid); }

int ShowKey(const BftOptions& options) {
  const auto client = BftClient::Open(options.cluster, options.keys);
  if (!client) return Complain(client.error());
  fmt::print("{}\n", Hex(client->public_key()));
  return kExitOk;
}

/// Whose signatures count: those whom --keys knows, and those who came after them; or who came
/// after the one that --replicas names.
Result<proven::Lineage> TrustedFor(const BftOptions& options, const ProofFile& proof) {
  const std::string& keyspace = proof.lineage.current().keyspace;
  if (!options.replicas.empty()) {
    for (const proven::Roster& roster : proof.lineage.rosters()) {
      if (Hex(roster.Id()) != options.replicas) continue;
      proven::Lineage trusted(roster);
      COT_TRY(trusted.Follow(proof.lineage));
      return trusted;
    }
    return Fail(ErrorCode::kUnproven, "The proof is signed by a different replica set.");
  }
  COT_ASSIGN(const BftClient client, BftClient::Open(options.cluster, options.keys));
  auto known = client.KnownLineage(keyspace);
  if (!known) {
    return Fail(ErrorCode::kUnproven,
                fmt::format("The replica set of '{}' is unknown. Pass --replicas with the value "
                            "that `coterie bft evidence` prints for an existing client.",
                            keyspace));
  }
  (void)known->Follow(proof.lineage);  // it may be older than what is known here
  return known;
}

Status CheckProof(const BftOptions& options, const ProofFile& proof) {
  COT_ASSIGN(proven::Lineage trusted, TrustedFor(options, proof));
  return proven::Check(trusted, proof.client, proof.key, proof.answer);
}

int Verify(const BftOptions& options) {
  const Result<ProofFile> proof = ReadProof(options.file);
  const Status good = proof ? CheckProof(options, *proof) : std::unexpected(proof.error());
  if (!good) {
    Complain(good.error());
    return kExitCheckFailed;
  }
  if (options.format == OutputFormat::kJson) return Finish(options, proof);
  const auto& value = proof->answer.value;
  fmt::print("'{}' {}{}\n{}\n", proof->key, value ? "is " : "does not exist", value.value_or(""),
             WhenText(*proof));
  return kExitOk;
}

}  // namespace

void AddBft(Command& app, Run& run) {
  Command* command = app.AddSubcommand(
      "bft",
      "Use Byzantine fault-tolerant (pbft) keyspaces with signed requests and verified responses.");
  command->RequireSubcommand();
  command->SetFooter(
      "Create a keyspace with `coterie keyspace create ledger --replication pbft --replicas "
      "4`,\nthen become its owner with `coterie bft claim ledger`.");
  const auto options = std::make_shared<BftOptions>();
  const auto key = [&options](Command& c) {
    c.AddOption("key", options->key, "the key")->Required();
  };
  const auto value = [&options](Command& c) {
    c.AddOption("value", options->value, "the new value")->Required();
  };
  const auto proof = [&options](Command& c) {
    c.AddOption("--proof", options->file, "write the proof to this file")->TypeName("FILE");
  };
  AddAsking(*command, run, "claim", "Become the owner of an unowned keyspace.", Claim, options);
  Command& get = AddAsking(*command, run, "get", "Print the value of a key.", Get, options);
  key(get);
  proof(get);
  Command& put = AddAsking(*command, run, "put", "Set the value of a key.", Put, options);
  key(put);
  value(put);
  proof(put);
  Command& swap =
      AddAsking(*command, run, "swap",
                "Set a key only if it has the expected value (compare-and-swap).", Swap, options);
  key(swap);
  value(swap);
  swap.AddOption("--expect", options->expected,
                 "expected current value (default: the key must not exist)");
  proof(swap);
  key(AddAsking(*command, run, "delete", "Delete a key.", Delete, options));
  const auto client = [&options](Command& c) {
    c.AddOption("client", options->key,
                "the client's key from `coterie bft key`, or a node name to let that node write "
                "for its Redis and `coterie kv` clients")
        ->Required();
  };
  client(
      AddAsking(*command, run, "allow", "Allow another client to read and write.", Allow, options));
  client(AddAsking(*command, run, "forbid", "Revoke a client's access.", Forbid, options));
  AddBftCommand(*command, run, "key", "Print this client's public key.", ShowKey, options);
  Command& verify =
      AddBftCommand(*command, run, "verify", "Verify a proof file. Exits with 8 if it is invalid.",
                    Verify, options);
  verify.AddOption("file", options->file, "file written by --proof")->Required();
  verify.AddOption("--replicas", options->replicas,
                   "id of the trusted replica set, from `coterie bft evidence` (default: the set "
                   "stored in --keys)");
  AddOutput(verify, options->format);
  AddAsking(*command, run, "evidence",
            "Show the current primary and any evidence of equivocating replicas.", ShowEvidence,
            options);
  AddSeveral(*command, run, options);
  AddSaving(*command, run, options);
}

}  // namespace coterie::cli
