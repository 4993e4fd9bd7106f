// Keeps a page current, and gives it keys. All HTML comes from the controller; every page is right without this.
"use strict";

const RETRY_MS = 2000;
const COPIED_MS = 1500;
// The controller says something every two seconds.
const SILENCE_MS = 10000;
const byId = (id) => document.getElementById(id);

// Makes a node like another one, and leaves alone what is equal: focus, selection, scrolling and what was typed stay.
function morph(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node.nodeType !== Node.ELEMENT_NODE) {
    node.nodeValue = wanted.nodeValue;
    return;
  }
  for (const name of node.getAttributeNames()) {
    if (name !== "open" && !wanted.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  // A form that somebody is about to confirm, or a command that they are copying, must not change.
  if (node.open && node.matches(".action, .commands")) return;
  const kind = (child) => `${child.nodeName} ${child.id || child.dataset?.at}`;
  const known = new Map();
  for (const child of [...node.childNodes].reverse()) {
    if (!known.has(kind(child))) known.set(kind(child), []);
    known.get(kind(child)).push(child);
  }
  const pairs = [...wanted.childNodes].map((child) => [known.get(kind(child))?.pop(), child]);
  for (const gone of [...known.values()].flat()) gone.remove();
  let next = node.firstChild;
  for (const [old, child] of pairs) {
    if (old) morph(old, child);
    if (old && old === next) next = next.nextSibling;
    else node.insertBefore(old ?? child, next);
  }
}

let source, timer, paused = false, heard = new Date();

function say(text) {
  if (byId("connection").textContent !== text) byId("connection").textContent = text;
}

function close() {
  source?.close();
  clearTimeout(timer);
}

function lost(why) {
  close();
  say(`${why} This page was last updated at ${heard.toISOString().slice(11, 19)}. Trying again…`);
  timer = setTimeout(listen, RETRY_MS);
}

// A browser has six connections to a host: a page that nobody sees gives its own back.
function listen() {
  close();
  if (paused || document.hidden || !("live" in document.body.dataset)) return;
  let pieces = [];
  let wasHeard = false;
  const silent = () => lost("The controller isn't responding.");
  const alive = () => {
    wasHeard = true;
    heard = new Date();
    say("");
    clearTimeout(timer);
    timer = setTimeout(silent, SILENCE_MS);
  };
  timer = setTimeout(silent, SILENCE_MS);
  source = new EventSource(location.pathname + location.search);
  // Browsers drop connections whenever a network of the machine comes or goes, as Docker's do.
  source.onerror = () => wasHeard ? listen() : silent();
  source.addEventListener("beat", alive);
  source.addEventListener("full", () => lost("The controller has too many open pages."));
  // A text is a new piece of the page; [from, count] are pieces that it had.
  source.onmessage = (message) => {
    alive();
    const before = pieces;
    pieces = JSON.parse(message.data).flatMap((piece) => typeof piece === "string" ? piece : before.slice(piece[0], piece[0] + piece[1]));
    const template = document.createElement("template");
    template.innerHTML = pieces.join("");
    morph(byId("page"), template.content.firstChild);
    document.title = byId("page").dataset.title;
  };
}

function step(by) {
  const links = [...document.querySelectorAll("main a:not(nav a, details:not([open]) a)")];
  const at = links.indexOf(document.activeElement);
  links.at(at < 0 ? Math.min(by, 0) : (at + by) % links.length)?.focus();
}

const KEYS = {
  j: () => step(1),
  k: () => step(-1),
  p() {
    paused = !paused;
    say(paused ? "Updates are paused. Press p to resume." : "");
    listen();
  },
  "?"() {
    byId("keys").open = !byId("keys").open;
    byId("keys").firstChild.focus();
  },
};

function press(element) {
  if (element.matches("a")) return element.click();
  if (element.matches("summary")) element.parentNode.open = true;
  const scope = element.matches("summary") ? element.parentNode : element;
  const field = scope.querySelector("input:not([type=hidden]), select, button") ?? element;
  field.focus();
  field.select?.();
}

document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === "Escape") {
    const within = document.activeElement.closest("details");
    for (const details of document.querySelectorAll("details[open]")) details.open = false;
    return within ? within.firstChild.focus() : document.activeElement.blur();
  }
  if (event.target.matches("input, select")) return;
  const element = [...document.querySelectorAll("[data-key]")].find((one) => one.dataset.key === event.key);
  if (!element && !Object.hasOwn(KEYS, event.key)) return;
  event.preventDefault();
  if (element) press(element);
  else KEYS[event.key]();
});
document.addEventListener("click", async ({ target }) => {
  if (!target.matches(".copy")) return;
  getSelection().selectAllChildren(target.previousSibling);
  // Browsers offer the clipboard only to secure pages.
  const copied = await navigator.clipboard?.writeText(target.previousSibling.textContent).then(() => true, () => false);
  target.textContent = copied || document.execCommand("copy") ? "Copied" : "Selected";
  setTimeout(() => { target.textContent = "Copy"; }, COPIED_MS);
});
// Another range updates the page in place, so that the charts stay in view.
document.addEventListener("click", (event) => {
  if (!event.target.matches("#ranges a") || paused || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  history.replaceState(null, "", event.target.href);
  listen();
});
document.addEventListener("visibilitychange", listen);
addEventListener("pagehide", close);
addEventListener("pageshow", listen);
