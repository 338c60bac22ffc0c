/* The public CAs of this host. The libraries of the tarball know only Debian's paths. */
#ifndef DECREE_BASE_HOST_CAS_H
#define DECREE_BASE_HOST_CAS_H

/* Returns `built_in` if this file can be read, or if the host has no other bundle. Else the path of
 * the host's bundle, a literal. */
const char *host_cas_bundle(const char *built_in);

#endif
