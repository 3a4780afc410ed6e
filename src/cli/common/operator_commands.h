#pragma once

#include <string>

#include "cli/common/command.h"

namespace coterie::cli {

// As those of command.h: commands of who runs a cluster.
void AddBackup(Command& app, Run& run);
void AddTxn(Command& app, Run& run);
void AddSagas(Command& app, Run& run);
void AddBreakers(Command& app, Run& run);
void AddJobs(Command& app, Run& run);
void AddUpgrade(Command& app, Run& run);
void AddViews(Command& app, Run& run);
void AddRecover(Command& app, Run& run);
void AddSettings(Command& app, Run& run);  // settings, set
void AddContexts(Command& app, Run& run);
void AddEncryption(Command& app, Run& run);
void AddDoctor(Command& app, Run& run);
void AddCommandPages(Command& app, Run& run);

/// A name for a transaction that no other has.
std::string NewTransactionId();
/// After one whose outcome is not known.
void SayHowToAsk(const std::string& keyspace, const std::string& id);

}  // namespace coterie::cli
