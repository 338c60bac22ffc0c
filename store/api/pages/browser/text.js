"use strict";
// The address behind # names a view. A view consists of panels. A panel reads its data, draws it,
// and does so again when a watch reports a change. A pulse asks for members, leader and login.
//
// Keys and values are "bytes": strings with a character for each byte, so they sort as in the store.
// They reach the document only as text nodes, through h().

const PULSE_MS = 2000;
const PULSE_TIMEOUT_MS = 5000;
const CALL_TIMEOUT_MS = 15000;       // longer than the store's own timeout, which names a cause
const PAUSE_MS = 500;                // between two reads of a panel, however busy the store is
const ROWS = 50;                     // of a list, before "more"
const CHIPS_MAX = 200;               // hosts of a rollout or a group, the worst first
const CHANGES_MAX = 1000;            // each change reads the list again
const SEARCHED_KEYS_MAX = 50000;     // a search reads the names of the keys
const SCOPES_MAX = 1000;             // of all services: each costs the store a walk through its keys
const SCOPE_BYTES_MAX = 256;         // a txn with longer keys would be too large
const TXN_OPERATIONS = 100;          // below the protocol's limit of 128
const VALUE_BYTES_MAX = 1532 * 1024; // the store's limit for a request, less room for the key
const TEXT_BYTES_MAX = 128 * 1024;   // to show or edit: browsers lay out longer texts slowly
const BINARY_BYTES_MAX = 4096;       // the same for binary values
const LINE_BYTES_MAX = 1000;
const DIFF_LINES_MAX = 300;
const DIFF_CELLS_MAX = 4e6;          // old lines times new lines; beyond it, all lines count as changed

// ---- bytes and text ----

const unpack = base64 => atob(base64 ?? "");
const toArray = bytes => { // Uint8Array.from is too slow for the records of a fleet
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  return array;
};
const fromArray = array => Array.from(array, n => String.fromCharCode(n)).join("");
const utf8 = text => /[^\0-\x7f]/.test(text) ? fromArray(new TextEncoder().encode(text)) : text;
const hex = bytes => bytes.replace(/./gs, c => "\\x" + c.charCodeAt(0).toString(16).padStart(2, "0"));

const isBinary = bytes => bytes.includes("\0");
const shownBytesMax = bytes => isBinary(bytes) ? BINARY_BYTES_MAX : TEXT_BYTES_MAX;

const NOT_ASCII = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^\t\n -~]/g;
const JOINER_OF_EMOJI = /(?<=[\p{Extended_Pictographic}\p{Emoji_Modifier}]\ufe0f?)\\xe2\\x80\\x8d(?=\p{Extended_Pictographic})/gu;
const decoder = new TextDecoder("utf-8", {ignoreBOM: true});

// Decodes UTF-8. Other bytes, and characters which hide or reorder text, become \xNN.
function readable(bytes) {
  if (isBinary(bytes)) return bytes.replace(/[^ -~]+/g, hex);
  return bytes.replace(NOT_ASCII, sequence => {
    const character = decoder.decode(toArray(sequence));
    return /[\p{C}\p{Zl}\p{Zp}\ufffd]/u.test(character) ? hex(sequence) : character;
  }).replace(JOINER_OF_EMOJI, "\u200d");
}

// unquote(quote(bytes)) gives the same bytes.
const quote = bytes => readable(bytes.replaceAll("\\", "\\\\"));
const quoteKey = bytes => quote(bytes).replace(/[\t\n]/g, hex);
const unquote = text => utf8(text).replace(/\\\\|\\x([0-9a-fA-F]{2})/g,
  (_, digits) => digits ? String.fromCharCode(parseInt(digits, 16)) : "\\");

const number = n => Number(n).toLocaleString("en");
const count = (n, noun, plural = noun + "s") => `${number(n)} ${n === 1 ? noun : plural}`;

function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return power ? `${+(bytes / 1024 ** power).toFixed(1)} ${" KMGT"[power]}iB` : count(bytes, "byte");
}

