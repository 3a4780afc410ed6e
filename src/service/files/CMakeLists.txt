find_package(simdjson REQUIRED)
coterie_library(coterie_node_files
  SOURCES buckets.cc caller.cc check.cc collector.cc events.cc export.cc file_storage.cc fragments.cc listing.cc metadata.cc objects.cc paths.cc
          reader.cc rebuild.cc repairer.cc service.cc uploads.cc writer.cc census.cc converter.cc conversion.cc copy.cc evacuation.cc references.cc
          bucket_placement.cc chunk_index.cc feed_filter.cc file_edits.cc notifications.cc pass_job.cc permissions.cc scrub_schedule.cc
          bucket_history.cc bucket_migrations.cc feed_position.cc
  DEPS coterie_json coterie_model_files coterie_model_streams coterie_net coterie_node_access coterie_node_control coterie_node_host coterie_node_route coterie_security coterie_service_migration coterie_storage)
target_link_libraries(coterie_node_files PRIVATE simdjson::simdjson)
coterie_test(service_files_test SOURCES scrub_schedule_test.cc DEPS coterie_node_files)
