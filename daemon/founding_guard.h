/* A store without data founds a new, empty cluster. That is right only once. If the disk of a
 * member is not mounted after a reboot, a second founding would make its agent render files without
 * keys. So the store of a host leaves a note outside its data directory after its first start, and
 * founds nothing while the note exists. The note is a file of its own, since a person or a tool may
 * replace decree.conf at any time.
 *
 * The store of a host is the one that the unit starts, or that root starts with the host's
 * decree.conf and without another data directory. */
#ifndef DECREE_DAEMON_FOUNDING_GUARD_H
#define DECREE_DAEMON_FOUNDING_GUARD_H

#include "options.h"

#define FOUNDING_NOTE "/etc/decree/store-started"
/* The store's unit cannot write to /etc, so it runs decreed with this word as root afterwards. */
#define FOUNDING_NOTE_WORD "--internal-note-start"

/* Returns whether the note exists, and these options are those of the host's store. */
bool founding_is_noted(const struct options *o);
/* Returns whether the note or `initial-cluster-state = existing` forbids a new cluster. */
bool founding_is_forbidden(const struct options *o);
/* Returns DECREE_EINVALID_CONFIG with the remedies if founding is forbidden and the data is
 * missing, and otherwise 0. */
[[nodiscard]] int founding_check_data(
    const struct options *o, const char *data_dir, struct err *reterr);

/* Call it as root. Returns a descriptor of the note, which the caller closes, or -1 if no note is
 * due. The note stays empty, and so forbids nothing, until founding_note_write. */
int founding_note_open(const struct options *o);
/* Does nothing for the descriptor -1. Logs a failure. */
void founding_note_write(int fd);

#endif
