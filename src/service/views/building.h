#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/control/control.h"
#include "node/control/operator_control.h"
#include "service/views/views.h"

namespace coterie::node {

/// What changes which views there are.
struct ViewControl {
  ViewHost views;
  Control* control;
  OperatorControl* operators;
};

/// All keyspaces that are views, those that are being built among them.
std::vector<std::string> ViewKeyspaces(const Policy& policy);
/// What a view's keyspace is called until it is built. No view has a longer name than leaves room.
std::string BuildingNameOf(std::string_view name);

/// Has a view built, in a keyspace of its own; whichever node works on it has it take its name when
/// it is, and the place of the one that has that. Good if the same one is being built already.
/// Errors: kKeyspaceExists, another one is; those of Control::CreateKeyspace and of a
/// transaction.
runtime::Task<Status> BeginView(ViewControl host, view::Definition definition, Instant deadline);
/// The definition from which the view `name` is rebuilt. A view that a restore brought back has
/// positions in keyspaces that no longer exist: they are cleared, and a successor that was half
/// built at the backup is dropped and its definition returned. Errors: ErrorCode::kNoView; those of
/// a transaction and of Control::DropKeyspace.
runtime::Task<Result<view::Definition>> PrepareRebuild(ViewControl host, std::string name,
                                                       Instant deadline);
/// The built view in that keyspace takes its name. Nobody who reads it is shown less than by the
/// one before. Errors: ErrorCode::kViewBehind, it is not that far yet; kKeyspaceExists, something
/// that is no view has the name; those of a transaction and of the control keyspace.
runtime::Task<Status> TakePlace(ViewControl host, std::string building, Instant deadline);
/// With what is being built to take its place. Errors: ErrorCode::kNoView; of
/// Control::DropKeyspace.
runtime::Task<Status> DropView(ViewControl host, std::string name, Instant deadline);

}  // namespace coterie::node
