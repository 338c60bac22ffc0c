add_subdirectory(sim)
add_subdirectory(bench)

# Tests through real processes: tests/integration/<name>.py, run by ctest as integration/<name>.
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)

file(GLOB python_path ${CMAKE_CURRENT_SOURCE_DIR}/integration/*)
list(JOIN python_path ":" python_path)

function(decree_integration_test name)
    cmake_parse_arguments(arg "" "TIMEOUT" "ENV" ${ARGN})
    if(NOT arg_TIMEOUT)
        set(arg_TIMEOUT 180)
    endif()
    add_test(NAME integration/${name}
        COMMAND ${Python3_EXECUTABLE} -B -m unittest -v ${name}
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/integration)
    set_tests_properties(integration/${name} PROPERTIES TIMEOUT ${arg_TIMEOUT} LABELS integration
        ENVIRONMENT "DECREE_BIN=${CMAKE_BINARY_DIR}/bin;PYTHONPATH=${python_path};${arg_ENV}")
endfunction()

# Tests preload these libraries into members. add_library would build them with sanitizers and as PIE,
# which a preloaded library must not be.
function(decree_shim name source)
    set(library ${CMAKE_BINARY_DIR}/bin/${name}.so)
    add_custom_command(OUTPUT ${library}
        COMMAND ${CMAKE_C_COMPILER} -std=gnu17 -O2 -Wall -Wextra -Werror -shared -fPIC -o ${library}
            ${CMAKE_CURRENT_SOURCE_DIR}/${source} -ldl
        DEPENDS ${source})
    add_custom_target(${name} ALL DEPENDS ${library})
endfunction()
decree_shim(disk_shim integration/lib/disk_shim.c)
decree_shim(stall_shim bench/stalls/shim.c)

decree_executable(unreadable_entry SOURCES integration/lib/unreadable_entry.c LIBS decree_wal) # log_cut.py

add_test(NAME tidy COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/tidy)

decree_integration_test(decreed_refuses)
decree_integration_test(decreed_starts)
decree_integration_test(kill9_cluster TIMEOUT 240)
decree_integration_test(disk_faults TIMEOUT 300)
decree_integration_test(disk_full)
decree_integration_test(member_changes)
decree_integration_test(member_orphans)
decree_integration_test(moved_members)
decree_integration_test(agent_life)
decree_integration_test(agent_kill9)
decree_integration_test(agent_rights TIMEOUT 300)
decree_integration_test(agent_strangers)
decree_integration_test(plan TIMEOUT 300)
decree_integration_test(under_systemd TIMEOUT 400)
decree_integration_test(cli_kv)
decree_integration_test(cli_errors)
decree_integration_test(cli_trees)
decree_integration_test(cli_locks TIMEOUT 300)
decree_integration_test(reboots TIMEOUT 300)
decree_integration_test(cli_watch)
decree_integration_test(cli_status)
decree_integration_test(cli_this_host)
decree_integration_test(fleet)
decree_integration_test(manuals)
decree_integration_test(rollout TIMEOUT 300)
decree_integration_test(monitoring)
decree_integration_test(api_diff_etcd)
decree_integration_test(v2_diff_etcd)
decree_integration_test(v2_history)
decree_integration_test(v2_programs)
decree_integration_test(v2_view)
decree_integration_test(api_grpc)
decree_integration_test(api_hostile)
decree_integration_test(api_websocket)
decree_integration_test(status_page TIMEOUT 400)
decree_integration_test(api_tls)
decree_integration_test(peer_tls)
decree_integration_test(secure TIMEOUT 300)
decree_integration_test(api_budgets)
decree_integration_test(large_values)
decree_integration_test(txn_cost)
decree_integration_test(many_rights)
decree_integration_test(api_on_decreed TIMEOUT 330)
decree_integration_test(api_fair TIMEOUT 120)
decree_integration_test(auth TIMEOUT 300)
decree_integration_test(snapshot_restore)
decree_integration_test(watch_memory)
decree_integration_test(history_bounded)
decree_integration_test(journal)
decree_integration_test(lock_service TIMEOUT 400)
decree_integration_test(log_cut)
decree_integration_test(newer_formats)
decree_integration_test(packages TIMEOUT 600)

# The steps of an upgrade, between two builds of this source: the previous release would need a build
# of its own. DECREE_PREVIOUS_BIN names its programs.
add_test(NAME integration/upgrade COMMAND sh -c
    "exec ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/upgrade --writes 60 --new ${CMAKE_BINARY_DIR}/bin \
        \"\${DECREE_PREVIOUS_BIN:-\${DECREE_RELEASE_BIN:-${CMAKE_BINARY_DIR}/bin}}\"")
set_tests_properties(integration/upgrade PROPERTIES TIMEOUT 300 LABELS integration)

# Short runs of the programs in tests/chaos. They are skipped without root, network namespaces or loop
# mounts. Those that measure time or memory use the release build, if there is one.
function(decree_chaos_test program build timeout)
    set(bin "${CMAKE_BINARY_DIR}/bin")
    if(build STREQUAL "release")
        set(bin "\${DECREE_RELEASE_BIN:-${bin}}")
    endif()
    string(JOIN " " words ${ARGN})
    add_test(NAME integration/${program} COMMAND sh -c
        "DECREE_BIN=\"${bin}\" exec ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/chaos/${program} ${words}")
    set_tests_properties(integration/${program} PROPERTIES TIMEOUT ${timeout} LABELS integration
        SKIP_RETURN_CODE 77)
endfunction()

decree_chaos_test(chaos test 240 --minutes 1.1 --callers 2 --shortest 0.6 --longest 2
    --options "'--snapshot-count=500 --heartbeat-interval=30 --election-timeout=300'")
decree_chaos_test(power_cuts test 120 --cuts 30 --of-three 4)
decree_chaos_test(bit_flips test 120 --flips 60 --of-three 12 --refusals-allowed)
decree_chaos_test(torn_tails test 120 --tears 40)
decree_chaos_test(leader_kills release 120 --kills 5 --sides decree)
decree_chaos_test(locks release 240 --seconds 15 --waiters 20)
decree_chaos_test(broken_links release 120 --rounds 1 --seconds 3)
# The run is so short that the log which is kept for followers is still growing: hence --growth.
decree_chaos_test(paused_follower release 120 --seconds 8 --healthy 4 --growth 128 --sides decree)
decree_chaos_test(host_mistakes release 300 --hosts 2)
# Other tests run at the same time: hence --times and --growth. Without budgets the leader grew by a
# gigabyte in 15 seconds.
decree_chaos_test(hostile_clients release 120 --seconds 10 --warmup 1 --times 50 --growth 128
    --compete --pace 1)

# Memory while keys are rewritten, with a quota that fills within seconds. Sanitizers would need more
# memory than the member, so this test needs the release build.
add_test(NAME integration/rewriting COMMAND sh -c
    "test -n \"\$DECREE_RELEASE_BIN\" || exit 77
    DECREE_BIN=\"\$DECREE_RELEASE_BIN\" exec ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/bench/rewriting.py \
        --minutes 0.7 --most 80 --options=--quota-backend-bytes=512M")
set_tests_properties(integration/rewriting PROPERTIES TIMEOUT 120 LABELS integration
    SKIP_RETURN_CODE 77)

# The longest iteration of the loop under the costliest requests, at a third of the usual sizes.
# Large values have a lower limit: with a copy of each value they took 2 to 5 ms.
add_test(NAME integration/stalls COMMAND sh -c
    "test -n \"\$DECREE_RELEASE_BIN\" || exit 77
    export DECREE_BIN=\"\$DECREE_RELEASE_BIN\"
    stalls() { ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/bench/stalls/run --scale 0.3 --enough \"\$@\"
    }
    stalls --most 15 --runs 4 && stalls --most 2 --runs 8 keys.many_large_values keys.small_puts \
        keys.large_value keys.long_key keys.other_large_fields v2.values v2.escapes")
set_tests_properties(integration/stalls PROPERTIES TIMEOUT 600 LABELS integration
    SKIP_RETURN_CODE 77)

# A small fleet. Times are not judged, and memory needs the release build. A member's own buffers
# weigh more among so few agents, so the limit is higher than at full size.
add_test(NAME integration/fleet_size COMMAND sh -c
    "test -n \"\$DECREE_RELEASE_BIN\" || exit 77
    DECREE_BIN=\"\$DECREE_RELEASE_BIN\" exec ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/bench/fleet \
        --agents 4 --changes 1 --simulated 200 --tls 200 --idle-s 0.5 --write-ms inf --kb 20 --tls-kb 25")
set_tests_properties(integration/fleet_size PROPERTIES TIMEOUT 300 LABELS integration
    SKIP_RETURN_CODE 77)

# What packaging/quickstart shows on real nginx, with the release build that tests/run makes
# (DECREE_RELEASE_BIN), else with this one.
add_test(NAME quickstart COMMAND sh -c
    "exec ${Python3_EXECUTABLE} -B ${CMAKE_SOURCE_DIR}/packaging/demo/demo.py --once \
        --bin \"\${DECREE_RELEASE_BIN:-${CMAKE_BINARY_DIR}/bin}\" \
        --folder ${CMAKE_BINARY_DIR}/quickstart")
set_tests_properties(quickstart PROPERTIES TIMEOUT 120 LABELS integration RUN_SERIAL TRUE)

# tests/run runs several tests at once, since most of them wait. These measure time, and run alone.
set(alone api_fair disk_faults watch_memory leader_kills broken_links paused_follower hostile_clients
    rewriting stalls)
list(TRANSFORM alone PREPEND integration/)
set_tests_properties(${alone} PROPERTIES RUN_SERIAL TRUE)
