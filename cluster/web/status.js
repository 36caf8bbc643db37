// SPDX-License-Identifier: Apache-2.0
// status.js - asks the node every two seconds, and says how far its last answer can be trusted.
//
// Browsers slow a chain of timers in a hidden tab down to one a minute. So each timer that asks or gives up is set
// after an answer or a failure, which begins a new chain.
import {el, fill, place} from "/dom.js";
import {duration, timeOfDay} from "/format.js";
import {findingsOf, showSections} from "/sections.js";

const PAUSE_MS = 2000;
const HURRY_MS = 500;     // the pause after the first failure, and while the node begins to read its parts
const HURRIED = 4;        // the first answers
const SILENCE_MS = 5000;  // without a byte of the answer, the node counts as silent
const GIVE_UP_MS = 25000; // then the request is made again
const OLD_MS = 15000;     // an older figure is not shown as the present one
const SLOW_MS = 7000;     // SILENCE_MS and OLD_MS grow by twice the time of a slow answer, up to this one

// The wall clock may jump, and the steady one may stand still while the machine sleeps.
function stopwatch() {
    const steady = performance.now(), wall = Date.now();
    return () => Math.max(performance.now() - steady, Date.now() - wall);
}

let last = null;    // {answer, findings, since}; since() is the time since it was asked for
let trouble = null; // why the node counts as silent
let answered = 0, failures = 0;
let times = [performance.now() / 3]; // of the last answers; the page and its scripts took three

const allowance = () => 2 * Math.min(Math.max(...times), SLOW_MS);

// --- the headline -----------------------------------------------------------------------------

function verdict({answer, findings}) {
    if (answer.health.health === "not serving")
        return {className: "down", text: "Not available"};
    if (answer.health.health !== "well" || findings.some(f => f.urgent))
        return {className: "degraded", text: "Available, but needs attention"};
    const warnings = findings.filter(f => f.className !== "dim");
    if (warnings.some(f => f.kind !== "no-backup"))
        return {className: "degraded", text: "Available, with warnings"};
    if (!answer.quotas) // one may be full
        return {className: "dim", text: "Available; the quotas are not known"};
    return {className: "well", text: "All is well", but: warnings.length ? ", but there is no backup" : null};
}

// Times of day are the node's.
function headline() {
    const name = last ? `n${last.answer.node}` : location.host;
    if (!last?.answer.status)
        return trouble ? {className: "down", text: `${name} does not answer`, age: trouble}
                       : {className: "dim", text: "Asking the nodes…"};
    const {now_ms, status} = last.answer, since = last.since();
    const at = ms => timeOfDay(ms, now_ms + since);
    if (trouble)
        return {className: "down", text: `${name} does not answer`, old: true,
                age: `The last answer came at ${at(now_ms)}, ${duration(since / 1000)} ago (${trouble}). ` +
                     "The state of the cluster is not known."};
    if (since + status.age_ms > OLD_MS + allowance())
        return {className: "degraded", text: "Not up to date", old: true,
                age: `The figures of ${name} are from ${at(now_ms - status.age_ms)}, ` +
                     `${duration((since + status.age_ms) / 1000)} ago.`};
    return {...verdict(last), age: `as ${name} saw it at ${at(now_ms - status.age_ms)}`};
}

// The title never claims that all is well, because a browser may freeze a hidden tab.
function showHeadline() {
    const {className, text, but, age, old} = headline();
    place("health").className = className;
    fill("health", text, but ? el("span", "degraded", but) : null);
    place("age").className = old ? className : "dim";
    fill("age", age ?? null);
    document.body.classList.toggle("old", old === true);
    const title = className === "down" || className === "degraded" ? `${text} – raftfs` : "raftfs";
    if (document.title !== title)
        document.title = title;
}

// --- asking -----------------------------------------------------------------------------------

// A slow link is not a silent one: each piece of the answer restarts the timers.
async function ask() {
    const abort = new AbortController();
    let timers = [];
    const heard = () => {
        timers.forEach(clearTimeout);
        timers = [setTimeout(() => complain("timed out"), SILENCE_MS + allowance()),
                  setTimeout(() => abort.abort(new Error("timed out")), GIVE_UP_MS)];
    };
    try {
        heard();
        const response = await fetch("/page.json", {cache: "no-store", signal: abort.signal});
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
        let text = "";
        for (let piece; !(piece = await reader.read()).done; heard())
            text += piece.value;
        if (!response.ok)
            throw new Error(`${response.status}: ${text.trim().slice(0, 200)}`);
        return JSON.parse(text);
    } finally {
        timers.forEach(clearTimeout);
    }
}

function complain(why) {
    trouble = why;
    showHeadline();
}

// An old part is unknown: the node has not been able to read it again.
function show(answer, since) {
    for (const part of ["jobs", "quotas", "mounts"])
        if (answer[part]?.age_ms > OLD_MS)
            answer[part] = null;
    const findings = answer.status ? findingsOf(answer) : [];
    if (answer.status) {
        fill("cluster", `cluster ${answer.status.cluster}`);
        showSections(answer, findings);
    }
    if (answer.status || !last?.answer.status) // else it has restarted, and the old figures stay old
        last = {answer, findings, since};
}

async function look() {
    const since = stopwatch();
    try {
        const answer = await ask();
        times = [...times.slice(-2), since()];
        show(answer, since);
        if (answer.status || !last.answer.status)
            trouble = null;
        failures = 0;
        answered++;
    } catch (error) {
        if (++failures > 1) // one may be due to a change of the network
            trouble = error instanceof TypeError && error.message.includes("fetch") ? "no connection" : error.message;
    }
    showHeadline();
    setTimeout(look, failures === 1 || (failures === 0 && answered < HURRIED) ? HURRY_MS : PAUSE_MS);
}

setInterval(showHeadline, 1000);
document.addEventListener("visibilitychange", showHeadline);
look();
