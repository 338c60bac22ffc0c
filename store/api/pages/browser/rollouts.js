// ---- rollouts, as in cli/fleet/rollouts.c. Hosts write these records too ----

const ROLLOUTS = "_decree/rollouts", TURNS = "_decree/turns";

const mayReadRollouts = () => may("read", below(ROLLOUTS + "/"));

function parseRollout(kv) {
  const r = recordOf(kv.value);
  const [service, state, host, reason] = [r.service, r.state, r.host, r.reason].map(field => clip(textOf(field)));
  const [knownUpTo, newestKey, base] = [r.change?.[0], r.change?.[1], r.base?.[0]].map(integerOf);
  // A host may know later revisions than its newest key's. Only a deletion leaves no revision of its own.
  return {kv, group: kv.key.slice(ROLLOUTS.length), service, state, host, reason, knownUpTo, base,
    revision: newestKey > base ? newestKey : knownUpTo, keys: clip(textOf((r.hold ?? r.trial)?.names))};
}

// The rollouts under way. Each has "parts": its service on each of its hosts.
async function readRollouts(hosts) {
  if (!mayReadRollouts()) return [];
  const services = hosts.flatMap(host => host.services);
  const records = (await read(below(ROLLOUTS + "/"), {limit: SCOPES_MAX})).kvs.map(parseRollout);
  const byGroup = new Map(records.map(r => [r.group, r]));
  for (const s of services) { // a shrunk change has no record
    if (s.condition === "shrunk" && s.host.state !== "silent" && s.group.startsWith("/")) {
      byGroup.set(s.group, {isShrunk: true, group: s.group, service: s.name, state: "held",
        host: keyText(s.host.name), reason: s.error, revision: s.known, knownUpTo: s.known, base: s.rendered});
    }
  }
  return [...byGroup.values()].flatMap(r => {
    const named = services.filter(s => s.name === r.service);
    const parts = named.filter(s => s.group ? s.group === r.group : r.group.startsWith(s.scopes[0]));
    const inState = (...states) => parts.filter(s => s.host.state !== "silent" && states.includes(s.condition)).length;
    const behind = inState("queued", "held");
    if (!parts.length && named.some(s => s.group)) return []; // all hosts have moved to other keys
    return behind || inState("reloading") || ["trying", "held", "aborted"].includes(r.state)
      ? [{...r, parts, behind}] : [];
  });
}

// ---- orders ----

// An order changes only these three fields (rollout_entry_order).
// JavaScript would round the digests in a record, so long numbers travel as {"$": digits}.
function recordWith(kv, keep, state) {
  const old = recordOf(kv.value.replace(/"(?:[^"\\]|\\.)*"|-?\d{16,}/g, t => t[0] === '"' ? t : `{"$":"${t}"}`));
  const record = Object.assign({keep}, old, {keep, state, retry: false}); // "keep" must come first
  return utf8(JSON.stringify(record).replace(/\{"\$":"(-?\d+)"\}/g, "$1"));
}

const orderTxn = ({kv, group}, keep, state) => ({
  compare: [isUnchanged(kv.key, kv)],
  success: [writeOf(kv.key, recordWith(kv, keep, state)),
    ...["slots", "queue"].map(list => ({request_delete_range: packRange(below(`${TURNS}${group}/${list}/`))}))]});

const resumeOf = r => ({
  txn: r.isShrunk ? {success: [writeOf(`${TURNS}${r.group}/consent`, "")]} : orderTxn(r, 0, "resumed"),
  body: [h("p", r.isShrunk ? "The hosts take the shorter files." : `The other hosts take revision ${r.revision} now.`),
    r.reason && h("pre.note.bad", `${r.host} has refused it: ${r.reason}`)]});

const abortOf = r => ({
  txn: orderTxn(r, r.base, "aborted"),
  body: h("p", `No further host takes revision ${r.revision}, or any change made up to now. The keys stay as they ` +
    "are, and the next change starts a rollout with all of them. So revert first.")});

// Shows what a txn does, and sends it after a confirmation. prepare() gives {txn, body}, or throws.
let question = null;

async function ask(title, verb, prepare) {
  const asked = question = {};
  say($("question-title"), title);
  say($("question-error"), "");
  draw($("question-body"));
  set($("question-confirm"), {textContent: verb, disabled: true});
  $("question").showModal();
  set(asked, await Promise.resolve().then(prepare).catch(error => ({problem: error.message})));
  if (question !== asked) return;
  draw($("question-body"), asked.body);
  say($("question-error"), asked.problem ?? "");
  $("question-confirm").disabled = !asked.txn;
}

$("question-form").onsubmit = async event => {
  const asked = question;
  event.preventDefault();
  $("question-confirm").disabled = true;
  const problem = await call("v3/kv/txn", asked.txn).then(
    reply => reply.succeeded ? "" : "Not written: the rollout or its keys have changed. Cancel, and look again.",
    writeProblem);
  if (question !== asked) return;
  $("question-confirm").disabled = false;
  say($("question-error"), problem);
  if (!problem) $("question").close();
};

$("question-cancel").onclick = () => $("question").close();

// ---- showing ----

// The role _read sees that hosts wait or refuse, but not the rollout behind it.
function hiddenRolloutsNote(hosts) {
  const isAffected = s => !s.host.hasFailedVersion && (s.state === "refused" || ["queued", "held"].includes(s.condition));
  if (mayReadRollouts() || !hosts.some(host => host.state !== "silent" && host.services.some(isAffected))) return "";
  return h("p.note.warn", "Hosts wait for a change, or refuse it. You may not read the rollouts of puts: that needs a role that reads ",
    h("code", ROLLOUTS + "/"), ". Root sees their keys with ", h("code", "decree rollout"), ".");
}

function partChip({host, state, condition}) {
  if (host.state === "silent") return chip(host.name, "warn", "silent");
  return chip(host.name, TONES[state], state === "ok" ? "done" : condition === "ok" ? "behind" : condition);
}

function rolloutRow(r) {
  const {service, state, host, reason, behind, parts, puts} = r, revision = puts[0]?.order ?? r.revision;
  // The title holds the record's revision, since draw() keeps equal buttons with their old record.
  const action = (verb, prepare) => set(button(verb, () => ask(`${verb} the rollout of ${service}?`, verb, () => prepare({...r, revision}))),
    {value: verb + r.group, title: `${keyText(r.group)}, as of revision ${r.kv?.mod_revision ?? revision}`});
  const maySteer = mayEdit(ROLLOUTS + r.group) && may("write", below(`${TURNS}${r.group}/`));
  const mayRevert = parts.some(s => s.scopes.some(scope => may("write", belowScope(scope))) ||
    s.from && may("write", only(SITE_HEAD)));
  return h("div.host.rollout", h("b", service), h(`span.state.${state === "held" ? "bad" : "warn"}`, state), h("div.stack",
    h("p", `Revision ${revision}, ${reason ? "refused by" : "first on"} ${host}. Waiting: ${count(behind, "host")}.`),
    puts.length ? putLines(puts) : r.keys && h("code", r.keys),
    parts.length && h("div.bar", firstOf(parts, CHIPS_MAX, partChip)),
    reason && h("pre.note.scroll.bad", reason),
    (maySteer || mayRevert) && h("div.bar",
      mayRevert && action("Revert", revertOf),
      maySteer && ["held", "aborted"].includes(state) && action("Resume", resumeOf),
      maySteer && state !== "aborted" && !r.isShrunk && action("Abort", abortOf))));
}
