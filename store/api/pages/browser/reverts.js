// ---- the revert of a rollout ----
// After a put, the keys get their earlier values. Hosts name the keys and the revision, so the user sees each
// key before it is written. Only `decree rollback` can take a version back, since it tests the hosts.

const SITE_HEAD = VERSIONS + "head";
const REVERT_KEYS_MAX = 5000; // in a scope: the page reads them twice, with their values

const isValue = key => key.startsWith("/") && !/^\/\.(notice$|site\/)/.test(settingOf(key));
const readIfAllowed = (key, options) => may("read", only(key)) ? readKey(key, options) : undefined;

// The scopes of the service, also among the values of its groups.
async function scopesOf(parts) {
  const memberships = may("read", below(SITE_HOSTS)) ? await readMemberships() : new Map();
  const scopes = new Set(parts.flatMap(s => {
    const groups = s.from ? memberships.get(s.host.name) ?? [s.from] : [];
    return s.scopes.filter(scope => scope.startsWith("/") && !s.unshared.includes(scope))
      .flatMap(scope => [scope, ...groups.map(group => `/_group/${group}${settingOf(scope)}`)]);
  }));
  if (scopes.size > SCOPES_MAX) throw new Error("This service has too many keys for the page. Use decree revert.");
  return [...scopes];
}

async function readValues(scopes, atRevision) {
  const kvs = [];
  for (const range of scopes.flatMap(scope => [only(scope), belowScope(scope)]).flatMap(readableParts)) {
    const reply = await read(range, {revision: atRevision, limit: REVERT_KEYS_MAX});
    if (reply.more) throw new Error("This service has too many keys for the page. Use decree revert.");
    kvs.push(...reply.kvs);
  }
  return new Map(kvs.map(kv => [kv.key, kv]));
}

// Returns [{key, now, value}]. Live and leased keys stay: a revert would bring dead backends back.
async function changesSince(parts, scopes, since, until = 0) {
  const then = await readValues(scopes, since), now = await readValues(scopes, until);
  const unshared = [...new Set(parts.flatMap(s => s.unshared))];
  return [...new Set([...then.keys(), ...now.keys()])].sort()
    .filter(key => isValue(key) && then.get(key)?.value !== now.get(key)?.value && !then.get(key)?.lease &&
      !now.get(key)?.lease && !unshared.some(scope => covers(scope, key) || covers(scope, settingOf(key))))
    .map(key => ({key, now: now.get(key), value: then.get(key)?.value}));
}

const revertRow = ({key, now, value}) => h("div",
  h("p", h("code", keyText(key)), value === undefined && h("small", " is deleted")), keyDifference(key, now?.value, value));

async function keysRevertOf(changes, since) {
  if (changes.length > TXN_OPERATIONS) {
    throw new Error(`${count(changes.length, "key")} have changed. Use decree revert --prefix with --rev ${since}.`);
  }
  await readMarks();
  return {txn: {compare: changes.map(c => isUnchanged(c.key, c.now)), success: changes.map(c => writeOf(c.key, c.value))},
    body: [h("p", `These keys go back to revision ${since}. A host has named keys and revision, so check them.`),
      changes.map(revertRow)]};
}

// Takes the newest cause back: the puts since the last apply, else that apply, else the puts before it.
async function revertOf({parts, base}) {
  const scopes = await scopesOf(parts);
  const revisionOf = async key => Number((await readIfAllowed(key, {keys_only: true}))?.mod_revision ?? 0);
  const applied = await revisionOf(SITE_HEAD);
  if (applied > base) {
    const later = await changesSince(parts, scopes, applied);
    if (later.length) return keysRevertOf(later, applied);
    const groups = [...new Set(parts.map(s => s.from).filter(Boolean))];
    const redefinedAt = await Promise.all(groups.map(group => revisionOf(`${SITE_GROUPS}${group}/current`)));
    if (redefinedAt.includes(applied) || (await changesSince(parts, scopes, applied - 1, applied)).length) {
      return {body: h("div.stack", h("p", "A version of the site has made this change. To take it back, run:"), revertCommand(""))};
    }
  }
  const changes = base > 0 ? await changesSince(parts, scopes, base) : [];
  if (changes.length) return keysRevertOf(changes, base);
  throw new Error("No key that you may read has an earlier value. " + (parts.some(s => s.from)
    ? "For services and templates, see decree site log, and run: decree rollback"
    : "If the templates have changed, put the previous templates back on the hosts."));
}
