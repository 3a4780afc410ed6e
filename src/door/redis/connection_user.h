#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "door/redis/permissions.h"
#include "node/access/access_control.h"
#include "service/redis/executor.h"

namespace coterie::door::redis {

class Connection;
struct DoorState;

/// As whom one connection is served, and whether it may run a command: the one place of this door
/// that is asked. It runs what changes that, too: AUTH, HELLO AUTH and ACL.
class ConnectionUser final : public Executor {
 public:
  /// Both outlive it. `certificate`: whose the client showed; "": none.
  ConnectionUser(DoorState& door, Connection& connection, std::string certificate);

  /// Whether the command may run; if not, its error is written. One branch while users are not
  /// asked for.
  bool Allows(const Command& command, Words words, Reply& reply) {
    return !IsAsked() || Judges(command, words, reply);
  }
  /// Whether it is for this executor.
  static bool Takes(const Command& command, Words words);
  /// Whether the client may keep its subscriptions, MONITOR and tracking; false: it is
  /// disconnected, as by Redis.
  bool MayListen();
  /// Whether a subscriber may be sent this message, which may name a key.
  bool MaySee(std::string_view channel, std::string_view message);
  bool MayRead(std::string_view keyspace, std::string_view key);
  /// Whether it may write any key of that keyspace, which need not exist.
  bool MayWriteSome(std::string_view keyspace);
  bool MayWriteAll(std::string_view keyspace);
  bool MayReadAll(std::string_view keyspace);
  /// Why a command that was allowed when it began is not allowed now; "": it still is.
  std::string Recheck(const Command& command, Words words);
  /// Whether it may do anything with the keys of that keyspace at any rate, as far as it is known
  /// now.
  bool MayUseAll(std::string_view keyspace);
  /// RESET: as when it connected.
  void Forget() {
    identity_.reset();
    counted_.reset();
    counted_as_.clear();
    rules_.reset();
    channels_.reset();
  }
  std::string_view name() const;

  // Executor
  Step Begin(const Context&, Words, std::string&, node::WriteTicket&) override {
    return Step::kSuspend;
  }
  runtime::Task<std::string> Run(Context context, OwnedWords words) override;

 private:
  /// Whether its commands are checked: authentication is enabled, or it has logged in anyway.
  bool IsAsked() const;
  bool Judges(const Command& command, Words words, Reply& reply);
  Denial JudgeIn(std::string_view keyspace, const access::Rights& rights, const Command& command,
                 Words words);
  /// Who it is if it has not said so: by its certificate, or `default` if that needs no password.
  std::optional<node::Identity> Unsaid() const;
  const AclRules& Rules();
  /// Null: it is not logged in, or its login has become void. Requires: IsAsked().
  const access::Rights* CurrentRights() const;
  /// The name of the connection's keyspace; "": it has none.
  std::string_view KeyspaceName() const;
  ChannelAccess Channels(const access::Rights& rights);
  /// Counts the connection as that user's. False, with the error written: it is at its limit.
  bool CountAs(const node::Identity& identity, Reply& reply);
  /// Applies the user's limits to a command that it may run; false as above.
  bool WithinLimits(const node::Identity& identity, const Command& command, Reply& reply);
  /// False, with the error written: it is as it was.
  runtime::Task<bool> LogIn(std::string name, std::string password, Reply* reply);
  runtime::Task<std::string> Authenticate(Context context, OwnedWords words);
  runtime::Task<std::string> Hello(Context context, OwnedWords words);

  DoorState& door_;
  Connection& connection_;
  const std::string certificate_;
  std::optional<node::Identity> identity_;  // what was said
  node::UserConnection counted_;
  std::string counted_as_;
  std::optional<AclRules> rules_;  // as of rules_revision_
  std::uint64_t rules_revision_ = 0;
  struct KnownChannels {
    std::uint64_t users_revision = 0, map_version = 0;
    std::string keyspace;
    ChannelAccess granted;
  };
  std::optional<KnownChannels> channels_;
  std::uint64_t transaction_revision_ = 0;  // MULTI came in it
};

/// ACL and its subcommands.
runtime::Task<std::string> RunAcl(DoorState* door, node::Author author, int protocol,
                                  Instant deadline, OwnedWords words);

/// What ACL LOG tells.
struct DeniedRecord {
  std::string reason, object, user, client;
  std::uint64_t count = 1;
  Instant at{};
};

}  // namespace coterie::door::redis
