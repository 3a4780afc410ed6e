coterie_library(coterie_sql_follow
  SOURCES row_feed.cc
  DEPS coterie_sql_catalog coterie_node_route)
