// SPDX-License-Identifier: Apache-2.0
// sections.js - the body of the page, from one answer of the node. A part of it is null while it is unknown.
import {el, fill, keyed, place} from "/dom.js";
import {against, bytes, count, duration, exact, plural, size, timeOfDay} from "/format.js";

const UNKNOWN = "Not known at the moment.";
const JOB_AGE_MS = 10000; // a job's card tells its age from here on

const sum = (list, value) => list.reduce((s, x) => s + (value(x) || 0), 0);
const row = (tag, cells) => el("tr", "", ...cells.map(c => el(tag, "", c)));
const title = (name, className, state) => el("div", "title", el("b", "", name), el("span", className, state));

function bar(part, className = "") {
    const inner = el("div", className);
    inner.style.width = `${(100 * Math.min(Math.max(part, 0), 1)).toFixed(1)}%`;
    return el("div", "bar", inner);
}

// cards: undefined while they are unknown. all: their number, with those that the node has left out.
function showCards(id, cards, all, none) {
    if (!cards?.length)
        fill(id, el("span", "dim", cards ? none : UNKNOWN));
    else
        fill(id, ...cards, all > cards.length ? el("span", "dim", `and ${exact(all - cards.length)} more`) : null);
}

// --- findings ---------------------------------------------------------------------------------

// These notices of `raftfsctl health` only report; all others warn.
const REPORTS = new Set([
    "backup", "backup-running", "balancing", "heal-done", "heal-rebuilding", "heal-returned", "heal-waiting",
    "job-results", "learner", "leaving", "scrub", "scrub-repaired", "scrub-running", "snapshots", "upgrade-held",
]);
const PROBLEMS = new Set(["heal-blocked", "heal-paused", "no-space-to-heal", "balance-blocked"]);

// `urgent`: although the cluster is well, the headline must not say that all is.
function fromHealth(f) {
    const urgent = f.result === "failed" || f.result === "damaged" || PROBLEMS.has(f.kind);
    const flawed = urgent || f.result === "incomplete" || f.text.includes("with a warning");
    const reports = f.health === "well" && REPORTS.has(f.kind) && !flawed;
    const className = f.health === "not serving" ? "down" : reports ? "dim" : "degraded";
    return {kind: f.kind, node: f.node, text: f.text, className, urgent};
}

const isPrivate = q => q.directory.startsWith("#");
const quotaState = q =>
    q.state === "full" || q.users_full ? "full" : q.state === "ok" && !q.users_nearly_full ? "ok" : "nearly full";

function aboutQuotas(quotas, state, n) {
    if (!n)
        return [];
    const names = quotas.quotas.filter(q => quotaState(q) === state).slice(0, 3).map(
        q => (isPrivate(q) ? `private directory ${q.directory}` : q.directory) + (q.state === state ? "" : " (for a user)"));
    const more = n > names.length ? `${names.length ? " and " : ""}${exact(n - names.length)} more` : "";
    const text = `${plural(n, "quota is", "quotas are")} ${state}${names.length ? `: ${names.join(", ")}${more}` : ""}`;
    return [{kind: `quota ${state}`, text, className: "degraded", urgent: state === "full"}];
}

// What `raftfsctl health` finds, and what it leaves to the page; the worst first.
export function findingsOf({health, status, quotas}) {
    const all = health.findings.map(fromHealth);
    all.push(...aboutQuotas(quotas, "full", quotas?.full), ...aboutQuotas(quotas, "nearly full", quotas?.nearly_full));
    if (status.catalog_known && health.health !== "not serving" && !all.some(f => f.kind.startsWith("backup")))
        all.push({kind: "no-backup", text: "no backup has been made; run: raftfsctl backup DIR", className: "degraded"});
    const rank = f => ["down", "degraded", "dim"].indexOf(f.className);
    return all.sort((a, b) => rank(a) - rank(b));
}

// --- the cluster ------------------------------------------------------------------------------

// A group of which no replica answers has no figures.
const answers = group => typeof group.bytes === "number";
// What writes may still fill, or null.
const roomOf = n => n.reachable && n.counters.disk_total ? n.counters.disk_room : null;

function figure(value, name, className = "") {
    return el("div", "card", el("b", className, value), el("span", "dim", name));
}

function jobsFigure(jobs) {
    if (!jobs?.complete)
        return figure("?", "jobs running");
    const running = jobs.states.running + jobs.states.committing;
    const others = ["queued", "kept"].filter(s => jobs.states[s]).map(s => `, ${exact(jobs.states[s])} ${s}`);
    return figure(exact(running), `${running === 1 ? "job" : "jobs"} running${others.join("")}`);
}

