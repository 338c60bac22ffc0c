/* Paths and contents of systemd's unit files. Pure.
 *
 * The file of a [unit] section ends with a comment, the *mark*, which lists its instances. So the
 * files alone say which units shall run, also in a rollback and after a crash. */
#ifndef DECREE_HOOKS_UNIT_FILE_H
#define DECREE_HOOKS_UNIT_FILE_H

#include "buf.h"
#include "str_list.h"

#define UNIT_FILE_DIRECTORY "/etc/systemd/system/"
#define UNIT_FILE_MASK                                                                             \
    "/dev/null" /* the target of the link with which an operator masks a unit                      \
                 */

enum { UNIT_FILE_BYTES_MAX = 4 * 1024 * 1024, UNIT_INSTANCES_MAX = 1000 };

/* systemd's directories of system units, each with a slash at its end. NULL ends the list. */
extern const char *const unit_directories[];

/* Whether a change of this file needs a daemon-reload. */
bool unit_path_is_of_systemd(const char *path);
/* The unit of a unit file or of a drop-in, the caller's; else NULL. */
char *unit_of_path(const char *path);
/* Whether a [unit] section can have it. */
bool unit_path_can_be_owned(const char *path);
bool unit_path_is_drop_in(const char *path);

/* kind: as ".timer". */
bool unit_name_is(const char *name, const char *kind);
bool unit_name_is_template(const char *name);
/* Replaces the instance, where "" gives the template. Other names stay. The caller's. */
char *unit_name_with(const char *name, const char *instance);

struct unit_file {
    bool is_owned;
    struct bytes body;             /* borrowed; without the mark and the last line breaks */
    struct str_list instances;     /* of an owned template, without its name */
    struct strbuf settings;        /* the lines outside of [Install] */
    struct strbuf install;         /* the settings of [Install] */
    struct str_list targets, also; /* the units in them */
    bool starts;                   /* they start the unit on a running host */
};

/* Takes any text. */
struct unit_file unit_file_parse(struct bytes text);
void unit_file_deinit(struct unit_file *f);
void unit_file_append_mark(struct strbuf *text, const struct str_list *instances);

#endif
