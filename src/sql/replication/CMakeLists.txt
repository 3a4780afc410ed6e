coterie_library(coterie_sql_replication
  SOURCES commands.cc output_plugin.cc pgoutput.cc selection.cc slot_functions.cc slot_stream.cc slots.cc test_decoding.cc transaction_buffer.cc
          transaction_sender.cc
  DEPS coterie_sql_system coterie_node_feeds)
