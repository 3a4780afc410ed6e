#pragma once

#include "runtime/world.h"

namespace coterie::storage {

/// Whether another thread is adding a file to one of the reactor's engines (write_stall.cc). If
/// not, the records of an Ingestion that is destroyed now have either arrived or never will.
bool IsAddingFile(const runtime::World& world);

}  // namespace coterie::storage
