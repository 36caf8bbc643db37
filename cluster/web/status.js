// SPDX-License-Identifier: Apache-2.0
// status.js - shows the node's view of its cluster, refreshed every two seconds.
//
// Names and messages that users chose go into the page as text nodes only, so none becomes markup.
"use strict";

const PAUSE_MS = 2000;
const UNKNOWN = "Not known at the moment.";
const HEALTH = {
    "well": ["well", "All is well"],
    "degraded": ["degraded", "Available, but needs attention"],
    "not serving": ["down", "Not available"],
};

const place = id => document.getElementById(id);

function el(tag, className, ...children) {
    const e = document.createElement(tag);
    if (className)
        e.className = className;
    e.append(...children.filter(c => c !== null));
    return e;
}

// --- values as text ---------------------------------------------------------------------------

function scaled(n, step, units) {
    let i = 0;
    for (; n >= step && i < units.length - 1; i++)
        n /= step;
    return `${n < 10 && i > 0 ? n.toFixed(1) : Math.round(n)}${units[i]}`;
}
const bytes = n => scaled(n, 1000, [" B", " kB", " MB", " GB", " TB", " PB"]);
const count = n => scaled(n, 1000, ["", "k", "M", "G"]);

function duration(seconds) {
    for (const [name, length] of [["day", 86400], ["hour", 3600], ["minute", 60]])
        if (seconds >= length) {
            const n = Math.floor(seconds / length);
            return `${n} ${name}${n === 1 ? "" : "s"}`;
        }
    return `${Math.floor(seconds)} s`;
}

// --- parts of the page ------------------------------------------------------------------------

const figure = (value, name) => el("div", "card", el("b", "", value), el("span", "dim", name));
const row = (tag, cells) => el("tr", "", ...cells.map(c => el(tag, "", c)));

function bar(part) {
    const inner = el("div");
    inner.style.width = `${100 * Math.min(Math.max(part, 0), 1)}%`;
    return el("div", "bar", inner);
}

const sum = (list, value) => list.reduce((s, x) => s + (value(x) || 0), 0);

// A notice leaves the cluster well, but is no good news.
function findingClass(f) {
    if (f.health !== "well")
        return HEALTH[f.health][0];
    const warnings =
        [ "heal-blocked", "heal-paused", "heal-off", "no-space-to-heal", "balance-blocked" ];
    return warnings.includes(f.kind) ? "degraded" : "dim";
}

function showHealth(health, status) {
    const [className, text] = HEALTH[health.health];
    place("health").className = className;
    place("health").textContent = text;
    place("cluster").textContent = `cluster ${status.cluster}`;
    place("findings").replaceChildren(
        ...health.findings.map(f => el("li", findingClass(f), el("span", "", f.text))));
}

// A group of which no replica answers has zeros for its figures.
const answers = group => group.members.some(m => m.role);

// `mounts` and `jobs` are null while they are unknown.
function showFigures(status, mounts, jobs) {
    const nodes = status.nodes.filter(n => n.reachable);
    const running = jobs?.filter(j => !j.ended).length;
    const total = (value, text) => status.groups.every(answers) ? text(sum(status.groups, value)) : "?";
    place("figures").replaceChildren(
        figure(total(g => g.requests_per_s, count), "requests per second"),
        figure(total(g => g.bytes, bytes), "stored"),
        figure(nodes.length ? bytes(Math.min(...nodes.map(n => n.disk_free))) : "?",
               `free on the fullest disk${nodes.length < status.nodes.length ? " that is up" : ""}`),
        figure(`${nodes.length} of ${status.nodes.length}`, "nodes up"),
        figure(String(mounts?.length ?? "?"), mounts?.length === 1 ? "mount" : "mounts"),
        figure(String(running ?? "?"), running === 1 ? "job running" : "jobs running"));
}

// A line over the last hour. Where the node knows nothing, the line has a gap.
function chart(name, values, text) {
    const most = Math.max(...values, 0);
    const now = values[values.length - 1];
    const summary = values.some(v => v !== null) ? `${now === null ? "?" : text(now)}, peak ${text(most)}` : "no data yet";
    let d = "", pen = "M";
    values.forEach((v, i) => {
        if (v === null) {
            pen = "M";
            return;
        }
        const y = (99 - 95 * v / (most || 1)).toFixed(1);
        d += pen === "M" ? `M${i} ${y}h.1` : `L${i} ${y}`; // a single value is a point
        pen = "L";
    });
    const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
    const path = document.createElementNS("http://www.w3.org/2000/svg", "path");
    svg.setAttribute("viewBox", `0 0 ${Math.max(values.length - 1, 1)} 100`);
    svg.setAttribute("preserveAspectRatio", "none");
    svg.setAttribute("role", "img");
    svg.setAttribute("aria-label", `${name} in the last hour: ${summary}`);
    path.setAttribute("d", d);
    svg.append(path);
    return el("div", "card",
              el("div", "title", el("b", "", name), el("span", "dim", summary)),
              svg);
}

