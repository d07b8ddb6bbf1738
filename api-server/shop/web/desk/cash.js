// Cash that is rounded to the smallest coin.

import { major, minor } from "../shared/format.js";

/** Rounds an amount half up to a multiple of `step`, which is missing if coins can pay any amount. */
export function inCash(amount, step, currency) {
  if (!step) return amount;
  const coin = minor(step, currency);
  return major(Math.round(minor(amount, currency) / coin) * coin, currency);
}
