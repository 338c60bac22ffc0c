// ---- changes ----

// Returns the newest `wanted` records, and ends its search at the revision `after`. The journal searches in pieces,
// which may be empty.
async function readJournal(range, wanted, after = -1) {
  const all = [];
  for (const part of readableParts(range)) {
    let cursor, left = wanted, order = Number.MAX_SAFE_INTEGER, hidden = 0;
    do {
      const limit = after >= 0 ? ROWS : hidden ? Math.max(left, ROWS) : left;
      const reply = await call("v3/journal/log", {...packRange(part), limit, cursor});
      for (const record of reply.records ?? []) {
        order = Number(record.revision ?? order); // a gap stays behind its neighbour
        if (isHidden(unpack(record.key), range.from)) {
          hidden++;
        } else {
          all.push({...record, order});
          left--;
        }
      }
      cursor = reply.cursor;
    } while (cursor && left > 0 && order > after && hidden < CHANGES_MAX);
  }
  const repeatsGap = (r, i) => r.action === "gap" && r.detail === all[i - 1]?.detail; // of another part
  return all.sort((a, b) => b.order - a.order).filter((r, i) => !repeatsGap(r, i)).slice(0, wanted);
}

const isCut = value => Number(value?.size ?? 0) > unpack(value?.data).length;
const startOf = value => value && unpack(value.data);
// The journal may have cut a character apart.
const shownStartOf = value => isCut(value) ? startOf(value).replace(/[\xc2-\xf4][\x80-\xbf]{0,3}$/, "") : startOf(value);

// The journal has only the start of a long value. The store has the rest until a compaction.
async function completeValue(key, value, atRevision) {
  if (!isCut(value)) return startOf(value);
  const kv = await readKey(key, {revision: atRevision}).catch(error => {
    if (error.code !== GRPC.OUT_OF_RANGE) throw error;
  });
  if (kv?.value.length === Number(value.size) && kv.value.startsWith(startOf(value))) return kv.value;
  throw new Error(`Revision ${atRevision} is compacted, and the journal has only the start of this value. ` +
    "Take it from a backup.");
}

function changeNote(record) {
  const verb = record.value ? (record.old_value ? "changed" : "created")
    : record.action === "delete" ? "deleted" : "ended with its lease";
  return h("small.when", verb, record.user && [" by ", h("b", clip(unpack(record.user)))],
    record.time_ms && ` · ${time(Number(record.time_ms))}`, ` · revision ${record.revision}`);
}

// opened: the complete differences which the user has asked for. They outlast a refresh.
function changeRow(record, opened) {
  if (record.action === "gap") return h("p.quiet", `Changes may be missing here: ${clip(unpack(record.detail))}.`);
  const key = unpack(record.key), at = Number(record.revision), id = `${at} ${record.key}`;
  const isKeyCut = Boolean(record.key_size);
  const isMasked = isSecret(key) || unpack(record.detail) === "secret" || record.has_private_key ||
    hasPrivateKey(startOf(record.value)) || hasPrivateKey(startOf(record.old_value));
  const before = () => completeValue(key, record.old_value, at - 1);
  const problem = set(h("p.note.bad"), {role: "alert"});
  const action = (label, run) => set(
    button(label, () => run().catch(error => say(problem, error.message))), {value: label + id});
  const revert = async () => openEditor(`${record.old_value ? "Restore the value" : "Delete the key, as"} ` +
    `before revision ${at}`, "Revert", {key, value: await before(), base: await readKey(key)});
  const open = async () => {
    opened.set(id, difference(await before(), await completeValue(key, record.value, at)));
    body.replaceChildren(opened.get(id).cloneNode(true));
  };
  const isLong = isCut(record.old_value) || isCut(record.value);
  const old = shownStartOf(record.old_value), now = shownStartOf(record.value);
  const body = isMasked ? mask() : h("div.stack", opened.get(id)?.cloneNode(true) ?? [
    !(isLong && old === now) && difference(old, now),
    isLong && h("p.bar", h("small", "The journal has only the start of this long value."),
      !isKeyCut && action("Compare all of it", open))]);
  return h("article.stack",
    h("div.bar",
      h("code", isKeyCut ? keyText(key) : link(keyText(key), address("keys", {key}))),
      changeNote(record),
      !isKeyCut && !isMasked && mayEdit(key) && h("span.end", action("Revert", revert))),
    body, problem);
}

function changesPanel(title, range, wanted) {
  const opened = new Map();
  return new Panel(range, async panel => {
    const shown = wanted, records = await readJournal(range, shown + 1);
    await readMarks();
    const older = button("Older changes", () => {
      wanted += ROWS;
      panel.refresh();
    });
    return [title && h("h2", title),
      card(records.slice(0, shown).map(record => changeRow(record, opened)), "No changes that you may read."),
      records.length > shown && h("p", shown < CHANGES_MAX ? older : "The command decree log shows older changes.")];
  }).element;
}

function prefixForm(view, prefix, ...more) {
  const input = set(h("input.mono.grow"), {id: "search", value: quoteKey(prefix), autocapitalize: "none",
    spellcheck: false, placeholder: view === "keys" ? "The beginning of a key, or a word in it" : "Keys that begin with…", ariaLabel: "Prefix of keys"});
  return set(h("form.bar", input, h("button", "Show"), more), {onsubmit(event) {
    event.preventDefault();
    location.hash = address(view, {prefix: unquote(input.value)});
  }});
}

// An empty list must not pass for an empty store.
function valuesNote(prefix) {
  const mayReadSome = readableParts(below(prefix)).some(part => prefix || !part.from.startsWith(OWN_KEYS));
  return mayReadSome ? "" : card([h("p", prefix ? "You may read no key that begins so." : "You may read no values."), keysRemedy()]);
}

function changesView({prefix = ""}) {
  return [h("div.stack", h("h1", "Changes"), prefixForm("changes", prefix)), valuesNote(prefix),
    changesPanel("", below(prefix), ROWS)];
}
