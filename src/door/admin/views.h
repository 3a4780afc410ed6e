#pragma once

#include <cstdint>

#include "net/http.h"
#include "node/access/access_control.h"
#include "node/views/building.h"

namespace coterie::sql {
class LiveReads;
}

namespace coterie::door::admin {

struct ViewsHost {
  node::ViewControl control;
  sql::LiveReads* live;
  node::AccessControl* access;  ///< null: there are no users
  std::uint64_t cluster;        ///< whose tokens are taken
  Instant deadline;
};
/// GET /views: all of them. POST /views {"name":..,"from":[KEYSPACE,..],"select":..,"mode":..}: has
/// one built; the mode is "async", "live" or "outbox". GET /views/NAME: how far it is, and what is
/// being built to take its place. POST /views/NAME {"select":..}: has it built anew, from the same
/// or from another SELECT; this also resumes a view that was restored. DELETE /views/NAME. GET
/// /views/NAME/rows/KEY: one of its rows; null: it has none. With "lag=1": {"row":..,"view":..},
/// and how far the view was at least.
///
/// Both GETs of one view take "after=": "now", a token, or a number as view::Progress::at, and
/// "wait_ms=": they answer once the view has come that far, or say by how much it has not. With
/// "else=source" a row is computed from what the view is made from instead.
runtime::Task<net::HttpResponse> ServeViews(ViewsHost host, net::HttpRequest request);

}  // namespace coterie::door::admin
