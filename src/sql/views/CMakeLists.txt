coterie_library(coterie_sql_views
  SOURCES choosing.cc define.cc folding.cc inline_views.cc joining.cc live.cc outbox.cc outbox_log.cc query.cc select.cc source.cc table_feed.cc topic_source.cc worker.cc workers.cc
  DEPS coterie_sql_run coterie_sql_follow coterie_sql_external coterie_model_streams coterie_node_feeds coterie_node_views coterie_service_relay)
