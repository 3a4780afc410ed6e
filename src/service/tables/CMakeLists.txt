coterie_library(coterie_node_tables SOURCES batch_log.cc serial_partitions.cc table_client.cc
  DEPS coterie_model_tables coterie_node_route)
