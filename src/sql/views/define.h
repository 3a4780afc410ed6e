#pragma once

#include <string>
#include <vector>

#include "service/views/views.h"

namespace coterie::sql {

/// A view as its user asks for it: `select` over rows of the keyspaces `from`. Errors: kNoKeyspace;
/// kInvalidArgument, kUnimplemented: what is wrong with the text, or cannot be had, in SQL's words.
runtime::Task<Result<view::Definition>> DefineView(node::ViewHost host, std::string name,
                                                   std::vector<std::string> from,
                                                   std::string select, view::Definition::Mode mode);

/// Whether an earlier release may have computed its rows by other rules, so that it must be
/// rebuilt.
bool IsOutdatedView(const view::Definition& definition);

/// The same view with the columns that its table has by now, if there is one, and not outdated.
/// Errors: as DefineView, where they do not do for its SELECT any more.
runtime::Task<Result<view::Definition>> RedefineView(node::ViewHost host,
                                                     view::Definition definition);

/// Why the view cannot follow its tables as they are now; "" if it can. Errors: those of a read.
runtime::Task<Result<std::string>> WhyViewStopped(node::ViewHost host, view::Definition definition);

}  // namespace coterie::sql
