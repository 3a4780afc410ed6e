#pragma once

#include <string>
#include <vector>

#include "service/views/building.h"

/// Views of which nothing is kept but what they are: a row each in the keyspace `live-views`, which
/// begins to exist with the first. Errors of all: those of a transaction.
namespace coterie::node {

/// Takes the place of one of its name. Errors besides: those of Control::CreateKeyspace.
runtime::Task<Status> PutLiveView(ViewControl host, view::Definition definition, Instant deadline);
/// The one of that name, if there is one; "": all of them.
runtime::Task<Result<std::vector<view::Definition>>> FindLiveViews(ViewHost host, std::string name,
                                                                   Instant deadline);
/// Requires: FindLiveViews has found it.
runtime::Task<Status> DropLiveView(ViewHost host, std::string name, Instant deadline);

}  // namespace coterie::node
