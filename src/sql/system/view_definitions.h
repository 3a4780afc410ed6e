#pragma once

#include <string>

#include "sql/catalog/catalog.h"

namespace coterie::sql {

struct SessionState;

/// pg_rewrite.ev_action. Of PostgreSQL's node tree it has the table columns that the view's columns
/// come from, in which PostgREST finds the relationships of views.
std::string ViewRuleAction(const Table& view, SessionState& session);

/// Whether the view groups by the table's primary key and reads other columns of it, so that it
/// can be created only after that key. If that cannot be decided, true.
bool NeedsPrimaryKey(const Table& view, const Table& table, SessionState& session);

}  // namespace coterie::sql
