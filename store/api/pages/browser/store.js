// ---- ranges of keys, and the user's rights ----

const SITE = "_decree/site/", SITE_HISTORY = SITE + "history/";
const PLAN_SECRETS = "_decree/plan/secret/", ETCD_SECRETS = "_proposed/";
const OWN_KEYS = "_decree/";
// Decree's own keys show only to those who ask for them.
const isHidden = (key, prefix) => key !== prefix && !prefix.startsWith("_") && (key.startsWith(OWN_KEYS) || /^\/_(host|group)\/[^/]+\/\.(notice$|site\/)/.test(key));
const END = "\u0100"; // sorts behind all bytes
const only = key => ({from: key, to: key + "\0"});
const packRange = range => ({key: btoa(range.from), range_end: btoa(range.to === END ? "\0" : range.to)});

function below(prefix) {
  let n = prefix.length;
  while (prefix[n - 1] === "\xff") n--;
  const to = n ? prefix.slice(0, n - 1) + String.fromCharCode(prefix.charCodeAt(n - 1) + 1) : END;
  return {from: prefix || "\0", to};
}

// The scope /app covers /app and the keys below it, but not /apple.
const belowScope = scope => below(scope.endsWith("/") ? scope : scope + "/");
const covers = (scope, key) => key === scope || key.startsWith(belowScope(scope).from);

// The ranges of all permissions with this right: in order, and joined where they touch.
function rangesWith(right, permissions) {
  if (!permissions) return [below("")];
  const ranges = permissions.filter(p => p[right]).map(p => {
    const from = unpack(p.key) || "\0", to = unpack(p.range_end);
    return to ? {from, to: to === "\0" ? END : to} : only(from);
  });
  const joined = [];
  for (const range of ranges.sort((a, b) => a.from < b.from ? -1 : 1)) {
    const last = joined.at(-1);
    if (!last || last.to < range.from) joined.push(range);
    else if (last.to < range.to) last.to = range.to;
  }
  if (joined.some(r => r.from <= "/" && "0" <= r.to)) return joined;
  // These keys need the right for all values, or the role of a deployer (store/auth/site_rights.h).
  const isDeployer = permissions.some(p => p.write && unpack(p.key) === SITE);
  const gaps = [PLAN_SECRETS, ...isDeployer ? [] : [SITE + "groups/", SITE + "versions/"]].map(below);
  return gaps.reduce((rest, gap) => rest.flatMap(r => r.from < gap.to && gap.from < r.to
    ? [{from: r.from, to: gap.from}, {from: gap.to, to: r.to}].filter(part => part.from < part.to) : [r]), joined);
}

// The store checks each call. The page knows the rights only to avoid refusals.
let rights = {read: [], write: []};
const may = (right, range) => rights[right].some(r => r.from <= range.from && range.to <= r.to);
const mayEdit = key => !key.startsWith(SITE) && may("read", only(key)) && may("write", only(key));
const readableParts = ({from, to}) => rights.read
  .map(r => ({from: r.from > from ? r.from : from, to: r.to < to ? r.to : to}))
  .filter(r => r.from < r.to);

// ---- calls ----

// With these codes the store has certainly written nothing.
const GRPC = {INVALID_ARGUMENT: 3, PERMISSION_DENIED: 7, OUT_OF_RANGE: 11, UNAUTHENTICATED: 16};
const HTTP_SERVER_ERROR = 500;
const PAGE_KEYS = 500;
let revision = 0; // of the last reply

// Throws an Error, with gRPC's code if the store has answered. With isFinal, no further try can work.
async function call(path, request, timeoutMs = CALL_TIMEOUT_MS, token = sessionStorage.token) {
  const headers = {"Content-Type": "application/json"};
  if (token) headers.Authorization = token;
  let response, text;
  try {
    response = await fetch(path, {method: request ? "POST" : "GET", headers,
      body: JSON.stringify(request), signal: AbortSignal.timeout(timeoutMs)});
    text = await response.text();
  } catch {
    throw new Error(`${location.host} does not answer.`);
  }
  if (!text.startsWith("{")) throw new Error(text.slice(0, LINE_BYTES_MAX) || `HTTP ${response.status}.`);
  const reply = JSON.parse(text);
  if (!response.ok && reply.code === undefined) { // from `decree page` itself
    throw set(new Error(reply.message), {isFinal: response.status < HTTP_SERVER_ERROR});
  }
  if (!response.ok) {
    throw set(new Error(`The store says: ${reply.message.replace("etcdserver: ", "")}.`), {code: reply.code});
  }
  revision = Number(reply.header?.revision ?? revision);
  return reply;
}

