#pragma once

#include <memory>

#include "cli/bft/bft_asking.h"

namespace coterie::cli {

/// `coterie bft save` and `load`.
void AddSaving(Command& parent, Run& run, const std::shared_ptr<BftOptions>& options);

}  // namespace coterie::cli
