// Signals the verdict by sound and vibration, for users who don't look at the screen, and keeps the screen on.

/** Notes as [hertz, begin, length] in seconds, and vibration patterns in milliseconds. */
const SIGNALS = {
  welcome: { notes: [[880, 0, 0.09], [1320, 0.09, 0.16]], buzz: [60] },
  again: { notes: [[440, 0, 0.14], [440, 0.2, 0.14], [440, 0.4, 0.14]], buzz: [120, 80, 120, 80, 120] },
  refused: { notes: [[220, 0, 0.45]], buzz: [400] },
};

let audio = null;

/** Browsers play nothing before somebody has touched the page. */
export function allowSound() {
  // The mute switch of an iPhone silences Web Audio, unless the page plays media.
  if (navigator.audioSession) navigator.audioSession.type = "playback";
  audio ??= new AudioContext();
  audio.resume();
}

export function signal(kind) {
  const { notes, buzz } = SIGNALS[kind] ?? SIGNALS.refused;
  navigator.vibrate?.(buzz);
  if (audio?.state !== "running") return;
  for (const [hertz, begin, length] of notes) {
    const [tone, volume] = [audio.createOscillator(), audio.createGain()];
    const from = audio.currentTime + begin;
    tone.type = kind === "welcome" ? "sine" : "square";
    tone.frequency.value = hertz;
    volume.gain.setValueAtTime(0.35, from);
    volume.gain.setTargetAtTime(0, from + length - 0.03, 0.01);
    tone.connect(volume).connect(audio.destination);
    tone.start(from);
    tone.stop(from + length + 0.05);
  }
}

let lock = null;

export async function stayAwake() {
  if (document.hidden || (lock && !lock.released)) return;
  lock = await navigator.wakeLock?.request("screen").catch(() => null);
}