function showFigures({status, mounts, jobs}) {
    const up = status.nodes.filter(n => n.reachable).length, all = up === status.nodes.length;
    const drained = status.nodes.filter(n => n.drained).length;
    const rooms = status.nodes.map(roomOf).filter(room => room !== null), room = Math.min(...rooms);
    const total = (value, text) => status.groups.every(answers) ? text(sum(status.groups, value)) : "?";
    fill("figures",
         figure(total(g => g.requests_per_s, count), "requests per second"),
         figure(total(g => g.bytes, bytes), "stored"),
         figure(rooms.length ? bytes(room) : "?", `left for writes on the fullest disk${all ? "" : " that is up"}`,
                room === 0 ? "down" : ""),
         figure(`${up} of ${status.nodes.length}`, `nodes up${drained ? `, ${drained} drained` : ""}`, all ? "" : "down"),
         figure(mounts ? exact(mounts.count) : "?",
                `${mounts?.count === 1 ? "mount" : "mounts"}${all || !mounts ? "" : " known to the nodes that are up"}`),
         jobsFigure(jobs));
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
    return el("div", "card", title(name, "dim", summary), svg);
}

function showHistory(history) {
    fill("history",
         chart("Messages", history.requests_per_s, n => `${count(n)}/s`),
         chart("From clients", history.received_bytes_per_s, n => `${bytes(n)}/s`),
         chart("To clients", history.sent_bytes_per_s, n => `${bytes(n)}/s`));
}

function disk(n) {
    const room = roomOf(n), total = n.counters.disk_total;
    if (room === null)
        return [el("div", "", "The size of its disk is not known.")];
    if (room === 0)
        return [bar(1, "down"), el("div", "down", `its disk of ${bytes(total)} is full`)];
    return [bar(1 - n.disk_free / total), el("div", "", `${bytes(room)} left for writes on a disk of ${bytes(total)}`)];
}

function node(n, groups) {
    const leads = groups.filter(g => g.leader === n.node).length;
    const facts = !n.reachable ? [el("div", "down", n.error)] : [
        ...disk(n),
        el("div", "dim", `leads ${plural(leads, "group", "groups")}, up for ${duration(n.uptime_ms / 1000)}`),
        n.note ? el("div", "degraded", n.note) : null,
    ];
    return keyed(n.node, el("div", "card", title(`n${n.node}`, "dim", n.address), ...facts,
                            n.drained ? el("div", "degraded", "drained") : null));
}

function shardMove(m) {
    const what = `Shard ${m.shard} moves from group ${m.from} to group ${m.to}`;
    if (m.phase !== "copying")
        return el("li", "", `${what}: ${m.phase}.`, bar(1));
    if (!m.bytes_expected)
        return el("li", "", `${what}: ${bytes(m.bytes)} copied.`);
    return el("li", "", `${what}: ${bytes(m.bytes)} of about ${bytes(m.bytes_expected)} copied.`,
              bar(m.bytes / m.bytes_expected));
}

function showDisks({balance, moves, replica_moves}) {
    place("placement").hidden = !balance;
    if (!balance)
        return;
    const known = n => n === null ? "?" : bytes(n);
    const percent = (n, d) => n === null || !d.size ? "?" : `${Math.round(100 * Math.min(n / d.size, 1))} %`;
    const name = id => id ? `n${id}` : "no node";
    fill("balance", `Placement is ${balance.mode === "auto" ? "automatic" : "manual"}: ${balance.text}.`,
         balance.capacity === null ? null : ` The cluster can hold ${bytes(balance.capacity)}.`);
    fill("disks", row("th", ["Node", "Space for data", "Data", "Used", "Planned", "Shards"]),
         ...balance.disks.map(d => row("td", [
             name(d.node), known(d.size), known(d.bytes), percent(d.bytes, d), percent(d.bytes_planned, d), String(d.shards),
         ])));
    fill("moves",
         ...replica_moves.map(m => el("li", "", `A replica of group ${m.gid} moves from ${name(m.from)} to ${name(m.to)}.`)),
         ...moves.map(shardMove));
}

