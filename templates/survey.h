/* What the source of a template shows without a render, also in branches that no host takes. For
 * the warnings about a site, which also need its values. */
#ifndef DECREE_TEMPLATES_SURVEY_H
#define DECREE_TEMPLATES_SURVEY_H

#include "template.h"

/* A call that reads keys, or a call of groupHosts, hostLabel or hostFact. */
struct template_read {
    struct source_place at;
    const char *function;
    /* Its first argument. A star stands for each part that print or printf computes. NULL if
     * nothing is known. */
    const char *pattern;
    bool is_condition; /* if, with, not, and or or asks for the truth of the result */
    bool is_required;  /* it has no default, so a missing key fails the render */
};

/* Each callback may be NULL. */
struct template_survey {
    void *data;
    const char *member_key; /* the pattern of {{.key}}; or NULL */
    void (*on_read)(void *data, const struct template_read *read);
    /* A field of the template's own data, such as {{.name}}. */
    void (*on_field)(void *data, struct source_place at, struct bytes name);
    /* Habits of Jinja and Helm. The text is a fixed sentence with the remedy. */
    void (*on_habit)(void *data, struct source_place at, const char *text);
    /* Each name after a dot, whatever data it belongs to. */
    void (*on_name)(void *data, struct bytes name);
};

/* Also goes through the included files. */
void template_survey(const struct template *t, const struct template_survey *survey);

#endif
