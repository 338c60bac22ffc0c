# The history checker (history.h), and the same for histories that other programs recorded.
decree_library(history LIBS decree_base
    SOURCES history.c history_truth.c history_words.c history_calls.c history_lease.c
        history_watch.c history_verdict.c)
decree_unit_test(history LIBS decree_history)
decree_unit_test(history_streams LIBS decree_history)
decree_unit_test(history_random LIBS decree_history)
decree_executable(history_check SOURCES history_check.c LIBS decree_history PkgConfig::JANSSON)

# The simulator (world.h): the whole cluster in one thread, from a printed seed.
decree_executable(sim
    SOURCES check.c client.c crew.c damage.c disk_view.c end.c fault.c listing.c main.c member.c net.c operator.c script.c shrink.c swarm.c
        locker.c truth.c watch.c world.c
    LIBS decree_lock decree_replica decree_wal_mem decree_history m)

# In the Sim build a minute of seeds, in the Test build some under the sanitizers.
if(CMAKE_BUILD_TYPE STREQUAL "Sim")
    set(sim_seeds --seeds 200000 --minutes 1)
elseif(CMAKE_BUILD_TYPE STREQUAL "Quick")
    set(sim_seeds --seeds 20)
else()
    set(sim_seeds --seeds 100)
endif()
function(sim_test name)
    decree_test(sim/${name} NEEDS sim COMMAND ${ARGN})
endfunction()
decree_test(sim/seeds QUICK NEEDS sim COMMAND sim ${sim_seeds} -j 2)
sim_test(replay sim --seeds 60 --first 1000 --replay-check 1000)
sim_test(shrinking ${CMAKE_CURRENT_SOURCE_DIR}/shrinking $<TARGET_FILE:sim>)
file(GLOB scripts CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/scripts/*.sim)
foreach(script IN LISTS scripts)
    get_filename_component(name ${script} NAME_WE)
    sim_test(script/${name} sim --script ${script})
endforeach()

# Known bugs that the simulator must find (mutants/run): each of them can still be built in.
decree_test(sim/mutants_apply COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mutants/run --check)
