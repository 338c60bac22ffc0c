decree_integration_test(consul_api)
foreach(name consul_diff consul_limits)
    decree_integration_test(${name} LONG)
endforeach()
decree_integration_test(catalog_readers LONG)
decree_integration_test(consul_catalog_diff LONG NEEDS decree-consul)
decree_integration_test(consul_clients LONG NEEDS decree-consul)
decree_test(integration/consul_locks LONG NEEDS decreed ENV DECREE_BIN=${CMAKE_BINARY_DIR}/bin
    COMMAND ${python} ${here}/chaos/consul_locks --seconds 15)