function showGroups(groups) {
    fill("groups", row("th", ["Group", "Leader", "Replicas up", "Shards", "Size", "Requests"]),
         ...groups.map(g => row("td", answers(g) ? [
             String(g.gid), g.leader ? `n${g.leader}` : "none", `${g.leader ? g.voters_up : "?"} of ${g.voters}`,
             String(g.shards), bytes(g.bytes), `${count(g.requests_per_s)}/s`,
         ] : [String(g.gid), "?", "?", "?", "?", "?"])));
}

// Ready learners are left out: a large cluster has dozens.
function showReplicas(status) {
    const all = status.not_counting.filter(r => r.reason !== "learner");
    place("lagging").hidden = all.length === 0;
    fill("replicas", row("th", ["Node", "Group", "Reason", "Received", "Remaining", "Time left"]),
         ...all.map(r => row("td", [
             `n${r.node}${r.voter ? "" : " (learner)"}`, String(r.gid), r.reason, r.bytes_done ? bytes(r.bytes_done) : "",
             r.bytes_left ? bytes(r.bytes_left) : "?", r.seconds_left ? duration(r.seconds_left) : "?",
         ])));
}

// The newest first.
function showSnapshots({catalog, catalog_known}) {
    const SHOWN = 12;
    const all = catalog.snapshots;
    const periods = Object.entries(catalog.schedule).filter(([, n]) => n > 0).map(([name, n]) => `${n} ${name}`);
    const schedule = periods.length ? `The schedule keeps ${periods.join(", ")}.` : "There is no schedule.";
    const amount = catalog.held_bytes === null ? "an unknown amount" : bytes(catalog.held_bytes);
    const held = `${plural(all.length, "snapshot holds", "snapshots hold")} ${amount} of old data.`;
    fill("snapshots-summary", catalog_known ? `${all.length ? held : "None."} ${schedule}` : UNKNOWN);
    place("snapshots-card").hidden = all.length === 0;
    fill("snapshots", row("th", ["Name", "Kind", "Taken"]),
         ...all.slice(-SHOWN).reverse().map(s => keyed(s.number, row("td", [s.name, s.kind, timeOfDay(s.time * 1000)]))),
         all.length > SHOWN ? row("td", [`and ${all.length - SHOWN} older ones`, "", ""]) : null);
}

// --- jobs -------------------------------------------------------------------------------------

function jobTime(j, now) {
    const ago = ms => `${duration(Math.max(now - ms, 0) / 1000)} ago, at ${timeOfDay(ms, now)}`;
    if (j.state === "kept")
        return `last result ${ago(j.ended_ms)}`;
    if (["done", "failed", "killed"].includes(j.state) && j.ended_ms) {
        const took = j.started_ms ? `, after ${duration(Math.max(j.ended_ms - j.started_ms, 0) / 1000)}` : "";
        return `ended ${ago(j.ended_ms)}${took}`;
    }
    return j.started_ms ? `started ${ago(j.started_ms)}` : `submitted ${ago(j.submitted_ms)}`;
}

function jobError(j) {
    if (j.error)
        return el("pre", "", j.error);
    const what = j.refused ? "Its spec was refused. The reason is private" : "The reason is private";
    return el("div", "", `${what}; its owner finds it in /jobs/${j.name ?? "NAME"}/error`);
}

function job(j, now) {
    const stuck = j.state === "kept" && j.has_error;
    const runs = j.state === "running" || j.state === "committing";
    const waits = j.state === "queued" || j.state === "submitted" || j.state === "kept";
    const className = j.state === "failed" || stuck ? "down" : j.state === "done" ? "well" : "dim";
    const facts = [
        j.stages > 1 && j.state !== "done" && !waits ? `stage ${j.stage} of ${j.stages}` : null,
        j.tasks && !waits ? `${exact(j.tasks_done)} of ${plural(j.tasks, "task", "tasks")} done` : null,
        `uid ${j.uid}`,
        (runs || waits) && j.age_ms >= JOB_AGE_MS ? `as of ${duration(j.age_ms / 1000)} ago` : null,
    ];
    return keyed(j.id, el("div", "card",
                          title(j.name ?? "(private name)", className, stuck ? "kept, update failed" : j.state),
                          runs && j.tasks ? bar(j.tasks_done / j.tasks) : null,
                          keyed("facts", el("div", "dim", facts.filter(f => f).join(", "))),
                          keyed("time", el("div", "dim", jobTime(j, now))),
                          j.has_error && (j.state === "failed" || stuck) ? keyed("error", jobError(j)) : null));
}

