find_package(simdjson REQUIRED)
coterie_library(coterie_verify
  SOURCES
    assessment.cc
    catalog.cc
    edn.cc
    guarantees/availability.cc
    guarantees/costs.cc
    guarantees/guarantees.cc
    guarantees/rules.cc
    history_builder.cc
    history_file.cc
    jepsen_history.cc
    models.cc
    protocols/admin_http.cc
    protocols/consul.cc
    protocols/cql.cc
    protocols/cql_client.cc
    protocols/etcd.cc
    protocols/etcd_client.cc
    protocols/event_connection.cc
    protocols/events.cc
    protocols/events_http.cc
    protocols/kafka.cc
    protocols/kafka_client.cc
    protocols/kafka_consumer.cc
    protocols/kafka_producer.cc
    protocols/kurrent.cc
    protocols/postgres.cc
    protocols/postgres_client.cc
    protocols/redis.cc
    protocols/redis_client.cc
    protocols/redis_multi.cc
    protocols/s3.cc
    protocols/s3_client.cc
    protocols/sql_driver.cc
    protocols/sql_foreign_keys.cc
    protocols/sql_lists.cc
    protocols/sql_migrations.cc
    protocols/sql_pipeline.cc
    protocols/sqs.cc
    report.cc
    report_anomaly.cc
    report_figures.cc
    report_html.cc
    report_json.cc
    report_summary.cc
    report_text.cc
    run/runner.cc
    selection.cc
    shrink.cc
    trace_json.cc
    workloads/final_reads.cc
    workloads/leases.cc
    workloads/levels.cc
    workloads/locks.cc
    workloads/log.cc
    workloads/pipeline.cc
    workloads/queue.cc
    workloads/registers.cc
    workloads/sets.cc
    workloads/transactions.cc
    workloads/watches.cc
  DEPS coterie_check coterie_client coterie_json coterie_proto_etcd)
target_link_libraries(coterie_verify PRIVATE coterie_clock coterie_cql_schema simdjson::simdjson)
target_link_libraries(coterie_verify PRIVATE coterie_door_kafka_asking coterie_model_streams coterie_net coterie_proto_kurrent)
coterie_test(verify_test
  SOURCES
    history_file_test.cc
    report_test.cc
    verify_test.cc
  DEPS coterie_verify coterie_check_testing)
coterie_test(verify_coordination_test SOURCES workloads/coordination_test.cc LONG CoordinationLong.*
  DEPS coterie_verify coterie_runtime_sim)
coterie_test(verify_data_types_test SOURCES workloads/data_types_test.cc LONG VerifyDataTypesLong*
  DEPS coterie_verify coterie_runtime_sim)
coterie_test(verify_log_test SOURCES workloads/log_test.cc LONG Verify/LogWorkload.Long*
  DEPS coterie_verify coterie_runtime_sim)
coterie_test(verify_queue_test SOURCES workloads/queue_test.cc LONG VerifyQueueLong.*
  DEPS coterie_verify coterie_runtime_sim)
coterie_test(verify_transactions_test SOURCES workloads/transactions_test.cc
  LONG TransactionWorkloadLong.* DEPS coterie_verify coterie_runtime_sim)
coterie_test(verify_plan_test SOURCES guarantees/guarantees_test.cc run/runner_test.cc selection_test.cc
  DEPS coterie_verify coterie_runtime_sim)
coterie_fuzz(verify_history_fuzz SOURCES history_fuzz.cc DEPS coterie_verify)