const isInsideCharacter = (bytes, at) => (bytes.charCodeAt(at) & 0xc0) === 0x80;
// A character of UTF-8 has up to four bytes.
const startOfCharacter = (bytes, at) => [0, 1, 2, 3].map(n => at - n).find(i => i >= 0 && !isInsideCharacter(bytes, i)) ?? at;

function clip(bytes, max = LINE_BYTES_MAX, show = readable) {
  const end = startOfCharacter(bytes, max);
  return show(bytes.slice(0, end)) + (bytes.length > end ? ` … ${size(bytes.length - end)} more` : "");
}

// A search ignores case, and the blanks around its word.
const hasWord = (bytes, word) => readable(bytes).toLowerCase().includes(readable(word).trim().toLowerCase());
// "ann (root@laptop)": the name that the store has authenticated, and the account on the machine.
const personOf = (user, author) => user ? `${user} (${author})` : author;
const keyText = key => clip(key, LINE_BYTES_MAX, quoteKey);
const time = ms => new Date(ms).toLocaleString(undefined, {dateStyle: "medium", timeStyle: "medium"});

// Hosts write records of JSON, and may write anything. These functions give each field its type.
const textOf = field => typeof field === "string" ? utf8(field) : "";
const integerOf = field => Number.isSafeInteger(field) ? field : 0;
const listOf = field => Array.isArray(field) ? field : [];
const textsOf = field => listOf(field).map(textOf).filter(Boolean);

function recordOf(bytes) {
  try {
    return JSON.parse(decoder.decode(toArray(bytes))) ?? {};
  } catch {
    return {};
  }
}

// ---- elements ----

const $ = id => document.getElementById(id);

// h("p.quiet", "text", [more]) makes an element. It leaves out children which are false or empty.
function h(name, ...children) {
  const [tag, ...classes] = name.split(".");
  const element = document.createElement(tag);
  element.classList.add(...classes);
  element.append(...children.flat(Infinity).filter(Boolean));
  return element;
}

const set = Object.assign;
const button = (label, onclick) => set(h("button", label), {type: "button", onclick});
const link = (label, href) => set(h("a", label), {href});
const card = (rows, ifEmpty) => h("div.card", rows.length ? rows : h("p.quiet", ifEmpty));
const hostLink = name => link(keyText(name), address("host", {name}));
const chip = (host, tone, state) => h(`span.chip.${tone}`, hostLink(host), " ", h("span.state", state));
const notAllowed = (title, what) => h("section.stack", h("h2", title), card([],
  [`You may not read ${what}. That needs the role _read: `, h("code", `decree user grant-role ${shellWord(unpack(cluster.overview.user))} _read`)]));

function keysRemedy() {
  const user = shellWord(unpack(cluster.overview.user));
  return h("div.stack", h("p", "The role _read has no values. Root can let you read the keys below a prefix, with all secrets there:"),
    h("pre.note", `decree role add ROLE\ndecree role grant-permission ROLE read --prefix PREFIX\ndecree user grant-role ${user} ROLE`));
}

// The first `max` items of a list as elements, and the number of the rest.
const firstOf = (items, max, show) => [...items.slice(0, max).map(show),
  ...items.length > max ? [h("p.quiet", `and ${number(items.length - max)} more`)] : []];

// A screen reader repeats an alert at each assignment.
function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

// Replaces the content unless it is equal, and keeps the keyboard's focus on the same control.
function draw(parent, ...children) {
  const fresh = h("div.stack", children);
  if (fresh.isEqualNode(parent.firstChild)) return;
  const name = control => control.value || control.href || control.textContent;
  const focused = parent.contains(document.activeElement) && name(document.activeElement);
  parent.replaceChildren(fresh);
  [...fresh.querySelectorAll("a, button")].find(c => name(c) === focused)?.focus({preventScroll: true});
}

// address("keys", {prefix: "/a/"}) is "#keys?prefix=/a/".
function address(view, parameters) {
  const query = new URLSearchParams(Object.entries(parameters).map(([name, v]) => [name, quoteKey(v)]));
  return `#${view}?${query}`.replaceAll("%2F", "/");
}
