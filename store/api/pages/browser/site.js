// ---- the site: cli/site/versions.h and outcomes.h have its keys, plan_keys.h those of a running apply ----

const VERSIONS = SITE + "versions/", PLAN_OPEN = "_decree/plan/open", PLAN_ANSWERS = "_decree/plan/answers/";
const OUTCOME_TONES = {arrived: "good", refused: "bad", held: "bad", partial: "warn", timeout: "warn", interrupted: "warn"};
const CANARY_STATES = {claimed: ["warn", "takes it"], passed: ["good", "passed"], refused: ["bad", "refused"]};

// The hosts that have claimed their turns in a running apply, or nothing.
async function canaryCard() {
  const plan = may("read", only(PLAN_OPEN)) && await readKey(PLAN_OPEN), question = recordOf(plan?.value);
  if (!integerOf(question.version)) return null;
  const answers = may("read", below(PLAN_ANSWERS)) ? (await readAll(below(PLAN_ANSWERS))).kvs : [];
  const turns = answers.map(kv => ({...recordOf(kv.value), host: kv.key.slice(PLAN_ANSWERS.length)}))
    .filter(a => String(a.plan) === String(plan.create_revision) && Object.hasOwn(CANARY_STATES, a.result));
  const chips = turns.slice(0, ROWS).map(a => chip(a.host, ...CANARY_STATES[a.result]));
  return h("div.card.canaries", h("div.host", h("b", `Version ${integerOf(question.version)}`),
    h("span.state.warn", "under test"), h("div.stack", h("p", "It is written only if its hosts pass."), h("div.bar", chips))));
}

const canaryPanel = () => new Panel(below("_decree/plan/"), canaryCard).element;

// The newest first. An apply that has written nothing stands above the version that stayed.
async function readVersions() {
  const list = async name => (await readAll(below(VERSIONS + name))).kvs;
  const [log, outcomes, unwritten] = await Promise.all(["log/", "outcomes/", "unwritten/"].map(list));
  const outcomeOf = kv => outcomes.find(o => o.key.slice(-10) === kv.key.slice(-10))?.value ?? "unknown";
  return [...log.map(kv => ({...recordOf(kv.value), outcome: outcomeOf(kv), isWritten: true, at: Number(kv.create_revision)})),
    ...unwritten.map(kv => ({...recordOf(kv.value), isWritten: false, at: Number(kv.create_revision)}))].sort((a, b) => b.at - a.at);
}

function versionRow(v, isCurrent) {
  const outcome = clip(textOf(v.outcome)), changes = textsOf(v.changes);
  const tone = Object.hasOwn(OUTCOME_TONES, outcome) ? OUTCOME_TONES[outcome] : "quiet";
  return h("div.host.version",
    h("div", h(v.isWritten ? "b" : "span.quiet", v.isWritten ? `Version ${integerOf(v.version)}` : "Not written"), isCurrent && h("small", " current")),
    h(`span.state.${tone}`, outcome),
    h("div.stack",
      textOf(v.message) && h("p", clip(textOf(v.message))),
      h("small", clip(textOf(v.author)), integerOf(v.time_ms) && ` · ${time(v.time_ms)}`),
      changes.length && h("pre.scroll", changes.slice(0, ROWS).map(line => clip(line)).join("\n"))));
}

function siteView() {
  if (!may("read", below(VERSIONS))) return [notAllowed("Site", "the versions of the site")];
  return [h("h1", "Site"), canaryPanel(), new Panel(below("_decree/"), async () => {
    const isRunning = Boolean(await canaryCard());
    const versions = (await readVersions()).filter((v, i) => !(isRunning && i === 0 && v.outcome === "interrupted"));
    const current = versions.find(v => v.isWritten);
    return card(versions.map(v => versionRow(v, v === current)), ["There is no site yet. Begin with: ", h("code", "decree apply DIRECTORY")]);
  }).element];
}