function showHistory(history) {
    place("history").replaceChildren(
        chart("Messages", history.requests_per_s, n => `${count(n)}/s`),
        chart("From clients", history.received_bytes_per_s, n => `${bytes(n)}/s`),
        chart("To clients", history.sent_bytes_per_s, n => `${bytes(n)}/s`));
}

function node(n, groups) {
    const title = el("div", "title", el("b", "", `n${n.node}`), el("span", "dim", n.address));
    if (!n.reachable)
        return el("div", "card", title, el("span", "down", n.error));
    const total = n.counters.disk_total;
    const leads = groups.filter(g => g.leader === n.node).length;
    return el("div", "card", title, total ? bar(1 - n.disk_free / total) : null,
              el("div", "", `${bytes(n.disk_free)} free on a disk of ${total ? bytes(total) : "?"}`),
              el("div", "dim", `leads ${leads} ${leads === 1 ? "group" : "groups"}, up for ${duration(n.uptime_ms / 1000)}`),
              n.note ? el("div", "degraded", n.note) : null);
}

function shardMove(m)
{
    const what = `Shard ${m.shard} moves from group ${m.from} to group ${m.to}`;
    if (m.phase !== "copying")
        return el("li", "", `${what}: ${m.phase}.`, bar(1));
    if (!m.bytes_expected)
        return el("li", "", `${what}: ${bytes(m.bytes)} copied.`);
    return el("li", "", `${what}: ${bytes(m.bytes)} of about ${bytes(m.bytes_expected)} copied.`,
              bar(m.bytes / m.bytes_expected));
}

function showDisks({balance, moves, replica_moves})
{
    place("placement").hidden = !balance;
    if (!balance)
        return;
    const size = n => n === null ? "?" : bytes(n);
    const percent = (n, d) =>
        n === null || !d.size ? "?" : `${Math.round(100 * Math.min(n / d.size, 1))} %`;
    const name = id => id ? `n${id}` : "no node";
    place("balance").textContent =
        `Placement is ${balance.mode === "auto" ? "automatic" : "manual"}: ${balance.text}.` +
        (balance.capacity === null ? "" : ` The cluster can hold ${bytes(balance.capacity)}.`);
    place("disks").replaceChildren(
        row("th", [ "Node", "Space for data", "Data", "Used", "Planned", "Shards" ]),
        ...balance.disks.map(d => row("td", [
                                 name(d.node),
                                 size(d.size),
                                 size(d.bytes),
                                 percent(d.bytes, d),
                                 percent(d.bytes_planned, d),
                                 String(d.shards),
                             ])));
    place("moves").replaceChildren(
        ...replica_moves.map(
            m => el("li", "",
                    `A replica of group ${m.gid} moves from ${name(m.from)} to ${name(m.to)}.`)),
        ...moves.map(shardMove));
}

function showGroups(groups)
{
    place("groups").replaceChildren(
        row("th", ["Group", "Leader", "Replicas up", "Shards", "Size", "Requests"]),
        ...groups.map(g => row("td", answers(g) ? [
            String(g.gid), g.leader ? `n${g.leader}` : "none", `${g.leader ? g.voters_up : "?"} of ${g.voters}`,
            String(g.shards), bytes(g.bytes), `${count(g.requests_per_s)}/s`,
        ] : [String(g.gid), "?", "?", "?", "?", "?"])));
}

// Ready learners are left out: a large cluster has dozens.
function showReplicas(status)
{
    const all = status.not_counting.filter(r => r.reason !== "learner");
    place("lagging").hidden = all.length === 0;
    place("replicas").replaceChildren(
        row("th", ["Node", "Group", "Reason", "Received", "Remaining", "Time left"]),
        ...all.map(r => row("td", [
            `n${r.node}${r.voter ? "" : " (learner)"}`, String(r.gid), r.reason, r.bytes_done ? bytes(r.bytes_done) : "",
            r.bytes_left ? bytes(r.bytes_left) : "?", r.seconds_left ? duration(r.seconds_left) : "?",
        ])));
}

