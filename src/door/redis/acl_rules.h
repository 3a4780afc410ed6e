#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/users.h"
#include "door/redis/wire/namespace.h"
#include "model/redis/words/command_table.h"

namespace coterie::door::redis {

/// Redis's categories of commands, without '@'.
std::span<const std::string_view> AllCategories();
/// Those of a command, as Redis 7.0 has it in them.
std::vector<std::string_view> CategoriesOf(const Command& command);

/// Which commands and channels a user may use: what of Redis's ACL rules the cluster's grants have
/// no word for (access::User::redis_rules).
class AclRules {
 public:
  /// "": everything.
  explicit AclRules(std::string_view text);

  /// `subcommand`: the command's second word, in any case; "" if it has none.
  bool Allows(const Command& command, std::string_view subcommand) const;
  /// `literally`: the channel is a pattern, which must be allowed as it is written.
  bool AllowsChannel(std::string_view channel, bool literally) const;

  /// "+@all", "-@all +get".
  const std::string& commands() const { return commands_; }
  bool all_channels() const { return all_channels_; }
  const std::vector<std::string>& channels() const { return channels_; }
  /// Whether some command or channel is forbidden.
  bool restricts() const { return commands_ != "+@all" || !all_channels_; }
  /// Whether ACL SETUSER has decided the user's channels. If not, they follow from its grants.
  bool decides_channels() const {
    return !all_channels_ || all_channels_stated_ || commands_.starts_with("-@all");
  }
  /// The inverse of the constructor.
  std::string ToText() const;

  /// One more rule behind the others: "+get", "-@write". False: there is no such command or
  /// category.
  bool AddCommandRule(std::string_view rule);
  void SetChannels(bool all, std::vector<std::string> channels);

 private:
  std::string commands_ = "+@all";
  std::vector<bool> allowed_;              // by command
  std::vector<bool> subcommands_allowed_;  // by group of subcommands with categories of their own
  bool all_channels_ = true;
  bool all_channels_stated_ = false;
  std::vector<std::string> channels_;  // patterns
};

/// Whether `text` has white space or a NUL, which no user name and no pattern may have.
bool HasSpaces(std::string_view text);
/// Applies one word of ACL SETUSER. "", or what Redis says is wrong with it.
/// A key pattern becomes a grant on `scope`.
std::string ApplyRule(access::User& user, std::string_view rule,
                      std::string_view scope = access::kEveryRedisDatabase);
/// Why the cluster would not enforce `rules`, which turned `before` into `after` for the user
/// `name`; "" if it would.
std::string WhyUnenforced(const access::Users& users, std::string_view name,
                          const access::User& before, const access::User& after,
                          std::span<const std::string> rules);
/// A user as ACL SETUSER makes it before any rule.
access::User NewAclUser();
/// Its keys as Redis writes them: "~app:* %R~x"; grants of single keyspaces are left out.
std::string KeysText(const access::User& user);
/// "user alice on #scram-sha-256 ~app:* &* +@all".
std::string AclLine(const std::string& name, const access::User& user);

}  // namespace coterie::door::redis
