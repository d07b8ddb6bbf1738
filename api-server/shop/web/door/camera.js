// Reads codes from the camera's pictures: with the browser's own decoder if it has one, else with ZXing.

import { t } from "../shared/texts.js";

/** Time for which a code that stays in the picture counts as one scan. */
const SAME_CODE_MS = 2_000;
/** Least time between two pictures that are decoded. */
const GAP_MS = 60;
/** Size at which pictures are decoded: tickets have dense codes, of up to 53 by 53 squares. */
const READ_PX_MAX = 1_080;
/** Kinds of codes that other systems print, by the browser's names. `decoder.js` has ZXing's. */
const OLD_FORMATS = ["aztec", "code_128", "code_39", "data_matrix", "ean_13", "ean_8", "itf", "pdf417", "upc_a"];

/** Returns a function that decodes the code in a video's picture: of several, the one nearest to the middle. It reads QR codes, and with `anyKind` other barcodes too. */
async function reader() {
  const formats = (await globalThis.BarcodeDetector?.getSupportedFormats().catch(() => [])) ?? [];
  if (formats.includes("qr_code")) {
    const detector = new BarcodeDetector({ formats: ["qr_code"] });
    const wide = new BarcodeDetector({ formats: ["qr_code", ...OLD_FORMATS.filter((format) => formats.includes(format))] });
    return async (video, anyKind) => {
      const { videoWidth: width, videoHeight: height } = video;
      const off = ({ boundingBox: box }) => Math.hypot(box.x + (box.width - width) / 2, box.y + (box.height - height) / 2);
      const codes = await (anyKind ? wide : detector).detect(video);
      return codes.sort((a, b) => off(a) - off(b)).slice(0, 1).map((code) => code.rawValue);
    };
  }
  // This address is below the page's own, or the service worker would not serve it offline.
  const worker = new Worker("/door/decoder.js");
  const context = document.createElement("canvas").getContext("2d", { willReadFrequently: true });
  return (video, anyKind) =>
    new Promise((done, fail) => {
      const { videoWidth: width, videoHeight: height } = video;
      const side = Math.min(width, height);
      const size = Math.min(side, READ_PX_MAX);
      Object.assign(context.canvas, { width: size, height: size });
      // The middle of the picture, which is the part that is shown.
      context.drawImage(video, (width - side) / 2, (height - side) / 2, side, side, 0, 0, size, size);
      const picture = context.getImageData(0, 0, size, size);
      worker.onmessage = ({ data }) => done(data);
      worker.onerror = (event) => fail(new Error(event.message));
      worker.postMessage({ picture, anyKind }, [picture.data.buffer]);
    });
}

let readCodes = null;

/** Returns the reason why there is no picture, in words for the user. */
export function explain(error) {
  if (!navigator.mediaDevices) return t("The camera works only over https. A USB or Bluetooth scanner works here too.");
  if (error.name === "NotAllowedError") return t("The camera is blocked. Allow it for this page in the browser's settings.");
  if (error.name === "NotFoundError") return t("This device has no camera. Use a USB or Bluetooth scanner, or search by name.");
  return t("The camera can't be opened. Another app may be using it.");
}

/** Shows the camera in `video` and calls `found` with each new code. While `anyKind()` is true, it reads more than QR codes. */
export async function start(video, found, anyKind) {
  let stream = null;
  let device = "";
  let isOn = true;
  // Time at which each code was last in the picture. Two that are side by side may be read in turn.
  const seen = new Map();

  const open = async () => {
    stream?.getTracks().forEach((track) => track.stop());
    const which = device ? { deviceId: { exact: device } } : { facingMode: { ideal: "environment" } };
    const size = { width: { ideal: 1920 }, height: { ideal: 1080 } };
    stream = await navigator.mediaDevices.getUserMedia({ audio: false, video: { ...which, ...size } });
    video.srcObject = stream;
    await video.play();
  };
  await open();
  readCodes ??= reader();
  const read = await readCodes;

  const look = async () => {
    if (!isOn) return;
    const started = performance.now();
    if (!document.hidden && video.readyState >= 2) {
      const texts = await read(video, anyKind()).catch(() => []);
      for (const text of isOn ? texts : []) {
        const isSame = Date.now() - (seen.get(text) ?? 0) < SAME_CODE_MS;
        seen.set(text, Date.now());
        if (!isSame) found(text);
      }
    }
    setTimeout(look, Math.max(0, GAP_MS - (performance.now() - started)));
  };
  look();

  const track = () => stream.getVideoTracks()[0];
  return {
    canLight: () => Boolean(track().getCapabilities?.().torch),
    light: (torch) => track().applyConstraints({ advanced: [{ torch }] }),
    /** Switches to the next camera; phones with several focus differently. */
    async next() {
      const all = (await navigator.mediaDevices.enumerateDevices()).filter((one) => one.kind === "videoinput");
      const now = all.findIndex((one) => one.deviceId === track().getSettings().deviceId);
      device = all[(now + 1) % all.length]?.deviceId ?? "";
      await open();
    },
    stop() {
      isOn = false;
      stream.getTracks().forEach((track) => track.stop());
    },
  };
}