// Reads are serializable: an operator needs the page most when there is no leader.
async function read(range, options) {
  const reply = await call("v3/kv/range", {...packRange(range), serializable: true, ...options});
  const kvs = (reply.kvs ?? []).map(kv => ({...kv, key: unpack(kv.key), value: unpack(kv.value)}));
  return {kvs, more: reply.more, count: Number(reply.count ?? 0)};
}

// In pages, since a single reply with all hosts of a large fleet takes longer than a call may.
async function* pagesOf({from, to}, options) {
  for (let more = true; more;) {
    const page = await read({from, to}, {limit: PAGE_KEYS, ...options});
    more = page.more;
    from = page.kvs.at(-1)?.key + "\0";
    if (page.kvs.length) yield page.kvs;
  }
}

async function readAll(range, options) {
  const kvs = [];
  for await (const page of pagesOf(range, options)) kvs.push(...page);
  return {kvs};
}

const readKey = async (key, options) => (await read(only(key), options)).kvs[0];

const isUnchanged = (key, kv) => ({key: btoa(key), target: "MOD", result: "EQUAL", mod_revision: kv?.mod_revision ?? 0});
// Deletes the key without a value.
const writeOf = (key, value, lease) => value === undefined ? {request_delete_range: {key: btoa(key)}}
  : {request_put: {key: btoa(key), value: btoa(value), lease}};
const writeProblem = error => error.message + (Object.values(GRPC).includes(error.code) ? " Nothing was written."
  : " The change may have been written or not. It is safe to try again.");

// ---- panels and their watches ----

const panels = [];
let socket = null;
let lastWatchId = 0;
const isLive = () => socket?.readyState === WebSocket.OPEN;

// A watch only says "read again", and ends at its first event. So a busy store cannot flood the
// browser, and the page has no copy of the keys which could go wrong.
class Panel {
  element = h("section", h("p.quiet", "Loading…"));
  state = "idle"; // or "reading", or "overtaken" by a change while reading, or "failed"
  watchIds = [];
  dueMs = Infinity; // load() sets the time at which its content expires, even if no key changes

  // load(panel) returns the content. It depends on the keys in `range`.
  constructor(range, load) {
    set(this, {range, load});
    panels.push(this);
    this.refresh();
  }

  watch() {
    this.unwatch();
    for (const range of isLive() ? readableParts(this.range) : []) {
      this.watchIds.push(++lastWatchId);
      socket.send(JSON.stringify(
        {create_request: {...packRange(range), watch_id: lastWatchId, start_revision: revision + 1}}));
    }
  }

  unwatch() {
    for (const id of this.watchIds.splice(0)) {
      if (isLive()) socket.send(JSON.stringify({cancel_request: {watch_id: id}}));
    }
  }

  async refresh() {
    if (this.state === "reading" || this.state === "overtaken") {
      this.state = "overtaken";
      return;
    }
    try {
      do {
        const began = performance.now();
        set(this, {state: "reading", dueMs: Infinity});
        this.watch(); // before the read, so no change falls between them
        draw(this.element, await this.load(this));
        await new Promise(done => setTimeout(done, PAUSE_MS + performance.now() - began));
      } while (this.state === "overtaken" && panels.includes(this));
      this.state = "idle";
    } catch (error) {
      this.state = "failed"; // the next pulse tries again
      this.unwatch();
      this.element.querySelector(":scope > p")?.remove();
      this.element.prepend(h("p.note.bad.failure", error.message));
    }
  }
}

function connect() {
  const url = new URL("v3/watch", location.href.replace(/^http/, "ws"));
  socket = new WebSocket(url, sessionStorage.token ? ["Bearer", sessionStorage.token] : []);
  socket.onopen = () => {
    drawLink();
    panels.forEach(panel => panel.refresh());
  };
  socket.onmessage = message => {
    const {result} = JSON.parse(message.data);
    if (!result || result.created && result.canceled) return disconnect(); // a watch was refused
    const panel = panels.find(p => p.watchIds.includes(Number(result.watch_id)));
    if (panel && (result.events || result.canceled)) {
      revision = Number(result.header.revision ?? revision);
      panel.unwatch();
      panel.refresh();
    }
  };
  socket.onclose = disconnect;
}

function disconnect() {
  if (socket) set(socket, {onclose: null, onmessage: null}).close();
  socket = null;
  panels.forEach(panel => panel.unwatch());
  drawLink();
}
