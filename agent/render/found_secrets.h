/* How far a rendered file shows the secrets of its template. A template may read a whole
 * map and print only the port, so a read alone does not tell. */
#ifndef DECREE_AGENT_FOUND_SECRETS_H
#define DECREE_AGENT_FOUND_SECRETS_H

#include "hazard.h"
#include "service_render.h"

/* Sets shows_secret, has_private_key, n_secret_lines and secret_revisions of the file. found: the
 * secret keys that its template has read, with their values. */
void found_secrets_describe(const struct tree *found, struct bytes marks, struct rendered_file *f);
/* The lines of a file, apart from its secrets. A wholly secret file counts as a single line. */
size_t count_plain_lines(struct bytes contents, size_t n_secret_lines);
/* Whether the file has a secret that its mode can protect. systemd shows a unit to all users. */
bool rendered_file_needs_mode(const struct rendered_file *f);
/* How each user of a host could read a secret of this file; or HAZARD_NONE. is_public: its mode on
 * the host lets all users read it. */
enum hazard_kind rendered_file_exposure(const struct rendered_file *f, bool is_public);

#endif
