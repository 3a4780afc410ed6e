coterie_library(coterie_sql_follow
  SOURCES feed_guard.cc row_feed.cc
  DEPS coterie_sql_catalog coterie_node_route)