// The newest first.
function showSnapshots({catalog, groups}) {
    const SHOWN = 12;
    const all = catalog.snapshots;
    const periods = Object.entries(catalog.schedule).filter(([, n]) => n > 0).map(([name, n]) => `${n} ${name}`);
    const schedule = periods.length ? `The schedule keeps ${periods.join(", ")}.` : "There is no schedule.";
    const size = groups.every(g => g.leader) ? bytes(catalog.held_bytes) : "an unknown amount";
    const held = `${all.length} ${all.length === 1 ? "snapshot holds" : "snapshots hold"} ${size} of old data.`;
    place("snapshots-summary").textContent = answers(groups[0]) ? `${all.length ? held : "None."} ${schedule}` : UNKNOWN;
    place("snapshots-card").hidden = all.length === 0;
    place("snapshots").replaceChildren(
        row("th", ["Name", "Kind", "Taken"]),
        ...all.slice(-SHOWN).reverse().map(s => row("td", [s.name, s.kind, new Date(s.time * 1000).toLocaleString()])),
        ...(all.length > SHOWN ? [row("td", [`and ${all.length - SHOWN} older ones`, "", ""])] : []));
}

function job(j) {
    const tasks = j.maps + j.reduces, done = j.maps_done + j.reduces_done;
    const className = j.state === "failed" ? "down" : j.state === "done" ? "well" : "dim";
    const what = j.stages > 1 ? `stage ${j.stage} of ${j.stages}, ` : "";
    return el("div", "card",
              el("div", "title", el("b", "", j.name), el("span", className, j.state)),
              !j.ended && tasks ? bar(done / tasks) : null,
              el("div", "dim", `${what}${done} of ${tasks} tasks done, uid ${j.uid}`),
              j.error ? el("pre", "", j.error) : null);
}

const fullness = q => Math.max(q.bytes_limit ? q.bytes / q.bytes_limit : 0, q.files_limit ? q.files / q.files_limit : 0);

function quota(q) {
    const part = (used, limit, text) => limit ? `${text(used)} of ${text(limit)}` : text(used);
    const state = q.counting ? "counting" : q.bytes_limit || q.files_limit ? `${Math.floor(100 * fullness(q))} %` : "no limit";
    return el("div", "card",
              el("div", "title", el("b", "", q.directory), el("span", fullness(q) >= 0.9 ? "degraded" : "dim", state)),
              bar(fullness(q)),
              el("div", "dim", `${part(q.bytes, q.bytes_limit, bytes)}, ${part(q.files, q.files_limit, count)} files`));
}

// The fullest first.
function showQuotas(all, current) {
    const SHOWN = 48;
    place("limited").hidden = all.length === 0;
    place("quotas").replaceChildren(
        ...(current ? [] : [el("span", "degraded", "These figures may be out of date.")]),
        ...all.sort((a, b) => fullness(b) - fullness(a)).slice(0, SHOWN).map(quota),
        ...(all.length > SHOWN ? [el("span", "dim", `and ${all.length - SHOWN} more`)] : []));
}

// A mount calls itself "raftfs HOST:DIRECTORY"; jobs have sessions, too.
const isMount = name => name.startsWith("raftfs ");
const placeOf = name => name.slice("raftfs ".length);

function mount(m, holders) {
    const h = holders.find(h => h.session === m.id);
    const held = h && `${h.held} write ${h.held === 1 ? "delegation" : "delegations"}, ${h.dirty} dirty, ${h.recalled} recalled`;
    return el("div", "card", placeOf(m.name), h ? el("div", h.waited_ms >= 2000 ? "degraded" : "dim", held) : null);
}

const list = (id, cards, none) =>
    place(id).replaceChildren(...(cards?.length ? cards : [el("span", "dim", cards ? none : UNKNOWN)]));

// --- asking -----------------------------------------------------------------------------------

async function ask(name) {
    const answer = await fetch(`/${name}.json`, {cache: "no-store"});
    if (!answer.ok)
        throw new Error(`${answer.status} ${answer.statusText}`);
    return answer.json();
}

async function refresh() {
    const known = await ask("known");
    if (!known) {
        place("health").className = "dim";
        place("health").textContent = "Asking the nodes…";
        return;
    }
    const [health, status, history] = await Promise.all(["health", "status", "history"].map(ask));
    // The node asks for these two only while somebody looks, and while there is a leader.
    const jobs = known.jobs ? (await ask("jobs")).jobs : null;
    const mounts = known.sessions ? (await ask("sessions")).sessions.filter(s => isMount(s.name)) : null;
    showHealth(health, status);
    showFigures(status, mounts, jobs);
    showHistory(history);
    list("nodes", status.nodes.map(n => node(n, status.groups)), "None.");
    showDisks(status);
    showGroups(status.groups);
    showReplicas(status);
    showSnapshots(status);
    list("jobs", jobs?.map(job), "None. Copy a job file to /jobs to start one.");
    showQuotas((await ask("quotas"))?.quotas ?? [], known.quotas);
    list("mounts", mounts?.map(m => mount(m, status.delegations.holders)), "None.");
}

async function look() {
    try {
        await refresh();
    } catch (error) {
        place("health").className = "down";
        place("health").textContent = `This node does not answer (${error.message}). The data below is out of date.`;
    }
    setTimeout(look, PAUSE_MS);
}
look();
