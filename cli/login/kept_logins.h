/* The logins of `decree login` in the user's home. Each cluster may have a login of each kind. */
#ifndef DECREE_CLI_KEPT_LOGINS_H
#define DECREE_CLI_KEPT_LOGINS_H

#include "credentials.h"
#include "str_list.h"

/* The kinds of logins, and their names in a place. */
#define LOGIN_CERTIFICATE CREDENTIALS_DIR
#define LOGIN_PASSWORD "login"

/* The directories with a login of this kind, the newest first. */
struct str_list kept_logins_list(const char *kind);
/* The login with a password in this place, the caller's; or NULL. */
json_t *kept_login_read(const char *place);
void kept_login_remove(const char *place, const char *kind);

/* The last known name of the login's cluster, the caller's; "" if there is none. */
char *kept_login_name(const char *place, const char *kind);
void kept_login_note_name(const char *place, const char *kind, const char *name);

/* Notes beside a certificate; lists with commas. */
#define LOGIN_SSH_HOSTS "ssh"
#define LOGIN_MEMBERS "names"
/* Lines of NAME=TARGET: the word for ssh by which the user has installed each host. */
#define LOGIN_SSH_NAMES "ssh-names"
/* The caller's; "" if there is none. */
char *kept_login_load(const struct credentials *c, const char *note);
/* The login keeps the current way to the store (tunnel.h). */
int kept_login_save_tunnel(const struct credentials *c, struct err *reterr);

/* Makes this kept certificate the newest login. Its paths are outdated then. */
int kept_logins_prefer(const struct credentials *c, struct err *reterr);
/* Makes this the newest login with a password. Returns 0 or -errno. */
int kept_logins_add_password(const json_t *login, struct err *reterr);
/* Gets a certificate, as the newest login. It replaces the logins of its cluster. A rejected token
 * changes nothing. Outcomes as credentials_join. */
int kept_logins_join(const struct join_token *token, struct credentials *ret, struct err *reterr);

#endif
