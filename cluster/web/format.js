// SPDX-License-Identifier: Apache-2.0
// format.js - numbers and times as text.

const DECIMAL = {step: 1000, units: ["B", "kB", "MB", "GB", "TB", "PB"]};
const BINARY = {step: 1024, units: ["B", "KiB", "MiB", "GiB", "TiB", "PiB"]};

function scaled(n, units) {
    let i = 0;
    for (; n >= 999.5 && i < units.length - 1; i++)
        n /= 1000;
    return `${n < 9.95 && i > 0 ? n.toFixed(1) : Math.round(n)}${units[i]}`;
}
export const bytes = n => scaled(n, DECIMAL.units.map(unit => ` ${unit}`));
export const count = n => scaled(n, ["", "k", "M", "G"]);
export const exact = n => n.toLocaleString("en");
export const plural = (n, one, many) => `${exact(n)} ${n === 1 ? one : many}`;

// Rounded down, so that a quota looks full only if it is.
function inUnit(n, {step, units}, power) {
    const value = n / step ** power, scale = value < 10 ? 100 : value < 100 ? 10 : 1;
    return `${exact(Math.floor(value * scale + 1e-9) / scale)} ${units[power]}`;
}

function largestPower({step, units}, fits) {
    return Math.max(units.findLastIndex((_, power) => fits(step ** power)), 0);
}

// The usage of a quota.
export const size = (n, system = BINARY) => inUnit(n, system, largestPower(system, unit => n >= unit));

// The same with its limit. That is exact, and so appears as it was set: 50G as 50 GiB, and 50GB as 50 GB.
export function against(used, limit) {
    const [[system, power]] = [BINARY, DECIMAL]
        .map(s => [s, largestPower(s, unit => limit % unit === 0)])
        .sort(([a, p], [b, q]) => b.step ** q - a.step ** p);
    const unit = system.step ** power;
    return `${used >= unit ? inUnit(used, system, power) : size(used, system)} of ${inUnit(limit, system, power)}`;
}

export function duration(seconds) {
    for (const [name, length] of [["day", 86400], ["hour", 3600], ["minute", 60]])
        if (seconds >= length)
            return plural(Math.floor(seconds / length), name, `${name}s`);
    return `${Math.floor(seconds)} s`;
}

// In the browser's time zone. Without the date if that is the date of `now`.
export function timeOfDay(ms, now = NaN) {
    const time = new Date(ms);
    return time.toDateString() === new Date(now).toDateString() ? time.toLocaleTimeString() : time.toLocaleString();
}
