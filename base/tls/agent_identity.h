/* Whom the credentials of an agent name. `dir` is a directory CREDENTIALS_DIR (joining.h). */
#ifndef DECREE_BASE_AGENT_IDENTITY_H
#define DECREE_BASE_AGENT_IDENTITY_H

/* The name of the host in the certificate, the caller's; NULL for any other certificate. */
char *agent_identity_name(const char *dir);
/* Do the files come from a machine with another machine id? Files without this note get it now. */
bool agent_identity_is_copied(const char *dir);

#endif
