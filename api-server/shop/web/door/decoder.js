// Worker that reads codes from pictures.

importScripts("./vendor/zxing/reader.js");

ZXingWASM.prepareZXingModule({
  overrides: { locateFile: (file) => new URL(`./vendor/zxing/${file}`, location.href).href },
  fireImmediately: true,
});

/** A page with the tickets of one booking shows several codes. The one nearest to the middle is meant. */
const CODES_MAX = 255;
/** Kinds of codes that other systems print. */
const OLD_FORMATS = ["Aztec", "Code128", "Code39", "DataMatrix", "EAN13", "EAN8", "ITF", "PDF417", "UPCA"];

onmessage = async ({ data: { picture, anyKind } }) => {
  const { width, height } = picture;
  const off = ({ position: { topLeft, bottomRight } }) => Math.hypot(topLeft.x + bottomRight.x - width, topLeft.y + bottomRight.y - height);
  const found = await ZXingWASM.readBarcodes(picture, { formats: ["QRCode", ...(anyKind ? OLD_FORMATS : [])], tryHarder: true, maxNumberOfSymbols: CODES_MAX });
  const codes = found.filter((code) => code.isValid).sort((a, b) => off(a) - off(b));
  postMessage(codes.slice(0, 1).map((code) => code.text));
};
