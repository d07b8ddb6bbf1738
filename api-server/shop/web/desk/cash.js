// Cash that is rounded to the smallest coin.

import { major, minor } from "../shared/format.js";

/** Rounds an amount half up to a multiple of `step`, which is missing if coins can pay any amount. */
export function inCash(amount, step, currency) {
  if (!step) return amount;
  const coin = minor(step, currency);
  return major(Math.round(minor(amount, currency) / coin) * coin, currency);
}

/** Calls `send` with the rounded amount, and with the exact one if a cluster before its upgrade refuses that. */
export async function sendRounded(send, rounded, exact) {
  try {
    return await send(rounded);
  } catch (problem) {
    if (rounded === exact || problem.code !== "amount-mismatch" || problem.body.totalAmount !== exact) throw problem;
    return send(exact);
  }
}