function showJobs(jobs, now) {
    const states = Object.entries(jobs?.states ?? {}).filter(([, n]) => n > 0);
    const parts = states.map(([state, n]) => el("span", state === "failed" ? "down" : "", `${exact(n)} ${state}`));
    const unread = jobs ? jobs.count - sum(states, ([, n]) => n) : 0;
    if (unread)
        parts.push(`${exact(unread)} older ${unread === 1 ? "one" : "ones"} not read`);
    place("jobs-summary").hidden = parts.length === 0;
    fill("jobs-summary", ...parts.flatMap((part, i) => i ? [", ", part] : [part]));
    showCards("jobs", jobs?.jobs.map(j => job(j, now)), jobs?.count, "None. Copy a job file to /jobs to start one.");
}

// --- quotas and mounts ------------------------------------------------------------------------

const QUOTA_CLASS = {"ok": "", "nearly full": "degraded", "full": "down"};
const files = (used, limit) => limit ? `${exact(used)} of ${plural(limit, "file", "files")}` : plural(used, "file", "files");
const share = (used, limit) => limit ? used / limit : 0;

function eachUser(q) {
    const limits = [
        q.user_bytes_limit ? against(q.user_bytes_max, q.user_bytes_limit) : null,
        q.user_files_limit ? files(q.user_files_max, q.user_files_limit) : null,
    ].filter(text => text);
    const reached = [
        q.users_full ? `${plural(q.users_full, "user has", "users have")} reached it` : null,
        q.users_nearly_full ? `${plural(q.users_nearly_full, "user has", "users have")} nearly reached it` : null,
    ].filter(text => text);
    return [
        limits.length ? el("div", "dim", `Limit for each user; the largest has ${limits.join(", ")}`) : null,
        reached.length ? el("div", q.users_full ? "down" : "degraded",
                            `${reached.join(", ")}; root sees who in .raftfs/quotas of a mount`) : null,
    ];
}

function quota(q) {
    const limited = q.bytes_limit || q.files_limit || q.user_bytes_limit || q.user_files_limit;
    const fullness = Math.max(share(q.bytes, q.bytes_limit), share(q.files, q.files_limit),
                              share(q.user_bytes_max, q.user_bytes_limit), share(q.user_files_max, q.user_files_limit));
    const className = QUOTA_CLASS[quotaState(q)];
    const state = q.counting ? "counting" : !limited ? "no limit" :
        quotaState(q) === "full" ? "full" : `${Math.floor(100 * fullness + 1e-9)} %`;
    const where = "Not everybody may list its path. To find it, run as root in a mount: " +
        `find . -type d -inum ${q.directory.slice(1)} -print -quit`;
    return keyed(q.directory, el(
        "div", "card", title(isPrivate(q) ? `private directory ${q.directory}` : q.directory, className || "dim", state),
        bar(fullness, className),
        el("div", "dim", `${q.bytes_limit ? against(q.bytes, q.bytes_limit) : size(q.bytes)}, ${files(q.files, q.files_limit)}`),
        ...eachUser(q), isPrivate(q) ? keyed("where", el("div", "dim", where)) : null));
}

function mount(m, holders) {
    const h = holders.find(h => h.session === m.session);
    const held = h && `${plural(h.held, "write delegation", "write delegations")}, ${h.dirty} dirty, ${h.recalled} recalled`;
    const kind = m.kind === "guest" ? `guest of n${m.node}` : m.kind === "read-only" ? "read-only" : "";
    return keyed(m.session ?? m.place, el(
        "div", "card", title(m.place || "(no name)", "dim", kind),
        m.slow ? el("div", "degraded", "slow: changes wait for it") : null,
        h ? el("div", h.waited_ms >= 2000 ? "degraded" : "dim", held) : null));
}

export function showSections(answer, findings) {
    const {status, history, jobs, quotas, mounts} = answer;
    fill("findings", ...findings.map(f => keyed(`${f.kind} ${f.node}`, el("li", f.className, el("span", "", f.text)))));
    showFigures(answer);
    showReplicas(status);
    showHistory(history);
    showCards("nodes", status.nodes.map(n => node(n, status.groups)), 0, "None.");
    showDisks(status);
    showGroups(status.groups);
    showSnapshots(status);
    showJobs(jobs, answer.now_ms);
    showCards("quotas", quotas?.quotas.map(quota), quotas?.count, "None.");
    showCards("mounts", mounts?.mounts.map(m => mount(m, status.delegations.holders)), mounts?.count, "None.");
}
