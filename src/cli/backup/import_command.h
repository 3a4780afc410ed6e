#pragma once

#include "cli/common/command.h"

namespace coterie::cli {

/// `coterie import etcd-snapshot`: import_etcd.cc.
void AddImportEtcd(Command& parent, Run& run);
void AddImportPostgres(Command& parent, Run& run);

}  // namespace coterie::cli
