/* Runs git in the directory of a site, and keeps its words if it fails.
 *
 * The script for macOS runs `decree` on a server, which has the site but not its repository. So the
 * script asks git on the Mac, and sends each answer as a file in GIT_SENT_DIRECTORY. A question
 * that has a name is then answered by the file with this name. */
#ifndef DECREE_CLI_GIT_CALL_H
#define DECREE_CLI_GIT_CALL_H

#include "buf.h"
#include "err.h"

#define GIT_SENT_VARIABLE "DECREE_SENT_CHECKOUT"
#define GIT_SENT_DIRECTORY ".decree-git" /* in the directory of the site */

enum git_status { GIT_DONE, GIT_SAID_NO /* its exit code is 1 */, GIT_FAILED };

struct git_call {
    const char *directory;
    const char *const *words; /* from GIT_WORDS */
    const char *name;         /* the name of the answer in packaging/macos/decree, or NULL */
    struct bytes input;
};
#define GIT_WORDS(...) ((const char *const[]){__VA_ARGS__, nullptr})

/* Appends the output to *ret, which may be NULL. Unless it returns GIT_DONE, *reterr has the first
 * line of git's error. */
enum git_status git_call(struct git_call call, struct strbuf *ret, struct err *reterr);
/* Returns the first line of the output, or "" if git fails. The caller frees it. */
char *git_call_line(struct git_call call);

/* Returns whether the script for macOS has started this command. */
bool git_is_sent(void);
/* Appends a file that the script has sent. Returns false if there is none. */
bool git_read_sent(const char *directory, const char *name, struct strbuf *ret);

#endif
