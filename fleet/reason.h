/* Why a service has failed. People need a sentence, and programs must not parse sentences, so a
 * reason also has its facts as fields. For example, after a write to a full disk, `cause` has
 * the text, and is_host_defect tells an apply that the version is not at fault. */
#ifndef DECREE_FLEET_REASON_H
#define DECREE_FLEET_REASON_H

#include "fleet_json.h"

/* Limits left_out, since a member parses no line with more than 500 values. */
enum { REASON_NAMES_MAX = 256 };

/* All texts are borrowed. A reader gets "" for an absent text; a writer may also give NULL. */
struct reason {
    const char *cause;
    const char *output_path; /* on the host: the output of the failed command, for `decree why` */
    struct texts left_out;   /* the names of a set with on_error = skip that have failed */
    bool is_cut;             /* left_out may be incomplete */
    bool is_host_defect;   /* the host is at fault, as with a full disk, and any files would fail */
    bool is_left_down;     /* the program has not worked since a failed apply */
    bool has_never_worked; /* the host keeps the service's first files, which have not passed yet */
    bool is_kept_edit;     /* the files differ only by edits that a change has kept or restored */
    /* With report_output, each reader may see the output of the command in an apply. But the host
     * may have added lines to its end, from a file or a journal, which only a deployer may see. */
    bool is_reported;
    int64_t n_added_lines;
    const char *unit; /* the failed unit of systemd, or NULL; it is not written to the store */
};

/* Returns the cause with the place of the command's output, which the caller frees. If `host` is
 * NULL, the sentence says "this host". */
char *reason_sentence(const struct reason *r, const char *host);
/* Returns the first lines of the command's output that each reader may see. Each line of `output`
 * ends with a line break. */
struct bytes reason_reported_output(const struct reason *r, struct bytes output);
/* Returns the reason with the facts found in a sentence, since a host stores only the sentence
 * of a refusal. The texts lie in the arena. */
struct reason reason_of_sentence(struct arena *a, const char *sentence);

/* These read and write a reason in the JSON object `line`. The sentence is in the field `name`,
 * and each fact has a field of its own. */
struct reason reason_read(struct arena *a, const json_t *line, const char *name);
void reason_write(const struct reason *r, json_t *line, const char *name);

#endif
