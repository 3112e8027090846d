'use strict';

/**
 * Chooses the node for an operation. Pure functions of the known state of the nodes.
 *
 * A node is `{isOpen, role, epoch, roundTripMS, inFlight}`. The primary is the leader with the newest epoch, or a node without
 * a cluster. For reads from several nodes, only those within the latency window of the fastest remain. Two of them are chosen
 * at random, and the one with fewer requests in flight is used.
 */

const isPrimary = (node) => node.isOpen && (node.role === 'leader' || node.role === 'single');
const isSecondary = (node) => node.isOpen && node.role === 'follower';

/** The node for writes, or null. */
function choosePrimary(nodes) {
  let best = null;
  for (const node of nodes) if (isPrimary(node) && (best === null || node.epoch > best.epoch)) best = node;
  return best;
}

/**
 * @param {object[]} nodes
 * @param {'primary' | 'primaryPreferred' | 'secondary' | 'secondaryPreferred' | 'nearest'} preference
 * @param {number} windowMS
 * @param {() => number} [random]
 */
function chooseForRead(nodes, preference, windowMS, random = Math.random) {
  const primary = choosePrimary(nodes);
  switch (preference) {
    case 'primary':
      return primary;
    case 'primaryPreferred':
      return primary ?? nearest(nodes.filter(isSecondary), windowMS, random);
    case 'secondary':
      // A node without a cluster suits every preference.
      return nearest(nodes.filter(isSecondary), windowMS, random) ?? (primary?.role === 'single' ? primary : null);
    case 'secondaryPreferred':
      return nearest(nodes.filter(isSecondary), windowMS, random) ?? primary;
    default:
      return nearest(nodes.filter((node) => node === primary || isSecondary(node)), windowMS, random);
  }
}

function nearest(nodes, windowMS, random) {
  if (nodes.length < 2) return nodes[0] ?? null;
  const fastest = Math.min(...nodes.map((node) => node.roundTripMS || Infinity));
  const near = nodes.filter((node) => node.roundTripMS <= fastest + windowMS);
  if (near.length === 1) return near[0];
  const first = Math.floor(random() * near.length);
  const second = (first + 1 + Math.floor(random() * (near.length - 1))) % near.length;
  return near[first].inFlight <= near[second].inFlight ? near[first] : near[second];
}

/**
 * The next round-trip time. Noise only adds time, so a shorter sample counts in full. A longer one
 * is ignored while requests queue, or one idle node would displace all busy ones.
 */
function averaged(roundTripMS, sample, inFlight = 0) {
  if (roundTripMS === 0 || sample < roundTripMS) return sample;
  return inFlight > 1 ? roundTripMS : roundTripMS * 0.8 + sample * 0.2;
}

/** The pause before the next attempt: it doubles from 20 ms up to `mostMS`, and up to half of it is random. */
function backOff(attempt, mostMS, random = Math.random) {
  const most = Math.min(mostMS, 20 * 2 ** Math.min(attempt, 20));
  return most / 2 + (most / 2) * random();
}

module.exports = { choosePrimary, chooseForRead, averaged, backOff };
