// @ts-check
// Reports the failed assertions that `Promise.all` and its kin drop, which no `catch` and no listener would see.
"use strict";

const { isAssertion } = require("./errors.js");
const { current, isRunning } = require("./incarnation.js");
const { wrap } = require("./patch.js");

const { then } = Promise.prototype;

/** @type {WeakSet<Promise<unknown>>} The members with whose error a combinator has rejected. */
const passedOn = new WeakSet();

/**
 * Fails the step if a member's error is an assertion, unless another combinator of that member passes it on.
 * @param {Promise<unknown>} member
 * @param {unknown} error
 */
function drop(member, error) {
  if (isAssertion(error)) current().defer(() => passedOn.has(member) || current().fail(error));
}

/**
 * Follows the members of a combinator.
 * @param {string} name
 * @param {unknown[]} members
 */
function watch(name, members) {
  let isSettled = false;
  /** @type {unknown} */
  let reason;
  /** @type {Map<Promise<unknown>, unknown>} The errors that `any` keeps for its `AggregateError`. */
  const kept = new Map();
  const onValue = () => {
    isSettled ||= name !== "all";
    for (const [member, error] of kept) drop(member, error);
    kept.clear();
  };
  /** @type {(member: Promise<unknown>, error: unknown) => void} */
  const onError = (member, error) => {
    if (isSettled || name === "allSettled") {
      if (error !== reason) drop(member, error);
    } else if (name === "any") {
      kept.set(member, error);
    } else {
      isSettled = true;
      reason = error;
      passedOn.add(member);
    }
  };
  for (const member of members) {
    // Other thenables would notice a second call of `then`.
    if (member instanceof Promise && member.constructor === Promise) then.call(member, onValue, (error) => onError(member, error));
  }
}

/**
 * Yields the members of an iterable, and appends them to a list.
 * @param {Iterable<unknown>} iterable
 * @param {unknown[]} members
 */
function* record(iterable, members) {
  for (const member of iterable) {
    members.push(member);
    yield member;
  }
}

function install() {
  for (const name of ["all", "allSettled", "any", "race"]) {
    wrap(Promise, name, (combine, [iterable]) => {
      if (!isRunning() || !iterable?.[Symbol.iterator]) return combine(iterable);
      /** @type {unknown[]} */
      const members = [];
      const result = combine(record(iterable, members));
      watch(name, members);
      return result;
    });
  }
}

module.exports = { install };
