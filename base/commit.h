/* The commit that this program was built from. It is a library of its own: after a new commit, only
 * the users of this header are linked again. */
#ifndef DECREE_COMMIT_H
#define DECREE_COMMIT_H

/* Twelve hex digits, with "-modified" after changes to tracked files; or "unknown". */
extern const char commit_name[];
/* As 2027-01-31; or "unknown". The day of the compilation would make no build reproducible. */
extern const char commit_date[];

/* Ends the answer to --version. The commit goes to standard error, because scripts parse the single
 * line on standard output. */
void commit_print(void);

#endif
