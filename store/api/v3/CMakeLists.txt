decree_library(api_v3
    SOURCES authority.c denied_hosts.c host_expiry.c journal_call.c lock_call.c password_calls.c rpc.c rpc_call.c
            host_groups.c member_call.c role_edits_call.c rpc_reply.c seal_calls.c site_calls.c snapshot_stream.c trust_calls.c v3_api.c watch_stream.c
    LIBS decree_api_login
    PRIVATE_LIBS PkgConfig::JANSSON)
