// ---- views ----

const OVERVIEW_HOSTS = 6;

// A failed apply is over. So if a host has got into trouble since, the hosts come first.
function hostsLead(hosts, {running, failed}) {
  if (running || !failed) return false;
  return hosts.some(host => host.state !== "silent" && host.services.some(s => TONES[s.state] === "bad" && s.since > failed.timeMs));
}

function overviewView() {
  const summary = summaryPanel();
  const hostsSection = hostsPanel(OVERVIEW_HOSTS, "", (hosts, site) => {
    const [first, second] = hostsLead(hosts, site) ? [hostsSection, summary] : [summary, hostsSection];
    if (first.nextSibling !== second) first.after(second);
  });
  return [summary, hostsSection, jobsPanel(), membersSection];
}

// By the name behind #: [its tab, the function that makes it].
const VIEWS = {overview: ["overview", overviewView], site: ["site", siteView], version: ["site", versionView],
  hosts: ["hosts", hostsView], host: ["hosts", hostView], groups: ["groups", groupsView],
  catalog: ["catalog", catalogView], changes: ["changes", changesView],
  keys: ["keys", parameters => parameters.key ? keyView(parameters) : listView(parameters)]};

function showView() {
  const [name, query] = location.hash.slice(1).split("?");
  const parameters = Object.fromEntries([...new URLSearchParams(query)].map(([k, v]) => [k, unquote(v)]));
  const [currentTab, view] = VIEWS[Object.hasOwn(VIEWS, name) ? name : "overview"];
  panels.splice(0).forEach(panel => panel.unwatch());
  for (const tab of $("nav").children) tab.ariaCurrent = String(tab.hash === "#" + currentTab);
  $("view").replaceChildren(...cluster ? view(parameters) : []);
}

window.onhashchange = () => {
  showView();
  $("view").focus({preventScroll: true});
};

document.onkeydown = event => {
  if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && $("editor").open) {
    event.preventDefault();
    $("editor-save").click();
  } else if (event.key === "/" && $("search") && !event.target.matches("input, textarea")) {
    event.preventDefault();
    $("search").select();
    $("search").focus();
  }
};

// ---- the pulse, and the login ----

let failure = null; // the error of the last pulse
let identity;       // the user and the rights for which the view was made

// Returns [tone, text, explanation]: how far the user can trust the page.
function linkState() {
  if (failure) {
    const sentences = [failure.message, cluster && `You see the state of ${time(cluster.at)}.`, !failure.isFinal && "Trying again."];
    return ["bad", failure.isFinal ? "no login" : "offline", sentences.filter(Boolean).join(" ")];
  }
  if (!cluster) return ["", "", ""];
  if (!cluster.status.leader) {
    return ["bad", "no leader", "This member has no leader. Its data may be old, and it cannot take changes."];
  }
  const notes = [...cluster.status.errors ?? []];
  if (cluster.status.isLearner) notes.push("This member is a learner and answers few calls. Open another member.");
  if (cluster.overview.more_rights) notes.push("You have more permissions than this page can show.");
  const lost = cluster.members.filter(m => m.name && !cluster.overview.vitals[m.ID]?.linked).map(m => m.name);
  if (lost.length) notes.push(`Unreachable: the member ${lost.join(", ")}.`);
  if (cluster.overview.read_only) return [lost.length ? "warn" : "good", "read-only", notes.join(" · ")];
  return [...isLive() ? [lost.length ? "warn" : "good", "live"] : ["warn", "polling"], notes.join(" · ")];
}

function drawLink() {
  const [tone, text, explanation] = linkState();
  $("link").className = tone && `state ${tone}`;
  say($("link"), text);
  say($("banner"), explanation);
  document.body.classList.toggle("stale", Boolean(failure));
}

