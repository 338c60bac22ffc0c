# Fills the snapshot of cli/changeset from the store; in the library of the command line.
target_sources(decree_cli PRIVATE etcd_seal.c replaced_values.c snapshot_fetch.c snapshot_read.c snapshot_roles.c)
