// ---- keys ----

// Lists up to ROWS + 1 keys and directories. It jumps over the content of each directory, so the
// work does not grow with the number of keys.
async function listKeys(prefix, start) {
  const entries = [];
  for (const part of readableParts(below(prefix))) {
    for (let more = true; more && start < part.to;) {
      const reply = await read({from: start > part.from ? start : part.from, to: part.to},
        {keys_only: true, limit: ROWS + 1});
      for (const kv of reply.kvs) {
        if (kv.key < start) continue;
        const directory = kv.key.slice(0, kv.key.indexOf("/", prefix.length || 1) + 1);
        // A directory may have other keys behind a hidden one.
        const isSkipped = isHidden(kv.key, prefix) && !isHidden(directory, prefix);
        if (!isHidden(kv.key, prefix) && entries.push({...kv, directory}) > ROWS) return entries;
        start = (directory && !isSkipped ? below(directory) : only(kv.key)).to;
      }
      more = reply.more;
    }
  }
  return entries;
}

// Up to SEARCHED_KEYS_MAX of the keys that the user may read below the prefix, from `start` on.
async function* keysBelow(prefix, start = "") {
  const range = below(prefix);
  let n = 0;
  for (const part of readableParts({...range, from: start > range.from ? start : range.from})) {
    for await (const page of pagesOf(part, {keys_only: true})) {
      for (const kv of page) {
        yield kv;
        if (++n === SEARCHED_KEYS_MAX) return;
      }
    }
  }
}

// Returns up to ROWS keys with the word. If the search has ended early, it goes on at the key `next`.
async function searchKeys(word, start) {
  const found = [];
  let n = 0;
  for await (const {key} of keysBelow("/", start)) {
    const isHit = hasWord(key, word) && !isHidden(key, "");
    if (++n === SEARCHED_KEYS_MAX || isHit && found.length === ROWS) return {found, next: key};
    if (isHit) found.push(key);
  }
  return {found};
}

function searchResult(word, start, {found, next}) {
  return [h("small", "Keys with this word", next && ". The search has not reached the last key."),
    card(found.map(key => h("div", h("code", link(keyText(key), address("keys", {key}))))), "None up to here."),
    h("p.bar", start && link("First page", address("keys", {prefix: word})),
      next && h("span.end", link("Search on", address("keys", {prefix: word, from: next}))))];
}

async function countKeys(prefix) {
  const countBelow = async top => (await Promise.all(readableParts(below(top)).map(part => read(part, {count_only: true}))))
    .reduce((sum, reply) => sum + reply.count, 0);
  let total = await countBelow(prefix) - (prefix ? 0 : await countBelow(OWN_KEYS));
  for (const layer of ["/_group/", "/_host/"].filter(layer => layer.startsWith(prefix) || prefix.startsWith(layer))) {
    for await (const {key} of keysBelow(prefix.length > layer.length ? prefix : layer)) total -= isHidden(key, prefix);
  }
  return total;
}

// A heading with a link to each directory above the key.
function pathHeading(path) {
  let prefix = "";
  const steps = path.length > LINE_BYTES_MAX ? [path] : path.match(/.[^/]*\/?/gs) ?? [];
  return h("h1", path ? [link("Keys", "#keys"), h("span.quiet", " › ")] : "Keys", steps.map(step => {
    prefix += step;
    return prefix === path ? keyText(step) : link(keyText(step), address("keys", {prefix}));
  }));
}

// The list begins at the key `start`. If no key begins with the prefix, a search for this word begins at the key `from`.
function listView({prefix = "", start = "", from = ""}) {
  const name = key => keyText(key.slice(prefix.lastIndexOf("/") + 1) || key);
  const row = ({key, directory, mod_revision}) => h("div.bar", directory
    ? h("code", h("b", link(name(directory), address("keys", {prefix: directory}))))
    : [h("code", link(name(key), address("keys", {key}))), h("small.end", `revision ${mod_revision}`)]);
  const list = new Panel(below(prefix), async () => {
    const entries = await listKeys(prefix, start);
    const search = entries.length || !prefix ? {found: []} : await searchKeys(prefix, from);
    if (search.found.length || search.next || from) return searchResult(prefix, from, search);
    return valuesNote(prefix) || [h("small", count(await countKeys(prefix), "key"), !may("read", below(prefix)) && " that you may read"),
      card(entries.slice(0, ROWS).map(row), "Nothing here."),
      h("p.bar", start && link("First page", address("keys", {prefix})),
        !prefix && may("read", below(OWN_KEYS)) && h("small", link("Decree's own keys", address("keys", {prefix: OWN_KEYS}))),
        entries[ROWS] && h("span.end", link("Next page", address("keys", {prefix, start: entries[ROWS].key}))))];
  });
  const create = () => openEditor("New key", "Save", {key: prefix, value: "", isNew: true});
  return [h("div.stack", pathHeading(prefix),
    prefixForm("keys", prefix, rights.write.length && button("New key", create))), list.element];
}

function download({key, value}) {
  const url = URL.createObjectURL(new Blob([toArray(value)], {type: "application/octet-stream"}));
  set(link("", url), {download: quoteKey(key.split("/").at(-1)) || "value"}).click();
  URL.revokeObjectURL(url);
}

function keyView({key}) {
  if (!may("read", only(key))) return [pathHeading(key), card([h("p", "You may not read this key."), keysRemedy()])];
  const value = new Panel(only(key), async () => {
    const base = await readKey(key);
    if (!base) return card([], "This key does not exist.");
    await readMarks();
    const isMasked = hasSecret(base);
    const edit = isMasked
      ? button("Replace", () => openEditor("Replace the secret", "Save", {key, base, value: "", isReplacement: true}))
      : button("Edit", () => openEditor("Edit the value", "Save", {key, base, value: base.value}));
    return card([
      h("div.bar",
        h("small.grow", !isMasked && `${size(base.value.length)} · `, `revision ${base.mod_revision}`,
          base.lease && ` · ends with lease ${BigInt(base.lease).toString(16)}`),
        !isMasked && button("Download", () => download(base)),
        mayEdit(key) && [button("Delete", () => openEditor("Delete the key", "Delete", {key, base})), edit]),
      isMasked ? mask() : h("pre.scroll", clip(base.value, shownBytesMax(base.value)) || h("i.quiet", "empty"))]);
  });
  return [pathHeading(key), value.element, readersPanel(key), changesPanel("History", only(key), 10)];
}
