#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "encryption/node_encryption.h"
#include "node/host/config.h"
#include "node/node.h"
#include "runtime/lane.h"

namespace coterie::server {

/// Before the node is opened. Null: it has no key. Errors: as NodeEncryption::Open.
runtime::Task<Result<std::unique_ptr<encryption::NodeEncryption>>> OpenEncryption(
    runtime::World* world, const node::NodeConfig* config);

/// After the node is opened, and before it serves. Errors: as NodeEncryption::Start.
runtime::Task<Status> StartEncryption(encryption::NodeEncryption* encryption, node::Node* node,
                                      std::vector<std::string> former_chunk_directories);

/// The same grounds, whose reactors use the encryption of the first.
runtime::NewGround WithEncryption(runtime::NewGround grounds,
                                  const encryption::NodeEncryption& encryption);

}  // namespace coterie::server
