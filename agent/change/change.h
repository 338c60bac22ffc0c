/* One change of a service's files on disk: stage, swap, then accept or restore. All calls block; a
 * worker thread makes them, one at a time for each service.
 *
 *   change_stage ──> change_swap ──> change_accept
 *                         ├> change_keep
 *                         └> change_restore ──> change_refuse       the previous files work
 *                                           └─> change_swap_again   they fail as well
 *
 * The new files stay in memory until the swap (change_swap.h), and the previous files wait in the
 * state directory until the end (change_end.h). So the service's directories never have a working
 * copy while a command runs. Edits by hand come back with a restore.
 *
 * A crash at any moment leaves, after the next start: all new files, or all previous files and an
 * owed reload. record_store.h has the records of the service and of its paths.
 *
 * Directories on the way to a destination are opened step by step. A symbolic link counts only if
 * root alone could have made it. A file that belongs to a stranger gives the new file neither its
 * owner nor its mode. */
#ifndef DECREE_AGENT_CHANGE_H
#define DECREE_AGENT_CHANGE_H

#include "checkpoint.h"
#include "file_access.h"
#include "path_work.h"
#include "str_list.h"
#include "tree.h"
#include "version_place.h"

enum change_kind { CHANGE_NONE, CHANGE_REPLACE, CHANGE_CREATE, CHANGE_REMOVE };

/* An edit by hand that the change spares, or that a revert brings back (change_edits.h). */
struct file_edit {
    enum { EDIT_NONE, EDIT_PRESENT, EDIT_SAVED } kind;
    bool is_dropped; /* the file gets the site's contents after all */
    struct {
        struct bytes contents;
        struct file_attrs attrs;
        uint64_t digest;
        size_t lines;
        char *first, *huge_path;  /* owned */
        struct file_meta earlier; /* owned */
    } aside; /* EDIT_SAVED: the site's file, or with is_dropped the edit */
};

struct change_notes {
    char *stage_path; /* owned; by change_show_sources, or NULL */
    char *why_left_out; /* owned; with may_skip, or NULL */
    char *kept_as; /* owned; by change_accept: a file of somebody else was replaced, and is kept in
                      STATEDIR/replaced under this name */
};

struct file_secrets {
    /* Given, and borrowed. */
    bool needs_mode;          /* the file has a secret, and only its mode can protect that */
    const int64_t *revisions; /* as secret_revisions in struct rendered_file */
    size_t n_revisions;
    struct file_attrs section_attrs; /* as `attrs` is before change_stage */

    /* Found by change_stage. */
    int64_t attrs_go_back_to; /* the revision of the version whose attributes come back; or 0 */
    enum access_cause access;
};

struct change_file {
    /* The wanted file. Borrowed until change_deinit. */
    const char *dest;
    const char *section; /* as service_file_pattern */
    const char *set; /* the section of a set of files or of a tree, else NULL */
    struct bytes contents;
    bool is_secret; /* a new file is private, unless attrs has a mode */
    bool has_private_key; /* as in struct rendered_file, as is the next */
    size_t n_secret_lines;
    struct file_secrets secrets;
    struct file_attrs attrs;
    struct dir_attrs dirs;
    bool makes_dir;
    bool is_absent;   /* no file shall be there */
    bool is_plain;    /* no template makes it, so no deleted key can shrink it */
    bool may_skip;    /* its directory may belong to a user, and a trouble there leaves it out */
    bool is_left_out; /* the file stays as it is, or absent */
    bool is_unit; /* of a [unit] section */
    bool keeps_backup;
    bool has_source_check; /* its check names {{.src}} */

    /* Found by change_stage. */
    enum change_kind kind;
    bool is_edited;        /* somebody has changed the file since the agent wrote it */
    struct place_look now; /* the present file */
    size_t lines;          /* of contents, without the lines of secrets */
    size_t lines_before;   /* as the agent left the file, else of the present file */
    char *huge_path;  /* owned; the file with the contents, if they are too large for `contents` */
    struct change_notes notes;

    bool is_lost;     /* the service no longer has it: `work` says why */
    struct path_work work; /* of a lost file */
    const struct path_record *record; /* of its path, or NULL */
    const struct path_record *known;  /* the same, unless the file is new to this service */
    struct file_edit edit;

    /* Private. */
    bool is_rewritten;   /* only because of is_proposed */
    unsigned set_attrs;  /* by the service */
    bool needs_attrs;    /* CHANGE_NONE, but the file gets another owner or mode */
    unsigned n_emptied;  /* as in struct undo_entry */
    uint64_t digest;     /* of contents */
    char *first;         /* owned; the copy in STATEDIR/replaced that comes back, or NULL */
    struct strbuf first_bytes;
    struct file_meta earlier; /* of that copy, or of a removed file that comes back; or {0} */
    struct file_meta meta;    /* of the new file */
    const char *copy;         /* of the present file, in the undo log; or NULL */
    struct bytes previous_meta; /* of the same file, as in struct saved_file */
};

struct change_paths {
    /* Given, as in struct path_view. `wanted` is a reference. */
    struct wanted_paths *wanted;
    int64_t revision;
    const struct service_file *const *sets;
    size_t n_sets;

    /* Found by change_stage. */
    size_t n_gained, n_handed_over; /* paths that move between this service and another */
    struct record_set kept;         /* the next records of unwanted files that stay */
};

