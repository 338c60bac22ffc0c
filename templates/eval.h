/* Walks a syntax tree and writes to the render's output. A function that returns false has recorded
 * the error with render_fail. */
#ifndef DECREE_TEMPLATES_EVAL_H
#define DECREE_TEMPLATES_EVAL_H

#include "render.h"

/* Renders r->t with the given dot. */
bool eval_template(struct render *r, const struct value *dot);

/* Renders a definition of t, which sees no variable of the caller. */
bool eval_definition(struct render *r, const struct template *t, const struct definition *d,
    const struct value *dot);

/* Yields the output of t as a text. A template that is a single action yields the value of this
 * action instead, with its type. */
bool eval_value(
    struct render *r, const struct template *t, const struct value *dot, struct value *ret);

/* Yields the value of a pipeline. Its variables stay on the stack: the caller pops them. */
bool eval_pipe(
    struct render *r, const struct value *dot, const struct node *pipe, struct value *ret);

/* Counts one step. */
bool eval_step(struct render *r);
/* Counts a step and a level of depth. The caller subtracts the level again, also after a
 * failure. */
bool eval_enter(struct render *r);

void eval_push(struct render *r, struct bytes name, const struct value *v);
/* Gives the innermost variable of this name a new value. Fails when there is none. */
bool eval_assign(struct render *r, struct bytes name, const struct value *v);

#endif
