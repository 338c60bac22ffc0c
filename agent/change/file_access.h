/* Chooses the owner and the mode of a file. Pure.
 *
 * A plan stops a version that would show a secret to all users, but it cannot see each file. For
 * example, a setup installs haproxy.cfg with the mode 0644 after the plan, and the template then
 * adds a password. A new host has no plan at all, and nothing may stop a rollback. So each write
 * passes through this rule, which makes that file 0640. */
#ifndef DECREE_AGENT_FILE_ACCESS_H
#define DECREE_AGENT_FILE_ACCESS_H

#include "place.h"

struct access_facts {
    /* The attributes of the section, and those that a rollback brings back. -1: as the file is. */
    struct file_attrs asked;
    bool names_mode; /* the section itself has a `mode` */
    struct place_look now;

    bool reads_secret;    /* the template has read a secret key, even if it does not print it */
    bool has_secret;      /* the same, or the file has a private key; but never for a unit */
    bool is_first_secret; /* the file on this host has had no secret so far */
    bool is_exempt;       /* the program may rely on a public file, as under confd */

    bool has_newer_secret; /* a rollback writes a secret that its target did not have */
    /* The attributes that such a rollback has held so far; nullptr without any. */
    const struct file_attrs *held;
};

enum access_cause {
    ACCESS_AS_ASKED,
    ACCESS_CLOSED, /* other users lose their permissions */
    ACCESS_HELD,   /* a rollback does not bring the owner and mode of its target back */
};

struct file_access {
    struct file_attrs attrs; /* for place_wanted_attrs */
    enum access_cause cause;
};

struct file_access file_access_choose(const struct access_facts *f);

#endif