enum setup_phase {
    WITHOUT_SETUP,
    BEFORE_SETUP, /* directories may be missing, so the files are only compared */
    AFTER_SETUP,  /* the plan may have left the jobs untested */
};

struct change {
    /* Given. */
    const struct state_dir *dir;  /* borrowed */
    const struct service *s;      /* borrowed: its name, its sets and whether it has commands */
    struct change_file *files;    /* owned, sorted by dest; change_stage appends files to remove */
    size_t n;
    struct change_paths paths;
    struct digest_id stamp; /* of the files; empty if they have none */
    uint64_t timeless;      /* as in struct rendered */
    bool renews_time;       /* a difference in the time alone counts too */
    int64_t repair_revision; /* of a version that replaces the edits so far; or 0 */
    struct version_place version;
    int64_t stored_at; /* the revision of that version; 0 while it is only proposed */
    bool is_of_earlier_release; /* that has stored the version, without protects_secrets */
    bool is_live;               /* only live keys and the catalog have changed */
    int64_t revision;     /* of the store, from which the files were rendered */
    bool is_stale;        /* rendered from what is remembered of the store */
    bool retries_refused; /* an operator asks: is_refused stays false */
    bool repairs_drift;   /* edits by hand are replaced, although no value has changed */
    bool needs_turn;      /* new contents are only compared */
    bool is_late;         /* with needs_turn: so are new attributes and gained paths */
    enum setup_phase setup;
    bool skips_setup;     /* its own setup does not run, so the text of it needs no reload */
    bool stays_staged;    /* even without a check, another step precedes the swap */
    bool is_proposed;     /* by a version: another owner or mode counts as a change ... */
    bool has_new_commands; /* ... and with this, each file does, unless is_adoption */
    bool has_new_check;    /* it runs even if no file changes */
    bool is_retired;       /* the service has no sets any more */
    bool is_off;           /* as in struct rendered */
    struct checkpoint *checkpoint; /* borrowed; the change stays only if this is committed. Or NULL */
    bool spares_edits;             /* an edited file stays, unless its own contents change */
    bool is_look; /* no value has changed: each difference is an edit, or comes from a template that
                     shows the time */
    uint64_t taken_ms; /* wall time at which the service took the files that stay */
    const char *why;   /* for change_refuse; borrowed. NULL: the files may be tried again */
    bool stays_down;   /* for change_refuse: the previous files fail too, so a reload is owed */

    /* Found by change_stage. */
    size_t n_changed; /* files that are not CHANGE_NONE */
    bool only_drift;  /* the files shall be as the agent left them, but somebody edited them */
    bool is_owed;     /* the service has not been told of the present files */
    bool is_refused;  /* the same commands have refused exactly these files before */
    bool is_adoption; /* the service is new, and the host has originals of its files */
    bool is_first;    /* the service lacks all its files, so there is nothing to restore */
    struct str_list stale_units; /* owned; see change_units_find_stale */

    /* Private, but for `taken_ms`, `refusal` and `stamp`. */
    struct record_set record;
    struct undo_log log;
    struct arena memory;
    uint64_t digest; /* of all files, and of the commands that judge them */
};

enum {
    CHANGE_SAME = 0, /* the files are as they shall be, but for spared edits; owner and mode were
                        corrected if needed */
    CHANGE_DIFFERS = 1, /* a swap may follow, unless is_refused, or only_drift without
                           repairs_drift */
    CHANGE_KEPT = 2,    /* a file is newer than the remembered values */
    CHANGE_WAITS = 3,   /* needs_turn, and there are new contents */
};

static inline bool change_file_is_given_up(const struct change_file *f)
{
    return f->work.fate == FATE_GIVEN_UP;
}

/* It is given up, but edited or of unknown origin. */
static inline bool change_file_must_stay(const struct change_file *f)
{
    return change_file_is_given_up(f) && f->work.state == PATH_FORGOTTEN;
}

/* Rolls an unfinished change back, and compares each file. Appends the files that go or come back
 * (path_work.h). Returns an enum above, or -errno with a text that says what to
 * do. */
int change_stage(struct change *c, struct err *reterr);
/* Finds the same as change_stage, but writes nothing. So it may run beside a real change. */
int change_compare(struct change *c, struct err *reterr);
/* After change_compare: fails with a text if a changed file could not be written. */
int change_check_places(const struct change *c, struct err *reterr);
/* Returns -ENOSPC with a text if the disk of a changed file is full. */
int change_check_room(const struct change *c, struct err *reterr);
/* Whether the host could write the files that the service has had until now. */
bool change_can_write_present_files(const struct change *c);
/* Takes the files out of the change that have become is_left_out since they were compared. */
void change_drop_left_out(struct change *c);
/* Whether the present file, or its absence, is as the agent has left it. */
bool change_file_is_known(const struct change_file *f);
/* Whether the present file is an original, which the site takes over with this change. */
bool change_file_adopts(const struct change *c, const struct change_file *f);
/* Whether the file has been managed until now: by this service, or within the site. */
bool change_file_is_managed(const struct change *c, const struct change_file *f);
/* Whether the host is taking a rollback. Later puts have the same version, but are no part of it. */
bool change_is_revert(const struct change *c);
/* After each look: sets the attributes by the rules of file_access.h. */
void change_file_choose_access(const struct change *c, struct change_file *f);
/* After a look: an operator has replaced the file of a [unit] with a link to /dev/null. */
bool change_file_is_masked(const struct change_file *f);
/* An undecided change stays for the next change_stage. */
void change_deinit(struct change *c);

#endif
