// The times of records, in a time zone that the user chooses.
import { html, useState } from './preact.js';
import { NONE, zoneName } from './text.js';

const STORED = 'penstock.zone';
const DATE_MAX = 253402128e6; // two days before the year 10000
const ZONES = [...new Set([zoneName, 'UTC', ...Intl.supportedValuesOf('timeZone')])];
const formats = {};

/** Returns [zone, choose].  The browser remembers the choice. */
export function useZone() {
  const [zone, setZone] = useState(ZONES.find((name) => name === localStorage.getItem(STORED)) ?? zoneName);
  const choose = (name) => {
    localStorage.setItem(STORED, name);
    setZone(name);
  };
  return [zone, choose];
}

export const ZoneChoice = ({ zone, choose }) =>
  html`<select class="zone" aria-label="Time zone" value=${zone} onChange=${(event) => choose(event.target.value)}>${ZONES.map((name) => html`<option>${name}</option>`)}</select>`;

/** "UTC+05:30": the zone's offset at that moment. */
export function offsetName(ms, timeZone) {
  formats[timeZone] ??= new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  return formats[timeZone].format(Math.min(ms, DATE_MAX)).replace(/.*GMT/, 'UTC').replace('+00:00', '');
}

function offsetMs(ms, zone) {
  const [, sign, hours = 0, minutes = 0, seconds = 0] = /UTC(?:(.)(\d+):(\d+)(?::(\d+))?)?/.exec(offsetName(ms, zone));
  return (sign === '+' ? 1000 : -1000) * (hours * 3600 + minutes * 60 + Number(seconds));
}

/** 2026-12-22 23:12:05.123 */
export function timeIn(ms, zone) {
  if (ms == null || ms < 0) return NONE;
  return ms > DATE_MAX ? `${ms} ms` : new Date(ms + offsetMs(ms, zone)).toISOString().slice(0, -1).replace('T', ' ');
}

/** Converts between milliseconds and the value of a datetime-local input.  A year after 9999, which the form refuses, gives NaN. */
export const toInput = (ms, zone) => timeIn(ms, zone).slice(0, 19).replace(' ', 'T');

export function fromInput(text, zone) {
  const wall = Date.parse(`${text}Z`);
  if (Number.isNaN(wall)) return NaN;
  return wall - offsetMs(wall - offsetMs(wall, zone), zone); // twice, because the offset may change in between
}
