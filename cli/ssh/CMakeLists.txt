# The user's ssh, and both ends of `decree connect`; in the library of the command line.
target_sources(decree_cli PRIVATE
    connect_client.c connect_server.c connect_wire.c keeper.c login_probe.c remote.c route.c script_login.c socks.c
    ssh_process.c ssh_settings.c trunk.c tunnel.c tunnel_keeper.c)

decree_unit_test(connect_wire LIBS decree_cli)
decree_fuzzer(connect_wire LIBS decree_cli)
