// The page's side of the worker.

/** Return a file that lies in this page, as gzip; the page forgets it. */
export function packedPart(name) {
  const element = document.querySelector(`script[data-part="${name}"]`), text = atob(element.textContent), bytes = new Uint8Array(text.length);
  for (let k = 0; k < text.length; k++) bytes[k] = text.charCodeAt(k);
  element.remove();
  return new Blob([bytes]);
}

/** Return the same, unpacked; browsers run only scripts of this type. */
async function unpack(name) {
  const stream = packedPart(name).stream().pipeThrough(new DecompressionStream("gzip"));
  return new Blob([await new Response(stream).blob()], { type: "text/javascript" });
}

/** Return whether there is a graphics card for WebGPU; `#gpu` or `#cpu` in the address overrule this. */
async function hasGpu() {
  const adapter = location.hash !== "#cpu" && await navigator.gpu?.requestAdapter().catch(() => null);
  return Boolean(adapter) && (location.hash === "#gpu" || !adapter.info?.isFallbackAdapter);
}

/**
 * Start the worker; it gets the networks and what runs them, which lie in this page.
 * @param {object} models their settings, from quorum.export.page
 * @param {(progress: string) => void} tell
 * @returns {(call: string, message?: object) => Promise<any>} asks it for one of the calls in worker.js
 */
export function startReader(models, tell) {
  const calls = [];
  const started = (async () => {
    const isGpu = await hasGpu(), all = [...document.querySelectorAll("script[data-part]")].map((element) => element.dataset.part);
    const names = all.filter((name) => isGpu || !name.startsWith("webgpu"));
    const parts = Object.fromEntries(await Promise.all(names.map(async (name) => [name, await unpack(name)])));
    const worker = new Worker(URL.createObjectURL(parts["worker.js"]));
    worker.onmessage = ({ data: { id, result, error, progress, device } }) => {
      if (device) document.body.dataset.device = device;
      if (progress) tell(progress);
      else if (error) calls[id].reject(new Error(error));
      else calls[id].resolve(result);
      delete calls[id];
    };
    worker.postMessage({ parts, models });
    return worker;
  })();
  return async (call, message = {}) => {
    const worker = await started;
    return new Promise((resolve, reject) => {
      worker.postMessage({ id: calls.push({ resolve, reject }) - 1, call, ...message });
    });
  };
}