// Starts anew when the user or the rights have changed.
function adopt(overview) {
  const now = JSON.stringify([overview.needs_login, overview.user, overview.rights]);
  if (now === identity) return;
  identity = now;
  rights = {read: rangesWith("read", overview.rights), write: overview.read_only ? [] : rangesWith("write", overview.rights)};
  disconnect();
  set($("user"), {textContent: readable(unpack(overview.user)), hidden: !overview.user});
  $("logout").hidden = !overview.user || !sessionStorage.token || overview.read_only; // a certificate cannot log out
  $("nav").hidden = $("view").hidden = overview.needs_login;
  $("login").hidden = !overview.needs_login;
  $("login-ca").hidden = !overview.own_ca;
  $("login-plain").hidden = isSecureContext;
  showView();
  if (overview.needs_login) {
    say($("login-error"), sessionStorage.token ? "Your login has ended. Log in again." : "");
    sessionStorage.removeItem("token");
    $("editor").close();
    $("question").close();
    $("login-user").focus();
  }
}

const CLUSTER_NAME_KEY = OWN_KEYS + "cluster/name", CLUSTER_NAME_BYTES_MAX = 64;

async function drawName() {
  const reply = await call("v3/kv/range", {key: btoa(CLUSTER_NAME_KEY), serializable: true}, PULSE_TIMEOUT_MS);
  const name = readable(unpack(reply.kvs?.[0].value).slice(0, CLUSTER_NAME_BYTES_MAX));
  say($("name"), name ? `Decree · ${name}` : "Decree");
  document.title = `Decree · ${name || location.host}`;
}

async function readCluster(overview) {
  const status = await call("v3/maintenance/status", {}, PULSE_TIMEOUT_MS);
  const {members} = status.isLearner
    ? {members: Object.keys(overview.vitals).map(ID => ({ID, name: "", isLearner: ID === status.header.member_id}))}
    : await call("v3/cluster/member/list", {}, PULSE_TIMEOUT_MS);
  return {overview, status, members, at: Date.now()};
}

// Another tab may send its login while the request is under way. The reply to the old login then says nothing.
async function readOverview() {
  const token = sessionStorage.token, reply = call("overview", undefined, PULSE_TIMEOUT_MS);
  await Promise.allSettled([reply]);
  return token === sessionStorage.token ? reply : readOverview();
}

// A watch says nothing about members, and a dead connection is as quiet as an idle store.
async function pulse() {
  try {
    const overview = await readOverview();
    cluster = overview.needs_login ? null : await readCluster(overview);
    failure = null;
    adopt(overview);
    if (cluster) {
      drawMembers();
      drawName().catch(() => {}); // the next pulse tries again
      if (!socket && !overview.read_only) connect();
      panels.filter(panel => panel.state === "failed" || panel.dueMs <= Date.now() || !isLive()).forEach(panel => panel.refresh());
    }
  } catch (error) {
    failure = error;
    disconnect();
  }
  drawLink();
}

let wake; // ends the pause between two pulses

$("login-form").onsubmit = async event => {
  event.preventDefault();
  try {
    const request = {name: $("login-user").value, password: $("login-password").value};
    const {token} = await call("v3/auth/authenticate", request);
    sessionStorage.token = (await call("session", {}, CALL_TIMEOUT_MS, token)).token; // a logout can end this one
    event.target.reset();
    wake();
  } catch (error) {
    say($("login-error"), error.message);
  }
};

$("logout").onclick = async () => {
  await call("logout", {}).catch(() => {}); // an unused session ends by itself
  sessionStorage.removeItem("token");
  location.reload();
};

// A tab in the background costs the store nothing.
document.onvisibilitychange = () => document.hidden ? disconnect() : wake?.();

document.title = `Decree · ${location.host}`;

// The link of `decree page` has a token that works once. Without a login, the first pulse says so.
async function useLink() {
  const password = location.hash.match(/^#login=(\w+)$/)?.[1];
  if (!password) return;
  history.replaceState(null, "", location.pathname);
  await call("v3/auth/authenticate", {password}).then(({token}) => sessionStorage.setItem("token", token), () => {});
}

// Each tab has its own storage, so a new tab asks the other tabs of this page for their login.
const tabs = new BroadcastChannel("login");
tabs.onmessage = ({data: token}) => {
  if (!token) {
    if (sessionStorage.token) tabs.postMessage(sessionStorage.token);
  } else if (!sessionStorage.token) {
    sessionStorage.token = token;
    wake?.();
  }
};

(async () => {
  await useLink();
  if (!sessionStorage.token) tabs.postMessage("");
  for (;;) {
    if (!document.hidden) await pulse();
    await new Promise(done => setTimeout(wake = done, PULSE_MS));
  }
})();
