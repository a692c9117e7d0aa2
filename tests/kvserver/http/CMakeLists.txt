raft_test(http_test QUICK
  SOURCES
    backup_test.cpp
    browser_policy_test.cpp
    cache_test.cpp
    claims_test.cpp
    data_folder_test.cpp
    diagnosis_test.cpp
    documents_test.cpp
    fake_backend.cpp
    find_cluster_test.cpp
    group_backend_test.cpp
    http_limits_test.cpp
    http_server_test.cpp
    https_test.cpp
    input_test.cpp
    lists_test.cpp
    loading_test.cpp
    metrics_test.cpp
    options_test.cpp
    pins_test.cpp
    pipeline_test.cpp
    problem_test.cpp
    raw_client.cpp
    readiness_test.cpp
    repetition_test.cpp
    request_reader_test.cpp
    rewrite_test.cpp
    room_test.cpp
    routes_test.cpp
    scheduler_test.cpp
    server_fixture.cpp
    service_test.cpp
    store_choice_test.cpp
    target_test.cpp
    tls_connection_test.cpp
    tls_filter_test.cpp
    tokens_test.cpp
    turns_test.cpp
    watch_test.cpp
    ${PROJECT_SOURCE_DIR}/tests/support/certificates.cpp
    ${PROJECT_SOURCE_DIR}/tests/support/tls_peer.cpp
  USES kvserver_http libraft::raft)
target_compile_definitions(http_test PRIVATE HTTP_API_DOCUMENT="${PROJECT_SOURCE_DIR}/docs/server/http-api.md")

# A program of its own, since it replaces operator new.
raft_test(parser_memory_test QUICK
  SOURCES parser_memory_test.cpp ../../libraft/storage/counted_heap.cpp
  USES kvserver_http libraft::raft raft_util)
set_source_files_properties(../../libraft/storage/counted_heap.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
