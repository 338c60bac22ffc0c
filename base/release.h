/* The release of Decree that this program belongs to. */
#ifndef DECREE_RELEASE_H
#define DECREE_RELEASE_H

/* Three numbers, such as "1.2.3". Records, metrics and protocols carry this text. */
extern const char *const release_version;
/* "decree 1.2.3" and "decree/1.2.3". */
extern const char *const release_title, *const release_user_agent;

#endif
