decree_integration_test(zk_gateway NEEDS decree-zk)
foreach(name zk_clients zk_diff zk_faults zk_unit)
    decree_integration_test(${name} LONG NEEDS decree-zk)
endforeach()
decree_test(integration/zk_locks LONG NEEDS decreed decree-zk ENV DECREE_BIN=${CMAKE_BINARY_DIR}/bin
    COMMAND ${python} ${here}/chaos/zk_locks --seconds 30)
