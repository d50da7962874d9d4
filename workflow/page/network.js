// Runs networks, in a worker of its own: onnxruntime on one thread (device `wasm`) or a graphics card (`webgpu`).
let runtime, parts, device;
const sessions = {};

/** Return onnxruntime; a page opened from a disk can't load it from a file beside it. */
async function startRuntime() {
  const ort = await import(URL.createObjectURL(parts[`${device}.mjs`]));
  ort.env.wasm.numThreads = 1;
  ort.env.wasm.wasmBinary = await parts[`${device}.wasm`].arrayBuffer();
  return ort;
}

async function run({ name, data, shape }) {
  const ort = await (runtime ??= startRuntime());
  sessions[name] ??= ort.InferenceSession.create(await parts[`${name}.onnx`].arrayBuffer(), { executionProviders: [device], logSeverityLevel: 3 });
  const channels = data.length / (shape[0] * shape[1] * shape[2]);
  const { found } = await (await sessions[name]).run({ image: new ort.Tensor("float32", data, [1, channels, ...shape]) });
  return found.data.slice();
}

self.onmessage = async ({ data }) => {
  if (data.parts) {
    ({ parts, device } = data);
    return;
  }
  try {
    const found = await run(data);
    self.postMessage({ found }, [found.buffer]);
  } catch (error) {
    self.postMessage({ error: String(error?.message ?? error) });
  }
};
